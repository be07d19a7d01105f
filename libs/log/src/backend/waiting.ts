// Time limits and retries for calls to a log backend.
import { BackendError } from '@muster/backends';
import { backoffDelay, pause, within, type Clock } from '@muster/base';
import { LogError } from '../errors.ts';

/** The limits that can end a wait before the work is done. */
export interface Bounds {
  readonly clock: Clock;
  /** Milliseconds; undefined: no bound. */
  readonly timeout?: number | undefined;
  /** Counts the answers to other calls. While it grows, this call may merely be queued, so its time limit restarts. */
  readonly answers?: { readonly count: number } | undefined;
  /** Each is aborted with the error that the wait ends in, or with the reason of a reader. */
  readonly signals?: readonly (AbortSignal | undefined)[];
}

/** How often the time limit of one wait may restart. */
const maxRenewals = 30;

/** The result of `work`, unless a signal is aborted or the time is up before. @throws LogError `unavailable`, `cancelled`, `closed` */
export function bounded<T>(work: Promise<T>, { clock, timeout, answers, signals = [] }: Bounds): Promise<T> {
  let [known, renewals] = [answers?.count, 0];
  const renews = (): boolean => {
    if (known === answers?.count || renewals === maxRenewals) return false;
    [known, renewals] = [answers?.count, renewals + 1];
    return true;
  };
  return within(work, { ms: timeout, clock, signal: signals, renews }, (aborted) => {
    throw aborted ? abortedBy(aborted) : new LogError('unavailable', { detail: `no answer within ${timeout} ms` });
  });
}

const backoff = { first: 20, max: 500 };

/** Waits before another attempt. @throws LogError like `bounded` */
export async function backOff(attempt: number, bounds: Omit<Bounds, 'timeout'>): Promise<void> {
  await bounded(pause(backoffDelay(backoff, attempt), bounds), bounds);
}

export interface RetryLimits extends Bounds {
  /** Makes a LogError of whatever `work` has thrown. */
  readonly errorOf: (error: unknown) => LogError;
}

/**
 * Retries `work` while the log store is unavailable, until the timeout. A failed attempt may have had its effect.
 * @throws LogError
 */
export async function retryWhileUnavailable<T>(
  work: (attempt: number) => Promise<T>,
  timeLimit: RetryLimits,
): Promise<T> {
  const { clock, timeout, errorOf, answers, signals = [] } = timeLimit;
  const answered = answers?.count;
  let until = clock.now() + (timeout ?? Infinity);
  let known: LogError | undefined;
  for (let attempt = 0; ; attempt += 1) {
    try {
      const left = timeout === undefined ? undefined : Math.max(1, Math.round(until - clock.now()));
      return await bounded(work(attempt), { clock, timeout: left, answers, signals });
    } catch (error) {
      const failure = errorOf(error);
      if (!isPassing(failure)) throw failure;
      // The last attempt may have had too little time to meet the cause.
      if (failure.cause instanceof BackendError) known = failure;
      // The call was only queued until now, so the time limit restarts. Only once, since another server may answer the
      // others.
      if (attempt === 0 && answered !== answers?.count && isBreak(failure)) until = clock.now() + (timeout ?? Infinity);
      if (clock.now() + backoffDelay(backoff, attempt) >= until) throw known ?? failure;
      await backOff(attempt, timeLimit);
    }
  }
}

function isBreak({ cause }: LogError): boolean {
  return cause instanceof BackendError && cause.code === 'unreachable';
}

/** Counts each answer to `work`, also one for which nobody waits any more: others have waited behind it. */
export function counted<T>(work: () => Promise<T>, answers: { count: number }): () => Promise<T> {
  return async () => {
    const answer = await work();
    answers.count += 1;
    return answer;
  };
}

/** Whether the error is transient, so that another attempt may succeed. A refusal by the server is not. */
export function isPassing({ code, cause }: LogError): boolean {
  return code === 'unavailable' && !(cause instanceof BackendError && !cause.retryable);
}

export function abortedBy({ reason }: AbortSignal): LogError {
  return reason instanceof LogError ? reason : new LogError('cancelled', { cause: reason });
}
