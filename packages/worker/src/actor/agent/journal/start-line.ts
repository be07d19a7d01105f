import { Slots } from '@muster/base';
import { LogError } from '@muster/log';

/**
 * Lets only so many actors take their logs at a time. In a burst, their requests would otherwise fill the line for the database's few
 * connections, and each append of a running actor would wait behind all of them.
 */
export class StartLine {
  readonly #slots: Slots;
  #outage: AbortController = new AbortController();
  #passed = 0;

  constructor(count: number) {
    this.#slots = new Slots(count);
  }

  /** @throws what `work` throws, the reason of the signal, or the error of an earlier one that has found the store away */
  async pass(work: () => Promise<void>, signal: AbortSignal): Promise<void> {
    if (!this.#slots.tryTake()) await this.#slots.take(AbortSignal.any([signal, this.#outage.signal]));
    const before = this.#passed;
    try {
      await work();
      this.#passed += 1;
    } catch (error) {
      // Otherwise they would wait for the store's timeout one after the other.
      if (error instanceof LogError && error.code === 'unavailable' && before === this.#passed) {
        this.#outage.abort(error);
        this.#outage = new AbortController();
      }
      throw error;
    } finally {
      this.#slots.give();
    }
  }
}
