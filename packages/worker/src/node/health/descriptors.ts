import type { Clock } from '@muster/rexi';
import { processes } from '../../reaper/processes.ts';

/** File descriptors that are reserved for kills, links and running jobs. */
const reserve = 64;

/** How long a count stays valid, in ms, because casts arrive in thousands. */
const validMs = 250;

/** Access to the kernel's numbers. */
export interface Files {
  /** Number of open descriptors. @throws if none is left to find out. */
  readonly open: () => number;
  readonly most: number;
}

/** Reserves file descriptors. If few are left, the node accepts no new jobs, so that running ones do not fail. */
export class Descriptors {
  readonly #clock: Clock;
  readonly #files: Files;
  #countedAt = -Infinity;
  #shortage: string | undefined;

  constructor(clock: Clock, files: Files = processes.ownFiles() ?? { open: () => 0, most: Infinity }) {
    this.#clock = clock;
    this.#files = files;
  }

  /** Why no more jobs are accepted. Undefined: enough are left. */
  get full(): string | undefined {
    const now = this.#clock.now();
    if (now - this.#countedAt < validMs) return this.#shortage;
    this.#countedAt = now;
    const { most } = this.#files;
    const left = most - this.#open();
    // With a very low limit, only a quarter is reserved.
    this.#shortage =
      left < Math.min(reserve, most / 4)
        ? `The node has only ${Math.max(0, left)} of its ${most} file descriptors left, which it needs for running jobs.`
        : undefined;
    return this.#shortage;
  }

  #open(): number {
    try {
      return this.#files.open();
    } catch {
      return this.#files.most;
    }
  }
}
