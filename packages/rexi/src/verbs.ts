import { isReservedName } from './job-name.ts';

/** The methods of a job. `one` is the same as calling the job. */
const verbs = [
  'hedged',
  'quorum',
  'all',
  'broadcast',
  'stream',
  'cover',
  'merge',
  'unordered',
  'scatter',
  'reduce',
  'groups',
] as const;

type Ask = (job: string, args: unknown, options: never) => unknown;

/** An object that can run any job by its name. */
export type Caller = { readonly [Verb in 'call' | (typeof verbs)[number]]: Ask } & {
  readonly map?: (job: string, items: never, options: never) => unknown;
};

type Verbs = ((args?: unknown, options?: never) => unknown) & Record<string, unknown>;

/**
 * Returns an object with every name as a job, except names that tools look up on any value: inspecting a handle must
 * not run a job. The node rejects unknown jobs.
 */
export function verbsOf(caller: Caller): unknown {
  const made = new Map<string, Verbs>();
  const plain = Object.freeze({});
  return new Proxy(plain, {
    get: (_target, job) => {
      const known = made.get(job as string);
      if (known !== undefined) return known;
      if (typeof job !== 'string' || isReservedName(job)) return Reflect.get(plain, job) as unknown;
      const all = verbsOfJob(caller, job);
      made.set(job, all);
      return all;
    },
  });
}

function verbsOfJob(caller: Caller, job: string): Verbs {
  const one = (args?: unknown, options?: never): unknown => caller.call(job, args, options as never);
  const others = verbs.map((verb) => [
    verb,
    (args?: unknown, options?: never) => caller[verb](job, args, options as never),
  ]);
  const map = (items?: unknown, options?: never): unknown => caller.map?.(job, items as never, options as never);
  return Object.assign(one, { one, map }, Object.fromEntries(others)) as Verbs;
}
