/** Marker logs by which a node tells log stores apart. No actor kind can have their names. */
import type { LogStore } from '@muster/log';
import { LogError } from '@muster/log';
import { newestOf, withLog } from './whole-log.ts';

/** The only entry of this log is the random identity of the store. */
const identityLog = '/store';

/** A store has this log if it has the logs of the store with that identity: because it is that one, or they were copied to it. */
const markOf = (id: string): string => `${identityLog}/${id}`;

/** A store has this log if its logs were moved to another one. The newest entry says where. */
const sealLog = '/moved';

/** The identity of the store. Undefined: no node has given it one yet. */
export async function identityOf(store: LogStore): Promise<string | undefined> {
  const entry = await withLog(store, identityLog, newestOf);
  return entry && Buffer.from(entry.value).toString();
}

/** Returns the identity of the store. One that has none gets `fresh`, unless another node is faster. */
export async function identify(store: LogStore, fresh: string): Promise<string> {
  const id = (await identityOf(store)) ?? (await writeOnce(store, identityLog, fresh));
  await mark(store, id);
  return id;
}

export async function hasLogsOf(store: LogStore, id: string): Promise<boolean> {
  return (await withLog(store, markOf(id), (log) => log.end())) > 0;
}

/** Where the logs of the store have gone. Undefined: they were not moved. */
export async function sealOf(store: LogStore): Promise<string | undefined> {
  const entry = await withLog(store, sealLog, newestOf);
  return entry && Buffer.from(entry.value).toString();
}

/**
 * Marks the store as moved to `target`, so that no node uses it. Returns the identities of the stores whose logs it
 * has.
 */
export async function seal(store: LogStore, target: string): Promise<string[]> {
  await withLog(store, sealLog, (log) => log.append([Buffer.from(target)]));
  const id = await unmark(store);
  const others = (await store.list?.(markOf(''))) ?? [];
  return [...others.map((name) => name.slice(markOf('').length)), ...(id === undefined ? [] : [id])];
}

/** Lets nodes use a moved store again. Removes its identity, since another store has its logs too. */
export async function unseal(store: LogStore): Promise<void> {
  for (const name of [identityLog, sealLog]) await store.remove(name);
}

export async function mark(store: LogStore, id: string): Promise<void> {
  if (!(await hasLogsOf(store, id))) await writeOnce(store, markOf(id), id);
}

/**
 * Removes the mark, and returns the identity. Running nodes check the mark before each activation, and verify the store
 * again if it is gone.
 */
export async function unmark(store: LogStore): Promise<string | undefined> {
  const id = await identityOf(store);
  if (id !== undefined) await store.remove(markOf(id));
  return id;
}

/** Writes the text unless the log has an entry. Returns the text that the log has afterwards. */
export function writeOnce(store: LogStore, name: string, text: string): Promise<string> {
  return withLog(store, name, async (log) => {
    try {
      await log.append([Buffer.from(text)], { after: 0 });
      return text;
    } catch (error) {
      const other = error instanceof LogError && error.code === 'conflict' ? await newestOf(log) : undefined;
      if (other === undefined) throw error;
      return Buffer.from(other.value).toString();
    }
  });
}
