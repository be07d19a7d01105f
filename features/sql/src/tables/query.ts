// `query`, the service's API for one SELECT over all shards. It starts the statement's last stage as a job, and streams
// its rows back.
import {
  anInteger,
  anything,
  aText,
  checkOptions,
  ClusterError,
  pause,
  Semaphore,
  systemClock,
  whenAborted,
} from '@muster/base';
import { RowReader, type RowSource, type Trace } from '@muster/rexi';
import { checked, type Sql } from '../statement.ts';
import { objectsOf } from './packed-columns.ts';
import { holderOf, placementOf, type Member } from './placement.ts';
import { errorOf, type Explanation, type Failed, type LastRequest, type Rows, type Shard } from './messages.ts';

/** How a statement was run. `String(plan)` prints it. */
export interface QueryPlan extends Explanation {
  toString(): string;
}

/** Options of `query`. */
export interface QueryOptions {
  /** The name under which the jobs module exports its tables. Default `tables`. */
  readonly tables?: string;
  /** How many bytes one node may receive for a step of the statement. Default: as the tables declare. */
  readonly maxBytes?: number;
  /** Records which way the statement took, and what each shard ran and sent. A function gets that before the first row; with `true` it is the stream's `plan`. */
  readonly explain?: true | ((plan: QueryPlan) => void);
  /** Gets how many of the shards that were asked have answered, and the bytes that have arrived. */
  readonly onProgress?: (progress: { readonly done: number; readonly total: number; readonly bytes: number }) => void;
  /** Aborting it stops every stage. */
  readonly signal?: AbortSignal;
  /** Milliseconds from the first read until the statement fails with `deadline`. Default: none. */
  readonly timeout?: number;
  /** As for any request. */
  readonly priority?: number;
  /** As for any request. */
  readonly trace?: Trace;
}

/** A `Cluster`, or `ctx.cluster`. */
interface Streams {
  stream(job: string, args: unknown, options: never): AsyncIterableIterator<unknown>;
  nodes?(): readonly unknown[];
  readonly shards?: unknown;
}

const rules = {
  tables: aText,
  maxBytes: anInteger(1),
  explain: { holds: (value: unknown) => value === true || typeof value === 'function', is: 'true or a function' },
  signal: { holds: (value: unknown) => value instanceof AbortSignal, is: 'an AbortSignal' },
  timeout: { holds: (value: unknown) => typeof value === 'number' && value > 0, is: 'a positive number' },
  onProgress: { holds: (value: unknown) => typeof value === 'function', is: 'a function' },
  priority: anInteger(0, 255),
  trace: anything,
};

/**
 * Runs one SELECT over all shards, and returns the rows that one DuckDB with all the data would give. It begins with the first read.
 * The jobs module must export `declareTables(…)`.
 * @example
 * const rows = await query(cluster, sql`SELECT country, avg(total) FROM orders WHERE day >= ${day} GROUP BY country`).toArray();
 * @throws ClusterError `bad_options` with DuckDB's message; `limit` if the statement would gather more than `maxBytes`
 */
export function query<Row = Record<string, unknown>>(
  cluster: Streams,
  statement: Sql,
  options: QueryOptions = {},
): QueryRows<Row> {
  checkOptions(options, rules, { of: 'query' });
  return new QueryRows(new Statement<Row>(cluster, checked(statement), options));
}

/** The rows of a statement. Read them once: with `for await`, in batches, or all at once. Leaving the loop stops every stage. */
export class QueryRows<Row = Record<string, unknown>> extends RowReader<Row> {
  readonly #source: Pick<QueryRows, 'columns' | 'plan'>;

  /** Made by `query`. */
  constructor(source: RowSource<Row> & Pick<QueryRows, 'columns' | 'plan'>) {
    super(source);
    this.#source = source;
  }

  /** The keys of each row in order, with DuckDB's types. The second column `a` is called `a:1`. Empty until the first read returns. */
  get columns(): readonly { readonly name: string; readonly type: string }[] {
    return this.#source.columns;
  }

  /** With `explain`, once the first read has returned, or has been refused for `maxBytes`. */
  get plan(): QueryPlan | undefined {
    return this.#source.plan;
  }
}

/** A last stage holds a process while it waits for the shards. So a burst of statements waits here, where that costs nothing. */
const semaphores = new WeakMap<Streams, Semaphore>();

/**
 * A slow statement frees its permit after this many ms. The nodes then decide whether they have capacity for the next
 * one.
 */
const permitMs = 400;

/** The service's side of a statement: it starts the last stage on a node, and reads its batches of rows. */
class Statement<Row> implements RowSource<Row> {
  readonly job: string;
  columns: QueryRows['columns'] = [];
  plan: QueryPlan | undefined;
  readonly #cluster: Streams;
  readonly #statement: Sql;
  readonly #options: QueryOptions;
  readonly #ended = new AbortController();
  #replies: (AsyncIterableIterator<unknown> & { readonly bookmark?: unknown }) | undefined;
  #began: number | undefined;
  /** The node to which it was sent, because that has all shards. */
  #holder: string | undefined;
  /** Set once the holder has failed: any node may continue from here. */
  #takeOver: { readonly startAfter: unknown } | undefined;

  constructor(cluster: Streams, statement: Sql, options: QueryOptions) {
    this.job = options.tables ?? 'tables';
    this.#cluster = cluster;
    this.#statement = statement;
    this.#options = options;
  }

  async pull(): Promise<readonly Row[] | undefined> {
    if (this.#ended.signal.aborted) return undefined;
    try {
      const reply = await this.#next();
      if (reply === undefined) return undefined;
      if (reply.head !== undefined) this.#learn(reply.head);
      const names = this.columns.map(({ name }) => name);
      const rows = objectsOf(reply, names) as Row[];
      return rows.length > 0 ? rows : await this.pull();
    } catch (error) {
      if (this.#ended.signal.aborted as boolean) return undefined;
      this.end();
      if (!(error instanceof ClusterError) || error.code !== 'unknown_job') throw error;
      throw new ClusterError(
        'unknown_job',
        `The jobs module declares no tables; add: export const ${this.job} = declareTables({ … }).`,
        { cause: error },
      );
    }
  }

  end(): void {
    this.#ended.abort();
    void this.#replies?.return?.();
  }

  async #next(): Promise<Rows | undefined> {
    for (; ; this.#replies = undefined) {
      let reply;
      try {
        reply = (await (this.#replies?.next() ?? this.#begin())).value as Rows | Failed | undefined;
      } catch (error) {
        if (this.#holder === undefined || /^(cancelled|deadline)$/.test((error as ClusterError).code)) throw error;
        this.#holder = undefined;
        this.#takeOver = { startAfter: this.#replies?.bookmark };
        continue;
      }
      if (reply?.is !== 'failed') return reply;
      // The node has too many jobs that wait for others. A job may be one of those itself, but a service can wait.
      const mayWait = reply.detail === 'parents' && this.columns.length === 0 && this.#cluster.nodes !== undefined;
      this.plan = planOf(reply.explanation) ?? this.plan;
      if (!mayWait) throw errorOf(reply);
      void this.#replies?.return?.();
      await pause(permitMs, { clock: systemClock });
    }
  }

  async #begin(): Promise<IteratorResult<unknown>> {
    const { tables: _, maxBytes, explain, timeout = Infinity, ...passed } = this.#options;
    const nodes = this.#cluster.nodes?.() as readonly Member[] | undefined;
    const semaphore = semaphores.get(this.#cluster) ?? new Semaphore(Math.max(4, 2 * (nodes?.length ?? 0)));
    semaphores.set(this.#cluster, semaphore);
    const deadline = (this.#began ??= performance.now()) + timeout;
    if (!semaphore.tryTake()) await this.#awaitPermit(semaphore, deadline - performance.now());
    let hasPermit = true;
    const passOn = (): void => {
      if (hasPermit) semaphore.give();
      hasPermit = false;
    };
    const timer = setTimeout(passOn, permitMs);
    try {
      const { texts, values } = this.#statement;
      const placement = nodes && placementOf(nodes, (this.#cluster.shards ?? []) as readonly Shard[]);
      const wishes = { maxBytes, explain: explain !== undefined, reportsProgress: passed.onProgress !== undefined };
      const { job } = this;
      const request: LastRequest = {
        stage: 'last',
        job,
        texts,
        values,
        placement,
        priority: passed.priority,
        takesColumns: true,
        ...wishes,
      };
      this.#holder = placement && this.#takeOver === undefined ? holderOf(nodes, placement.shards) : undefined;
      const left = timeout === Infinity ? undefined : Math.max(1, Math.ceil(deadline - performance.now()));
      this.#ended.signal.throwIfAborted();
      const options = { ...passed, timeout: left, node: this.#holder, ...this.#takeOver };
      this.#replies = this.#cluster.stream(job, request, options as never);
      return await this.#replies.next();
    } finally {
      clearTimeout(timer);
      passOn();
    }
  }

  async #awaitPermit(semaphore: Semaphore, ms: number): Promise<void> {
    const { signal, timeout } = this.#options;
    const waiting = new AbortController();
    const cancel = (): void =>
      waiting.abort(new ClusterError('cancelled', 'The statement was cancelled.', { cause: signal?.reason }));
    const late = (): void =>
      waiting.abort(new ClusterError('deadline', `The statement has waited ${timeout} ms behind others.`));
    const timer = ms < 2 ** 31 ? setTimeout(late, ms) : undefined;
    const listeners = [whenAborted(signal, cancel), whenAborted(this.#ended.signal, cancel)];
    await semaphore.take(waiting.signal).finally(() => {
      clearTimeout(timer);
      for (const forget of listeners) forget();
    });
  }

  #learn({ columns, explanation }: NonNullable<Rows['head']>): void {
    const names = new Set<string>();
    this.columns = columns.map(({ name, type }) => {
      let unique = name;
      for (let count = 1; names.has(unique); count += 1) unique = `${name}:${count}`;
      names.add(unique);
      return { name: unique, type };
    });
    this.plan = planOf(explanation);
    if (this.plan && typeof this.#options.explain === 'function') this.#options.explain(this.plan);
  }
}

function planOf(explanation: Explanation | undefined): QueryPlan | undefined {
  if (explanation === undefined) return undefined;
  const plan = { ...explanation };
  const leftOut = explanation.leftOut?.map((what) => `left out: ${what}`) ?? [];
  return Object.defineProperty(plan, 'toString', { value: () => [printed(plan), ...leftOut].join('\n') });
}

function printed({ way, reason, queries, exchanges = [], notExchanged, declined = [], last }: Explanation): string {
  if (way === 'one executor') return `one executor on ${last.node}, threads = ${last.threads}: ${last.sql}`;
  const lines = queries.flatMap(({ name, sql, shards }) => [
    `${name}: ${sql}`,
    ...shards.map(
      ({ shard, node, rows, bytes, ms, declined: why }) =>
        `  shard ${shard} on ${node}: ${rows} rows, ${bytes} bytes, ${Math.round(ms)} ms${why ? `; not in the database, since ${why}` : ''}`,
    ),
  ]);
  for (const [at, { columns, buckets, received }] of exchanges.entries()) {
    const shares = received.map(({ node, bytes }) => `${bytes} bytes to ${node}`);
    lines.push(`exchange ${at + 1} by ${columns.join(', ')} into ${buckets} buckets: ${shares.join(', ')}`);
  }
  if (notExchanged !== undefined) lines.push(`not exchanged: ${notExchanged}`);
  lines.push(`last stage on ${last.node}: ${last.sql}`);
  if (reason) lines.push(`not in place: ${reason}`);
  for (const { rewrite, reason: why, sql } of declined)
    lines.push(`declined ${rewrite}: ${why}${sql ? `; in ${sql.replace(/(?<=^.{100}).+/s, '…')}` : ''}`);
  return lines.join('\n');
}
