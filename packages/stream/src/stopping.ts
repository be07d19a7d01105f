import { ClusterError, onAbort, type Clock } from '@muster/base';
import { holding } from './pause.ts';

/** Waits up to `ms` for `work`, and keeps the process alive meanwhile. @returns whether it is over @throws what `work` throws in time */
export function endsWithin(work: Promise<unknown>, ms: number, clock: Clock): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = holding(clock, ms, () => resolve(false));
    work.finally(() => timer.cancel()).then(() => resolve(true), reject);
  });
}

/** The result of `work`, which may be deaf to the signal. @throws the signal's reason as soon as it is aborted */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    work.finally(onAbort(signal, abort)).then(resolve, reject);
  });
}

/** Calls `run` when the signal is aborted, or at once if it is already. The returned function cancels that. */
export function whenAborted(signal: AbortSignal | undefined, run: () => void): () => void {
  if (signal?.aborted) run();
  else if (signal) return onAbort(signal, run);
  return () => {};
}

export function cancelledBy(signal: AbortSignal | undefined, text: string): ClusterError {
  return new ClusterError('cancelled', text, { cause: signal?.reason });
}

/** Work that a `close` has to wait for. */
export class Pending {
  readonly #all = new Set<Promise<unknown>>();

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  add<T>(work: Promise<T>): Promise<T> {
    if (this.#all.has(work)) return work;
    const forget = (): void => void this.#all.delete(work);
    this.#all.add(work);
    work.then(forget, forget);
    return work;
  }

  /** Resolves when nothing is left, also of what is added meanwhile. Never rejects. */
  async settled(): Promise<void> {
    while (this.#all.size > 0) await Promise.allSettled(this.#all);
  }
}
