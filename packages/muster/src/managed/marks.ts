// Marker files by which a local node shows its state to other processes, even after its parent has died.
import { orUndefined } from '@muster/base';
import { processes, statOf } from '@muster/worker';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The states that a node can mark in its cluster's temporary directory. */
export type State = 'running' | 'serving' | 'ending';

/** Marks a state of this process. Returns a function that removes the mark. */
export function mark(dir: string, state: State): () => void {
  const path = join(dir, nameOf(state, process.pid));
  orUndefined(() => writeFileSync(path, ''));
  return () => rmSync(path, { force: true });
}

/** Marks `ending` in the data directories of nodes, so that the next node there waits for their last snapshots. */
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

/** The marker's file name. It includes the process's start time on Linux, because a restarted container reuses PIDs. */
function nameOf(state: State, pid: number): string {
  return `${state}-${pid}-${orUndefined(() => statOf(pid)?.start) ?? 0}`;
}
