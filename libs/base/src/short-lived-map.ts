/** Minimum number of additions before the table is replaced. */
const minAdded = 64;

/**
 * A Map for short-lived entries, such as running jobs. In V8, each outgrown table of a Map references the next one.
 * Once one of them is old, all later ones stay in memory until the next full collection, together with their former
 * entries, and each small collection copies them. So this class switches to a new Map from time to time.
 *
 * With a plain Map, the rate of small calls falls by 13 %, and they take 20 % more memory:
 * `npm run bench -- call --only 64-in-flight`.
 */
export class ShortLivedMap<K, V> {
  #map: Map<K, V> = new Map();
  #added = 0;

  get size(): number {
    return this.#map.size;
  }

  has(key: K): boolean {
    return this.#map.has(key);
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  /** A running iteration may miss the new entry. */
  set(key: K, value: V): void {
    this.#added += 1;
    if (this.#added > minAdded + 2 * this.#map.size) {
      this.#map = new Map(this.#map);
      this.#added = 0;
    }
    this.#map.set(key, value);
  }

  /** Returns whether the key existed. */
  delete(key: K): boolean {
    return this.#map.delete(key);
  }

  clear(): void {
    this.#map = new Map();
    this.#added = 0;
  }

  keys(): IterableIterator<K> {
    return this.#map.keys();
  }

  values(): IterableIterator<V> {
    return this.#map.values();
  }

  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#map[Symbol.iterator]();
  }
}
