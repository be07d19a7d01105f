import { checkOptions, ClusterError, oneOf, shown } from '@muster/base';

/**
 * Throw this in a queued job to run it again after `ms` milliseconds, or at once if `ms` is negative. That does not
 * count as an attempt. With `holds`, no other job of its key, or of the whole queue, starts during that time.
 * @example
 * if (response.status === 429) throw later(30_000, { holds: 'key' });
 * @throws ClusterError `bad_options`
 */
export function later(ms: number, options: { readonly holds?: 'key' | 'queue' | undefined } = {}): Error {
  if (!Number.isFinite(ms)) throw new ClusterError('bad_options', `later takes milliseconds; got ${shown(ms)}.`);
  checkOptions(options, { holds: oneOf('key', 'queue') }, { of: 'later' });
  const { holds } = options;
  return Object.assign(new Error(`The job wants to run again in ${ms} ms.`), {
    name: 'Later',
    later: Math.max(0, ms),
    ...(holds && { holds }),
  });
}
