// `Database`, the main object of `muster/sql`: `select`, `groups` and `write` turn SQL into jobs that run on each
// shard's database.
import { aFunction, anObject, anything, aSwitch, badOptions, checkOptions, oneOf, type Rule } from '@muster/base';
import type { GroupKey, GroupPart } from '@muster/rexi/reduction';
import { job, type Job, type JobContext, partials } from '@muster/worker/jobs';
import { Connections } from './connections.ts';
import type { Access, Driver, Row, Written } from './driver.ts';
import { checkForms, checkRows } from './forms.ts';
import { type AnyRow, groupingOf, type Measures, type Results, type SqlGrouping } from './groups.ts';
import { Insert } from './inserts.ts';
import { type OrderField, orderOf, sorted, type SqlOrder } from './keyset.ts';
import { type Moves, movesOf } from './moves.ts';
import { checked, type Sql } from './statement.ts';
import { checkSameAtReplicas } from './volatile.ts';

/** The other options are those of `job`. */
interface QueryOptions<Args, Query = Sql> extends Partial<Pick<Job, 'args' | 'lane' | 'limits' | 'isolation'>> {
  /** Returns the SQL for one shard. */
  readonly query: (args: Args, ctx: JobContext) => Query;
  /** States that the SQL is meant for each shard alone. Default: HAVING, DISTINCT, avg, LIMIT, windows and subqueries are refused over several shards, and in `select` also GROUP BY and aggregates. */
  readonly perShard?: boolean;
}

interface SelectOptions<Args> extends QueryOptions<Args> {
  /** Sorts the rows, so that they can be merged, paged, and continued on another replica. Default: the query runs as it is. */
  readonly order?: SqlOrder | ((args: Args) => SqlOrder);
}

interface WriteOptions<Args> extends Omit<QueryOptions<Args, Sql | readonly Sql[]>, 'isolation'> {
  /** States that such writes give the same rows in any order, as inserts with ids of your own do. Shards with several replicas refuse others. */
  readonly writes?: 'commutative';
}

type Groups<Of> = AsyncGenerator<GroupPart<GroupKey, Results<Of>>, void, undefined>;

/** Makes jobs that run SQL on the database of their shard. It opens nothing until one of them runs, so a service may import it too. */
export class Database {
  /** Export these four jobs, and give their names to `cluster.moveShards`. */
  readonly moves: Moves;
  readonly #driver: Driver;
  readonly #connections: Connections;

  constructor(driver: Driver) {
    this.#driver = driver;
    this.#connections = new Connections(driver);
    this.moves = movesOf(driver, this.#connections);
  }

  /** For `declareTables`. Users get only the type of this class. */
  static connectionsOf(database: Database): Connections {
    return database.#connections;
  }

  /**
   * Declares an order for `select` and `merge`. Together, its columns must be unique across all shards.
   * @example
   * const newest = db.order({ field: 'created', direction: 'desc' }, 'id');
   */
  order<const Field extends string>(...fields: readonly (Field | OrderField<Field>)[]): SqlOrder<Field> {
    return orderOf(this.#driver, fields);
  }

  /** Makes a job that yields the rows of a query. */
  select<Args = undefined, Found = AnyRow>(options: SelectOptions<Args>): Job<Args, AsyncGenerator<Found, void>> {
    const settings = this.#jobOptions('select', 'read', options, { order: anything });
    const { query, order, perShard } = options;
    return job({
      ...settings,
      resumable: order !== undefined,
      run: (args: Args, ctx: JobContext) =>
        this.#rows<Found>(ctx, query(args, ctx), typeof order === 'function' ? order(args) : order, {
          isRestartable: order !== undefined,
          perShard,
        }),
    });
  }

  /** Makes a job for `reduce` and `groups`, from a query that usually has a GROUP BY. */
  groups<const Of extends Measures, Args = undefined>(
    options: QueryOptions<Args> & SqlGrouping<Of>,
  ): Job<Args, Groups<Of>> {
    return job({
      ...this.#jobOptions('groups', 'read', options, {
        by: { is: 'a list of columns', holds: Array.isArray },
        of: anObject,
      }),
      run: (args: Args, ctx: JobContext) => this.partials(ctx, options.query(args, ctx), options),
    });
  }

  /**
   * Makes a job that runs one statement or a list in a transaction. It creates a database that is missing.
   * An `INSERT … VALUES` may have more values than the database can bind, if all its rows have the same SQL around them. It then runs in pieces.
   */
  write<Args = undefined>(options: WriteOptions<Args>): Job<Args, Promise<Written>> {
    return job({
      ...this.#jobOptions('write', 'write', options, { writes: oneOf('commutative') }),
      writes: options.writes ?? true,
      run: async (args: Args, ctx: JobContext) => {
        const statements = [options.query(args, ctx)].flat().map(checked);
        if (options.writes) statements.forEach(checkSameAtReplicas);
        if (!options.perShard) checkForms(ctx, statements);
        await using transaction = await this.#connections.begin(ctx, 'write');
        const results: Written[] = [];
        const { maxValues } = this.#driver;
        for (const statement of statements) {
          const insert = statement.values.length > maxValues ? Insert.of(statement) : undefined;
          for (const piece of insert?.pieces(maxValues) ?? [statement]) {
            ctx.signal.throwIfAborted();
            results.push(await transaction.connection.run(piece));
          }
        }
        await transaction.commit();
        return {
          changes: results.reduce((sum, { changes }) => sum + changes, 0),
          rows: results.flatMap(({ rows }) => rows),
        };
      },
    });
  }

  /** Does what `select` does, in a job of your own. With an order, it continues after `ctx.startAfter`. For SQLite and DuckDB, make that job `exclusive`. */
  rows<Found = AnyRow>(
    ctx: JobContext,
    query: Sql,
    order?: SqlOrder,
    { perShard }: Pick<QueryOptions<never>, 'perShard'> = {},
  ): AsyncGenerator<Found, void> {
    return this.#rows(ctx, query, order, { perShard });
  }

  async *#rows<Found>(
    ctx: JobContext,
    query: Sql,
    order: SqlOrder | undefined,
    { perShard, ...settings }: { isRestartable?: boolean; perShard: boolean | undefined },
  ): AsyncGenerator<Found, void> {
    checked(query);
    if (!perShard) checkRows(ctx, query);
    await using transaction = await this.#connections.begin(ctx, 'read', settings);
    const batches = order
      ? sorted(transaction, query, order, ctx.startAfter as Row | undefined)
      : transaction.connection.read(query);
    for await (const batch of batches) for (const row of batch) yield row as Found;
  }

  /** Does what `groups` does, in a job of your own. For SQLite and DuckDB, make that job `exclusive`. */
  async *partials<const Of extends Measures>(ctx: JobContext, query: Sql, grouping: SqlGrouping<Of>): Groups<Of> {
    checked(query);
    if (!grouping.perShard) checkForms(ctx, [query]);
    await using transaction = await this.#connections.begin(ctx, 'read');
    async function* batches(): AsyncGenerator<Row[]> {
      yield* transaction.connection.read(query);
    }
    yield* partials(ctx, { batches }, await groupingOf(transaction, query, grouping, ctx));
  }

  /** The options for `job`. The node checks their values when it loads the module. */
  #jobOptions(of: string, access: Access, options: QueryOptions<never, unknown>, own: Record<string, Rule>): object {
    const reads = access === 'read';
    const passed = { args: anything, lane: anything, limits: anything, ...(reads && { isolation: anything }) };
    checkOptions(options, { query: aFunction, perShard: aSwitch, ...own, ...passed }, { of });
    if (options.query === undefined) throw badOptions(`${of} needs query, a function that returns sql\`…\`.`);
    // Most limits need a process of their own.
    const { args, lane, limits, isolation = limits ? 'exclusive' : this.#driver.isolation[access] } = options;
    return { args, lane, limits, isolation, ...(reads && { stream: true, idempotent: true }) };
  }
}
