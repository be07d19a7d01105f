/**
 * Implements the two flags of `OpenLock` ("writing" and "opening"), which all processes see, as read transactions on
 * small LMDB files beside the database.
 */
import { statSync } from 'node:fs';
import { flush } from '@muster/base/files';
import type * as Lmdb from 'lmdb';
import { checkFile } from './check-file.ts';
import type { Flag } from './open-lock.ts';
import { openFile, type Database } from './open-file.ts';

/**
 * A memory barrier: an atomic write to it keeps the processor from reading other flags before this process's flag is
 * visible.
 */
const fence = new Int32Array(new SharedArrayBuffer(4));

/**
 * Node has no file locks. So a flag is a read of an empty database: LMDB lists those in shared memory, and knows by its own locks
 * which of their processes have died, also in other containers.
 */
class ReaderFlag implements Flag {
  readonly #database: Database;
  #read: Lmdb.Transaction | undefined;

  constructor(database: Database) {
    this.#database = database;
    database.resetReadTxn();
  }

  raise(): void {
    this.#read ??= this.#database.useReadTransaction();
    Atomics.add(fence, 0, 1);
  }

  lower(): void {
    this.#read?.done();
    this.#read = undefined;
    this.#database.resetReadTxn();
  }

  holders(): number[] {
    if (this.#listed().length === 0) return [];
    this.#database.readerCheck();
    return this.#listed();
  }

  /** Lines are `PID THREAD TRANSACTION`, with a dash for a reader that rests. */
  #listed(): number[] {
    return Array.from(this.#database.readerList().matchAll(/^ *(\d+) \w+ \d+$/gm), ([, pid]) => Number(pid));
  }

  close(): Promise<void> {
    return this.#database.close();
  }
}

/** Opens the two flags of a database, whose files lie beside it. @throws BackendError `refused`; the system's error */
export async function openFlags(library: typeof Lmdb, path: string): Promise<{ writing: Flag; opening: Flag }> {
  const writing = await openFlag(library, `${path}-writing`);
  try {
    return { writing, opening: await openFlag(library, `${path}-opening`) };
  } catch (error) {
    await writing.close();
    throw error;
  }
}

async function openFlag(library: typeof Lmdb, path: string): Promise<Flag> {
  const isNew = !statSync(path, { throwIfNoEntry: false })?.size;
  await checkFile(path);
  const open = async (): Promise<Flag> => new ReaderFlag((await openFile(library, { path, fsync: false })).database);
  const flag = await open();
  // oxlint-disable-next-line no-restricted-globals -- LMDB knows its readers by this id
  if (flag.holders().includes(process.pid)) {
    // LMDB takes the flag of a killed process with our id for ours. Closing removes it.
    await flag.close();
    return open();
  }
  // A power cut could leave zeros in it, which would be refused. Without the flush it works as well until then.
  if (isNew) await flush(path).catch(() => undefined);
  return flag;
}
