// Retries messages to built-in actors after the actor or its node was lost.

import { ClusterError, retry, type RetryOptions } from '@muster/base';

/** Whether the actor or its node was lost, and may be there again. */
export function isRetryable(error: unknown): error is ClusterError {
  return error instanceof ClusterError && error.retryable;
}

/**
 * Like `isRetryable`, for callers that may wait for ever: false if the actor's log is missing until an operator acts.
 */
export function isPassing(error: unknown): boolean {
  return isRetryable(error) && error.detail !== 'keeper';
}

/**
 * Sends a message until it is answered, and keeps the process alive meanwhile. So the message may arrive twice. `send` must fail once the
 * signal is aborted, with the error that its caller expects.
 */
export function callWithRetry<T>(send: (attempt: number) => Promise<T>, options: RetryOptions): Promise<T> {
  const { signal } = options;
  const last: { attempt: number; error?: unknown } = { attempt: 0 };
  const isTemporary = (error: unknown, attempt: number): boolean => {
    // The last attempt has little time, and its timeout is less informative than the previous error.
    if (attempt === 0 || !(error instanceof ClusterError && error.code === 'deadline')) last.error = error;
    last.attempt = attempt;
    return options.isTemporary(error, attempt);
  };
  return retry(send, { ...options, isTemporary, holdsProcess: true }).catch((error: unknown) => {
    if (signal?.aborted === true && error === signal.reason) return send(last.attempt + 1);
    throw last.error;
  });
}
