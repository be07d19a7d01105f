import { backoffDelay, type Clock, type Timer } from '@muster/base';
import { settleEach, type MaybePromise } from './backend.ts';
import { StoreError } from '../errors.ts';
import { bounded, waitFor } from '../single-flight.ts';

interface FailedPutCleanerOptions {
  readonly clock: Clock;
  readonly remove: (id: string, signal: AbortSignal) => MaybePromise<unknown>;
  /**
   * Whether a failed write may still take effect, e.g. if only the answer was lost. Then its object is removed again, soon
   * and once more after 10 s: a connection that was silent may still deliver what it held.
   */
  readonly isLate: boolean;
}

/** Maximum number of simultaneous removals. */
const width = 64;
/** Timeout in ms for one attempt, and for all remaining objects when the connector closes. */
const attemptTimeout = 10_000;
const backoff = { first: 500, max: 60_000 };
/** Time in ms after which an object that cannot be removed is given up. */
const giveUpAfter = 3_600_000;
/** Maximum number of objects that wait for another attempt. Further ones are given up. */
const maxLeft = 100_000;

/**
 * Removes objects whose put failed or was cancelled, because nobody has their keys. While the backend is unavailable,
 * it tries again later.
 */
export class FailedPutCleaner {
  readonly #options: FailedPutCleanerOptions;
  readonly #running = new Set<Promise<void>>();
  /** Objects to remove later, with the time when they are given up. */
  readonly #remaining = new Map<string, number>();
  /** Objects to remove once more, after 10 s. */
  readonly #late = new Set<string>();
  #timer: Timer | undefined;
  #failedRounds = 0;
  #isEnding = false;

  constructor(options: FailedPutCleanerOptions) {
    this.#options = options;
  }

  /** Removes the objects as soon as `writing` has settled. */
  add(ids: readonly string[], writing?: unknown): void {
    const remove = (): Promise<void> => this.#removeFirstTime(ids);
    const over = (): void => void this.#running.delete(work);
    const work: Promise<void> = Promise.resolve(writing).then(remove, remove).then(over);
    this.#running.add(work);
  }

  /** Waits for running removals, and tries the remaining ones once more. Takes at most 10 s. */
  async end(): Promise<void> {
    this.#isEnding = true;
    this.#timer?.cancel();
    const last = async (): Promise<void> => {
      await Promise.all(this.#running);
      await this.#removeAll([...new Set([...this.#remaining.keys(), ...this.#late])]);
    };
    // A silent backend never reports the result of a put.
    await waitFor(last(), { timeout: attemptTimeout }, { clock: this.#options.clock, about: {} }).catch(() => {});
  }

  async #removeFirstTime(ids: readonly string[]): Promise<void> {
    const failed = await this.#removeAll(ids);
    const giveUpAt = this.#options.clock.now() + giveUpAfter;
    this.#keep(this.#options.isLate ? ids : failed, giveUpAt);
    if (this.#options.isLate) this.#removeLate(ids, giveUpAt);
  }

  #keep(ids: readonly string[], giveUpAt: number): void {
    for (const id of ids) if (this.#remaining.size < maxLeft) this.#remaining.set(id, giveUpAt);
    this.#schedule();
  }

  #removeLate(ids: readonly string[], giveUpAt: number): void {
    if (this.#isEnding || this.#late.size >= maxLeft) return;
    for (const id of ids) this.#late.add(id);
    this.#options.clock.after(attemptTimeout, () => {
      for (const id of ids) this.#late.delete(id);
      this.#keep(ids, giveUpAt);
    });
  }

  #schedule(): void {
    if (this.#isEnding || this.#timer !== undefined || this.#remaining.size === 0) return;
    this.#timer = this.#options.clock.after(backoffDelay(backoff, this.#failedRounds), () => void this.#retryAll());
  }

  /** Continues while removals succeed. An unavailable backend gets only a few attempts, not one per object. */
  async #retryAll(): Promise<void> {
    let isHelping = true;
    while (isHelping && this.#remaining.size > 0 && !this.#isEnding) {
      const some = [...this.#remaining].slice(0, width);
      const failed = new Set(await this.#removeAll(some.map(([id]) => id)));
      const now = this.#options.clock.now();
      for (const [id, giveUpAt] of some) {
        this.#remaining.delete(id);
        // Added at the end, so that an object which can never be removed does not block others.
        if (failed.has(id) && now < giveUpAt) this.#remaining.set(id, giveUpAt);
      }
      isHelping = failed.size < some.length;
    }
    this.#failedRounds = isHelping ? 0 : this.#failedRounds + 1;
    this.#timer = undefined;
    this.#schedule();
  }

  /** Returns the objects that may still exist. */
  async #removeAll(ids: readonly string[]): Promise<readonly string[]> {
    const { clock, remove } = this.#options;
    try {
      const outcomes = await bounded({ timeout: attemptTimeout }, { clock, about: {} }, ({ signal }) =>
        settleEach(ids, width, (id) => remove(id, signal)),
      );
      return ids.filter((_, at) => {
        const outcome = outcomes[at];
        return outcome?.status === 'rejected' && !isFinal(outcome.reason);
      });
    } catch {
      return ids;
    }
  }
}

/** Whether another attempt would fail in the same way, e.g. because the server has ended with all its objects. */
function isFinal(error: unknown): boolean {
  return error instanceof StoreError && !['lost', 'timeout', 'cancelled'].includes(error.code);
}
