import { Heap } from '@muster/base';

/** A key and its due time. */
export interface Due<K> {
  readonly key: K;
  readonly at: number;
}

/** Due times by key, soonest first. Reading the first costs nothing, and a change costs O(log n). */
export class DeadlineHeap<K> {
  readonly #positions: Map<K, number> = new Map();
  readonly #heap: Heap<Due<K>> = new Heap(
    (one, other) => one.at < other.at,
    ({ key }, position) => void this.#positions.set(key, position),
  );

  get size(): number {
    return this.#heap.size;
  }

  /** The key that is due first. */
  get first(): Due<K> | undefined {
    return this.#heap.first;
  }

  has(key: K): boolean {
    return this.#positions.has(key);
  }

  /** Sets or changes the due time. */
  set(key: K, at: number): void {
    const position = this.#positions.get(key) ?? this.#heap.size;
    if (this.#heap.at(position)?.at !== at) this.#heap.replace(position, { key, at });
  }

  delete(key: K): void {
    const position = this.#positions.get(key);
    this.#positions.delete(key);
    if (position !== undefined) this.#heap.remove(position);
  }
}
