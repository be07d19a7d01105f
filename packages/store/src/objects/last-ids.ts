/** Remembers a limited number of IDs. A Set alone would take longer to find its oldest entry after many deletions. */
export class LastIds {
  readonly #known = new Set<string>();
  /** A ring buffer. The oldest entry is at `#next`. */
  readonly #order: string[] = [];
  readonly #max: number;
  #next = 0;

  constructor(max: number) {
    this.#max = max;
  }

  has(id: string): boolean {
    return this.#known.has(id);
  }

  /** Each ID is added only once. */
  add(id: string): void {
    const oldest = this.#order[this.#next];
    if (oldest !== undefined) this.#known.delete(oldest);
    this.#order[this.#next] = id;
    this.#known.add(id);
    this.#next = (this.#next + 1) % this.#max;
  }
}
