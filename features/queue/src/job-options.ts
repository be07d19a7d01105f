// The options of a queued job, the rules that validate them, and their conversion into the fields of a new job.
import { anInteger, anObject, checkOptions, ClusterError, hasLoneSurrogate, isObject, oneOf } from '@muster/base';
import type { Rule, Rules } from '@muster/base';
import { hasAttachments } from '@muster/rexi';
import type { NewJob, Retrying, Unique } from './protocol.ts';

/** The options of a job in a queue. Those for retries default to the queue's. */
export interface JobOptions extends Retrying {
  /** The job's group, such as a customer. Keys are served round robin, and `perKey` limits each. A number stands for its string. Default: none. */
  readonly key?: string | number | bigint | undefined;
  /** 0 to 255. Higher ones start first. Default 128. */
  readonly priority?: number | undefined;
  /** A name, or a name with its rules. While the same job with this name waits or runs, a second one is not added. Another job is, and runs afterwards. Default: none. */
  readonly unique?: string | number | bigint | Unique | undefined;
}

const maxNameBytes = 256;
/** About 24 days: the longest time that a timer can wait. */
export const maxTimerMs: number = 2 ** 31 - 1;

export const aName: Rule = {
  holds: (value) =>
    typeof value === 'string' && value !== '' && Buffer.byteLength(value) <= maxNameBytes && !hasLoneSurrogate(value),
  is: `a string of 1 to ${maxNameBytes} bytes`,
};

export const aKey: Rule = {
  holds: (value) => aName.holds(typeof value === 'bigint' || Number.isFinite(value) ? String(value) : value),
  is: `${aName.is}, or a number`,
};

export function milliseconds(min: number, max: number = Number.MAX_SAFE_INTEGER): Rule {
  return {
    holds: (value) => typeof value === 'number' && value >= min && value <= max,
    is: `milliseconds, ${max === Number.MAX_SAFE_INTEGER ? `at least ${min}` : `from ${min} to ${max}`}`,
  };
}

export const orInfinity = ({ holds, is }: Rule): Rule => ({
  holds: (value) => value === Infinity || holds(value),
  is: `${is}, or Infinity`,
});

export const retryingRules: Rules<Retrying> = {
  attempts: orInfinity(anInteger(1)),
  crashes: orInfinity(anInteger(1)),
  backoff: { ...anObject, is: 'an object like { first: 1_000, max: 60_000 }' },
  timeout: orInfinity(milliseconds(1, maxTimerMs)),
  onFailed: { ...aName, is: 'the name of a job' },
};

export const jobRules: Rules<JobOptions> = {
  ...retryingRules,
  key: aKey,
  priority: anInteger(0, 255),
  unique: { holds: (value) => isObject(value) || aKey.holds(value), is: `${aKey.is}, or an object with a name` },
};

const uniqueRules: Rules<Unique> = { name: aKey, second: oneOf('drop', 'after', 'replace'), ms: milliseconds(0) };

/** Checks options that are nested in others, and that the `needed` ones are there. @throws ClusterError `bad_options` */
export function checkWithin(
  options: unknown,
  rules: Readonly<Record<string, Rule>>,
  { of, within, needed = [] }: { readonly of: string; readonly within: string; readonly needed?: readonly string[] },
): void {
  if (options === undefined) return;
  checkOptions(options, rules, { of, within });
  const missing = needed.find((name) => (options as Readonly<Record<string, unknown>>)[name] === undefined);
  if (missing !== undefined)
    throw new ClusterError('bad_options', `${within}${missing} is missing; it must be ${rules[missing]?.is}.`);
}

/** Extracts the retry options from options that have passed their rules. Undefined: there are none. @throws ClusterError `bad_options` */
export function retryingOf(
  { attempts, crashes, backoff, timeout, onFailed }: Retrying,
  of: string,
): Retrying | undefined {
  if ((attempts ?? crashes ?? backoff ?? timeout ?? onFailed) === undefined) return undefined;
  checkWithin(backoff, { first: milliseconds(0), max: milliseconds(0) }, { of, within: 'backoff.', needed: ['first'] });
  return {
    attempts,
    crashes,
    backoff: backoff && { first: backoff.first, max: backoff.max },
    timeout,
    ...(onFailed && { onFailed }),
  };
}

/** Turns options that have passed `jobRules` into the fields of a new job. @throws ClusterError `bad_options` */
export function fieldsOf(options: JobOptions, of: string): Pick<NewJob, 'key' | 'priority' | 'unique' | 'retrying'> {
  const { key, priority, unique } = options;
  return { key: key?.toString(), priority, unique: uniqueOf(unique, of), retrying: retryingOf(options, of) };
}

function uniqueOf(unique: JobOptions['unique'], of: string): Unique | undefined {
  if (unique === undefined) return undefined;
  if (typeof unique !== 'object') return { name: String(unique) };
  checkWithin(unique, uniqueRules, { of, within: 'unique.', needed: ['name'] });
  const { name, second = 'drop', ms } = unique;
  if (ms !== undefined && second !== 'drop')
    throw new ClusterError('bad_options', `unique.ms drops later jobs, so it does not go with second: '${second}'.`);
  return { name: name.toString(), second, ms };
}

/** Names what a queue of 0.6 would ignore of this job. */
export function optionAfter06({ isOwnId, retrying, args }: NewJob): string | undefined {
  if (typeof args !== 'string' && hasAttachments(args)) return 'a blob or stream in the arguments';
  if (isOwnId) return 'the option id';
  return retrying?.onFailed === undefined ? undefined : 'the option onFailed';
}
