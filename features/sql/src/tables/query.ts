// `query`, the service's API for one SELECT over all shards. It starts the statement's last stage as a job, and streams
// its rows back, or its files. `explain` and `describeTables` ask that stage too.
import {
  anInteger,
  anything,
  aText,
  badOptions,
  checkOptions,
  ClusterError,
  pause,
  Semaphore,
  systemClock,
  whenAborted,
} from '@muster/base';
import { RowReader, type RowSource, type Trace } from '@muster/rexi';
import { checked, type Sql, sql } from '../statement.ts';
import type { WriteOptions } from './output.ts';
import { objectsOf } from './packed-columns.ts';
import { holderOf, placementOf, type Member } from './placement.ts';
import {
  type Answer,
  type Described,
  errorOf,
  type Explanation,
  type Failed,
  type FileBytes,
  type Head,
  type LastRequest,
  type Purpose,
  type Rows,
  type Saved,
  type Shard,
  tooOld,
} from './messages.ts';
import type { TableDescription } from './table-description.ts';
import type { Written } from './write-to.ts';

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

/**
 * Returns the plan of a statement, and does not run it.
 * @example
 * console.log(String(await explain(cluster, sql`SELECT country, avg(total) FROM orders GROUP BY country`)));
 */
export async function explain(
  cluster: Streams,
  statement: Sql,
  options: Omit<QueryOptions, 'explain'> = {},
): Promise<QueryPlan> {
  checkOptions(options, rules, { of: 'explain' });
  const planned = new Statement(cluster, checked(statement), { ...options, explain: true });
  for await (const _ of planned.answers({ is: 'plan' }));
  return planned.plan as QueryPlan;
}

/** Options of `describeTables`. */
export interface DescribeOptions extends Pick<QueryOptions, 'tables' | 'signal' | 'timeout' | 'priority' | 'trace'> {
  /** The names of the tables. If one cannot be read, the call fails. Default: all, and such a table has an `error`. */
  readonly only?: readonly string[];
}

const someNames = {
  holds: (value: unknown) => Array.isArray(value) && value.length > 0 && value.every(aText.holds),
  is: 'a non-empty list of names',
};

/** Returns each declared table's columns and types, its files and bytes, and the options with which they are read. */
export async function describeTables(cluster: Streams, options: DescribeOptions = {}): Promise<TableDescription[]> {
  checkOptions(options, { ...rules, only: someNames }, { of: 'describeTables' });
  const { only, ...others } = options;
  // A node that takes over begins again.
  const tables = new Map<string, TableDescription>();
  for await (const { table } of new Statement(cluster, sql``, others).answers<Described>({ is: 'describe', only }))
    tables.set(table.name, table);
  return [...tables.values()];
}

interface Source<Row> extends RowSource<Row>, Pick<QueryRows, 'columns' | 'plan' | 'writeTo'> {}

/** The rows of a statement. Read them once: with `for await`, in batches, all at once, or into a file. Leaving the loop stops every stage. */
export class QueryRows<Row = Record<string, unknown>> extends RowReader<Row> {
  readonly #source: Source<Row>;

  /** Made by `query`. */
  constructor(source: Source<Row>) {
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

  /**
   * Writes the rows to a file of this machine, as Parquet, CSV or JSON lines. The file appears whole or not at all.
   * @example
   * await query(cluster, sql`SELECT country, sum(total) FROM orders GROUP BY country`).writeTo('countries.csv');
   * @throws ClusterError `bad_options` with the detail `exists`, unless `replace` is set; `limit` if the disk is full
   */
  async writeTo(path: string, options: WriteOptions = {}): Promise<Written> {
    // This counts as the one read of the rows.
    const unread = this.batches();
    try {
      return await this.#source.writeTo(path, options);
    } finally {
      await unread.return();
    }
  }
}

/** A last stage holds a process while it waits for the shards. So a burst of statements waits here, where that costs nothing. */
const semaphores = new WeakMap<Streams, Semaphore>();

/**
 * A slow statement frees its permit after this many ms. The nodes then decide whether they have capacity for the next
 * one.
 */
const permitMs = 400;

const tasks = { write: 'write a result', plan: 'plan a statement without running it', describe: 'describe tables' };

/** The service's side of a statement: it starts the last stage on a node, and reads its replies. */
class Statement<Row> implements Source<Row> {
  readonly job: string;
  columns: QueryRows['columns'] = [];
  plan: QueryPlan | undefined;
  readonly #cluster: Streams;
  readonly #statement: Sql;
  readonly #options: QueryOptions;
  readonly #ended = new AbortController();
  #replies: (AsyncIterableIterator<unknown> & { readonly bookmark?: unknown }) | undefined;
  #purpose: Purpose | undefined;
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
      const reply = (await this.#next()) as Rows | undefined;
      if (reply === undefined) return undefined;
      if (reply.head !== undefined) this.#learn(reply.head);
      const names = this.columns.map(({ name }) => name);
      const rows = objectsOf(reply, names) as Row[];
      return rows.length > 0 ? rows : await this.pull();
    } catch (error) {
      if (this.#ended.signal.aborted as boolean) return undefined;
      this.end();
      throw this.#withAdvice(error);
    }
  }

  async writeTo(path: string, options: WriteOptions = {}): Promise<Written> {
    if (this.#began !== undefined) throw badOptions('Some rows were already read; call writeTo on a new query.');
    const { writeTo } = await import('./write-to.ts');
    return writeTo(
      path,
      options,
      (output) => this.answers<Saved | FileBytes>({ is: 'write', output }),
      this.#options.signal,
    );
  }

  /** Runs it for something other than rows. Part of that is of no use, so an early end is an error. */
  async *answers<Reply extends Answer>(purpose: Purpose): AsyncGenerator<Reply, void> {
    this.#purpose = purpose;
    let isComplete = false;
    try {
      for (let reply = await this.#next(); reply !== undefined; reply = await this.#next()) {
        if (reply.is === 'rows') throw tooOld(tasks[purpose.is]);
        if ('head' in reply) this.#learn(reply.head);
        isComplete = reply.isLast;
        yield reply as Reply;
      }
    } catch (error) {
      if (!this.#ended.signal.aborted) throw this.#withAdvice(error);
    } finally {
      this.end();
    }
    if (!isComplete) throw new ClusterError('cancelled', 'The statement was ended before its result was complete.');
  }

  end(): void {
    this.#ended.abort();
    void this.#replies?.return?.();
  }

  #withAdvice(error: unknown): unknown {
    if (!(error instanceof ClusterError) || error.code !== 'unknown_job') return error;
    return new ClusterError(
      'unknown_job',
      `The jobs module declares no tables; add: export const ${this.job} = declareTables({ … }).`,
      { cause: error },
    );
  }

  async #next(): Promise<Answer | undefined> {
    for (; ; this.#replies = undefined) {
      let reply;
      try {
        reply = (await (this.#replies?.next() ?? this.#begin())).value as Answer | Failed | undefined;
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
    const { tables: _, maxBytes, explain: explains, timeout = Infinity, ...passed } = this.#options;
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
      const wishes = { maxBytes, explain: explains !== undefined, reportsProgress: passed.onProgress !== undefined };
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
        ...(this.#purpose && { texts: ['SELECT 1'], values: [], purpose: { ...this.#purpose, texts, values } }),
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

  #learn({ columns, explanation }: Head): void {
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
  const steps = last.steps ? `\n${last.steps}` : '';
  if (way === 'one executor') return `one executor on ${last.node}, threads = ${last.threads}: ${last.sql}${steps}`;
  const lines = queries.flatMap(({ name, sql: text, shards, asks }) => [
    `${name}: ${text}`,
    ...(asks ? [`  would ask ${asks.length === 1 ? 'shard' : 'shards'} ${asks.join(', ')}`] : []),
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
  for (const { rewrite, reason: why, sql: text } of declined)
    lines.push(`declined ${rewrite}: ${why}${text ? `; in ${text.replace(/(?<=^.{100}).+/s, '…')}` : ''}`);
  return lines.join('\n');
}
