import { Heap } from '@muster/base';

/**
 * A heap that tells a pipeline's catalog which put, claim or reservation expires next. Equal times are ordered by id,
 * so that the order never depends on history.
 */
export class Deadlines {
  readonly #heap = new Heap<{ id: number; at: number }>((a, b) => (a.at === b.at ? a.id < b.id : a.at < b.at));

  add(id: number, at: number): void {
    this.#heap.push({ id, at });
  }

  /** The earliest time. Infinity: there is none. */
  get next(): number {
    return this.#heap.first?.at ?? Infinity;
  }

  /** Removes the earliest number that is due. */
  due(now: number): number | undefined {
    return this.next > now ? undefined : this.#heap.remove()?.id;
  }
}
