import { Semaphore } from '@muster/base';
import { LogError } from '@muster/log';

/**
 * Limits how many actors load their state at a time. In a burst, their requests would otherwise fill the queue for the
 * database's few connections, and each append of a running actor would wait behind all of them.
 */
export class ActivationLimiter {
  /** Grows while the queue makes progress. */
  passed = 0;
  readonly #slots: Semaphore;
  /** The last error that showed the store to be unreachable. */
  #outage: Error | undefined;

  constructor(count: number) {
    this.#slots = new Semaphore(count);
  }

  /**
   * @throws what `work` throws, the reason of the signal, or the error of an earlier call that found the store
   * unreachable
   */
  async pass<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const known = this.#outage;
    if (!this.#slots.tryTake()) await this.#slots.take(signal);
    const before = this.passed;
    try {
      // Otherwise the queued actors would wait for the store's timeout one after the other.
      if (this.#outage !== known && this.#outage !== undefined) throw this.#outage;
      const result = await work();
      this.passed += 1;
      return result;
    } catch (error) {
      if (isOutage(error) && before === this.passed) this.#outage = error;
      throw error;
    } finally {
      this.#slots.give();
    }
  }
}

function isOutage(error: unknown): error is Error {
  return error instanceof LogError ? error.code === 'unavailable' : error instanceof Error && isOutage(error.cause);
}
