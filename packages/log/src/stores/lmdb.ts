import { importPeer } from '@muster/backends';
import { watch, type FSWatcher } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Key, RootDatabase } from 'lmdb';
import { aSwitch, aText, systemClock, type Clock } from '@muster/base';
import { closeDatabase, committed, isOutOfSpace, openDatabase, privateDirectory } from '@muster/store/clients';
import type { Span } from '../backend/backend.ts';
import type { LogSeams } from '../backend/backed-logs.ts';
import { BackedLogs } from '../backend/backed-logs.ts';
import { readRecord } from '../backend/record.ts';
import { Watchers } from '../backend/watchers.ts';
import type { LogErrorCode } from '../errors.ts';
import type { LogStore } from '../log.ts';
import type { Frame } from './ahead-file.ts';
import { checkStore } from './options.ts';
import { WriteAhead, type LateBackend } from './write-ahead.ts';

export interface LmdbLogsOptions extends LogSeams {
  /** Where the database is: a directory of the caller's own, made with mode 0700 if there is none. */
  readonly directory: string;
  /** Named in errors. Default `lmdb`. */
  readonly name?: string;
  /** Whether an append has reached the disk when it is acknowledged. Default true; the appends of one turn share the write. */
  readonly fsync?: boolean;
  /**
   * Whether no other process uses the directory at the same time. Then an append needs one flush of the disk in place of
   * two. Default false.
   */
  readonly alone?: boolean;
}

/** Logs of one machine, which know their names. */
export interface LmdbLogs extends LogStore {
  /** The names of all logs that have entries. */
  names(): string[];
}

type Database = RootDatabase<Uint8Array, Key>;

/** Records that are read at a time: reading them blocks this process. */
const pageRecords = 256;
/** A database tells of a write a moment before others can read it. */
const settleMs = 10;
const nothing = new Uint8Array(0);

/**
 * Logs in an embedded database on disk, which survive a crash of the process and a loss of power. All processes of the machine may share
 * it. Needs the package `lmdb`.
 * @throws ClusterError `bad_options`, also for a directory that is open to others, or if `lmdb` is not installed
 */
export async function lmdbLogs(options: LmdbLogsOptions): Promise<LmdbLogs> {
  checkStore('lmdb', options, { directory: aText, fsync: aSwitch, alone: aSwitch }, 'directory');
  const { name = 'lmdb', fsync = true, alone = false, clock = systemClock } = options;
  const directory = resolve(options.directory);
  const library = await importPeer('lmdb log', 'lmdb', () => import('lmdb'));
  await privateDirectory(directory);
  const path = join(directory, 'logs.mdb');
  const database = openDatabase(library, path, fsync, true) as unknown as Database;
  const lmdb = new LmdbBackend(database, path, clock);
  const backend = alone ? await WriteAhead.open(directory, { database: lmdb, clock, fsync }) : lmdb;
  const logs = new BackedLogs({ ...options, name, reach: 'machine', backend });
  return Object.assign(logs, { names: () => backend.names() });
}

/**
 * Each log has an entry for its end, whose version is the last position: a write is made only if that version is the expected one, which
 * the database checks in the transaction. Records lie behind it by their last position.
 */
class LmdbBackend implements LateBackend {
  readonly #database: Database;
  readonly #path: string;
  readonly #clock: Clock;
  readonly #watchers: Watchers = new Watchers();
  /** Tells of writes of other processes, as long as anybody follows a log. */
  #files: FSWatcher | undefined;

  constructor(database: Database, path: string, clock: Clock) {
    this.#database = database;
    this.#path = path;
    this.#clock = clock;
  }

  names(): string[] {
    return Array.from(
      this.#database.getKeys({ start: ['end'], end: ['ene'] }),
      (key) => (key as string[])[1] as string,
    );
  }

  async append(log: string, record: Uint8Array, { first, last }: Span): Promise<boolean> {
    const database = this.#database;
    const write = (): void => {
      void database.put(['end', log], nothing, last);
      void database.put(['log', log, last], record, last);
    };
    const end = ['end', log];
    const writing = first === 1 ? database.ifNoExists(end, write) : database.ifVersion(end, first - 1, write);
    const isWritten = await committed(writing);
    if (isWritten) this.#watchers.wake(log);
    return isWritten;
  }

  endOf(log: string): number {
    return this.#database.getEntry(['end', log])?.version ?? 0;
  }

  get taken(): number {
    return this.#database.getEntry(['taken'])?.version ?? 0;
  }

  /** In one transaction, with the number of the last one, so that none is taken twice. */
  async take(frames: readonly Frame[]): Promise<void> {
    const newest = frames.at(-1);
    if (newest === undefined) return;
    const database = this.#database;
    await committed(
      database.batch(() => {
        for (const { log, record } of frames) {
          const { last } = readRecord(record);
          void database.put(['end', log], nothing, last);
          void database.put(['log', log, last], record, last);
        }
        void database.put(['taken'], nothing, newest.number);
      }),
    );
    // Otherwise this turn goes on to read what was there before.
    database.resetReadTxn();
  }

  wake(log: string): void {
    this.#watchers.wake(log);
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    const [newest] = this.#database.getRange({
      start: ['log', log, Infinity],
      end: ['log', log, 0],
      reverse: true,
      limit: 1,
    });
    return newest?.value;
  }

  async *read(log: string, after: number): AsyncGenerator<readonly Uint8Array[]> {
    for (let at = after; ;) {
      const start = ['log', log, at + 1];
      const page = Array.from(this.#database.getRange({ start, end: ['log', log, Infinity], limit: pageRecords }));
      const newest = page.at(-1);
      if (newest === undefined) return;
      yield page.map(({ value }) => value);
      at = positionOf(newest.key);
    }
  }

  async trim(log: string, upTo: number): Promise<void> {
    const [newest] = this.#database.getKeys({
      start: ['log', log, Infinity],
      end: ['log', log, 0],
      reverse: true,
      limit: 1,
    });
    if (newest === undefined) return;
    const end = ['log', log, Math.min(upTo + 1, positionOf(newest))];
    await this.#removeAll([...this.#database.getKeys({ start: ['log', log, 0], end })]);
  }

  async remove(log: string): Promise<void> {
    const records = this.#database.getKeys({ start: ['log', log, 0], end: ['log', log, Infinity] });
    await this.#removeAll([['end', log], ...records]);
  }

  /** In one transaction. */
  async #removeAll(keys: readonly Key[]): Promise<void> {
    const database = this.#database;
    await committed(
      database.batch(() => {
        for (const key of keys) void database.remove(key);
      }),
    );
  }

  watch(log: string, wake: () => void): () => void {
    this.#files ??= watch(this.#path, { persistent: false }, () => {
      this.#watchers.wakeAll();
      this.#clock.after(settleMs, () => this.#watchers.wakeAll());
    });
    const stop = this.#watchers.add(log, wake);
    return () => {
      stop();
      if (this.#watchers.size > 0) return;
      this.#files?.close();
      this.#files = undefined;
    };
  }

  async close(): Promise<void> {
    this.#files?.close();
    await closeDatabase(this.#database as never);
  }

  codeOf(error: unknown): LogErrorCode | undefined {
    return isOutOfSpace(error) ? 'full' : undefined;
  }
}

/** The last position of a record, by its key. */
function positionOf(key: Key): number {
  return (key as [string, string, number])[2];
}
