/* oxlint-disable no-restricted-globals -- this shell owns the error stream that it draws on unless told otherwise */
// `progressBar`, which shows users the progress that the jobs of a request report.
import type { Clock, Timer } from '@muster/base';
import { systemClock, refuseUnknown } from '@muster/base';
import type { NoticeSource } from '../contract/options.ts';
import { ProgressTotal } from './progress-total.ts';
import { progressText } from './text.ts';

/** Where a bar is drawn: `process.stderr`, or any other writable stream. */
export interface ProgressStream {
  readonly isTTY?: boolean;
  /** Width of the terminal in characters. */
  readonly columns?: number;
  write(text: string): unknown;
  on?(event: 'error', heard: () => void): unknown;
}

/** Options of `progressBar`. */
export interface ProgressOptions {
  /** Default: standard error. */
  readonly stream?: ProgressStream;
  /** Text before the bar. Default: none. */
  readonly label?: string;
  /** How much there is to do. Default: the sum of what jobs report as `total`. Without any, there is a count instead of a bar. */
  readonly total?: number;
  /** Milliseconds between two lines if the stream is not a terminal. Default 5,000. */
  readonly every?: number;
  /** For tests. */
  readonly clock?: Clock;
}

/** A bar in the terminal, from `progressBar`. Pass its `onProgress` to a request. */
export interface ProgressBar extends Disposable {
  /** Takes what jobs report with `ctx.progress(done)` or `ctx.progress({ done, total })`. Pass it to a request. */
  readonly onProgress: (value: unknown, part: number | string | undefined, from: NoticeSource) => void;
  /** Counts what your program has done itself. Default 1. */
  add(count?: number): void;
  /** Draws the bar a last time, and ends the line. May be called twice. The end of a `using` scope does the same. */
  end(): void;
}

/** Interval between two updates on a terminal, in ms. */
const frameMs = 100;
const defaultEvery = 5_000;
const defaultWidth = 80;

/**
 * Shows the progress of a request: a bar on a terminal, and a line from time to time elsewhere. It never throws, and does not keep the process alive.
 * @example
 * const bar = progressBar({ label: 'search' });
 * await cluster.jobs.search.scatter({ text }, { onProgress: bar.onProgress }).toArray();
 * bar.end();
 */
export function progressBar(given: ProgressStream | ProgressOptions = {}): ProgressBar {
  const options: ProgressOptions = 'write' in given ? { stream: given } : given;
  refuseUnknown(options, ['stream', 'label', 'total', 'every', 'clock'], 'progressBar');
  const { stream = process.stderr, label = '', total, every = defaultEvery, clock = systemClock } = options;
  const bar = new Bar({ stream, label, progressTotal: new ProgressTotal(total), every, clock });
  return {
    onProgress: (value, part, from) => bar.changed(bar.progressTotal.record(value, part, from)),
    add: (count = 1) => bar.changed(bar.progressTotal.add(count)),
    end: () => bar.end(),
    [Symbol.dispose]: () => bar.end(),
  };
}

interface BarOptions {
  readonly stream: ProgressStream;
  readonly label: string;
  readonly progressTotal: ProgressTotal;
  readonly every: number;
  readonly clock: Clock;
}

/** Decides when to draw. */
class Bar {
  readonly progressTotal: ProgressTotal;
  readonly #options: BarOptions;
  readonly #began: number;
  readonly #terminal: boolean;
  #drawnAt: number;
  #last = '';
  #timer: Timer | undefined;
  #hasProgress = false;
  #over = false;

  constructor(options: BarOptions) {
    const { stream, clock, progressTotal } = options;
    this.progressTotal = progressTotal;
    this.#options = options;
    this.#terminal = stream.isTTY === true;
    this.#began = clock.now();
    // A terminal shows the bar at once. Other streams get their first line after one interval.
    this.#drawnAt = this.#terminal ? -Infinity : this.#began;
    guard(stream);
  }

  changed(heard: boolean): void {
    if (!heard || this.#over) return;
    this.#hasProgress = true;
    if (this.#timer !== undefined) return;
    const { clock, every } = this.#options;
    const due = this.#drawnAt + (this.#terminal ? frameMs : every) - clock.now();
    if (due <= 0) return this.#draw();
    this.#timer = clock.after(due, () => {
      this.#timer = undefined;
      this.#draw();
    });
  }

  end(): void {
    if (this.#over) return;
    this.#over = true;
    this.#timer?.cancel();
    if (!this.#hasProgress) return;
    this.#draw();
    if (this.#terminal) this.#write('\n');
  }

  #draw(): void {
    const { clock, label, stream } = this.#options;
    const { done, total } = this.progressTotal;
    this.#drawnAt = clock.now();
    // Leaves the last column free, because a full line would wrap.
    const width = this.#terminal ? (stream.columns || defaultWidth) - 1 : Infinity;
    const text = progressText({ label, done, total, elapsed: clock.now() - this.#began }, width);
    if (text === this.#last) return;
    this.#last = text;
    this.#write(this.#terminal ? `\r${text}\u001b[K` : `${text}\n`);
  }

  #write(text: string): void {
    try {
      this.#options.stream.write(text);
    } catch {
      // Ignores a broken stream, so that the program continues.
    }
  }
}

/** Streams that already have an error listener. */
const guarded: WeakSet<ProgressStream> = new WeakSet();

/** Without a listener, an error of the stream would end the program. */
function guard(stream: ProgressStream): void {
  if (guarded.has(stream)) return;
  guarded.add(stream);
  stream.on?.('error', () => undefined);
}
