/** The progress of a run in percent: each checkpoint counts as much as its estimate. It never goes back. */
export class Progress {
  readonly #weights: ReadonlyMap<string, number>;
  readonly #reached: Map<string, number> = new Map();
  readonly #total: number;
  #sum: number = 0;
  #percent: number = 0;

  constructor(steps: Iterable<{ readonly name: string; readonly estimate: number }>) {
    this.#weights = new Map([...steps].map(({ name, estimate }) => [name, estimate]));
    this.#total = [...this.#weights.values()].reduce((sum, weight) => sum + weight, 0);
  }

  /**
   * Records a checkpoint's percentage, and returns that of the run. A repeated checkpoint starts anew, but the run's
   * progress does not fall.
   */
  take(name: string, percent: number): number {
    const weight = this.#weights.get(name) ?? 0;
    const now = (weight * Math.min(100, Math.max(0, percent))) / 100;
    this.#sum += now - (this.#reached.get(name) ?? 0);
    this.#reached.set(name, now);
    // Sums of fractions are not exact, and a run at its end must say 100.
    const exact = this.#total === 0 ? 100 : (100 * this.#sum) / this.#total;
    this.#percent = Math.min(100, Math.max(this.#percent, Math.round(exact * 1e6) / 1e6));
    return this.#percent;
  }

  get percent(): number {
    return this.#percent;
  }
}
