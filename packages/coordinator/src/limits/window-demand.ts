import type { Window } from './window-budget.ts';

/** How many round trips' worth of rows a window should have. With fewer, a node would wait for acks on a busy link. */
const roundTrips = 4;

/**
 * The least time that a window should cover, in ms. Processes that share a processor alternate every few milliseconds.
 */
const minTime = 10;

/**
 * Decides when a stream's window is too small for its latency: the reader consumes so much within one round trip that
 * the node would wait for the next ack.
 */
export class WindowDemand {
  /** From the start of the stream to its first rows, in ms. */
  #roundTrip: number | undefined;
  #since: number;
  #read: Window = { rows: 0, bytes: 0 };

  /** The stream is started now. */
  constructor(now: number) {
    this.#since = now;
  }

  /** Rows have arrived. */
  arrived(now: number): void {
    this.#roundTrip ??= now - this.#since;
  }

  /** The window that the stream needs, if this one is too small. `read`: totals that the reader has consumed. */
  after(read: Window, window: Window, now: number): Window | undefined {
    const passed = now - this.#since;
    const roundTrip = this.#roundTrip ?? Infinity;
    if (passed <= 0 || passed < roundTrip) return undefined;
    const share = Math.max(roundTrips * roundTrip, minTime) / passed;
    const rows = (read.rows - this.#read.rows) * share;
    const bytes = (read.bytes - this.#read.bytes) * share;
    this.#since = now;
    this.#read = read;
    if (rows <= window.rows && bytes <= window.bytes) return undefined;
    return {
      rows: rows > window.rows ? 2 * window.rows : window.rows,
      bytes: bytes > window.bytes ? 2 * window.bytes : window.bytes,
    };
  }
}
