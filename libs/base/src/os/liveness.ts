// Tells whether a process of this machine is still alive, also if its PID may have been reused.
import { existsSync, readFileSync, readlinkSync } from 'node:fs';
import { isAlive, statOf } from './linux/proc.ts';

/** Whether a process of this machine has the id. `unknown`: the system refuses the question, as for another user's process. */
export function livenessOf(pid: number): 'alive' | 'ended' | 'unknown' {
  try {
    // oxlint-disable-next-line no-restricted-globals -- the signal 0 only asks
    process.kill(pid, 0);
    return 'alive';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH' ? 'ended' : 'unknown';
  }
}

/**
 * Returns a process's start time, which tells it from a later one with the same PID. Empty without /proc, since nothing
 * else answers at once. Undefined: the process has ended, or cannot be seen.
 */
export function startMarkOf(pid: number): string | undefined {
  if (!existsSync('/proc/self/stat')) return livenessOf(pid) === 'alive' ? '' : undefined;
  try {
    const stat = statOf(pid);
    return stat && isAlive(stat) ? String(stat.start) : undefined;
  } catch {
    return undefined;
  }
}

/** Identifies this boot and PID namespace. PIDs are comparable only under the same mark. Undefined without /proc. */
export function machineMark(): string | undefined {
  try {
    return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${readlinkSync('/proc/self/ns/pid')}`;
  } catch {
    return undefined;
  }
}
