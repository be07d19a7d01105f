import type { Clock } from '@muster/base';

/**
 * Time that readers of rows may use per tick of the event loop, in ms, all together. Small requests wait no longer than
 * this.
 */
const maxMs = 4;

/**
 * Limits how long loops over waiting rows block the event loop. Without it, such a loop never pauses, and all other
 * messages wait in their sockets.
 */
export class ReadBudget {
  readonly #clock: Clock;
  #began: number | undefined;
  #over: Promise<void> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when more rows may be read. Undefined: at once. */
  next(): Promise<void> | undefined {
    if (this.#began === undefined) {
      this.#began = this.#clock.now();
      this.#over = new Promise((resolve) =>
        this.#clock.soon(() => {
          this.#began = undefined;
          resolve();
        }),
      );
      return undefined;
    }
    return this.#clock.now() - this.#began >= maxMs ? this.#over : undefined;
  }
}
