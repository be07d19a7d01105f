/** Keeps the newest items of an endless sequence: at least the given number, and never more than twice as many. */
export class TailBuffer<T> {
  readonly #minLength: number;
  readonly #kept: T[] = [];

  constructor(minLength: number) {
    this.#minLength = minLength;
  }

  /** Oldest first. */
  get all(): readonly T[] {
    return this.#kept;
  }

  add(item: T): void {
    this.#kept.push(item);
    if (this.#kept.length > 2 * this.#minLength) this.#kept.splice(0, this.#minLength);
  }
}
