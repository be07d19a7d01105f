/** Buffers the results of a map for their reader, in input or completion order, and counts the items that the map holds. Pure. */
export class ResultBuffer<Row> {
  /** Items that were taken. It is also the index of the next one. */
  taken = 0;
  /** The index of the item whose failure ends the map. Infinity: none. */
  endsAt: number = Infinity;
  readonly #isOrdered: boolean;
  /** Results that wait for an earlier one. */
  readonly #early: Map<number, Row> = new Map();
  readonly #ready: Row[] = [];
  /** Results that are or were ready. */
  #passed = 0;
  /** Results that the reader has got, and is done with. */
  #read = 0;

  constructor(isOrdered: boolean) {
    this.#isOrdered = isOrdered;
  }

  /** Items that were taken, and whose results the reader is not done with. */
  get held(): number {
    return this.taken - this.#read;
  }

  /** Whether no further result will be ready, unless more items are taken. */
  get isComplete(): boolean {
    return this.#isOrdered
      ? this.#passed === Math.min(this.taken, this.endsAt)
      : this.#passed === this.taken || this.endsAt < Infinity;
  }

  get hasReady(): boolean {
    return this.#ready.length > 0;
  }

  add(index: number, row: Row): void {
    if (this.#isOrdered && index !== this.#passed) return void this.#early.set(index, row);
    this.#pass(row);
    while (this.#early.size > 0 && this.#early.has(this.#passed)) {
      const next = this.#early.get(this.#passed) as Row;
      this.#early.delete(this.#passed);
      this.#pass(next);
    }
  }

  /** The reader is done with all that it has got. */
  release(): void {
    this.#read = this.#passed - this.#ready.length;
  }

  take(max: number): Row[] {
    return this.#ready.splice(0, max);
  }

  /** Removes the results that wait for an earlier one. */
  dropEarly(): Row[] {
    const rows = [...this.#early.values()];
    this.#early.clear();
    return rows;
  }

  #pass(row: Row): void {
    this.#ready.push(row);
    this.#passed += 1;
  }
}
