import { aFunction, anInteger, anObject, aText, checkOptions, type Rule, type Rules } from '@muster/base';
import type { Action } from './task.ts';

/** Options of `chaosSweep`. */
export interface SweepOptions {
  /** The command of your service with its arguments, such as `['node', 'server.js']`. */
  readonly service: readonly string[];
  /** The module that exports the jobs. A service with `Cluster.local` needs none. */
  readonly jobs?: string | URL;
  /** Makes a few requests to the service, and ends. It runs at least once for each trial, and may fail during a fault. */
  readonly load: Action;
  /** Fails if your data is wrong. It runs after each trial, when the service is up again. Default: none. */
  readonly check?: Action;
  /** The number of nodes, which are called `n1`, `n2`, … Default 2. `Cluster.local` has its own number. */
  readonly nodes?: number;
  /** More options of `muster-worker` for all nodes. */
  readonly args?: readonly string[];
  /** More environment variables for the nodes and all commands. */
  readonly env?: NodeJS.ProcessEnv;
  /** Runs only these trials: `STEP/FAULT@JOB`, or some of these parts. Default: all. */
  readonly only?: readonly string[];
  /** Leaves these trials out. */
  readonly skip?: readonly string[];
  /** Milliseconds for the load, for the check, and for the service to start or to end. Default 30,000. */
  readonly timeout?: number;
  /** The path of an HTML page that draws each trial. Default: none. */
  readonly report?: string;
  /** The path of a report in JUnit XML. Default: none. */
  readonly junit?: string;
  /** Gets a line after each trial. */
  readonly onProgress?: (line: string) => void;
  /** Ends the sweep and all its processes. */
  readonly signal?: AbortSignal;
}

const someTexts: Rule = {
  holds: (list) => Array.isArray(list) && list.every((each) => typeof each === 'string'),
  is: 'a list of strings',
};
const anAction: Rule = { holds: (it) => aText.holds(it) || aFunction.holds(it), is: 'a command or a function' };
const rules: Rules<SweepOptions> = {
  service: {
    holds: (words) => someTexts.holds(words) && aText.holds((words as string[])[0]),
    is: "a command with its arguments, like ['node', 'server.js']",
  },
  jobs: { holds: (jobs) => jobs instanceof URL || aText.holds(jobs), is: 'the path or URL of a module' },
  load: anAction,
  check: anAction,
  nodes: anInteger(1, 64),
  args: someTexts,
  env: anObject,
  only: someTexts,
  skip: someTexts,
  timeout: anInteger(1, 2 ** 31 - 1),
  report: aText,
  junit: aText,
  onProgress: aFunction,
  signal: { holds: (signal) => signal instanceof AbortSignal, is: 'an AbortSignal' },
};

/** @throws ClusterError `bad_options` */
export function checkSweep(options: SweepOptions): void {
  const required = { service: options?.service ?? null, load: options?.load ?? null };
  checkOptions({ ...options, ...required }, rules, { of: 'chaosSweep' });
}

/** How to repeat one trial. No command can hold a function, and none should show an environment. */
export function repetitionOf(trial: string, options: SweepOptions): string {
  const { service, jobs, load, check, nodes, timeout, args = [], env } = options;
  if (typeof load !== 'string' || typeof check === 'function' || jobs instanceof URL || env !== undefined)
    return `Repeat it with the option only: ['${trial}']`;
  const flags = Object.entries({ jobs, load, check, count: nodes, timeout, only: trial });
  const words = [
    ...flags.flatMap(([name, value]) => (value === undefined ? [] : [`--${name}`, String(value)])),
    ...args.map((arg) => `--node-arg=${arg}`),
    '--',
    ...service,
  ];
  const quoted = words.map((word) => (/^[\w@=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`));
  return `Repeat it: npx muster chaos ${quoted.join(' ')}`;
}
