/* oxlint-disable no-restricted-globals -- a part of the shell of an executor */
import type { Init } from '../wire/messages.ts';

/**
 * Returns a function that counts a job, and says whether this process is due for `recycle`. The executor decides,
 * since the agent hears of a short job only when the next ones have begun.
 */
export function recycleCheck({ maxJobs = Infinity, maxMemory }: Pick<Init, 'maxJobs' | 'maxMemory'>): () => boolean {
  let jobs = 0;
  return () => (jobs += 1) >= maxJobs || (maxMemory !== undefined && process.memoryUsage.rss() > maxMemory);
}
