/** Calls are judged together for this time in ms. */
const periodMs = 100;

/** Calls are short if the quickest takes less than this in ms. On average they also wait for each other, the longer the more there are. */
const shortMs = { least: 1.5, mean: 5, meanOfMore: 30 };

/**
 * Finds out whether the calls of a map are short. More of those may be under way, since they wait in a few processes and share writes.
 * Longer ones would need a process each, or wait while their timeout runs.
 */
export class CallTimes {
  areShort = false;
  #since: number | undefined;
  #count = 0;
  #sum = 0;
  #least = Infinity;

  add(began: number, now: number): void {
    this.#count += 1;
    this.#sum += now - began;
    this.#least = Math.min(this.#least, now - began);
    if (now - (this.#since ??= began) < periodMs) return;
    const mean = this.#sum / this.#count;
    this.areShort = this.areShort ? mean < shortMs.meanOfMore : mean < shortMs.mean && this.#least < shortMs.least;
    this.#since = now;
    this.#count = this.#sum = 0;
    this.#least = Infinity;
  }
}
