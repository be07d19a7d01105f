import type { NodeFacts } from '@muster/rexi';

type Counts = Map<string, { failed: number; runs: number }>;

/** Finds the jobs that a reload has made worse. Each is compared with itself: some always fail now and then, and a rare one must not be lost among others. */
export class Regressions {
  #before: Counts | undefined;
  #since: Counts = new Map();

  count(job: string, succeeded: number, failed: number): void {
    let counts = this.#since.get(job);
    if (counts === undefined) this.#since.set(job, (counts = { failed: 0, runs: 0 }));
    counts.failed += failed;
    counts.runs += succeeded + failed;
  }

  /** A bad release that is loaded again must not become its own measure. */
  reloaded(isSameRelease: boolean): void {
    if (!isSameRelease || this.#before === undefined) this.#before = this.#since;
    this.#since = new Map();
  }

  /** Those whose share of failures has grown by more than 5 points, beyond three standard deviations of chance. */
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
