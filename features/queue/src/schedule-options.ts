// The options of a queue's schedule, and their validation.
import { anInteger, anything, aText, badOptions, oneOf, shown, type Rules } from '@muster/base';
import { aName, checkWithin, fieldsOf, jobRules, milliseconds, type JobOptions } from './job-options.ts';
import type { ScheduleSpec } from './protocol.ts';
import { packValue } from './values.ts';

/** A job that the queue adds by itself. Give it either `cron` or `every`. */
export interface ScheduleOptions extends JobOptions {
  /** The name of a job of the same module. */
  readonly job: string;
  readonly args?: unknown;
  /**
   * Five fields, or six with seconds in front: `'0 3 * * *'` is every night at three. `H` is a value that follows from the schedule's name.
   * A time that daylight saving skips runs after the gap, and one that it repeats runs once. But a pattern with `*` or `/` in its time of
   * day is an interval: it leaves out the gap, and runs in both repeated hours.
   */
  readonly cron?: string | undefined;
  /** The time zone of `cron`, such as `'Europe/Berlin'`. Default: UTC. */
  readonly zone?: string | undefined;
  /** Milliseconds between two jobs, at least 100. Their times are multiples of it since the epoch. */
  readonly every?: number | undefined;
  /** For times at which the queue was unavailable for more than a minute: add nothing, one job for all (default), or one for each. */
  readonly missed?: 'skip' | 'once' | 'all' | undefined;
  /** How many milliseconds `missed: 'all'` goes back, but at least a minute. Default: 7 days. */
  readonly window?: number | undefined;
  /** For times at which the queue is paused: add a job that waits (default), or skip them. */
  readonly whilePaused?: 'add' | 'skip' | undefined;
}

const scheduleRules: Rules<ScheduleOptions> = {
  ...jobRules,
  job: aText,
  args: anything,
  cron: aText,
  zone: aText,
  every: anInteger(100),
  missed: oneOf('skip', 'once', 'all'),
  window: milliseconds(0),
  whilePaused: oneOf('add', 'skip'),
};

const weekMs = 7 * 86_400_000;

/**
 * Validates a schedule's options. `within` is the prefix of option names in errors.
 * @throws ClusterError `bad_options`, `not_serializable`
 */
export function specOf(name: string, options: ScheduleOptions, within = ''): ScheduleSpec {
  const of = `the schedule "${checkedName(name)}"`;
  checkWithin(options ?? null, scheduleRules, { of, within, needed: ['job'] });
  const { job, args, cron, zone, every, missed = 'once', window = weekMs, whilePaused = 'add' } = options;
  if (options.window !== undefined && missed !== 'all') throw badOptions(`${within}window needs missed: 'all'.`);
  if (every === undefined ? cron === undefined : (cron ?? zone) !== undefined)
    throw badOptions(`The schedule "${name}" needs either cron, which may have a zone, or every.`);
  const added = { job, args: packValue(args, `${within}args`), ...fieldsOf(options, of) };
  return { cron, zone, every, missed, window, whilePaused, job: added };
}

export function checkedName(name: string): string {
  if (aName.holds(name)) return name;
  throw badOptions(`The name of a schedule must be ${aName.is}; got ${shown(name)}.`);
}
