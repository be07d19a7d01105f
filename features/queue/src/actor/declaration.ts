// The options of `queue()`, and `settingsOf`, which validates them and fills in the defaults.
import { aName, checkWithin, milliseconds, orInfinity, retryingOf, retryingRules } from '../job-options.ts';
import type { PostgresOptions } from '@muster/backends';
import { anInteger, anObject, badOptions, checkOptions, isObject, shown } from '@muster/base';
import type { Rules } from '@muster/base';
import { isAbsolute } from 'node:path';
import { checkInbox } from '../inbox/prepare.ts';
import type { Retrying } from '../protocol.ts';
import type { Keeping, Rate, Settings } from '../state/settings.ts';
import { specOf, type ScheduleOptions } from '../schedule-options.ts';
import { checkPattern, scheduleOf } from '../state/cron.ts';

/** Options of `queue`. Those for retries are the defaults of its jobs. */
export interface QueueOptions extends Retrying {
  /** The maximum number of jobs that run at a time on one node. Default 8. */
  readonly perNode?: number | undefined;
  /** The same in the whole cluster. Default: no limit. */
  readonly concurrency?: number | undefined;
  /** At most `max` jobs start within any `ms` milliseconds, in the whole cluster. Default: no limit. */
  readonly rate?: Rate | undefined;
  /**
   * The same two limits for the jobs of each key. Default: none.
   * @example
   * perKey: { concurrency: 1 } // one job at a time for each customer
   */
  readonly perKey?: { readonly concurrency?: number | undefined; readonly rate?: Rate | undefined } | undefined;
  /** How many finished jobs stay, and for how many milliseconds. Default: 10,000 completed and cancelled ones for a day, up to 256 MiB, and all failed ones for 30 days. Each stays for at least 5 s. */
  readonly keep?: { readonly completed?: Partial<Keeping>; readonly failed?: Partial<Keeping> } | undefined;
  /** The queue is full when this many jobs are unfinished. Default 1,000,000. */
  readonly maxJobs?: number | undefined;
  /** The same for the bytes of their arguments and of the failed jobs, at most 4 GiB. Default 1 GiB. */
  readonly maxBytes?: number | undefined;
  /**
   * Milliseconds for which jobs run on while their node cannot reach the queue, 1,000 to 600,000. The jobs of a lost node return that much later.
   * Default 20,000.
   */
  readonly lease?: number | undefined;
  /**
   * Where arguments and results of more than 64 KiB are kept: a connector that all nodes reach. Default: in the queue's log.
   * While it fails, new values stay in the log, and jobs whose arguments it has wait. Change it only when no job needs its values.
   * @example
   * store: { kind: 's3', endpoint: 'https://s3.amazonaws.com', bucket: 'uploads', accessKeyId, secretAccessKey }
   */
  readonly store?: { readonly kind: string; readonly [option: string]: unknown } | undefined;
  /**
   * The PostgreSQL database in which services add jobs with the option `transaction`. Needs the package `pg`. Default: none.
   * @example
   * inbox: { url: process.env.DATABASE_URL }
   */
  readonly inbox?: PostgresOptions | undefined;
  /**
   * Names of queues that the module no longer exports. Their unfinished and failed jobs move here with their ids, and get all their attempts again.
   * Schedules that clients have set move too. That begins when no node processes the old queue any more, unless it is paused. Default: none.
   * @example
   * renamedFrom: ['letters']
   */
  readonly renamedFrom?: readonly string[] | undefined;
  /**
   * Jobs that the queue adds by itself, by the name of their schedule.
   * @example
   * schedules: { nightly: { job: 'report', cron: '0 3 * * *', zone: 'Europe/Berlin' } }
   */
  readonly schedules?: Readonly<Record<string, ScheduleOptions>> | undefined;
  /**
   * Runs jobs that were added under an earlier name. They keep that name in lists. Default: none.
   * @example
   * renamedJobs: { sync: 'syncOrders' }
   */
  readonly renamedJobs?: Readonly<Record<string, string>> | undefined;
}

const of = 'a queue';
const dayMs = 86_400_000;
const aLimit = orInfinity(anInteger(1));
const aRate = { ...anObject, is: 'an object like { max: 10, ms: 1_000 }' };

const rules: Rules<QueueOptions> = {
  ...retryingRules,
  perNode: anInteger(1, 10_000),
  concurrency: aLimit,
  rate: aRate,
  perKey: anObject,
  keep: anObject,
  maxJobs: anInteger(1, 10_000_000),
  maxBytes: anInteger(1, 2 ** 32),
  lease: milliseconds(1_000, 600_000),
  store: {
    holds: (value) => isObject(value) && 'kind' in value,
    is: "the kind of a connector with its options, like { kind: 'redis', url }",
    isSecret: true,
  },
  renamedFrom: {
    holds: (names) => Array.isArray(names) && names.every((name) => typeof name === 'string' && /^[^./]+$/.test(name)),
    is: "a list of names, like ['letters']",
  },
  inbox: { ...anObject, is: 'an object like { url }', isSecret: true },
  schedules: anObject,
  renamedJobs: anObject,
};

/** Checks the options of `queue()`, and fills in the defaults. @throws ClusterError `bad_options`, `not_serializable` */
export function settingsOf(options: QueueOptions): Settings {
  checkOptions(options, rules, { of });
  const { perKey, keep, schedules = {} } = options;
  checkWithin(perKey, { concurrency: aLimit, rate: aRate }, { of, within: 'perKey.' });
  checkWithin(keep, { completed: anObject, failed: anObject }, { of, within: 'keep.' });
  checkInbox(options.inbox, of);
  checkDirectories(options.store);
  const { attempts = 3, crashes = 3, backoff = { first: 1_000 }, timeout = Infinity } = retryingOf(options, of) ?? {};
  return {
    perNode: options.perNode ?? 8,
    concurrency: options.concurrency ?? Infinity,
    rate: rateOf(options.rate, 'rate.'),
    perKey: { concurrency: perKey?.concurrency ?? Infinity, rate: rateOf(perKey?.rate, 'perKey.rate.') },
    attempts,
    crashes,
    backoff,
    timeout,
    onFailed: options.onFailed,
    keep: {
      completed: keepingOf(keep?.completed, 'keep.completed.', { count: 10_000, ms: dayMs }),
      failed: keepingOf(keep?.failed, 'keep.failed.', { count: Infinity, ms: 30 * dayMs }),
    },
    maxJobs: options.maxJobs ?? 1_000_000,
    maxBytes: options.maxBytes ?? 2 ** 30,
    lease: options.lease ?? 20_000,
    schedules: new Map(
      Object.entries(schedules).map(([name, schedule]) => {
        const spec = specOf(name, schedule, `schedules.${name}.`);
        checkPattern(name, spec);
        return [name, scheduleOf(name, spec)];
      }),
    ),
    renamedJobs: renamedOf(options),
  };
}

/** Rejects relative directories: the queue's working directory is temporary, so values below it would be lost. */
function checkDirectories(store: unknown): void {
  const { directory, connectors } = (store ?? {}) as { directory?: unknown; connectors?: unknown };
  if (typeof directory === 'string' && !isAbsolute(directory))
    throw badOptions(
      `The directory of a queue's store must be an absolute path, since jobs modules run in a temporary directory; got ${shown(directory)}.`,
    );
  if (Array.isArray(connectors))
    for (const choice of connectors as ({ config?: unknown } | undefined)[]) checkDirectories(choice?.config);
}

function rateOf(rate: Rate | undefined, within: string): Rate | undefined {
  checkWithin(rate, { max: anInteger(1, 10_000_000), ms: milliseconds(1) }, { of, within, needed: ['max', 'ms'] });
  return rate && { max: rate.max, ms: rate.ms };
}

function keepingOf(keeping: Partial<Keeping> | undefined, within: string, usual: Keeping): Keeping {
  checkWithin(keeping, { count: orInfinity(anInteger(0)), ms: orInfinity(milliseconds(0)) }, { of, within });
  return { count: keeping?.count ?? usual.count, ms: keeping?.ms ?? usual.ms };
}

function renamedOf({ renamedJobs = {} }: QueueOptions): Settings['renamedJobs'] {
  const names = Object.fromEntries(Object.keys(renamedJobs).map((name) => [name, aName]));
  checkWithin(renamedJobs, names, { of, within: 'renamedJobs.' });
  return new Map(Object.entries(renamedJobs));
}
