/** A queue that reads from its head and compacts itself occasionally, to avoid the cost of `shift`. */
export class Queue<T> {
  #items: (T | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  push(item: T): void {
    this.#items.push(item);
  }

  peek(): T | undefined {
    return this.#items[this.#head];
  }

  /** Removes and returns all items in order. */
  take(): T[] {
    const all = this.#items.slice(this.#head) as T[];
    this.#items = [];
    this.#head = 0;
    return all;
  }

  drop(): void {
    this.#items[this.#head] = undefined; // The item may hold megabytes, and its slot is not compacted at once.
    this.#head += 1;
    if (this.#head > 4096 || (this.#head > 16 && this.#head === this.#items.length)) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
  }
}
