// A map with string keys that drops its oldest entry when it is full, for a node's caches about actors.

/** The maximum number of entries. */
const maxNames = 10_000;

/** A map with string keys that drops its oldest entry when it is full. */
export class BoundedMap<T> {
  readonly #values: Map<string, T> = new Map();

  get isFull(): boolean {
    return this.#values.size >= maxNames;
  }

  [Symbol.iterator](): Iterator<[string, T]> {
    return this.#values[Symbol.iterator]();
  }

  get(name: string): T | undefined {
    return this.#values.get(name);
  }

  /** Undefined: forgets the name. */
  set(name: string, value: T | undefined): void {
    this.#values.delete(name);
    if (value === undefined) return;
    if (this.isFull) this.#values.delete(this.#values.keys().next().value as string);
    this.#values.set(name, value);
  }
}
