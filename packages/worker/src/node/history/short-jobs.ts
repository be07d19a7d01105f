import type { NodeEvent } from '@muster/rexi';

/** The interval that one aggregate event covers, in ms. A job that takes less time counts as short. */
const slotMs = 100;

/** A short job that has ended. */
export interface ShortJob {
  readonly executor: number;
  readonly job: string;
  readonly ms: number;
  readonly failed: number;
}

type Share = Omit<NodeEvent, 'seq' | 'at'>;

interface Sum extends Omit<ShortJob, 'failed'> {
  ms: number;
  jobs: number;
  failed: number;
}

/** Aggregates short jobs by executor and name while there are too many for an event each. */
export class ShortJobs {
  /** Above this many jobs per second, short jobs are aggregated. */
  rate = 2_000;
  readonly #emit: (at: number, share: Share) => void;
  readonly #sums: Map<string, Sum> = new Map();
  /** The end of the 100 ms that are summed up. */
  #slotEnd = 0;
  #secondEnd = 0;
  #inSecond = 0;
  #isDense = false;

  constructor(tell: (at: number, share: Share) => void) {
    this.#emit = tell;
  }

  /** Whether there are too many jobs for an event each. */
  get isDense(): boolean {
    return this.#isDense;
  }

  /** Counts the start or the end of a job, and tells whether there are too many. */
  has(now: number): boolean {
    if (now >= this.#secondEnd) {
      this.#isDense = this.#inSecond > 2 * this.rate;
      this.#inSecond = 0;
      this.#secondEnd = now + 1_000;
    }
    this.#inSecond += 1;
    this.#isDense ||= this.#inSecond > 2 * this.rate;
    return this.#isDense;
  }

  /** Adds a job to its aggregate. Returns false for a long job, which gets its own event. */
  add(now: number, { executor, job, ms, failed }: ShortJob): boolean {
    if (ms >= slotMs) return false;
    this.flush(now);
    const key = `${executor} ${job}`;
    const sum = this.#sums.get(key);
    if (sum === undefined) this.#sums.set(key, { executor, job, ms, jobs: 1, failed });
    else {
      sum.ms += ms;
      sum.jobs += 1;
      sum.failed += failed;
    }
    return true;
  }

  /** Emits the aggregates of the last 100 ms, if that interval is over. */
  flush(now: number): void {
    if (now < this.#slotEnd) return;
    const at = this.#slotEnd;
    this.#slotEnd = now + slotMs;
    for (const { ms, ...sum } of this.#sums.values()) this.#emit(at, { is: 'share', ...sum, ms: Math.round(ms) });
    this.#sums.clear();
  }
}
