/**
 * Opens each LMDB database once per process, and counts its users: `hold` opens or shares it, and `release` closes it
 * with the last user.
 */
import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import type * as Lmdb from 'lmdb';
import { systemClock } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import { checkFile } from './check-file.ts';
import { openFlags } from './flags.ts';
import { OpenLock } from './open-lock.ts';
import { openFile, type Database, type DatabaseOptions } from './open-file.ts';
import { Preallocator } from './preallocator.ts';

/**
 * An open LMDB database that all users in this process share. LMDB's locks belong to the process, so it opens each file only
 * once, under whichever path.
 */
export interface SharedDatabase {
  readonly file: string | undefined;
  readonly lock: string | undefined;
  readonly database: Database;
  readonly preallocator: Preallocator;
  readonly openLock: OpenLock;
  /** As its first user in any thread has asked. */
  readonly fsync: boolean;
  users: number;
}

const open: Set<SharedDatabase> = new Set();
/** For each directory, the end of the last `hold` that has begun there. */
const turns: Map<string | undefined, Promise<unknown>> = new Map();

/** Tells files apart, also one that has replaced another. Undefined: there is none. */
export function fileAt(path: string): string | undefined {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false });
  return found && `${found.dev}:${found.ino}`;
}

/** Opens the database, or shares it. @throws BackendError `refused`; the system's error */
export function hold(library: typeof Lmdb, options: DatabaseOptions): Promise<SharedDatabase> {
  const directory = fileAt(dirname(options.path));
  const held = (turns.get(directory) ?? Promise.resolve()).then(
    () => share(options.path) ?? openAnew(library, options),
  );
  const turn = held.then(ignore, ignore).finally(() => turns.get(directory) === turn && turns.delete(directory));
  turns.set(directory, turn);
  return held;
}

function filesAt(path: string): Pick<SharedDatabase, 'file' | 'lock'> {
  return { file: fileAt(path), lock: fileAt(`${path}-lock`) };
}

function share(path: string): SharedDatabase | undefined {
  const { file, lock } = filesAt(path);
  const known = [...open].find((each) => (file && each.file === file) || (lock && each.lock === lock));
  if (known === undefined) return undefined;
  // With one of the old files, lmdb would reset locks that are in use, or go on with locks that no other process sees.
  if (known.file !== file || known.lock !== lock) {
    const what = `${known.file === file ? `${path}-lock` : path} was removed or replaced while it was open`;
    throw new BackendError('refused', `${what}; close the stores of this process that still use it`);
  }
  known.users += 1;
  return known;
}

async function openAnew(library: typeof Lmdb, options: DatabaseOptions): Promise<SharedDatabase> {
  const { path } = options;
  await checkFile(path);
  const openLock = new OpenLock({ path, clock: systemClock, ...(await openFlags(library, path)) });
  let database: Database | undefined;
  try {
    const opened = await openLock.open(() => openFile(library, options));
    ({ database } = opened);
    handleLostPromises(database);
    const shared = { ...filesAt(path), ...opened, preallocator: new Preallocator(path, database), openLock, users: 1 };
    open.add(shared);
    return shared;
  } catch (error) {
    await database?.close();
    await openLock.close();
    throw error;
  }
}

/** Closes the database with its last user. */
export async function release(shared: SharedDatabase): Promise<void> {
  shared.users -= 1;
  if (shared.users > 0) return;
  open.delete(shared);
  shared.preallocator.close();
  const { database, openLock } = shared;
  await openLock.idle();
  // Closing waits for the flush of the last commit, which never comes if that has failed. An empty one needs no space.
  await database.committed.then(ignore, () => database.batch(ignore));
  await database.close();
  await openLock.close();
}

function ignore(): void {}

/**
 * For each batch of writes, lmdb creates another promise that it never returns. If the commit fails, that one rejects
 * too and would end the process. It can only be accessed right after the batch has started.
 */
function handleLostPromises(database: Database): void {
  database.on('beforecommit', () => queueMicrotask(() => void database.committed.then(ignore, ignore)));
}
