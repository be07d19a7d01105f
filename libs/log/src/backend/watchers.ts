/** Tracks the followers that wait for appends, by log. */
export class Watchers {
  readonly #all: Map<string, Set<() => void>> = new Map();

  /** Adds a follower. Returns the function that removes it. */
  add(log: string, wake: () => void): () => void {
    const known = this.#all.get(log) ?? new Set();
    this.#all.set(log, known);
    const own = (): void => wake();
    known.add(own);
    return () => {
      if (known.delete(own) && known.size === 0 && this.#all.get(log) === known) this.#all.delete(log);
    };
  }

  /** The number of logs that have followers. */
  get size(): number {
    return this.#all.size;
  }

  get logs(): string[] {
    return [...this.#all.keys()];
  }

  wake(log: string): void {
    for (const wake of this.#all.get(log) ?? []) wake();
  }

  wakeAll(): void {
    for (const log of this.#all.keys()) this.wake(log);
  }
}
