import { onAbort, untraced } from '@muster/base';
import type { ClusterError } from '@muster/base';
import type { Clock, DialOptions, Link } from '../seams.ts';
import { dialCancelled, dialTimeout } from './failure.ts';

/**
 * Runs a dial with its timeout and its signal; the first to finish decides. The signal for `attempt` tells it to clean up. If it
 * still creates a link, the link is aborted. `attempt` calls `step` when it makes progress, which restarts the timeout.
 */
export function race(
  clock: Clock,
  address: string,
  { timeout, signal, progress }: Pick<DialOptions, 'timeout' | 'signal' | 'progress'>,
  attempt: (lost: AbortSignal, step: () => void) => Promise<Link>,
): Promise<Link> {
  return new Promise((resolve, reject) => {
    const lost = new AbortController();
    let isSettled = false;
    const first = (): boolean => {
      if (isSettled) return false;
      timer.cancel();
      leave?.();
      return (isSettled = true);
    };
    const lose = (error: ClusterError): void => {
      if (!first()) return;
      lost.abort(error);
      reject(error);
    };
    const cancel = (): void => lose(dialCancelled(address, signal?.reason));
    const late = (): void => lose(dialTimeout(address, timeout));
    let timer = clock.after(timeout, late);
    const step = (): void => {
      if (isSettled) return;
      timer.cancel();
      timer = clock.after(timeout, late);
      progress?.();
    };
    const leave = signal && onAbort(signal, cancel);
    if (signal?.aborted) return cancel();
    untraced(() => attempt(lost.signal, step)).then(
      (link) => (first() ? resolve(link) : link.abort('the dial had already ended')),
      (error: unknown) => {
        if (!first()) return;
        lost.abort(error); // Closes what was opened for the dial but not used.
        reject(error);
      },
    );
  });
}
