import { ShortLivedMap } from './short-lived-map.ts';

/** Maximum length of the list, and of a gap in it. */
const maxListed = 512;
const maxGap = 16;

/**
 * A Map for short-lived entries whose keys are whole numbers that mostly ascend, such as running jobs. The latest ones are in a list,
 * which needs no hashing. Entries that stay longer, or come out of order, move to a Map.
 *
 * With `ShortLivedMap` alone, the rate of small calls falls by about 3 %: `npm run bench -- call --only 64-in-flight`.
 * It stays because such losses add up to more than 10 % with those of other small shortcuts.
 */
export class SerialMap<V extends object> {
  /** Number of entries. Only the map changes it. */
  size = 0;
  /** Entries with keys below `#first`. All were added before those in the list. */
  readonly #older: ShortLivedMap<number, V> = new ShortLivedMap();
  readonly #list: (V | undefined)[] = [];
  /** The key at index 0 of the list. `#end` is the index after the last one that was used. */
  #first = 0;
  #end = 0;
  /** Number of entries in the list. */
  #listed = 0;

  has(key: number): boolean {
    return this.get(key) !== undefined;
  }

  get(key: number): V | undefined {
    const at = key - this.#first;
    if (at < 0) return this.#older.get(key);
    return at < this.#end ? this.#list[at] : undefined;
  }

  /** A running iteration may miss entries from now on. */
  set(key: number, value: V): void {
    const at = key - this.#first;
    if (this.#listed === 0 || at < this.#end || at > this.#end + maxGap || at >= maxListed) {
      this.#emptyList();
      if (key < this.#first) {
        this.#older.set(key, value);
        this.size = this.#older.size;
        return;
      }
      this.#first = key;
    }
    const place = key - this.#first;
    while (this.#list.length <= place) this.#list.push(undefined);
    this.#list[place] = value;
    this.#end = place + 1;
    this.#listed += 1;
    this.size += 1;
  }

  /** Returns whether the key existed. */
  delete(key: number): boolean {
    const at = key - this.#first;
    const isListed = at >= 0 && at < this.#end && this.#list[at] !== undefined;
    if (isListed) {
      this.#list[at] = undefined;
      this.#listed -= 1;
    } else if (at >= 0 || !this.#older.delete(key)) return false;
    this.size -= 1;
    return true;
  }

  clear(): void {
    this.#emptyList();
    this.#older.clear();
    this.size = 0;
  }

  *keys(): IterableIterator<number> {
    for (const [key] of this) yield key;
  }

  *values(): IterableIterator<V> {
    for (const [, value] of this) yield value;
  }

  /** In the order in which they were added. */
  *[Symbol.iterator](): IterableIterator<[number, V]> {
    yield* this.#older;
    for (let at = 0; at < this.#end; at += 1) {
      const value = this.#list[at];
      if (value !== undefined) yield [this.#first + at, value];
    }
  }

  #emptyList(): void {
    for (let at = 0; this.#listed > 0; at += 1) {
      const value = this.#list[at];
      if (value === undefined) continue;
      this.#older.set(this.#first + at, value);
      this.#list[at] = undefined;
      this.#listed -= 1;
    }
    this.#first += this.#end;
    this.#end = 0;
  }
}
