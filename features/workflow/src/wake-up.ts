import { onAbort } from '@muster/base';

/** A condition variable: wakes all callers that wait for the next change. */
export class WakeUp {
  readonly #waiting: Set<() => void> = new Set();

  /** Number of changes so far. */
  count: number = 0;

  all(): void {
    this.count += 1;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const wake of waiting) wake();
  }

  /** Resolves at the next change, or when the signal is aborted. */
  next(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const cancel = onAbort(signal, () => wake());
      const wake = (): void => {
        this.#waiting.delete(wake);
        cancel();
        resolve();
      };
      this.#waiting.add(wake);
    });
  }
}
