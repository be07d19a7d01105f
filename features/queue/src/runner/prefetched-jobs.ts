// Holds the jobs that a runner has prefetched, and computes how many to prefetch from its recent throughput.
import type { Start } from '../protocol.ts';

/** A runner prefetches as many jobs as it has completed in about this many milliseconds. */
const paceMs = 25;
/** Fewer would save nothing, and might wait here while another node is idle. */
const [minPrefetch, maxPrefetch] = [4, 512];
/** A job that has found no slot within this time goes back to the queue. */
const keptMs = 100;

/**
 * Jobs that a runner has taken before it has a slot for them. Without this, each free slot would wait for a write to the log, which
 * slows short jobs.
 */
export class PrefetchedJobs {
  /** By fence, in the order in which they came. */
  readonly #jobs: Map<number, { readonly start: Start; readonly until: number }> = new Map();
  #pace = 0;
  #pacedAt = -Infinity;

  get fences(): Iterable<number> {
    return this.#jobs.keys();
  }

  /** The fences of those that need a permission to begin. */
  get asking(): number[] {
    return [...this.#jobs.values()].filter(({ start }) => start.asks).map(({ start }) => start.fence);
  }

  /** When the oldest has waited for too long. */
  get until(): number {
    return this.#jobs.values().next().value?.until ?? Infinity;
  }

  /** A job has completed. */
  count(now: number): void {
    [this.#pace, this.#pacedAt] = [this.#paceAt(now) + 1, now];
  }

  wanted(now: number): number {
    const pace = Math.floor(this.#paceAt(now));
    return pace < minPrefetch ? 0 : Math.min(pace, maxPrefetch);
  }

  /** Whether jobs have lately completed within milliseconds of each other. */
  areShort(now: number): boolean {
    return this.#paceAt(now) >= minPrefetch / 2;
  }

  #paceAt(now: number): number {
    return this.#pace * Math.exp((this.#pacedAt - now) / paceMs);
  }

  add(start: Start, now: number): void {
    this.#jobs.set(start.fence, { start, until: now + keptMs });
  }

  take(): Start | undefined {
    const start = this.#jobs.values().next().value?.start;
    if (start !== undefined) this.#jobs.delete(start.fence);
    return start;
  }

  /** Returns whether it had the job. */
  drop(fence: number): boolean {
    return this.#jobs.delete(fence);
  }

  /** Returns whether it had any. */
  dropAll(): boolean {
    const had = this.#jobs.size > 0;
    this.#jobs.clear();
    return had;
  }
}
