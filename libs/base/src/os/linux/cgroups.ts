// Lists and kills the processes of a Linux cgroup (v2), given by its path.
import { closeSync, constants, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';

/** The PIDs in a group. */
export function membersOf(group: string | undefined): number[] {
  if (group === undefined) return [];
  try {
    return readFileSync(join(group, 'cgroup.procs'), 'latin1').split('\n').filter(Boolean).map(Number);
  } catch {
    return []; // The group was removed.
  }
}

/** Whether the group exists and contains no process. */
export function isEmpty(group: string | undefined): boolean {
  if (group === undefined) return false;
  try {
    return readFileSync(join(group, 'cgroup.procs'), 'latin1') === '';
  } catch {
    return false; // Not known.
  }
}

/** Kills all processes in a group at once. Returns false if there is no group, or if the kernel (before 5.14) cannot do that. */
export function killMembers(group: string | undefined): boolean {
  if (group === undefined) return false;
  try {
    // `writeFileSync` would delay the kill by as long again.
    const file = openSync(`${group}/cgroup.kill`, constants.O_WRONLY);
    try {
      return writeSync(file, '1') > 0;
    } finally {
      closeSync(file);
    }
  } catch {
    return false;
  }
}
