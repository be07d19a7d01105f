import type { Clock } from '../seams.ts';

/** Maximum time for reading one link per tick of the event loop, in ms. */
const maxMs = 20;

/** The time counts once this many bytes have arrived. Timing a tick costs a tenth of a small call. */
const minWatched = 8_192;

/**
 * Limits how long one link is read per tick of the event loop. Node reads a full socket 32 times before it runs timers. While a
 * coordinator casts thousands of jobs, the node's heartbeats would otherwise wait for megabytes of them.
 */
export class LinkReadBudget {
  readonly #clock: Clock;
  readonly #changed: () => void;
  #began: number | undefined;
  #isOver = false;
  /** Bytes since the last tick that was timed. */
  #bytes = 0;

  /** `changed` is called when reading must stop, and when it may continue. */
  constructor(clock: Clock, changed: () => void) {
    this.#clock = clock;
    this.#changed = changed;
  }

  /** Whether reading must stop until the next tick. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Handles this many bytes. Work that it leaves to promises counts with the next data. */
  handle(bytes: number, run: () => void): void {
    this.#bytes += bytes;
    if (this.#bytes < minWatched) return run();
    this.#began ??= this.#begin();
    run();
    if (this.#isOver || this.#clock.now() - this.#began < maxMs) return;
    this.#isOver = true;
    this.#changed();
  }

  #begin(): number {
    this.#clock.soon(() => {
      this.#began = undefined;
      this.#bytes = 0;
      if (!this.#isOver) return;
      this.#isOver = false;
      this.#changed();
    });
    return this.#clock.now();
  }
}
