// Scans /proc for processes that may descend from an executor, for the tree killer.
import { allPids, inodeOf, isAlive, statOf } from './proc.ts';
import type { ProcessStat } from './proc.ts';

interface OldProcess {
  /** The inode of its directory in /proc, which changes if the PID is reused. */
  readonly inode: number;
  readonly start: number;
}

/**
 * Finds running processes that are young enough to belong to an executor. Most processes of a machine are older. They
 * are remembered, because checking a known one costs a quarter of reading its start time.
 */
export class ProcessScan {
  #oldProcesses: Map<number, OldProcess> = new Map();

  /** Processes that started at `oldest` or later. @throws like `statOf` */
  since(oldest: number): ProcessStat[] {
    const before = this.#oldProcesses;
    this.#oldProcesses = new Map();
    return allPids().flatMap((pid) => this.#check(pid, before.get(pid), oldest) ?? []);
  }

  #check(pid: number, known: OldProcess | undefined, oldest: number): ProcessStat | undefined {
    const inode = inodeOf(pid);
    if (known !== undefined && known.start < oldest && known.inode === inode) {
      this.#oldProcesses.set(pid, known);
      return undefined;
    }
    // Read after the inode. If the PID was reused in between, the new process is younger and not remembered.
    const stat = statOf(pid);
    if (stat === undefined) return undefined;
    if (stat.start >= oldest) return isAlive(stat) ? stat : undefined;
    if (inode !== undefined) this.#oldProcesses.set(pid, { inode, start: stat.start });
    return undefined;
  }
}
