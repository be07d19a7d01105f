import { ClusterError, shown } from '@muster/base';

/**
 * Throw this in a queued job to run it again after `ms` milliseconds, or at once if `ms` is negative. That does not
 * count as an attempt.
 * @example
 * if (response.status === 429) throw later(30_000);
 * @throws ClusterError `bad_options`
 */
export function later(ms: number): Error {
  if (!Number.isFinite(ms)) throw new ClusterError('bad_options', `later takes milliseconds; got ${shown(ms)}.`);
  return Object.assign(new Error(`The job wants to run again in ${ms} ms.`), { name: 'Later', later: Math.max(0, ms) });
}
