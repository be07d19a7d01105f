// Flow control for streams: divides a coordinator's memory budget into windows, which bound the unread rows and bytes
// that a node may send on each stream.
import type { Constants } from '@muster/rexi';
import { defaults, FrameMemory } from '@muster/rexi';

export interface Window {
  readonly rows: number;
  readonly bytes: number;
}

/** Share of the budget for existing streams. The same share of the remainder is kept for new ones. */
const shared = 1 / 4;

/**
 * Share of the budget that is divided among all streams, so that each one gets something. For 4,096 streams that begin
 * one after the other, 1 + 1/2 + 1/3 + … of it add up to 1/9 of the budget.
 */
const guaranteed = 1 / 80;

/**
 * Divides one memory budget among all streams of a coordinator. A granted window can be widened, but not taken back. So
 * no stream gets everything, and each gets less the more streams there are. Together, the windows never exceed the
 * budget.
 *
 * A stream can always receive one row, even if it is larger than its window. To leave capacity for those rows, windows take
 * three eighths of the budget for up to 4,096 streams.
 */
export class WindowBudget {
  /** Memory for the batches that wait to be read. */
  readonly batches: FrameMemory = new FrameMemory();
  readonly #rows: number;
  readonly #max: number;
  /** The most bytes of all windows. */
  readonly budget: number;
  /** Whether windows follow the distance. One that was configured stays. */
  readonly #adapts: boolean;
  /** Whether windows grow with the round-trip time. A configured size stays. */
  #open = 0;
  #holders = 0;
  /** Bytes of all windows. */
  granted = 0;
  /** Bytes that have arrived and were not read yet. */
  held = 0;
  /** The highest value of `held`. */
  peak = 0;

  constructor(constants: Pick<Constants, 'windowRows' | 'windowBytes' | 'windowBudget'>) {
    this.#rows = constants.windowRows;
    this.#max = constants.windowBytes;
    this.budget = constants.windowBudget;
    this.#adapts = this.#rows === defaults.windowRows && this.#max === defaults.windowBytes;
  }

  get streams(): number {
    return this.#open;
  }

  open(streams: number): void {
    this.#open += streams;
  }

  close(streams: number): void {
    this.#open -= streams;
  }

  /** Returns a window for one more stream, with at most so many bytes. */
  grant(max: number = this.#max): Window {
    const waiting = Math.max(1, this.#open - this.#holders);
    const open = Math.max(1, this.#open);
    const share = Math.max((this.budget * shared - this.granted) / (waiting + open), (this.budget * guaranteed) / open);
    const bytes = Math.max(1, Math.floor(Math.min(max, share, this.budget - this.granted)));
    this.#holders += 1;
    this.granted += bytes;
    return { rows: this.#rows, bytes };
  }

  /**
   * Returns a window at least twice as wide, if the budget allows it now: a stream that began among many others has a small
   * one, and one with a distant node needs a large one. Undefined: the window stays.
   */
  widen(window: Window, needed?: Window): Window | undefined {
    const { rows, bytes } = (this.#adapts ? needed : undefined) ?? window;
    this.giveBack(window);
    const wider = this.grant(Math.max(this.#max, bytes));
    if (wider.bytes >= 2 * window.bytes) return { rows: Math.max(rows, window.rows), bytes: wider.bytes };
    this.giveBack(wider);
    this.#holders += 1;
    this.granted += window.bytes;
    // Rows cost nothing beyond their bytes.
    return rows > window.rows ? { rows, bytes: window.bytes } : undefined;
  }

  giveBack({ bytes }: Window): void {
    this.#holders -= 1;
    this.granted -= bytes;
  }

  arrived(bytes: number): void {
    this.held += bytes;
    if (this.held > this.peak) this.peak = this.held;
  }

  /** Bytes were read or dropped. */
  left(bytes: number): void {
    this.held -= bytes;
  }
}
