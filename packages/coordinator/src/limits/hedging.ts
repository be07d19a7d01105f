// Decides when a slow call gets a second attempt (hedging): keeps each job's recent durations, and a budget.

/** Default share of second attempts. */
export const defaultShare = 0.05;

/** Number of durations that are kept per job, newest first. */
const maxTimes = 512;
/** Minimum number of durations to estimate what is slow. */
const minTimes = 20;
/** Maximum number of saved second attempts. */
const maxCredit = 10;
/** Number of jobs whose durations are kept. */
const maxJobs = 1_024;

/** Records a job's durations and its budget of second attempts, to decide when a slow attempt is hedged. */
export class JobTimes {
  readonly #times: number[] = [];
  #at = 0;
  #added = 0;
  #p95: number | undefined;
  #credit = 0;

  /** An attempt has answered after `ms`, or was cancelled by then. */
  add(ms: number): void {
    this.#times[this.#at] = ms;
    this.#at = (this.#at + 1) % maxTimes;
    this.#added += 1;
  }

  /** The 95th percentile of the durations in ms. Undefined: there are too few. */
  get p95(): number | undefined {
    const { length } = this.#times;
    if (length < minTimes) return undefined;
    // Sorts again only after a sixteenth of the values has changed.
    if (this.#p95 === undefined || this.#added * 16 >= length) {
      this.#added = 0;
      const sorted = Float64Array.from(this.#times).sort();
      this.#p95 = sorted[Math.ceil(0.95 * length) - 1];
    }
    return this.#p95;
  }

  /** Counts a request. It adds `share` to the budget. */
  earn(share: number): void {
    this.#credit = Math.min(maxCredit, this.#credit + share);
  }

  /** Takes one second attempt from the budget, if there is one. */
  spend(): boolean {
    // Twenty times 0.05 is slightly less than 1 in floating point.
    if (this.#credit < 1 - 1e-9) return false;
    this.#credit -= 1;
    return true;
  }
}

/** Keeps the `JobTimes` of recently used jobs, for hedged requests. */
export class Hedging {
  readonly #jobs: Map<string, JobTimes> = new Map();
  #last: { readonly job: string; readonly times: JobTimes } | undefined;

  of(job: string): JobTimes {
    if (this.#last?.job !== job) this.#last = { job, times: this.#touch(job) };
    return this.#last.times;
  }

  #touch(job: string): JobTimes {
    const times = this.#jobs.get(job) ?? new JobTimes();
    // The map is ordered by last use.
    this.#jobs.delete(job);
    this.#jobs.set(job, times);
    const [oldest] = this.#jobs.keys();
    if (this.#jobs.size > maxJobs && oldest !== undefined) this.#jobs.delete(oldest);
    return times;
  }
}
