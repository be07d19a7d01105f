// Waits for a promise with a time limit or an AbortSignal.
import { onAbort } from './abort.ts';
import type { Clock, Timer } from './seams.ts';
import { holdProcess } from './system.ts';

/** The limits that end a wait before its work is done. A time limit in `ms` needs a clock. */
type WaitLimits = ({ readonly ms: number | undefined; readonly clock: Clock } | { readonly ms?: never }) & {
  /** One signal or several. One that is aborted already ends the wait at once. */
  readonly signal?: AbortSignal | readonly (AbortSignal | undefined)[] | undefined;
  /** Keeps the process alive meanwhile. The clock's timers do not. */
  readonly holdsProcess?: boolean;
  /** If this returns true when the time is up, the time begins again. */
  readonly renews?: () => boolean;
};

/**
 * Returns the result of `work`, unless the timeout expires or a signal is aborted first. Then the outcome is what `otherwise`
 * returns or throws, by default undefined. It gets the signal, if one has ended the wait.
 *
 * The work goes on, and its later failure is ignored. Unlike `Promise.race`, this leaves no timer or listener behind.
 */
export function within<T, Other = undefined>(
  work: Promise<T>,
  limits: WaitLimits,
  otherwise?: (aborted?: AbortSignal) => Other,
): Promise<T | Other> {
  return new Promise((resolve, reject) => {
    const undo = limits.holdsProcess ? [holdProcess()] : [];
    let timer: Timer | undefined;
    const leave = (): void => {
      timer?.cancel();
      while (undo.length > 0) undo.pop()?.();
    };
    const giveUp = (aborted?: AbortSignal): void => {
      leave();
      try {
        resolve(otherwise?.(aborted) as Other);
      } catch (error) {
        reject(error);
      }
    };
    // First of all, so that its failure has a listener however this ends.
    work.then(
      (value) => (leave(), resolve(value)),
      (error: unknown) => (leave(), reject(error)),
    );
    for (const signal of limits.signal && 'length' in limits.signal ? limits.signal : [limits.signal]) {
      if (signal?.aborted) return giveUp(signal);
      if (signal) undo.push(onAbort(signal, () => giveUp(signal)));
    }
    if (limits.ms === undefined) return;
    const { ms, clock, renews } = limits;
    const begin = (): void => void (timer = clock.after(ms, () => (renews?.() ? begin() : giveUp())));
    begin();
  });
}

const unfinished = Symbol('unfinished');

/** Whether `work` is done within the limits. @throws what `work` throws until then */
export async function isDoneWithin(work: Promise<unknown>, limits: WaitLimits): Promise<boolean> {
  return (await within(work, limits, () => unfinished)) !== unfinished;
}

/** The result of `work`, which may ignore the signal. @throws the signal's reason as soon as it is aborted */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return within(work, { signal }, () => {
    throw signal.reason;
  });
}
