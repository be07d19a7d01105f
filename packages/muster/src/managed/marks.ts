import { orUndefined } from '@muster/base';
import { processes, statOf } from '@muster/worker';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Marker files in a cluster's temporary directory, by which a local node shows its state. Its parent may have died, and can tell nobody. */
export type State = 'running' | 'serving' | 'ending';

/** Shows a state of this process. Returns a function that takes it back. */
export function mark(dir: string, state: State): () => void {
  const path = join(dir, nameOf(state, process.pid));
  orUndefined(() => writeFileSync(path, ''));
  return () => rmSync(path, { force: true });
}

/** The same for `ending`, in the data directory of a node: the next one there waits while it takes last snapshots. */
export function markEndIn(...dataDirs: readonly string[]): () => void {
  const files = dataDirs.map((dir) => join(dir, 'ending'));
  for (const file of files) orUndefined(() => writeFileSync(file, String(process.pid), { mode: 0o600 }));
  return () => files.forEach((file) => orUndefined(() => rmSync(file)));
}

/** The PID of a living node that shows this state. Undefined: there is none. */
export function markedIn(dir: string, state: State): number | undefined {
  // The directory may not be there yet, or no more.
  const names = orUndefined(() => readdirSync(dir))?.filter((name) => name.startsWith(`${state}-`)) ?? [];
  const pids = names.map((name) => Number(name.split('-')[1]));
  return pids.find(
    (pid) => names.includes(nameOf(state, pid)) && orUndefined(() => processes.view().hasEnded(pid)) === false,
  );
}

/** With the start time where Linux tells it, because a container that starts again gives out the same PIDs. */
function nameOf(state: State, pid: number): string {
  return `${state}-${pid}-${orUndefined(() => statOf(pid)?.start) ?? 0}`;
}
