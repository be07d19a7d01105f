// The options `leftovers` and `recycle`, which say when an executor is replaced, and their validation.

import { anInteger, anObject, checkOptions, oneOf } from '@muster/base';

/** When a process runs further jobs, and when it is replaced. */
export interface ReuseOptions {
  /**
   * The policy for the timers, connections and programs that a successful job leaves behind. `'kill'` replaces its process, and warns once
   * for each job. `'keep'` lets them run until the process ends, as in any Node program. Those of queued jobs, of steps, and of jobs that
   * failed or were cancelled are always killed. Default: `'keep'`.
   */
  readonly leftovers?: 'keep' | 'kill' | undefined;
  /**
   * Replaces a process between jobs, so that a library that leaks fails no call. Default: never.
   * @example
   * recycle: { jobs: 1_000, memory: 512 * 2 ** 20 }
   */
  readonly recycle?:
    | {
        /** After this many jobs. Messages to actors do not count. */
        readonly jobs?: number | undefined;
        /** After a job that leaves it with more resident bytes, at least 32 MiB. Its child processes do not count. */
        readonly memory?: number | undefined;
      }
    | undefined;
}

/** Every process takes more, so a smaller limit would replace it after each job. */
const aMemoryLimit = { ...anInteger(32 * 2 ** 20), is: 'a number of bytes, at least 32 MiB (32 * 2 ** 20)' };

/**
 * Validates the options by which executors are reused.
 * @throws ClusterError `bad_options`
 */
export function checkReuse({ leftovers, recycle }: ReuseOptions, of: string): void {
  checkOptions({ leftovers, recycle }, { leftovers: oneOf('keep', 'kill'), recycle: anObject }, { of });
  checkOptions(recycle ?? {}, { jobs: anInteger(1), memory: aMemoryLimit }, { of, within: 'recycle.' });
}
