// Process operations that need only Node's API, for systems that offer nothing better.
import { setPriority } from 'node:os';
import type { Forks } from './processes.ts';

/** Tracks only the children that Node has started. Those of native code are found when the executor ends. */
export function notedForks(): Forks {
  let hasForked = false;
  return {
    settle: () => void (hasForked = false),
    note: () => void (hasForked = true),
    happened() {
      const before = hasForked;
      hasForked = false;
      return before;
    },
  };
}

export function renice(pid: number, niceness: number): void {
  try {
    setPriority(pid, niceness);
  } catch {
    // It has ended, or its priority is lower already.
  }
}

/** Returns false if there is no such process or group, or it is another user's. */
export function send(pid: number, signal: 'SIGKILL' | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}

/** The descendants of a process in a table. */
export function descendantsIn(
  table: readonly { readonly pid: number; readonly parent: number }[],
  root: number,
): number[] {
  const found = new Set([root]);
  for (const above of found) for (const { pid, parent } of table) if (parent === above) found.add(pid);
  return [...found].slice(1);
}
