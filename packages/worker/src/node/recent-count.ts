interface Slot {
  second: number;
  count: number;
}

const seconds = 60;

/** Counts the events of the last minute, in steps of a second. Times are milliseconds on one clock. */
export class RecentCount {
  /** A ring with a slot for each second. */
  readonly #slots: Slot[] = Array.from({ length: seconds }, () => ({ second: 0, count: 0 }));

  add(now: number, count: number): void {
    const second = Math.floor(now / 1_000);
    const slot = this.#slots.at(second % seconds) as Slot;
    slot.count = count + (slot.second === second ? slot.count : 0);
    slot.second = second;
  }

  at(now: number): number {
    const oldest = Math.floor(now / 1_000) - seconds + 1;
    return this.#slots.reduce((sum, { second, count }) => sum + (second >= oldest ? count : 0), 0);
  }
}
