// The log store on LMDB. `lmdbLogs` opens it, and `LmdbBackend` keeps the records with conditional writes, so that the
// processes of one machine can share them. Followers watch the database file. With `alone`, `WriteAhead` goes in front
// of the database.
import { watch, type FSWatcher } from 'node:fs';
import { join, resolve } from 'node:path';
import { privateDirectory } from '@muster/base/files';
import type { Key } from 'lmdb';
import { BackendError, isFullDisk, reasonOf } from '@muster/backends';
import { LmdbConnection } from '@muster/backends/lmdb';
import { aSwitch, aText, ClusterError, systemClock, type Clock, type Timer } from '@muster/base';
import type { Span } from '../backend/backend.ts';
import type { LogSeams } from '../backend/backed-logs.ts';
import { BackedLogs } from '../backend/backed-logs.ts';
import { checkSeen, hasId, headOf, idOf, readRecord } from '../backend/record.ts';
import { Watchers } from '../backend/watchers.ts';
import { LogError, type LogErrorCode } from '../errors.ts';
import type { LogStore } from '../log.ts';
import type { Frame } from './ahead-file.ts';
import { isPlain, keyOf, labelOf, nameOf } from './lmdb-names.ts';
import { checkBeforeOpening, enter } from './lmdb-users.ts';
import { checkStore } from './options.ts';
import { recover, WriteAhead, type LateBackend } from './write-ahead.ts';

/** Options of `lmdbLogs`. */
export interface LmdbLogsOptions extends LogSeams {
  /** The directory for the database. It must belong to the caller, and is created with mode 0700 if it is missing. */
  readonly directory: string;
  /** Named in errors. Default `lmdb`. */
  readonly name?: string;
  /** Whether an append has reached the disk when it is acknowledged. Default true; the appends of one tick share the write. */
  readonly fsync?: boolean;
  /**
   * Whether this store has the directory for itself. Then an append needs one flush of the disk in place of two. It is
   * refused while another store has the directory open, in whichever process, and others are refused beside it. Default false.
   */
  readonly alone?: boolean;
}

/** Logs of one machine, which know their names. */
export interface LmdbLogs extends LogStore {
  /** The names of all logs that have entries. */
  names(): string[];
}

/** A page ends with this many records, or as soon as it has this many bytes: reading it blocks this process. */
const [pageRecords, pageBytes] = [256, 4 * 1024 * 1024];
/** Followers poll again after these delays in ms, since the file changes before others can read the write. */
const settleMs = [10, 50, 250, 1_000, 5_000];
/** Milliseconds between later polls. They are needed because no event reports a directory that was moved away. */
const idleMs = 30_000;
const nothing = new Uint8Array(0);

/**
 * Stores logs in an embedded database on disk, which survive a crash of the process and a loss of power. Processes of one machine
 * may share it. Needs the package `lmdb`.
 * @throws ClusterError `bad_options`, also for a directory that is open to others, that a process with the same id uses in
 * another container or that cannot be shared because of `alone`, or if `lmdb` is not installed. LogError `full`.
 */
export async function lmdbLogs(options: LmdbLogsOptions): Promise<LmdbLogs> {
  checkStore('lmdb', options, { directory: aText, fsync: aSwitch, alone: aSwitch }, 'directory');
  const { name = 'lmdb', fsync = true, alone = false, clock = systemClock } = options;
  const directory = resolve(options.directory);
  await privateDirectory(directory);
  let connection: LmdbConnection | undefined;
  let leave: (() => void) | undefined;
  try {
    const path = join(directory, 'logs.mdb');
    checkBeforeOpening(path, alone);
    connection = await LmdbConnection.open('lmdb log', { path, fsync, useVersions: true });
    leave = enter(connection, alone);
    const lmdb = new LmdbBackend(connection, clock, leave);
    await recover(directory, lmdb);
    const backend = alone ? await WriteAhead.open(directory, { database: lmdb, clock, fsync }) : lmdb;
    const logs = new BackedLogs({ ...options, name, reach: 'machine', backend });
    return Object.assign(logs, { names: () => backend.names(), has: (log: string) => backend.has(log) });
  } catch (cause) {
    leave?.();
    await connection?.close();
    if (isFull(cause)) throw new LogError('full', { store: name, detail: reasonOf(cause), cause });
    if (!(cause instanceof BackendError)) throw cause;
    throw new ClusterError('bad_options', `The lmdb logs are refused: ${cause.detail}.`, { cause });
  }
}

/** The version of a log's `life` entry: a number made from the id of its first record. */
function lifeOf(first: Uint8Array): number {
  const id = Buffer.from(idOf(first));
  return id.readUIntBE(0, 6) + id.readUInt32BE(8);
}

function isFull(error: unknown): boolean {
  return error instanceof BackendError ? error.code === 'full' : isFullDisk(error);
}

/**
 * Stores each log under these keys:
 * - `end`: its version is the last position. A write is made only if that is the expected one, which the database
 *   checks in the transaction.
 * - `log`: the records, by their last position, which is their version too.
 * - `cut`: the head of the record that was trimmed last, by which a follower at that position recognizes its log.
 * - `life`: its version follows from the first record. Positions restart after a removal, so they do not tell whether
 *   it is still the same log.
 */
class LmdbBackend implements LateBackend {
  readonly #connection: LmdbConnection;
  readonly #database: LmdbConnection['database'];
  readonly #clock: Clock;
  readonly #watchers: Watchers = new Watchers();
  /** Watches the database file for writes of other processes, while any log has a follower. */
  #files: FSWatcher | undefined;
  #settling: Timer | undefined;
  readonly #leave: () => void;

  constructor(connection: LmdbConnection, clock: Clock, leave: () => void) {
    this.#leave = leave;
    this.#connection = connection;
    this.#database = connection.database;
    this.#clock = clock;
  }

  names(): string[] {
    const ends = this.#current().getRange({ start: ['end'], end: ['ene'] });
    return Array.from(ends, ({ key, value }) => nameOf((key as string[])[1] as string, value));
  }

  has(log: string): boolean {
    return this.#current().doesExist(['end', keyOf(log)]);
  }

  async append(log: string, record: Uint8Array, { first, last, behind }: Span): Promise<boolean> {
    this.checkFile();
    if (!this.hasRecord(log, first - 1, behind)) return false;
    const database = this.#database;
    const write = (): void => this.#put(log, record, { first, last });
    const end = ['end', keyOf(log)];
    const ifNext = (): Promise<boolean> =>
      first === 1 ? database.ifNoExists(end, write) : database.ifVersion(end, first - 1, write);
    const change = { entries: first === 1 ? 3 : 2, bytes: record.length };
    const isWritten = await this.#connection.commit(change, behind ? this.#inThisLife(log, ifNext) : ifNext);
    if (isWritten) this.#watchers.wake(log);
    return isWritten;
  }

  checkFile(): void {
    const { path } = this.#connection;
    const gone = this.#connection.isRemoved() ? path : this.hasLostLock() && `${path}-lock`;
    if (gone) throw new LogError('corrupt', { detail: `${gone} was removed or replaced while it was open` });
  }

  hasLostLock(): boolean {
    return this.#connection.hasLostLock();
  }

  /** The database with all that other processes have acknowledged, also since this tick first read. */
  #current(): LmdbConnection['database'] {
    this.checkFile();
    this.#database.resetReadTxn();
    return this.#database;
  }

  /** Makes a conditional write depend on the log being the one that this tick reads. */
  #inThisLife(log: string, write: () => Promise<boolean>): () => Promise<boolean> {
    const [database, key] = [this.#database, ['life', keyOf(log)]];
    const life = database.getEntry(key)?.version;
    return async () => {
      let inner: Promise<boolean> | undefined;
      // If the commit fails, the outer promise tells of it.
      const block = (): void => void (inner = write().catch(() => false));
      const isSame = await (life === undefined
        ? database.ifNoExists(key, block)
        : database.ifVersion(key, life, block));
      return isSame && (await inner) === true;
    };
  }

  #put(log: string, record: Uint8Array, { first, last }: Span): void {
    const key = keyOf(log);
    if (first === 1) void this.#database.put(['life', key], nothing, lifeOf(record));
    void this.#database.put(['end', key], labelOf(log), last);
    void this.#database.put(['log', key, last], record, last);
  }

  hasRecord(log: string, last: number, id: Uint8Array | undefined): boolean {
    if (id === undefined) return true;
    this.#database.resetReadTxn();
    return hasId(this.#headAt(keyOf(log), last), id);
  }

  async *list(): AsyncGenerator<readonly string[]> {
    yield this.names();
  }

  endOf(log: string): number {
    return this.#database.getEntry(['end', keyOf(log)])?.version ?? 0;
  }

  get taken(): number {
    this.#database.resetReadTxn();
    return this.#database.getEntry(['taken'])?.version ?? 0;
  }

  /** Stores frames in one transaction, with the number of the last one, so that none is stored twice. */
  async take(frames: readonly Frame[], after?: number): Promise<void> {
    const newest = frames.at(-1);
    if (newest === undefined) return;
    if (this.hasLostLock()) this.checkFile();
    const database = this.#database;
    const bytes = frames.reduce((sum, { record }) => sum + record.length, 0);
    const write = (): void => {
      for (const { log, record } of frames) this.#put(log, record, readRecord(record));
      void database.put(['taken'], nothing, newest.number);
    };
    await this.#connection.commit(
      { entries: 2 * frames.length + frames.filter(({ record }) => readRecord(record).first === 1).length, bytes },
      () => {
        if (after === undefined) return database.batch(write);
        return after === 0 ? database.ifNoExists(['taken'], write) : database.ifVersion(['taken'], after, write);
      },
    );
    // Otherwise this tick goes on to read what was there before.
    database.resetReadTxn();
  }

  reserveSpace(bytes: number): () => void {
    return this.#connection.reserveSpace({ entries: 3, bytes });
  }

  wake(log: string): void {
    this.#watchers.wake(log);
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    const key = keyOf(log);
    const [start, end] = [
      ['log', key, Infinity],
      ['log', key, 0],
    ];
    const [newest] = this.#current().getRange({ start, end, reverse: true, limit: 1 });
    return newest?.value;
  }

  async *read(log: string, after: number, seen?: Uint8Array): AsyncGenerator<readonly Uint8Array[]> {
    const key = keyOf(log);
    for (let at = after, last = seen; ;) {
      this.#current();
      if (last !== undefined) this.#checkSeen(key, last, at);
      const page: Uint8Array[] = [];
      let bytes = 0;
      const range = { start: ['log', key, at + 1], end: ['log', key, Infinity], limit: pageRecords, versions: true };
      for (const { value, version = Infinity } of this.#database.getRange(range)) {
        page.push(value);
        at = version;
        bytes += value.length;
        if (bytes >= pageBytes) break;
      }
      if (page.length === 0) return;
      last = page.at(-1);
      yield page;
    }
  }

  #checkSeen(key: string, seen: Uint8Array, at: number): void {
    const there = this.#headAt(key, at);
    if (there !== undefined) return checkSeen(seen, there, at);
    const cut = this.#database.getEntry(['cut', key]);
    if (cut?.version === at) return checkSeen(seen, cut.value, at);
    // Trimmed further, which the reader learns from the gap, or by a build that leaves no `cut`.
    const [oldest] = this.#database.getRange({ start: ['log', key, 0], end: ['log', key, Infinity], limit: 1 });
    if (oldest === undefined || readRecord(oldest.value).first <= at) checkSeen(seen, undefined, at);
  }

  #headAt(key: string, last: number): Uint8Array | undefined {
    // These bytes are only lent, until the next read.
    const record = this.#database.getBinaryFast(['log', key, last]);
    return record && Uint8Array.from(headOf(record));
  }

  /**
   * Others may write between the listing and the commit, so trimming and removing are conditional. A callback in the transaction
   * would hold the lock of all processes while it waits for this thread, and `process.exit` would never end.
   */
  async trim(log: string, upTo: number, writer?: Uint8Array): Promise<void> {
    const database = this.#current();
    const end = this.endOf(log);
    if (!hasId(this.#headAt(keyOf(log), end), writer)) return;
    const keys = this.#recordsBefore(log, Math.min(upTo + 1, end));
    const newest = keys.at(-1) as [string, string, number] | undefined;
    if (newest === undefined) return;
    const [, key, last] = newest;
    const head = this.#headAt(key, last) ?? nothing;
    const write = (): void => {
      void database.put(['cut', key], head, last);
      for (const each of keys) void database.remove(each);
    };
    // A log that was written anew may end at `last`. If the commit fails, the outer promise tells of it.
    const unlessShorter = (): void => void database.ifVersion(['log', key, end], end, write).catch(() => {});
    await this.#connection.commit(
      { entries: keys.length + 1 },
      this.#inThisLife(log, () => database.ifVersion(newest, last, unlessShorter)),
    );
    database.resetReadTxn();
  }

  remove(log: string): Promise<void> {
    return this.#removeIf(log, () => true);
  }

  removeAt(log: string, last: number, id?: Uint8Array): Promise<void> {
    return this.#removeIf(log, (end) => end === last && this.hasRecord(log, last, id));
  }

  async #removeIf(log: string, fits: (end: number) => boolean): Promise<void> {
    const database = this.#current();
    const key = keyOf(log);
    const keysOfLog = (): Key[] => [['end', key], ['cut', key], ['life', key], ...this.#recordsBefore(log, Infinity)];
    const end = this.endOf(log);
    if (!fits(end)) return;
    const keys = keysOfLog();
    const write = (): void => {
      for (const each of keys) void database.remove(each);
    };
    const isRemoved = await this.#connection.commit(
      { entries: keys.length },
      this.#inThisLife(log, () =>
        end === 0 ? database.ifNoExists(['end', key], write) : database.ifVersion(['end', key], end, write),
      ),
    );
    database.resetReadTxn();
    // A busy writer would overtake every further listing. This holds the lock meanwhile, and blocks this thread.
    if (!isRemoved && fits(this.endOf(log)))
      await this.#connection.commit({ entries: keys.length }, async () =>
        database.transactionSync(() => {
          if (fits(this.endOf(log))) for (const each of keysOfLog()) database.removeSync(each);
          return true;
        }),
      );
    database.resetReadTxn();
    this.#watchers.wake(log);
  }

  /** The keys of the records before a position. Keys that lmdb would garble are rebuilt, which reads the records. */
  #recordsBefore(log: string, position: number): Key[] {
    const key = keyOf(log);
    const range = { start: ['log', key, 0], end: ['log', key, position] };
    if (isPlain(log)) return [...this.#database.getKeys(range)];
    return Array.from(this.#database.getRange({ ...range, versions: true }), ({ version = 0 }) => [
      'log',
      key,
      version,
    ]);
  }

  #poll(step: number): void {
    this.#watchers.wakeAll();
    this.#settling?.cancel();
    this.#settling = this.#clock.after(settleMs[step] ?? idleMs, () => this.#poll(step + 1));
  }

  watch(log: string, wake: () => void): () => void {
    if (this.#files === undefined) {
      this.#files = watch(this.#connection.path, { persistent: false }, () => this.#poll(0));
      // A write may be under way whose file event has passed already.
      this.#poll(0);
    }
    const stop = this.#watchers.add(log, wake);
    return () => {
      stop();
      if (this.#watchers.size > 0) return;
      this.#files?.close();
      this.#settling?.cancel();
      this.#files = undefined;
    };
  }

  async close(): Promise<void> {
    this.#files?.close();
    this.#settling?.cancel();
    this.#leave();
    await this.#connection.close();
  }

  codeOf(error: unknown): LogErrorCode | undefined {
    return isFull(error) ? 'full' : undefined;
  }
}
