/**
 * Marks a store as unfinished during an import or a move, when some actors have no log yet, or half of one. No node
 * uses it until the command has ended.
 */
import { ClusterError } from '@muster/base';
import type { LogStore } from '@muster/log';
import { LogHandover } from '../placement/log-handover.ts';
import { identityOf, mark, unmark, writeOnce } from './store-identity.ts';
import { newestOf, withLog } from './whole-log.ts';

/** Its only entry names the command. No kind of actors has such a name. */
const unfinishedLog = '/unfinished';

/** The command that fills the store. An import is named with the digest of its backup. */
type Command = 'move' | `import ${string}`;

/**
 * Runs `work` while the store is marked as unfinished. After an interruption, only the same command may continue.
 * @throws ClusterError `unavailable`; LogError
 */
export async function fill(store: LogStore, command: Command, work: () => Promise<void>): Promise<void> {
  const first = await writeOnce(store, unfinishedLog, command);
  if (first !== command) throw unfinished(store, first);
  await unmark(store);
  await work();
  await finish(store);
}

/** @throws ClusterError `unavailable`; LogError */
export async function expectFinished(store: LogStore, node?: string): Promise<void> {
  const command = await commandOf(store);
  if (command !== undefined) throw unfinished(store, command, node);
}

/** Accepts the store as it is, without its partial logs. False: it was not unfinished. */
export async function finish(store: LogStore): Promise<boolean> {
  if ((await commandOf(store)) === undefined) return false;
  await new LogHandover(store, '').dropHalves(['import', 'move']);
  const id = await identityOf(store);
  if (id !== undefined) await mark(store, id);
  await store.remove(unfinishedLog);
  return true;
}

async function commandOf(store: LogStore): Promise<string | undefined> {
  const entry = await withLog(store, unfinishedLog, newestOf);
  return entry && Buffer.from(entry.value).toString();
}

function unfinished({ name }: LogStore, command: string, node = 'NODE'): ClusterError {
  const text =
    `"muster actors ${command.split(' ')[0]}" has begun to fill the store "${name}", and has not ended. If it no longer runs, repeat it with the same ` +
    `source. To let the actors that are missing begin anew, run: muster actors accept ${node}`;
  return new ClusterError('unavailable', text, { detail: 'log' });
}
