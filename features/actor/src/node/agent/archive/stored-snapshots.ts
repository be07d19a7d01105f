/**
 * Reads and writes the snapshots of plain actors in a shared log store, for backups. A backup has them as actors of a
 * kind that no module can have.
 */
import type { LogStore } from '@muster/log';
import { withLog } from '../journal/whole-log.ts';
import { FileCopies } from '../snapshots/file-copies.ts';
import { beginsSnapshot, endsSnapshot, LogSnapshots, snapshotLog } from '../snapshots/log-snapshots.ts';

const prefix = '.snapshot/';
const logOf = (name: string): string => snapshotLog(name.slice(prefix.length));

export const isSnapshot = (name: string): boolean => name.startsWith(prefix);

export async function snapshotsIn(store: LogStore): Promise<string[]> {
  const logs = (await store.list?.(snapshotLog(''))) ?? [];
  return logs.map((log) => prefix + log.slice(snapshotLog('').length));
}

/** The entries of the last complete snapshot. Empty: there is none. */
export function readSnapshot(store: LogStore, name: string): Promise<Uint8Array[]> {
  const read = (): Promise<Uint8Array[]> =>
    withLog(store, logOf(name), async (log) => {
      const entries: Uint8Array[] = [];
      for await (const { value } of log.read()) entries.push(value);
      const whole = entries.slice(0, entries.findLastIndex(endsSnapshot) + 1);
      return whole.slice(whole.findLastIndex(beginsSnapshot));
    });
  // Its actor may have replaced it meanwhile.
  return read().catch(read);
}

/** Writes a snapshot, unless the store has one already. */
export async function writeSnapshot(store: LogStore, name: string, entries: readonly Uint8Array[]): Promise<void> {
  if ((await readSnapshot(store, name)).length > 0) return;
  await withLog(store, logOf(name), async (log) => {
    for (const entry of entries) await log.append([entry]);
  });
}

/** Brings the snapshots in a directory into the store, except for actors that have one there. Resolves with their number. */
export async function moveSnapshots(directory: string, store: LogStore): Promise<number> {
  const files = new FileCopies(directory);
  const snapshots = new LogSnapshots(async () => store, files);
  let count = 0;
  for (const id of await files.ids())
    if ((await readSnapshot(store, prefix + id)).length === 0 && (await snapshots.get(id))?.state === 'shared')
      count += 1;
  return count;
}
