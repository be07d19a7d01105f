import { onAbort } from './abort.ts';

/**
 * Limits the number of simultaneous operations. Others wait in order, and can leave the queue.
 *
 * Not on p-queue: every executor loads this module, and p-queue would exceed the bound on the code that an executor
 * loads (`loading.e2e.ts`). Its import adds 6 % to the CPU time of a first result: `npm run bench -- start`. p-queue
 * also cannot take a slot above the limit.
 */
export class Semaphore {
  #free: number;
  readonly #queue = new Set<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  /** Takes a slot if one is free. */
  tryTake(): boolean {
    if (this.#free <= 0) return false;
    this.#free -= 1;
    return true;
  }

  /** Resolves when a slot is free. @throws the signal's reason if it is aborted before */
  async take(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (this.#free > 0) {
      this.#free -= 1;
      return;
    }
    await new Promise<void>((resolve, reject) => {
      const turn = (): void => {
        forget();
        resolve();
      };
      const leave = (): void => {
        this.#queue.delete(turn);
        reject(signal.reason as Error);
      };
      this.#queue.add(turn);
      const forget = onAbort(signal, leave);
    });
  }

  /** Takes a slot at once, even above the limit. Then one of the next released slots is not reused. */
  hold(): void {
    this.#free -= 1;
  }

  /** Releases a slot for the longest waiting caller. */
  give(): void {
    this.#free += 1;
    const [next] = this.#queue;
    if (next === undefined || this.#free < 1) return;
    this.#free -= 1;
    this.#queue.delete(next);
    next();
  }
}
