import { mapCallsPerNode } from '@muster/rexi';
import type { JobsContext } from './context.ts';
import type { Job } from './job.ts';
import { releaseSlot } from './job.ts';

/** The jobs of one map on this node. */
interface Share {
  readonly key: string;
  jobs: number;
  readonly running: Set<Job>;
  /** Oldest first. */
  readonly held: Set<Job>;
  isWaking: boolean;
}

/**
 * Enforces the concurrency of a map on the node, since a map sends more short calls than may run at once. Usually they
 * are prefetched to a few busy executors. If they turn slow, the surplus waits here, without a slot of its lane.
 *
 * A prefetched job begins without asking, but only after one of its own map. So a job counts until its executor is clean, and its share
 * is offered to others only a tick later, when such a job has taken it already.
 */
export class MapLimiter {
  readonly #jobs: Pick<JobsContext, 'clock' | 'executors'>;
  readonly #place: (job: Job) => void;
  readonly #shares: Map<string, Share> = new Map();

  constructor(jobs: Pick<JobsContext, 'clock' | 'executors'>, place: (job: Job) => void) {
    this.#jobs = jobs;
    this.#place = place;
  }

  /** Places a new job of this map, unless earlier ones are held. */
  enter(job: Job, map: number): void {
    const key = `${job.session.incarnation} ${map}`;
    const share = this.#shares.get(key) ?? { key, jobs: 0, running: new Set(), held: new Set(), isWaking: false };
    if ((share.jobs += 1) === 1) this.#shares.set(key, share);
    job.map = share.key;
    job.exitListeners.push(() => {
      const { executors } = this.#jobs;
      if (job.executor === undefined || executors.whenClean === undefined) this.#leave(job, share);
      else executors.whenClean(job.executor, () => this.#leave(job, share));
    });
    if (share.held.size > 0 || share.running.size >= mapCallsPerNode) share.held.add(job);
    else this.#place(job);
  }

  /** The job has got an executor. False: it must give that back, and is placed again later. */
  admits(job: Job, wasSent: boolean): boolean {
    const share = job.map === undefined ? undefined : this.#shares.get(job.map);
    if (share === undefined) return true;
    if (wasSent || share.running.size < mapCallsPerNode) share.running.add(job);
    if (share.running.has(job)) return true;
    job.state = 'queued';
    share.held.add(job);
    releaseSlot(job);
    return false;
  }

  #leave(job: Job, share: Share): void {
    share.running.delete(job);
    share.held.delete(job);
    if ((share.jobs -= 1) === 0) this.#shares.delete(share.key);
    if (share.held.size === 0 || share.isWaking) return;
    share.isWaking = true;
    this.#jobs.clock.soon(() => {
      share.isWaking = false;
      const next = [...share.held].slice(0, Math.max(0, mapCallsPerNode - share.running.size));
      for (const one of next) if (share.held.delete(one)) this.#place(one);
    });
  }
}
