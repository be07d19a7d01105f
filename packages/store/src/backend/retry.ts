import { retry, type RetryOptions } from '@muster/base';

/** Together the delays take 3 to 6 s. */
const backoff = { first: 50, max: 3_200 };
const maxRetries = 7;

/** Repeats a call of a backend after temporary errors. A repetition has the same effect, because each object has its own ID. */
export function retryCall<T>(
  work: (attempt: number) => Promise<T>,
  { clock, entropy, signal }: Pick<RetryOptions, 'clock' | 'entropy' | 'signal'>,
  isTemporary: (error: unknown) => boolean,
): Promise<T> {
  return retry(work, {
    clock,
    entropy,
    signal,
    backoff,
    holdsProcess: true,
    isTemporary: (error, attempt) => attempt < maxRetries && isTemporary(error),
  });
}
