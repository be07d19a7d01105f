import { ClusterError, shown } from '@muster/base';

/**
 * Throw this in a queued job to run it again after so many milliseconds. That counts as no attempt. A time that has passed means at once.
 * @example
 * if (response.status === 429) throw later(30_000);
 * @throws ClusterError `bad_options`
 */
export function later(ms: number): Error {
  if (!Number.isFinite(ms)) throw new ClusterError('bad_options', `later takes milliseconds; got ${shown(ms)}.`);
  return Object.assign(new Error(`The job wants to run again in ${ms} ms.`), { name: 'Later', later: Math.max(0, ms) });
}
