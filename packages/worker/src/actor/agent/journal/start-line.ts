import { Slots } from '@muster/base';
import { LogError } from '@muster/log';

/**
 * Lets only so many actors fetch their state at a time. In a burst, their requests would otherwise fill the line for the database's few
 * connections, and each append of a running actor would wait behind all of them.
 */
export class StartLine {
  /** Grows while the line moves. */
  passed = 0;
  readonly #slots: Slots;
  #outage: AbortController = new AbortController();

  constructor(count: number) {
    this.#slots = new Slots(count);
  }

  /** @throws what `work` throws, the reason of the signal, or the error of an earlier one that has found the store away */
  async pass<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    if (!this.#slots.tryTake()) await this.#slots.take(AbortSignal.any([signal, this.#outage.signal]));
    const before = this.passed;
    try {
      const result = await work();
      this.passed += 1;
      return result;
    } catch (error) {
      // Otherwise they would wait for the store's timeout one after the other.
      if (isOutage(error) && before === this.passed) {
        this.#outage.abort(error);
        this.#outage = new AbortController();
      }
      throw error;
    } finally {
      this.#slots.give();
    }
  }
}

function isOutage(error: unknown): boolean {
  return error instanceof LogError ? error.code === 'unavailable' : error instanceof Error && isOutage(error.cause);
}
