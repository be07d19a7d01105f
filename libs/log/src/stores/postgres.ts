// The log store on PostgreSQL: one table with a row for each record. An append holds an advisory lock for its log.
// Followers are woken by one poll for all logs, and for internal logs also by `Notices`.
//
// Group commit: small appends of different logs share a transaction, in which each is stored or refused by itself. If
// the transaction fails, each append is retried alone, and so meets only its own error and its own locks. As after any
// failure, a retry finds out by the record's id whether it is stored already.
import { BackendError } from '@muster/backends';
import {
  bytesOf,
  PostgresConnection,
  postgresRules,
  reading,
  sqlOf,
  sqlOfAll,
  stateOf,
  writing,
  type PostgresOptions,
  type Row,
  type Table,
} from '@muster/backends/postgres';
import {
  aFunction,
  backoffDelay,
  hasLoneSurrogate,
  systemClock,
  type Clock,
  type Rules,
  type Timer,
} from '@muster/base';
import type { LogBackend, Span } from '../backend/backend.ts';
import { BackedLogs, logErrorOf, type LogSeams } from '../backend/backed-logs.ts';
import { Batcher } from '../backend/batcher.ts';
import { idOf, readRecord } from '../backend/record.ts';
import { Watchers } from '../backend/watchers.ts';
import { LogError } from '../errors.ts';
import type { LogStore } from '../log.ts';
import { checkStore } from './options.ts';
import { Notices } from './postgres-notices.ts';

/** Options of `postgresLogs`. */
export interface PostgresLogsOptions extends PostgresOptions, LogSeams {
  /** Named in errors. Default `postgres`. */
  readonly name?: string;
  /** Called once per outage, and if the server's settings can lose entries. Default: a warning of the process. */
  readonly report?: ((text: string) => void) | undefined;
}

const rules: Rules<Omit<PostgresLogsOptions, 'name' | keyof LogSeams>> = { ...postgresRules, report: aFunction };

/**
 * A row for each record, with its last position, its id, and that of the record before. No row is ever updated, so a long transaction of
 * somebody else leaves no versions that an append would have to pass.
 */
const table: Table = {
  name: 'records',
  columns: 'log bytea, last bigint, id bytea not null, behind bytea, record bytea not null, primary key (log, last)',
  bulky: 'record',
};

/** A page ends at this many records, or with the one that reaches this many bytes. */
const page = { records: 512, bytes: 256 * 1024 };
/**
 * The limits of a statement that logs share: their number, which is the share of a transaction in PostgreSQL's table of
 * locks; the bytes of each record; and the milliseconds for which one log's lock may hold up the others.
 */
const sharing = { logs: 64, bytes: 16 * 1024, lockMs: 200 };
/** Rows that one statement trims or lists. */
const rowsAtOnce = 2_000;
/** Milliseconds between two polls of the followed logs: short after a change, then longer. */
const pollIntervals = { first: 10, max: 250 };
/**
 * The interval while appends come with notices. Only leases have those, and their readers also poll if a renewal is
 * late.
 */
const noticedMs = 5_000;

/**
 * Stores logs in a table of PostgreSQL, also behind a pooler in transaction mode. Needs the package `pg`. An acknowledged append
 * is flushed, on the server's synchronous standbys too.
 * @throws ClusterError `bad_options`, also if `pg` is not installed; LogError `unavailable` if nobody answers
 */
export async function postgresLogs(options: PostgresLogsOptions): Promise<LogStore> {
  checkStore('postgres', options ?? {}, rules, 'url');
  const { name = 'postgres', timeout = 10_000, connections = 4, clock = systemClock, report } = options;
  const user = { kind: `log store "${name}"`, table, clock, report };
  const connection = await PostgresConnection.open(options, user).catch((error: unknown) => {
    throw error instanceof BackendError ? logErrorOf(error, name) : error;
  });
  const backend = new PostgresBackend(connection, { clock, timeout, connections });
  return new BackedLogs({ ...options, name, reach: 'network', timeout, backend });
}

interface Append {
  readonly log: string;
  readonly record: Uint8Array;
  readonly span: Span;
}

interface BackendOptions {
  readonly clock: Clock;
  readonly timeout: number;
  readonly connections: number;
}

class PostgresBackend implements LogBackend {
  readonly answers: { count: number };
  readonly #connection: PostgresConnection;
  readonly #table: string;
  readonly #clock: Clock;
  readonly #watchers = new Watchers();
  readonly #notices: Notices;
  readonly #appends: Batcher<Append, boolean>;
  readonly #reads: Batcher<string, Row>;
  /** The id of the newest record of each followed log at the last poll. */
  #polled = new Map<string, Row[number] | undefined>();
  /** The next poll, or the one that is under way. */
  #poll: Timer | undefined;
  #isPolling = false;
  #isClosed = false;

  constructor(connection: PostgresConnection, { clock, timeout, connections }: BackendOptions) {
    this.answers = connection.answers;
    this.#connection = connection;
    this.#table = connection.table;
    this.#clock = clock;
    this.#notices = new Notices(connection, this.#watchers, () => this.#pollSoon());
    // The other connections are for reads, large records and retries.
    const batches = { clock, atOnce: Math.ceil(connections / 2), size: sharing.logs };
    const lockMs = Math.ceil(Math.min(sharing.lockMs, timeout / 10));
    this.#appends = new Batcher({ ...batches, keyOf: ({ log }) => log, send: (all) => this.#appendAll(all, lockMs) });
    this.#reads = new Batcher({ ...batches, send: (logs) => this.#newestOfAll(logs) });
  }

  async append(log: string, record: Uint8Array, span: Span): Promise<boolean> {
    const append = { log, record, span };
    const notice = this.#notices.of(log, idOf(record));
    const isShared = !span.isRetry && record.length <= sharing.bytes && !isLease(log) && notice === undefined;
    const isStored = await (isShared ? this.#appends.add(append) : this.#appendAlone(append, notice));
    if (isStored) this.#watchers.wake(log);
    return isStored;
  }

  async #appendAlone(append: Append, notice = '1'): Promise<boolean> {
    const { isGivenUp } = append.span;
    const isUrgent = isLease(append.log);
    // A node that cannot do its work must lose its leases, however well their own connection does.
    if (isUrgent && this.#connection.isStalled) await this.#connection.query({ text: 'select 1', isGivenUp });
    const text = `${writing} ${this.#insert([append])} returning ${notice}`;
    return (await this.#connection.query({ text, isGivenUp, isUrgent })).length > 0;
  }

  async #appendAll(appends: readonly Append[], lockMs: number): Promise<boolean[]> {
    const text = `${writing} set local lock_timeout = ${lockMs}; ${this.#insert(appends)} returning encode(log, 'hex')`;
    const isGivenUp = (): boolean => appends.some(({ span }) => span.isGivenUp?.());
    const rows = await this.#connection.query({ text, isGivenUp, isTentative: true }).catch((cause: BackendError) => {
      // The server's error may be about one append only, so it must not be final for any.
      throw stateOf(cause) === '' ? cause : new BackendError('unreachable', cause.detail, { cause });
    });
    const stored = new Set(rows.map(([key]) => key));
    return appends.map(({ log }) => stored.has(bytesOfName(log).toString('hex')));
  }

  /**
   * Stores each record whose log ends right before it. An earlier attempt may have stored it without a standby's
   * confirmation. Locking the newest row is a write, so a refusal too waits for the standbys.
   */
  #insert(appends: readonly Append[]): string {
    const keys = sqlOfAll(appends.map(({ log }) => bytesOfName(log)));
    const columns = [
      keys,
      `unnest('{${appends.map(({ span }) => span.first).join()}}'::bigint[])`,
      `unnest('{${appends.map(({ span }) => span.last).join()}}'::bigint[])`,
      sqlOfAll(appends.map(({ record }) => idOf(record))),
      sqlOfAll(appends.map(({ span }) => span.behind)),
      sqlOfAll(appends.map(({ record }) => record)),
    ];
    return `${this.#lock(keys)}
      insert into ${this.#table} select key, new.last, new.id, newest.id, record
      from (select ${columns.join()}) as new (key, first, last, id, behind, record)
      left join lateral (${this.#newest('last, id', 'key')} for key share) as newest on true
      where coalesce(newest.last, 0) = first - 1 and (behind is null or behind = newest.id)`;
  }

  async newest(log: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    if (!isLease(log)) {
      const [length, record] = await this.#reads.add(log);
      if (length === null) return undefined;
      if (record !== null) return bytesOf(record);
    }
    const text = `${reading} select encode(record, 'base64') from (${this.#newest('record', keyOf(log))}) as newest`;
    const [row] = await this.#connection.query({ text, signal, isUrgent: isLease(log) });
    return row && bytesOf(row[0]);
  }

  /** For each log, the length of its newest record, and the record if it is small. */
  #newestOfAll(logs: readonly string[]): Promise<Row[]> {
    const text = `${reading}
      select length(record), case when length(record) <= ${sharing.bytes} then encode(record, 'base64') end
      from (select ${sqlOfAll(logs.map(bytesOfName))}, generate_series(1, ${logs.length})) as asked (key, n)
      left join lateral (${this.#newest('record', 'key')}) as newest on true order by n`;
    return this.#connection.query({ text });
  }

  async *read(
    log: string,
    after: number,
    seen?: Uint8Array,
    signal?: AbortSignal,
  ): AsyncGenerator<readonly Uint8Array[]> {
    for (let [from, before] = [after, seen]; ;) {
      // The row that ends at the position comes too, without its record.
      const text = `${reading}
        select last, encode(id, 'base64'), encode(behind, 'base64'), encode(record, 'base64') from (
          select *, sum(length(record)) over (order by last rows between unbounded preceding and 1 preceding) as bytes from (
            select last, id, behind, case when last > ${from} then record end as record from ${this.#table}
            where log = ${keyOf(log)} and last >= ${from} order by last limit ${page.records}
          ) as near
        ) as counted where coalesce(bytes, 0) < ${page.bytes} order by last`;
      const rows = await this.#connection.query({ text, signal, isUrgent: isLease(log) });
      if (before && !continues(rows[0], from, idOf(before)))
        throw new LogError('conflict', { log, detail: `the entries up to ${from} were lost or removed` });
      const records = rows.flatMap(([, , , record]) => (record === null ? [] : [bytesOf(record)]));
      if (records.length === 0) return;
      // Else a log that comes and goes between two polls would seem unchanged to a follower that has read it.
      if (this.#polled.get(log) === null) this.#polled.delete(log);
      yield records;
      if (rows.length < page.records && records.reduce((sum, { length }) => sum + length, 0) < page.bytes) return;
      [from, before] = [Number(rows.at(-1)?.[0]), records.at(-1)];
    }
  }

  /**
   * Needs no lock, so it blocks no append: a statement deletes only rows that existed together with the newest that it
   * sees.
   */
  async trim(log: string, upTo: number, writer: Uint8Array = new Uint8Array()): Promise<void> {
    const key = keyOf(log);
    const text = `${writing} with gone as (
        delete from ${this.#table} where log = ${key}
        and last <= least(${upTo}, (select last from ${this.#table} where log = ${key} order by last offset ${rowsAtOnce - 1} limit 1))
        and last < (select last from (${this.#newest('last, id', key)}) as newest where substr(id, 1, ${writer.length}) = ${sqlOf(writer)})
        returning 1
      ) select count(*) from gone`;
    const query = { text, isUrgent: isLease(log) };
    for (let gone = rowsAtOnce; gone === rowsAtOnce;) gone = Number((await this.#connection.query(query))[0]?.[0]);
  }

  remove(log: string): Promise<void> {
    return this.#removeIf(log, 'true');
  }

  removeAt(log: string, last: number, id?: Uint8Array): Promise<void> {
    const newest = `(${this.#newest('last, id', keyOf(log))}) as newest`;
    return this.#removeIf(
      log,
      `exists (select from ${newest} where last = ${last} ${id ? `and id = ${sqlOf(id)}` : ''})`,
    );
  }

  /** It jumps from name to name in the index, however many records lie between. */
  async *list(): AsyncGenerator<readonly string[]> {
    const next = (key: string): string => `(select log from ${this.#table} where log > ${key} order by log limit 1)`;
    for (let from: Buffer | undefined = Buffer.alloc(0); from !== undefined;) {
      const text = `${reading} with recursive names (name) as (
          select ${next(sqlOf(from))} union all select ${next('name')} from names where name is not null
        ) select encode(name, 'base64') from names where name is not null limit ${rowsAtOnce}`;
      const keys: Buffer[] = (await this.#connection.query({ text })).map(([key]) => bytesOf(key));
      yield keys.map((key) => (key[0] === 0xff ? key.toString('utf16le', 1) : key.toString()));
      from = keys[rowsAtOnce - 1];
    }
  }

  /** It polls, though seldom while notices arrive. */
  watch(log: string, wake: () => void): () => void {
    const wasSlow = this.#notices.areEnough;
    const stop = this.#watchers.add(log, wake);
    this.#notices.follow(log);
    if (this.#poll === undefined || (wasSlow && !this.#notices.areEnough)) this.#pollSoon();
    return stop;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#poll?.cancel();
    this.#connection.close();
  }

  #pollSoon(): void {
    if (this.#isPolling || this.#isClosed) return;
    this.#poll?.cancel();
    this.#pollLater(0);
  }

  #pollLater(quiet: number): void {
    const poll = async (): Promise<void> => {
      this.#isPolling = true;
      const hasChanged = await this.#wakeChanged();
      this.#isPolling = false;
      if (this.#isClosed || this.#watchers.size === 0) this.#poll = undefined;
      else this.#pollLater(hasChanged ? 0 : quiet + 1);
    };
    this.#poll = this.#clock.after(
      this.#notices.areEnough ? noticedMs : backoffDelay(pollIntervals, quiet),
      () => void poll(),
    );
  }

  /** Polls all followed logs in one query. If that fails, the followers wake, read, and get the error themselves. */
  async #wakeChanged(): Promise<boolean> {
    const { logs } = this.#watchers;
    const text = `${reading} select encode((${this.#newest('id', 'name')}), 'hex')
      from unnest(array[${logs.map(keyOf).join()}]) with ordinality as followed (name, n) order by n`;
    const query = { text, isUrgent: logs.some(isLease) };
    const rows = logs.length === 0 ? [] : await this.#connection.query(query).catch(() => []);
    const isNews = (log: string, row: Row | undefined): boolean =>
      (row === undefined || row[0] !== this.#polled.get(log)) && !this.#notices.hasTold(log, row?.[0]);
    const changed = logs.filter((log, at) => isNews(log, rows[at]));
    this.#polled = new Map(logs.map((log, at) => [log, rows[at]?.[0]]));
    for (const log of changed) this.#watchers.wake(log);
    return changed.length > 0 && rows.length > 0;
  }

  async #removeIf(log: string, condition: string): Promise<void> {
    const key = keyOf(log);
    // The dummy row forces a write for the standbys to confirm, also if an earlier attempt has removed everything.
    const text = `${writing} ${this.#lock(key)}
      delete from ${this.#table} where log = ${key} and ${condition};
      insert into ${this.#table} values (${key}, 0, '', null, '');
      delete from ${this.#table} where log = ${key} and last = 0`;
    await this.#connection.query({ text, isLong: true });
    this.#watchers.wake(log);
  }

  /**
   * Serializes the appends and removals of each log, until the transaction ends. All take their locks in the same order,
   * so there is no deadlock.
   */
  #lock(keys: string): string {
    return `select count(pg_advisory_xact_lock(hash)) from (
      select hashtextextended('${this.#table}' || encode(${keys}, 'hex'), 0) as hash order by hash) as locks;`;
  }

  #newest(columns: string, key: string): string {
    return `select ${columns} from ${this.#table} where log = ${key} order by last desc limit 1`;
  }
}

/**
 * Whether copies of a service renew their leases in this log: the actor directory, or the lease of a queue. Those never wait
 * behind work.
 */
function isLease(log: string): boolean {
  return log === '/copies' || log.startsWith('/owner/');
}

/** A log's name as it is stored. One that UTF-8 would change is stored as UTF-16, after a byte that no text has. */
function bytesOfName(log: string): Buffer {
  return hasLoneSurrogate(log) ? Buffer.concat([Buffer.of(0xff), Buffer.from(log, 'utf16le')]) : Buffer.from(log);
}

/** A log's name as an SQL expression. */
function keyOf(log: string): string {
  return sqlOf(bytesOfName(log));
}

/** Whether the first row from a position on fits the record that a reader has seen there. A gap is for the reader to find. */
function continues(row: Row | undefined, position: number, seen: Uint8Array): boolean {
  if (row === undefined) return false;
  const [, id, behind, record] = row;
  if (record === null) return bytesOf(id).equals(seen);
  const { first } = readRecord(bytesOf(record));
  return first > position + 1 || (first === position + 1 && bytesOf(behind).equals(seen));
}
