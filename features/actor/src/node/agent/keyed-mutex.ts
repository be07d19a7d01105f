/** A mutex for each name: runs the work for one name serially, in the order of the calls. */
export class KeyedMutex {
  readonly #last: Map<string, Promise<unknown>> = new Map();

  /** Whether work for this name runs or waits. */
  has(name: string): boolean {
    return this.#last.has(name);
  }

  get names(): Iterable<string> {
    return this.#last.keys();
  }

  /** Resolves when the work that runs or waits now has ended. */
  async idle(): Promise<void> {
    await Promise.all(this.#last.values());
  }

  take<T>(name: string, work: () => Promise<T>): Promise<T> {
    const result = (this.#last.get(name) ?? Promise.resolve()).then(work);
    const over = (): void => void (this.#last.get(name) === last && this.#last.delete(name));
    const last: Promise<void> = result.then(over, over);
    this.#last.set(name, last);
    return result;
  }
}
