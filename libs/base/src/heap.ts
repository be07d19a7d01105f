/** A binary heap: reading the first item costs nothing, and a change costs O(log n). */
export class Heap<T> {
  readonly #items: T[] = [];
  readonly #isBefore: (a: T, b: T) => boolean;
  readonly #onPlaced: ((item: T, index: number) => void) | undefined;

  /** @param onPlaced is told each new index of an item, for an owner who wants to `replace` or `remove` it later */
  constructor(isBefore: (a: T, b: T) => boolean, onPlaced?: (item: T, index: number) => void) {
    this.#isBefore = isBefore;
    this.#onPlaced = onPlaced;
  }

  get size(): number {
    return this.#items.length;
  }

  get first(): T | undefined {
    return this.#items[0];
  }

  at(index: number): T | undefined {
    return this.#items[index];
  }

  push(item: T): void {
    this.replace(this.#items.length, item);
  }

  /** Removes and returns the item at an index; by default the first one. */
  remove(index = 0): T | undefined {
    if (index >= this.#items.length) return undefined;
    const removed = this.#items[index];
    const last = this.#items.pop() as T;
    if (index < this.#items.length) this.replace(index, last);
    return removed;
  }

  /** Removes all items that fail the test. */
  keep(test: (item: T) => boolean): void {
    for (const item of this.#items.splice(0)) if (test(item)) this.push(item);
  }

  /** Puts an item in place of the one at an index, and moves it to where it belongs. */
  replace(index: number, item: T): void {
    const items = this.#items;
    let hole = index;
    while (hole > 0) {
      const parent = (hole - 1) >> 1;
      if (!this.#isBefore(item, items[parent] as T)) break;
      this.#place(items[parent] as T, hole);
      hole = parent;
    }
    for (let child = 2 * hole + 1; child < items.length; child = 2 * hole + 1) {
      if (child + 1 < items.length && this.#isBefore(items[child + 1] as T, items[child] as T)) child += 1;
      if (!this.#isBefore(items[child] as T, item)) break;
      this.#place(items[child] as T, hole);
      hole = child;
    }
    this.#place(item, hole);
  }

  #place(item: T, index: number): void {
    this.#items[index] = item;
    this.#onPlaced?.(item, index);
  }
}
