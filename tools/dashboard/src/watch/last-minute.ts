const minute = 60_000;
/** The shortest time between two samples that are kept, in ms. */
const sampleMs = 2_000;

/** Tracks how much a counter has grown in the last minute. */
export class LastMinute {
  /** Only the first sample may be older than a minute. */
  readonly #samples: { readonly at: number; readonly value: number }[] = [];
  #incarnation: string | undefined;
  /** The total that earlier incarnations have counted. */
  #carried = 0;

  /** `at`: milliseconds. Each incarnation of a node counts from 0. */
  add(at: number, value: number, incarnation: string): void {
    const [before, last] = [this.#samples.at(-2), this.#samples.at(-1)];
    if (incarnation !== this.#incarnation) this.#carried = last?.value ?? 0;
    this.#incarnation = incarnation;
    if (last !== undefined && before !== undefined && last.at - before.at < sampleMs) this.#samples.pop();
    this.#samples.push({ at, value: this.#carried + value });
    while ((this.#samples[1]?.at ?? Infinity) <= at - minute) this.#samples.shift();
  }

  /** The growth in the last minute. Between the first two samples, only the share within the minute counts. */
  get count(): number {
    const [first, second] = this.#samples;
    const last = this.#samples.at(-1);
    if (first === undefined || second === undefined || last === undefined) return 0;
    const tooOld = last.at - minute - first.at;
    const earlier = tooOld > 0 ? ((second.value - first.value) * tooOld) / (second.at - first.at) : 0;
    return Math.round(last.value - first.value - earlier);
  }
}
