/** Keeps values whose sizes add up to at most `limit`. The least recently used one is removed first. */
export class LruCache<Key, Value> {
  readonly limit: number;
  readonly #largest: number;
  /** In order of use, oldest first, because a Map keeps the order of insertion. */
  readonly #entries = new Map<Key, { readonly value: Value; readonly size: number }>();
  #used = 0;

  /** @param largest Larger values are not kept, because one must not empty the cache. */
  constructor(limit: number, largest: number = limit / 4) {
    this.limit = limit;
    this.#largest = Math.min(largest, limit);
  }

  get used(): number {
    return this.#used;
  }

  get(key: Key): Value | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry.value;
  }

  /** `keep` can copy the value. It is called only if the value fits. */
  set(key: Key, value: Value, size: number, keep?: (value: Value) => Value): void {
    this.delete(key);
    if (size > this.#largest) return;
    for (const oldest of this.#entries.keys()) {
      if (this.#used + size <= this.limit) break;
      this.delete(oldest);
    }
    this.#entries.set(key, { value: keep ? keep(value) : value, size });
    this.#used += size;
  }

  delete(key: Key): void {
    this.#used -= this.#entries.get(key)?.size ?? 0;
    this.#entries.delete(key);
  }

  clear(): void {
    this.#entries.clear();
    this.#used = 0;
  }
}
