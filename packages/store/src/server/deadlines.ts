import { Heap } from '@muster/base';

interface Due<T> {
  readonly at: number;
  readonly what: T;
}

/** Below this number of entries, outdated ones are not swept. */
const few = 4_096;

/**
 * A heap of the object server's expiry times, earliest first. Outdated entries are removed when they are due, or when
 * they could be the majority.
 */
export class Deadlines<T> {
  readonly #heap = new Heap<Due<T>>((a, b) => a.at < b.at);
  readonly #isStill: (what: T, at: number) => boolean;
  #sweepAt = few;

  /** @param isStill whether the entry is still valid and due at this time */
  constructor(isStill: (what: T, at: number) => boolean) {
    this.#isStill = isStill;
  }

  get size(): number {
    return this.#heap.size;
  }

  /** The earliest deadline. */
  get next(): number | undefined {
    return this.#heap.first?.at;
  }

  add(at: number, what: T): void {
    if (this.#heap.size >= this.#sweepAt) this.#sweep();
    this.#heap.push({ at, what });
  }

  /** Removes outdated entries, so that deadlines that were often changed do not use memory until they are due. */
  #sweep(): void {
    this.#heap.keep(({ at, what }) => this.#isStill(what, at));
    this.#sweepAt = Math.max(few, 2 * this.#heap.size);
  }

  /** Removes and returns the earliest entry that is due by `now`. */
  take(now: number): T | undefined {
    return (this.next ?? Infinity) > now ? undefined : this.#heap.remove()?.what;
  }
}
