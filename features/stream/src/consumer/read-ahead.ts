/** Sizes the prefetching of a consumer group's member by the speed at which the user's code handles events. */

/** Milliseconds of work that a consumer fetches ahead. */
const horizon = 100;

/**
 * Decides how many events a member of a group fetches before it needs them. Other members cannot have these, so a slow consumer takes
 * one at a time. A fast one takes many, and saves round trips. Pure.
 */
export class ReadAhead {
  size = 0;
  /** Since the last estimate: events that were taken, and milliseconds in which the user did not wait for one. */
  #taken = 0;
  #busy = 0;
  /** Undefined while the user waits. */
  #busySince: number | undefined;

  took(): void {
    this.#taken += 1;
  }

  waits(now: number): void {
    this.#busy += now - (this.#busySince ?? now);
    this.#busySince = undefined;
  }

  resumes(now: number): void {
    this.#busySince ??= now;
  }

  /** Called before each read. The size at most doubles, since the first events of a concurrent user only seem fast. */
  estimate(now: number, max: number): void {
    if (this.#taken === 0) return;
    const busy = this.#busy + now - (this.#busySince ?? now);
    this.size = Math.min(max, 2 * this.size + 1, Math.floor((this.#taken * horizon) / busy));
    this.#taken = 0;
    this.#busy = 0;
    if (this.#busySince !== undefined) this.#busySince = now;
  }
}
