// Opens the tables of one replica for DuckDB, whether they are in a database or in files.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type * as Api from '@duckdb/node-api';
import { badOptions, ClusterError } from '@muster/base';
import { placeOf } from '@muster/rexi';
import type { JobContext } from '@muster/worker/jobs';
import type { Transaction } from '../connections.ts';
import { identifier, sql } from '../statement.ts';
import type { Declaration } from './declaration.ts';
import { Engine, Session } from './engine.ts';
import { sum } from './file-list.ts';
import { FileTables } from './file-tables.ts';
import { ForeignTables } from './foreign-tables.ts';
import type { Description, KnownFiles, ShardId, TableFacts, Typed } from './messages.ts';
import { postgresDialect, sqliteDialect } from './foreign-dialects.ts';
import { type Found, inspect, maxCountedBytes, type Tables } from './storage.ts';
import { folded, literal, quoted } from './tree.ts';

/** The settings of DuckDB that change what SQL means, so all shards must agree on them. */
export const meaningful = [
  'TimeZone',
  'Calendar',
  'default_collation',
  'default_order',
  'default_null_order',
  'integer_division',
  'ieee_floating_point_ops',
  'error_on_division_by_zero',
  'scalar_subquery_error_on_multiple_rows',
];

/** Cached answers of an open DuckDB file about itself. It never changes, unlike the files that a view may read. */
const remembered = new WeakMap<object, Map<string, Promise<unknown>>>();

function remember<T>(owner: object, key: string, ask: () => Promise<T>): Promise<T> {
  const answers = remembered.get(owner) ?? new Map<string, Promise<unknown>>();
  remembered.set(owner, answers);
  if (!answers.has(key))
    answers.set(
      key,
      ask().catch((error: unknown) => (answers.delete(key), Promise.reject(error as Error))),
    );
  return answers.get(key) as Promise<T>;
}

export interface Stored {
  readonly path: string;
  readonly schema: string;
}

export class ShardData implements AsyncDisposable {
  readonly id: ShardId;
  readonly session: Session;
  readonly files: FileTables;
  readonly #declaration: Declaration;
  readonly #range: Description['range'];
  readonly #transaction: Transaction | undefined;
  readonly #database: Tables;
  /** The key for cached answers: the DuckDB connection or engine, whose settings last as long as it does. */
  readonly #owner: object;

  private constructor(
    declaration: Declaration,
    ctx: JobContext,
    session: Session,
    owner: object,
    known: readonly KnownFiles[] | undefined,
    transaction?: Transaction,
  ) {
    this.id = ctx.shard?.id ?? (ctx.part as number | undefined) ?? 0;
    this.session = session;
    this.#declaration = declaration;
    this.#range = ctx.shard?.range;
    this.#transaction = transaction;
    this.#owner = owner;
    this.files = new FileTables(declaration, ctx, session, known);
    const dialect = { postgres: postgresDialect, sqlite: sqliteDialect, duckdb: undefined }[
      transaction?.driver.dialect ?? 'duckdb'
    ];
    this.#database =
      transaction && dialect ? new ForeignTables(dialect, transaction, session, ctx.signal) : ownTables(session);
  }

  static async open(declaration: Declaration, ctx: JobContext, known?: readonly KnownFiles[]): Promise<ShardData> {
    const transaction = await declaration.connections?.begin(ctx, 'read');
    const engine = await engineOf(declaration, ctx, transaction).catch(async (error: unknown) => {
      await transaction?.[Symbol.asyncDispose]();
      throw error;
    });
    const handle = transaction?.connection.handle as Api.DuckDBConnection | undefined;
    const session = handle ? new Session(engine.api, handle) : await engine.connect(ctx.signal);
    return new ShardData(declaration, ctx, session, handle ?? engine, known, transaction);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    (this.session as Partial<Disposable>)[Symbol.dispose]?.();
    await this.#transaction?.[Symbol.asyncDispose]();
  }

  /**
   * Moves DuckDB's spill files to a directory that the node removes even after a kill. DuckDB refuses that once it has
   * spilled.
   */
  async moveSpills(ctx: JobContext): Promise<void> {
    await remember(this.#owner, 'spills', async () => {
      const directory = await this.session.value("current_setting('temp_directory')");
      if (!/duckdb-[\w-]{36}\.tmp$/.test(directory) || existsSync(directory)) return;
      await this.session.run(`SET temp_directory = ${literal(`${ctx.tmpDir}-spills-${crypto.randomUUID()}`)}`);
    });
  }

  /** Where DuckDB keeps the rows of this table of the database. Undefined: it is a view, or in no file. */
  locate(table: string): Promise<Stored | undefined> {
    return remember(this.#owner, `stored ${table}`, async () => {
      const [plan] = await planOf(this.session, `FROM ${quoted(table)}`, false);
      const { catalog, schema = '', table: found = '' } = plan?.children?.[0]?.function_data ?? {};
      if (folded(found) !== folded(table)) return undefined;
      const path = await this.session.value<string | null>(
        "SELECT path FROM duckdb_databases() WHERE database_name = $1 AND type = 'duckdb'",
        [catalog],
      );
      return path ? { path: resolve(path), schema } : undefined;
    });
  }

  /** Whether a writer has replaced the file that this has open. */
  get isReplaced(): boolean {
    return this.#transaction?.connection.isUsable() === false;
  }

  of(table: string): Tables {
    if (!this.#declaration.tables.has(table))
      throw badOptions(`The node of shard ${this.id} does not declare the table "${table}".`);
    return this.#declaration.files.has(table) ? this.files : this.#database;
  }

  async describe(names: readonly string[]): Promise<Description> {
    const tables: TableFacts[] = [];
    for (const name of names) {
      const { sample = [], ...facts } = await this.of(name).describe(
        name,
        this.#declaration.tables.get(name) ?? undefined,
      );
      tables.push({
        ...facts,
        ...(await remember(sample, String(this.#range), async () => placementOf(sample, this.#range))),
      });
    }
    const settings = await remember(this.#owner, '', async () => {
      const list = meaningful.map((name) => `current_setting('${name}')::VARCHAR AS ${name}`);
      return (await this.session.rows<Description['settings']>(`SELECT ${list.join(', ')}`))[0] ?? {};
    });
    return { shard: this.id, range: this.#range, settings, tables };
  }

  /** Roughly the bytes of a table that was described. Rows are counted only until it is certainly not small. */
  async sizeOf(table: string, { columns }: TableFacts): Promise<number> {
    if (this.#declaration.tables.get(table) === undefined) return 0;
    if (this.#declaration.files.has(table)) return sum(this.files.filesOf(table).map(({ size }) => size));
    const rowBytes = 8 * columns.length;
    const some = sql`SELECT 1 FROM ${identifier(table)} LIMIT ${Math.ceil(maxCountedBytes / rowBytes)}`;
    // A view may fail for rows that the statement does not need.
    const result = await this.#transaction?.connection
      .run(sql`SELECT count(*) AS n FROM (${some}) AS t`)
      .catch(() => undefined);
    return Number(result?.rows[0]?.['n']) * rowBytes;
  }
}

async function engineOf({ settings }: Declaration, ctx: JobContext, transaction?: Transaction): Promise<Engine> {
  const shown =
    transaction?.driver.dialect === 'postgres' ? await transaction.connection.run(sql`SHOW TimeZone`) : undefined;
  const zone = (shown?.rows[0]?.['TimeZone'] ?? 'UTC') as string;
  // DuckDB lacks the other zones of POSIX, or reads their sign the other way.
  if (!/^(?!posix|right|localtime)(?:[a-z]+\/[\w/+-]+|[a-z-]+|GMT[+-]?0|[ECMP]ST\d[ECMP]DT)$/i.test(zone))
    throw badOptions(
      `A statement cannot use the time zone "${zone}" of PostgreSQL; name it with postgres({ timeZone }), as in 'Europe/Berlin'.`,
    );
  return Engine.of(ctx, zone === 'UTC' ? settings : { TimeZone: zone, ...settings }, { isSealed: false });
}

function placementOf(sample: readonly string[], range: Description['range']): Partial<TableFacts> {
  if (sample.length === 0) return {};
  const [first, last] = (typeof range?.[0] === 'number' ? range : [1, 0]) as [number, number];
  const hashes = sample.map(placeOf);
  const strays = hashes.filter((hash) => !(first <= hash && hash <= last)).length;
  const byChance = hashes.length * (1 - (last - first + 1) / 2 ** 32);
  if (strays === 0) return { followsRing: true };
  return strays < byChance / 2 ? { followsRing: 'mostly' } : { followsRing: false, hashes: hashes.slice(0, 256) };
}

function ownTables(session: Session): Tables {
  return {
    provide: async () => undefined,
    async describe(table, key) {
      const stored = await remember(session.handle, 'tables', () =>
        session.rows<{ name: string }>('SELECT table_name AS name FROM duckdb_tables()'),
      );
      const ask = async (max?: number): Promise<Found> => {
        const found = await inspect(session, quoted(table), key, max);
        return { ...found, columns: await withCollations(session, table, found.columns) };
      };
      return stored.some(({ name }) => folded(name) === folded(table))
        ? remember(session.handle, JSON.stringify([table, key]), ask)
        : ask(256);
    },
  };
}

interface PlanType {
  readonly type_info?: { readonly collation?: string } | null;
}

interface PlanNode {
  readonly return_types?: PlanType[];
  readonly expressions?: { readonly return_type: PlanType }[];
  readonly children?: PlanNode[];
  readonly function_data?: { readonly catalog?: string; readonly schema?: string; readonly table?: string };
}

async function planOf(
  session: Session,
  query: string,
  optimize: boolean,
): Promise<[PlanNode | undefined, json: string]> {
  const json = await session.value(`json_serialize_plan($1::VARCHAR, optimize := ${optimize})`, [query]);
  return [(JSON.parse(json) as { plans?: PlanNode[] }).plans?.[0], json];
}

/** Only a plan shows the collations of a view's columns. */
export async function withCollations(
  session: Session,
  table: string,
  columns: readonly Typed[],
  from: string = quoted(table),
): Promise<Typed[]> {
  const [plan, json] = await planOf(session, `FROM ${from} WHERE false`, true);
  const types = plan?.return_types ?? plan?.expressions?.map((expression) => expression.return_type);
  if (types?.length !== columns.length)
    throw new ClusterError('unavailable', `DuckDB does not tell the collations of "${table}": ${json.slice(0, 200)}`);
  return columns.map((column, at) => {
    const collation = types[at]?.type_info?.collation;
    if (collation) return { ...column, collation };
    if (!/"collation":"[^"]/.test(JSON.stringify(types[at]))) return column;
    throw badOptions(
      `The column "${column.name}" of "${table}" has a collation inside, which cannot travel; cast it in a view.`,
    );
  });
}
