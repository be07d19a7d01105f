/** Limits how many extra events `dispatch` prefetches to find other keys, while events wait for their own key. */

/** The limits of prefetching beyond the window. The count is the default of `behind`, so a topic usually holds no more. */
const max = { events: 10_000, bytes: 64 * 2 ** 20 };

/** Decides how far beyond its window a dispatch looks for other keys, while events wait behind earlier ones of their key. Pure. */
export class LookAhead {
  #events = 0;
  #bytes = 0;

  /** An event of this many bytes begins to wait for its key. */
  add(bytes: number): void {
    this.#events += 1;
    this.#bytes += bytes;
  }

  remove(bytes: number): void {
    this.#events -= 1;
    this.#bytes -= bytes;
  }

  get size(): number {
    const fitting = this.#bytes > max.bytes ? Math.ceil((this.#events * max.bytes) / this.#bytes) : this.#events;
    return Math.min(fitting, max.events);
  }
}
