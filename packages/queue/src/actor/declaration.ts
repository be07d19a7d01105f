import {
  aName,
  checkWithin,
  fieldsOf,
  jobRules,
  milliseconds,
  orInfinity,
  retryingOf,
  retryingRules,
} from '../job-options.ts';
import type { JobOptions } from '../job-options.ts';
import type { PostgresOptions } from '@muster/backends';
import { anInteger, anObject, anything, aText, checkOptions, ClusterError, isObject, oneOf, shown } from '@muster/base';
import type { Rules } from '@muster/base';
import { Cron } from 'croner';
import { isAbsolute } from 'node:path';
import { checkInbox } from '../inbox/prepare.ts';
import type { Retrying } from '../protocol.ts';
import type { Keeping, Rate, Schedule, Settings } from '../state/settings.ts';
import { packValue } from '../values.ts';

/** A job that the queue adds by itself. Give it either `cron` or `every`. */
export interface ScheduleOptions extends JobOptions {
  /** The name of a job of the same module. */
  readonly job: string;
  readonly args?: unknown;
  /** Five fields, or six with seconds in front: `'0 3 * * *'` is every night at three. */
  readonly cron?: string | undefined;
  /** The time zone of `cron`, such as `'Europe/Berlin'`. Default: UTC. */
  readonly zone?: string | undefined;
  /** Milliseconds between two jobs, at least 100. Their times are multiples of it since the epoch. */
  readonly every?: number | undefined;
  /** What happens to times at which the queue was away for more than a minute: nothing, one job for all (default), or one for each. */
  readonly missed?: 'skip' | 'once' | 'all' | undefined;
  /** How many milliseconds `missed: 'all'` goes back, but at least a minute. Default: 7 days. */
  readonly window?: number | undefined;
}

/** Options of `queue`. Those for retries are the defaults of its jobs. */
export interface QueueOptions extends Retrying {
  /** The most jobs that run at a time on one node. Default 8. */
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
  /** How many finished jobs stay, and for how many milliseconds. Default: 10,000 of each; completed and cancelled ones for a day, failed ones for 30. */
  readonly keep?: { readonly completed?: Partial<Keeping>; readonly failed?: Partial<Keeping> } | undefined;
  /** The queue is full when so many jobs have not finished. Default 1,000,000. */
  readonly maxJobs?: number | undefined;
  /** The same for the bytes of their arguments, at most 1 GiB. Default 256 MiB. */
  readonly maxBytes?: number | undefined;
  /**
   * Milliseconds for which jobs run on while their node cannot reach the queue, 1,000 to 600,000. The jobs of a lost node return that much later.
   * Default 20,000.
   */
  readonly lease?: number | undefined;
  /**
   * Where arguments and results of more than 64 KiB are kept: a connector that all nodes reach. Default: in the queue's memory and log.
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
   * Jobs that the queue adds by itself, by the name of their schedule.
   * @example
   * schedules: { nightly: { job: 'report', cron: '0 3 * * *', zone: 'Europe/Berlin' } }
   */
  readonly schedules?: Readonly<Record<string, ScheduleOptions>> | undefined;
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
  maxBytes: anInteger(1, 2 ** 30),
  lease: milliseconds(1_000, 600_000),
  store: {
    holds: (value) => isObject(value) && 'kind' in value,
    is: "the kind of a connector with its options, like { kind: 'redis', url }",
    isSecret: true,
  },
  inbox: { ...anObject, is: 'an object like { url }', isSecret: true },
  schedules: anObject,
};

const scheduleRules: Rules<ScheduleOptions> = {
  ...jobRules,
  job: aText,
  args: anything,
  cron: aText,
  zone: aText,
  every: anInteger(100),
  missed: oneOf('skip', 'once', 'all'),
  window: milliseconds(0),
};

/** @throws ClusterError `bad_options`, `not_serializable` */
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
    keep: {
      completed: keepingOf(keep?.completed, 'keep.completed.', dayMs),
      failed: keepingOf(keep?.failed, 'keep.failed.', 30 * dayMs),
    },
    maxJobs: options.maxJobs ?? 1_000_000,
    maxBytes: options.maxBytes ?? 256 * 2 ** 20,
    lease: options.lease ?? 20_000,
    schedules: new Map(Object.entries(schedules).map(([name, schedule]) => [name, scheduleOf(name, schedule)])),
  };
}

/** The queue's process has a temporary working directory, so values below that would end with it. */
function checkDirectories(store: unknown): void {
  const { directory, connectors } = (store ?? {}) as { directory?: unknown; connectors?: unknown };
  if (typeof directory === 'string' && !isAbsolute(directory))
    throw bad(
      `The directory of a queue's store must be an absolute path, since jobs modules run in a temporary directory; got ${shown(directory)}.`,
    );
  if (Array.isArray(connectors))
    for (const choice of connectors as ({ config?: unknown } | undefined)[]) checkDirectories(choice?.config);
}

function rateOf(rate: Rate | undefined, within: string): Rate | undefined {
  checkWithin(rate, { max: anInteger(1, 10_000_000), ms: milliseconds(1) }, { of, within, needed: ['max', 'ms'] });
  return rate && { max: rate.max, ms: rate.ms };
}

function keepingOf(keeping: Partial<Keeping> | undefined, within: string, ms: number): Keeping {
  checkWithin(keeping, { count: orInfinity(anInteger(0)), ms: orInfinity(milliseconds(0)) }, { of, within });
  return { count: keeping?.count ?? 10_000, ms: keeping?.ms ?? ms };
}

function scheduleOf(name: string, options: ScheduleOptions): Schedule {
  const within = `schedules.${name}.`;
  if (!aName.holds(name)) throw bad(`The name of a schedule must be ${aName.is}; got ${shown(name)}.`);
  checkWithin(options ?? null, scheduleRules, { of: `the schedule "${name}"`, within, needed: ['job'] });
  const { job, args, missed = 'once', window = 7 * dayMs } = options;
  if (options.window !== undefined && missed !== 'all') throw bad(`${within}window needs missed: 'all'.`);
  const fields = fieldsOf(options, `the schedule "${name}"`);
  return { ...timesOf(name, options), missed, window, job: { job, args: packValue(args, `${within}args`), ...fields } };
}

function timesOf(name: string, { cron, zone, every }: ScheduleOptions): Pick<Schedule, 'form' | 'next'> {
  if (every !== undefined && (cron ?? zone) === undefined)
    return { form: String(every), next: (after) => (Math.floor(after / every) + 1) * every };
  if (cron === undefined || every !== undefined)
    throw bad(`The schedule "${name}" needs either cron, which may have a zone, or every.`);
  const timezone = zone ?? 'UTC';
  try {
    // By default, a list of times like `0 2,14` counts as an interval, and daylight saving would skip or repeat it.
    const pattern = new Cron(cron, { timezone, fixedTimeRule: 'no-wildcard' });
    // oxlint-disable-next-line no-restricted-globals -- it reads no clock
    const next = (after: number): number | undefined => pattern.nextRun(new Date(after))?.getTime();
    if (next(0) !== undefined) return { form: `${cron} ${timezone}`, next };
  } catch (cause) {
    const why = (cause as Error).message.replace(/^\w+: /, '').replace(/\.$/, '');
    throw bad(`The schedule "${name}" cannot use cron ${shown(cron)} in the zone ${shown(timezone)}: ${why}.`, cause);
  }
  throw bad(`The schedule "${name}" would never run: no day fits cron ${shown(cron)}.`);
}

function bad(what: string, cause?: unknown): ClusterError {
  return new ClusterError('bad_options', what, cause === undefined ? {} : { cause });
}
