/** Helpers for closing and cancelling: a bounded wait, the error `cancelled`, and a set of pending promises. */
import { ClusterError, isDoneWithin, type Clock } from '@muster/base';

/** Waits up to `ms` for `work`, and keeps the process alive meanwhile. @returns whether it is over @throws what `work` throws in time */
export function endsWithin(work: Promise<unknown>, ms: number, clock: Clock): Promise<boolean> {
  return isDoneWithin(work, { ms, clock, holdsProcess: true });
}

export function cancelledBy(signal: AbortSignal | undefined, text: string): ClusterError {
  return new ClusterError('cancelled', text, { cause: signal?.reason });
}

/** Tracks the pending work that `close` must wait for. */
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
