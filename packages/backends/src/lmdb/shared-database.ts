import { statSync } from 'node:fs';
import type * as Lmdb from 'lmdb';
import { BackendError } from '../backend-error.ts';
import { Reserve } from './reserve.ts';
import { checkRoomForReader, makeRoom, maxReaders } from './lock-file.ts';

export type Database = Lmdb.RootDatabase<Uint8Array>;

export interface DatabaseOptions {
  /** The file of the database, in a directory that exists. */
  readonly path: string;
  /** Whether a write has reached the disk when it is committed. */
  readonly fsync: boolean;
  /** Whether entries have versions, for conditional writes. */
  readonly useVersions?: boolean;
}

/** LMDB's locks belong to the process, so it opens each file only once, under whichever path. */
export interface SharedDatabase {
  readonly file: string | undefined;
  readonly database: Database;
  readonly reserve: Reserve;
  /** As its first user has asked. */
  readonly fsync: boolean;
  users: number;
}

const open: Set<SharedDatabase> = new Set();

/** Tells files apart, also one that has replaced another. Undefined: there is none. */
export function fileAt(path: string): string | undefined {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false });
  return found && `${found.dev}:${found.ino}`;
}

/** Opens the database, or shares it. Nothing is awaited before it is known to the next caller. */
export async function hold(library: typeof Lmdb, options: DatabaseOptions): Promise<SharedDatabase> {
  const { path, fsync, useVersions = false } = options;
  const file = fileAt(path);
  const known = [...open].find((each) => file !== undefined && each.file === file);
  if (known) {
    known.users += 1;
    return known;
  }
  makeRoom(path);
  const database: Database = library.open({ path, encoding: 'binary', noSync: !fsync, maxReaders, useVersions });
  try {
    checkRoomForReader(path, database.readerList().split('\n').length);
    becomeReader(database, path);
    handleLostPromises(database);
    const reserve = new Reserve(path, database);
    const shared = { file: fileAt(path), database, reserve, fsync, users: 1 };
    open.add(shared);
    return shared;
  } catch (error) {
    await database.close();
    throw error;
  }
}

/** Closes the database with its last user. */
export async function release(shared: SharedDatabase): Promise<void> {
  shared.users -= 1;
  if (shared.users > 0) return;
  open.delete(shared);
  shared.reserve.close();
  const { database } = shared;
  // Closing waits for the flush of the last commit, which never comes if that has failed. An empty one needs no room.
  await database.committed.then(ignore, () => database.batch(ignore));
  await database.close();
}

function ignore(): void {}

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

/**
 * For each batch of writes, lmdb creates another promise that it never returns. If the commit fails, that one rejects
 * too and would end the process. It can only be accessed right after the batch has started.
 */
function handleLostPromises(database: Database): void {
  database.on('beforecommit', () => queueMicrotask(() => void database.committed.then(ignore, ignore)));
}
