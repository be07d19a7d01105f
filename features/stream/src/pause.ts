/** Helpers for waiting and retrying, which producers, consumers and event systems share. */
import {
  backoffDelay,
  ClusterError,
  holdProcess,
  pause,
  retry,
  systemEntropy,
  type Clock,
  type Timer,
} from '@muster/base';
import type { Message, PublishOptions } from './events.ts';

/** A timer that keeps the process alive, since something is going to happen then. */
export function holding(clock: Clock, ms: number, fire: () => void): Timer {
  const release = holdProcess();
  const timer = clock.after(ms, () => {
    release();
    fire();
  });
  return {
    cancel() {
      release();
      timer.cancel();
    },
  };
}

/** Waits until a full topic is checked again. @throws ClusterError `cancelled` */
export async function waitForCapacity(attempt: number, clock: Clock, signal: AbortSignal | undefined): Promise<void> {
  await pause(backoffDelay({ first: 5, max: 200 }, attempt), { clock, signal, holdsProcess: true });
  if (signal?.aborted) throw new ClusterError('cancelled', 'The caller cancelled.', { cause: signal.reason });
}

/** Retries while the server is unavailable: a reader has handled the event, and no other should get it. */
export function retryWhileUnavailable<T>(
  call: () => Promise<T>,
  clock: Clock,
  isTemporary: (error: unknown) => boolean,
): Promise<T> {
  const backoff = { first: 20, max: 1_000 };
  return retry(call, { clock, backoff, entropy: systemEntropy, isTemporary, holdsProcess: true });
}

export function isRetryable(error: unknown): boolean {
  return error instanceof ClusterError && error.retryable;
}

/** Waits for space. If the signal ends that, the producer hears which messages are left. */
export async function orUnsent(
  room: Promise<void>,
  left: readonly Message[],
  { signal, onUnsent }: Pick<PublishOptions, 'signal' | 'onUnsent'>,
): Promise<void> {
  try {
    await room;
  } catch (error) {
    if (signal?.aborted) onUnsent?.(left);
    throw error;
  }
}

/** Waits for a check that precedes a publication. If it refuses for good, `onUnsent` hears of the messages that are left. */
export async function orRefused(
  check: Promise<void>,
  left: readonly Message[],
  onUnsent: PublishOptions['onUnsent'],
): Promise<void> {
  try {
    await check;
  } catch (error) {
    if (!isRetryable(error)) onUnsent?.(left);
    throw error;
  }
}
