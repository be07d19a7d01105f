/**
 * Opens one LMDB file through the library, and works around its races and crashes with other threads, processes and
 * containers.
 */
import { constants } from 'node:os';
import type * as Lmdb from 'lmdb';
import { retry, systemClock, systemEntropy } from '@muster/base';
import { os } from '@muster/base/os';
import { BackendError } from '../backend-error.ts';
import { checkSpaceForReader, reserveLockFile, maxReaders } from './lock-file.ts';

export type Database = Lmdb.RootDatabase<Uint8Array>;

/** The class that `openAsClass` returns. The library declares an instance of it. */
interface StoreClass {
  new (name: null, options: object): Database;
  readonly prototype: Database;
}

export interface DatabaseOptions {
  /** The file of the database, in a directory that exists. */
  readonly path: string;
  /** Whether a write has reached the disk when it is committed. */
  readonly fsync: boolean;
  /** Whether entries have versions, for conditional writes. */
  readonly useVersions?: boolean;
}

export interface OpenFile {
  readonly database: Database;
  /** Whether the library flushes what it commits, which can differ from what was asked for. */
  readonly fsync: boolean;
}

/** Opens a file that `checkFile` has accepted, and becomes its reader. @throws BackendError `refused`; the system's error */
export async function openFile(library: typeof Lmdb, options: DatabaseOptions): Promise<OpenFile> {
  const { path } = options;
  reserveLockFile(path);
  // The last process that closes a file destroys its locks, and one that opens it at that moment gets these. The next
  // one that finds the file unused makes new ones.
  const { database, fsync } = await retry(() => openLikeOtherThreads(library, options), {
    clock: systemClock,
    entropy: systemEntropy,
    holdsProcess: true,
    backoff: { first: 2, max: 200 },
    isTemporary: (error, attempt) => attempt < 20 && (error as { code?: unknown }).code === constants.errno.EINVAL,
  });
  try {
    checkSpaceForReader(path, database.readerList().split('\n').length);
    becomeReader(database, path);
    return { database, fsync };
  } catch (error) {
    await database.close();
    throw error;
  }
}

/** The threads of a process share an open file, with the settings of the first. The library refuses others if they are stated. */
async function openLikeOtherThreads(library: typeof Lmdb, options: DatabaseOptions): Promise<OpenFile> {
  try {
    return await openOnce(library, options);
  } catch (error) {
    if (!String(error).includes('on a database that was opened with')) throw error;
    return openOnce(library, { ...options, fsync: !options.fsync });
  }
}

/** In two steps, because the library's `open` keeps the file open for good if the second one fails. */
async function openOnce(library: typeof Lmdb, options: DatabaseOptions): Promise<OpenFile> {
  const { path, fsync, useVersions = false } = options;
  // Where a flush has to follow each commit, LMDB must have written all of it by then.
  const flushes = { noSync: !fsync, overlappingSync: fsync && os.files.writesThrough };
  const settings = { ...flushes, path, encoding: 'binary', maxReaders, useVersions, isRoot: true } as const;
  const Store = library.openAsClass({ ...settings }) as unknown as StoreClass;
  try {
    return { database: new Store(null, settings), fsync };
  } catch (error) {
    await Store.prototype.close.call({ ...settings });
    throw error;
  }
}

/**
 * With its first read, a process locks its id in the lock file until it closes the database. If a process of another
 * container has that lock, lmdb 3.5 blocks the thread for 10 s in `Atomics.wait`, and then reads without a transaction,
 * which crashes. It has no option against that, so the first wait is turned into the refusal.
 */
function becomeReader(database: Database, path: string): void {
  const { wait } = Atomics;
  const refuse = (): never => {
    // oxlint-disable-next-line no-restricted-globals -- LMDB knows its readers by this id
    const who = `a process of another container uses ${path} and has the same process id, ${process.pid}`;
    throw new BackendError('refused', `${who}; give each container its own directory, or let them share process ids`);
  };
  Reflect.set(Atomics, 'wait', refuse);
  try {
    database.useReadTransaction().done();
  } finally {
    Reflect.set(Atomics, 'wait', wait);
  }
}
