/**
 * The connection to an embedded LMDB database, for the features that store data there. It adds disk space checks,
 * flushes and error translation to the database that this process shares.
 */
import { constants } from 'node:os';
import { dirname } from 'node:path';
import { flush, flushPath } from '@muster/base/files';
import { os } from '@muster/base/os';
import { BackendError } from '../backend-error.ts';
import type * as Lmdb from 'lmdb';
import { importPeer } from '../import-peer.ts';
import { isFullDisk, reasonOf } from '../reason.ts';
import type { Database, DatabaseOptions } from './open-file.ts';
import type { Change, Pages } from './preallocator.ts';
import { fileAt, hold, release, type SharedDatabase } from './shared-database.ts';

const { EDQUOT, EFBIG, EIO, ENOSPC } = constants.errno;
/**
 * LMDB's codes for a write without enough space. The first is MDB_MAP_FULL. LMDB reports EIO after writing only a part
 * of a page.
 */
const noSpace: ReadonlySet<unknown> = new Set([-30_792, EDQUOT, EFBIG, EIO, ENOSPC]);

/** One user's handle to an LMDB database. Users read `database` directly, and change it only within `commit`. */
export class LmdbConnection {
  readonly path: string;
  readonly database: Database;
  /** The id by which LMDB knows this process. */
  // oxlint-disable-next-line no-restricted-globals -- it is in the lock file
  readonly pid: number = process.pid;
  readonly #shared: SharedDatabase;
  /**
   * Whether to flush after each commit, because LMDB's own flushes are not enough. Either another user has opened the
   * shared database without `fsync`, or the last page of a commit, which LMDB only writes through, may stay in the
   * drive's cache.
   */
  readonly #mustFlush: boolean;
  /** The end of the latest flush, and the one that has not begun yet. */
  #flushing: Promise<unknown> = Promise.resolve();
  #nextFlush: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  private constructor(shared: SharedDatabase, { path, fsync }: DatabaseOptions) {
    this.path = path;
    this.database = shared.database;
    this.#shared = shared;
    this.#mustFlush = fsync && !(shared.fsync && os.files.writesThrough);
  }

  /**
   * @param user is named if the library is missing: `lmdb connector`
   * @throws BackendError `full`, `refused`; ClusterError `bad_options` if `lmdb` is not installed
   */
  static async open(user: string, options: DatabaseOptions): Promise<LmdbConnection> {
    const library = await loadClient(user);
    let connection: LmdbConnection | undefined;
    try {
      connection = new LmdbConnection(await hold(library, options), options);
      if (options.fsync) await flushPath(dirname(options.path));
      return connection;
    } catch (error) {
      await connection?.close();
      throw translated(error, `${options.path} cannot be opened`);
    }
  }

  /**
   * Starts a write if there is space for it, in the order of the calls, and waits for its transaction. False: its condition did not hold.
   * @throws BackendError `full`, `refused`
   */
  async commit(change: Change, write: () => Promise<boolean>): Promise<boolean> {
    if (this.#closed !== undefined) throw new BackendError('refused', `${this.path} is closed`);
    const { preallocator, openLock } = this.#shared;
    try {
      preallocator.take(change);
      const isWritten = await openLock.write(write);
      if (this.#mustFlush) await this.#flush();
      return isWritten;
    } catch (error) {
      // The reason is in a promise, which would end the process if nobody handled it.
      const { commitError } = error as { commitError?: Promise<never> };
      const reason = await commitError?.catch((inner: unknown) => inner);
      throw translated(reason ?? error, `${this.path} cannot be written`);
    } finally {
      preallocator.done(change);
    }
  }

  /** Commits share a flush, but only one that begins after them. */
  #flush(): Promise<void> {
    if (this.#nextFlush !== undefined) return this.#nextFlush;
    const next = this.#flushing.then(() => ((this.#nextFlush = undefined), flush(this.path)));
    this.#flushing = next.catch(() => undefined);
    return (this.#nextFlush = next);
  }

  /**
   * Reserves disk space for a later write, and keeps it until the returned function is called. @throws BackendError `full`,
   * `refused`
   */
  reserveSpace(change: Change): () => void {
    const { preallocator } = this.#shared;
    try {
      preallocator.take(change);
    } catch (error) {
      preallocator.done(change);
      throw translated(error, `${this.path} cannot be written`);
    }
    return () => preallocator.done(change);
  }

  /** The bytes that the pages of the entries use. */
  usedBytes(): number {
    this.database.resetReadTxn();
    const { pageSize, treeBranchPageCount, treeLeafPageCount, overflowPages } = this.database.getStats() as Pages;
    return (treeBranchPageCount + treeLeafPageCount + overflowPages) * pageSize;
  }

  /** The process ids of the other threads and living processes that have the database open, also in other containers. */
  otherReaders(): number[] {
    this.database.readerCheck();
    const pids = Array.from(this.database.readerList().matchAll(/^ *(\d+) /gm), ([, pid]) => Number(pid));
    const own = pids.indexOf(this.pid);
    return pids.filter((_, at) => at !== own);
  }

  /** Whether the file was removed. LMDB itself would continue in a file without a name. */
  isRemoved(): boolean {
    return fileAt(this.path) !== this.#shared.file;
  }

  /** Whether the lock file was replaced, or the file is there without it. Then others use the directory without seeing this user. */
  hasLostLock(): boolean {
    const lock = fileAt(`${this.path}-lock`);
    return lock !== this.#shared.lock && (lock !== undefined || !this.isRemoved());
  }

  close(): Promise<void> {
    this.#closed ??= release(this.#shared);
    return this.#closed;
  }
}

function translated(cause: unknown, what: string): BackendError {
  if (cause instanceof BackendError) return cause;
  const isFull = isFullDisk(cause) || noSpace.has((cause as { code?: unknown }).code);
  return new BackendError(isFull ? 'full' : 'refused', `${what}: ${reasonOf(cause)}`, { cause });
}

/** @throws ClusterError `bad_options` if `lmdb` is not installed */
export function loadClient(user: string): Promise<typeof Lmdb> {
  return importPeer(user, 'lmdb', () => import('lmdb'));
}
