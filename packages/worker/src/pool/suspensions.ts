import { ClusterError } from '@muster/rexi';
import type { Suspension } from '../contract/executor.ts';
import type { PoolEntry } from './pool-entry.ts';
import type { Limits } from './entries.ts';
import { isSuspended, mayResume } from './entries.ts';

/** Default for the number of executors whose jobs wait for their children. */
export const defaultSuspended = 64;

export interface SuspensionsOptions {
  readonly node: string;
  readonly limits: Limits;
  readonly entries: ReadonlySet<PoolEntry>;
  /** An executor was suspended, so another one may run instead. */
  readonly freed: () => void;
  /** An executor has resumed. */
  readonly resumed: () => void;
}

/**
 * Handles jobs that wait for jobs that they requested. Their executors do not count towards the maximum meanwhile, because a child
 * would otherwise wait for its parent forever. They resume before new jobs start.
 */
export class Suspensions {
  readonly #options: SuspensionsOptions;
  /** Executors whose children have ended, and which wait for capacity. */
  readonly #returning: Set<() => void> = new Set();

  constructor(options: SuspensionsOptions) {
    this.#options = options;
  }

  /** @throws ClusterError `overloaded` if too many are suspended. */
  suspend(entry: PoolEntry): Suspension {
    const { freed } = this.#options;
    entry.suspended += 1;
    try {
      this.#check(entry);
    } catch (error) {
      entry.suspended -= 1;
      throw error;
    }
    freed();
    return this.#suspension(entry);
  }

  /** Whether no executor waits to resume. */
  get isEmpty(): boolean {
    return this.#returning.size === 0;
  }

  /** Resumes executors in order while there is capacity. */
  serve(): void {
    const { entries, limits } = this.#options;
    for (const continueNow of this.#returning) {
      if (!mayResume(entries, limits)) return;
      continueNow();
    }
  }

  #check(entry: PoolEntry): void {
    const { node, limits, entries } = this.#options;
    const { suspended: max = defaultSuspended } = limits;
    if (!isSuspended(entry) || [...entries].filter(isSuspended).length <= max) return;
    const message = `${max} executors already wait for jobs that their own jobs requested, which is the maximum.`;
    throw new ClusterError('overloaded', message, { node, detail: 'parents' });
  }

  #suspension(entry: PoolEntry): Suspension {
    const { entries, limits, resumed } = this.#options;
    let wait: { readonly continueNow: () => void; readonly over: () => void } | undefined;
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      entry.suspended -= 1;
      if (wait === undefined) return;
      this.#returning.delete(wait.continueNow);
      wait.over();
    };
    const continueNow = (): void => {
      const wasSuspended = isSuspended(entry);
      end();
      if (wasSuspended) resumed();
    };
    const resume = (): void | Promise<void> => {
      if (isOver || !isSuspended(entry) || mayResume(entries, limits)) return continueNow();
      return new Promise((over) => {
        wait = { continueNow, over };
        this.#returning.add(continueNow);
      });
    };
    return { resume, end };
  }
}
