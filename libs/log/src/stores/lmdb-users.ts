// Enforces the option `alone` of LMDB log stores: a store that has it shares its directory with no other store, in any
// process.
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { BackendError } from '@muster/backends';
import { otherHolders, type LmdbConnection } from '@muster/backends/lmdb';

/** The stores of this thread that use a database: whether each is alone. */
const here: WeakMap<object, boolean[]> = new WeakMap();

/**
 * Refuses what `enter` would, as far as that can be seen before the database is open. Opening it could undo a commit of a
 * released build, which does not tell when it writes.
 * @throws BackendError `refused`
 */
export function checkBeforeOpening(path: string, alone: boolean): void {
  const directory = dirname(path);
  for (const pid of otherHolders(path)) {
    if (alone) throw notAlone(directory, pid);
    if (existsSync(join(directory, `alone-${pid}`))) throw taken(directory, pid);
  }
}

/**
 * Registers a store as a user of its directory, until the returned function is called. A store with `alone` leaves an empty file
 * with the id of its process. That file counts only while LMDB lists the process as a reader, which ends when the process dies.
 * Each store becomes a reader before it checks for others, so if two open at once, at least one sees the other.
 * @throws BackendError `refused`
 */
export function enter(connection: LmdbConnection, alone: boolean): () => void {
  const directory = dirname(connection.path);
  const stores = here.get(connection.database) ?? [];
  const mustBeAlone = (): void => {
    const [other] = stores.length > 0 ? [connection.pid] : connection.otherReaders();
    if (other !== undefined) throw notAlone(directory, other);
  };
  if (alone) mustBeAlone();
  if (stores.includes(true)) throw taken(directory, connection.pid);
  for (const name of readdirSync(directory).filter((each) => /^alone-\d+$/.test(each))) {
    const pid = Number(name.slice('alone-'.length));
    if (connection.otherReaders().includes(pid)) throw taken(directory, pid);
    rmSync(join(directory, name), { force: true });
  }
  const mark = join(directory, `alone-${connection.pid}`);
  try {
    if (alone) writeFileSync(mark, '', { mode: 0o600 });
    // A store that opened meanwhile has not seen the file.
    if (alone) mustBeAlone();
  } catch (error) {
    rmSync(mark, { force: true });
    throw error;
  }
  here.set(connection.database, stores);
  stores.push(alone);
  return () => {
    stores.pop();
    // A successor with the same process id may have made the file anew.
    if (alone && !connection.hasLostLock()) rmSync(mark, { force: true });
  };
}

function notAlone(directory: string, pid: number): BackendError {
  return refusal(`${directory} cannot be opened with "alone": another store, of process ${pid}, has it open`);
}

function taken(directory: string, pid: number): BackendError {
  return refusal(`${directory} is open with "alone" in another store, of process ${pid}`);
}

function refusal(why: string): BackendError {
  return new BackendError('refused', `${why}; close that one first, or use another directory`);
}
