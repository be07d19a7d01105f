import type { NodeFacts } from '@muster/rexi';

type Counts = Map<string, { failed: number; runs: number }>;

/**
 * Finds the jobs that fail more often since a reload. Each job is compared with its own earlier rate: some always fail
 * now and then, and a rarely run job must not be lost among the others.
 */
export class Regressions {
  #before: Counts | undefined;
  #since: Counts = new Map();

  count(job: string, succeeded: number, failed: number): void {
    let counts = this.#since.get(job);
    if (counts === undefined) this.#since.set(job, (counts = { failed: 0, runs: 0 }));
    counts.failed += failed;
    counts.runs += succeeded + failed;
  }

  /**
   * Starts a new count. Reloading the same release keeps the baseline, or a bad release would be compared with itself.
   */
  reloaded(isSameRelease: boolean): void {
    if (!isSameRelease || this.#before === undefined) this.#before = this.#since;
    this.#since = new Map();
  }

  /** The jobs whose failure rate has grown by more than 5 percentage points plus three standard deviations. */
  get found(): NodeFacts['regressions'] {
    if (this.#before === undefined) return [];
    return [...this.#since].flatMap(([job, { failed, runs }]) => {
      // Beside successes, one or two failures are usually bad input.
      if (failed < Math.min(3, runs)) return [];
      const before = this.#before?.get(job);
      const share = before === undefined ? 0 : before.failed / before.runs;
      return failed > runs * (share + 0.05) + 3 * Math.sqrt(runs * share * (1 - share)) ? { job, failed, runs } : [];
    });
  }
}
