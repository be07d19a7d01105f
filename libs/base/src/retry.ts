// Retries with exponential backoff, and a pause that can be aborted.
import { onAbort } from './abort.ts';
import type { Clock, Entropy } from './seams.ts';
import { holdProcess } from './system.ts';

/** Delays that double from `first` to `max`, in ms. */
export interface BackoffPolicy {
  readonly first: number;
  readonly max: number;
  /** The largest share of a delay that is removed at random, so that peers spread out. Default: 0.5. */
  readonly jitter?: number | undefined;
}

/** The delay in ms after `attempt`, which counts from 0. Jitter only shortens it. Without `entropy` there is no jitter. */
export function backoffDelay({ first, max, jitter = 0.5 }: BackoffPolicy, attempt: number, entropy?: Entropy): number {
  // The power stays finite, because 0 × Infinity is NaN.
  const full = Math.min(first * 2 ** Math.min(attempt, 50), max);
  if (entropy === undefined || jitter === 0) return full;
  const [byte = 0] = entropy.bytes(1);
  return full * (1 - jitter * (1 - byte / 256));
}

export interface PauseOptions {
  readonly clock: Clock;
  readonly signal?: AbortSignal | undefined;
  /** Keeps the process alive meanwhile, for a caller who may have nothing else that does. */
  readonly holdsProcess?: boolean;
}

/** Resolves after `ms`, or as soon as the signal is aborted. Never rejects. */
export function pause(ms: number, { clock, signal, holdsProcess = false }: PauseOptions): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const end = (): void => {
      release?.();
      timer.cancel();
      forget?.();
      resolve();
    };
    const release = holdsProcess ? holdProcess() : undefined;
    const timer = clock.after(ms, end);
    const forget = signal && onAbort(signal, end);
  });
}

export interface RetryOptions extends PauseOptions {
  readonly backoff: BackoffPolicy;
  readonly entropy?: Entropy | undefined;
  /** Whether another attempt may succeed after this error. `attempt` counts from 0. */
  readonly isTemporary: (error: unknown, attempt: number) => boolean;
  /** The time of the clock before which each further attempt must begin. It does not interrupt an attempt. */
  readonly deadline?: number | undefined;
}

/**
 * Repeats `work` until it succeeds. A failed attempt may have had its effect.
 * @throws the last error if it is not temporary or the deadline is near; the signal's reason if that ends a pause
 */
export async function retry<T>(work: (attempt: number) => T | Promise<T>, options: RetryOptions): Promise<T> {
  const { clock, signal, backoff, entropy, isTemporary, deadline = Infinity } = options;
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await work(attempt);
    } catch (error) {
      if (!isTemporary(error, attempt)) throw error;
      const delay = backoffDelay(backoff, attempt, entropy);
      if (clock.now() + delay >= deadline) throw error;
      await pause(delay, options);
      signal?.throwIfAborted();
    }
  }
}
