/** Assigns short numbers, from 1, to long names. Beyond its limit, it forgets the least recently used one. */
export class NameInterner<T> {
  readonly #max: number;
  readonly #byKey: Map<string, number> = new Map();
  readonly #all: Map<number, readonly [key: string, value: T]> = new Map();
  /** The newest number. */
  last = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Returns the number of a key, and assigns one if the key is new. */
  of(key: string, value: T): number {
    const known = this.#byKey.get(key);
    if (known !== undefined) {
      // The order of the map is the order of use.
      this.#byKey.delete(key);
      this.#byKey.set(key, known);
      return known;
    }
    this.last += 1;
    this.#byKey.set(key, this.last);
    this.#all.set(this.last, [key, value]);
    if (this.#all.size > this.#max) this.#forget();
    return this.last;
  }

  get(index: number): T | undefined {
    return this.#all.get(index)?.[1];
  }

  /** Returns the values whose number is above `index`, with their numbers. */
  after(index: number): (readonly [number, T])[] {
    if (index >= this.last) return [];
    return [...this.#all].flatMap(([at, [, value]]) => (at > index ? [[at, value] as const] : []));
  }

  #forget(): void {
    const [oldest] = this.#byKey;
    if (oldest === undefined) return;
    this.#byKey.delete(oldest[0]);
    this.#all.delete(oldest[1]);
  }
}
