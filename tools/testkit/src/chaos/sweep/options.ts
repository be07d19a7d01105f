// The options of `chaosSweep`, their validation, and the command line that repeats a failed trial.
import { postgresRules } from '@muster/backends/postgres';
import { aFunction, anInteger, anObject, aSwitch, aText, checkOptions, type Rule, type Rules } from '@muster/base';
import { isTaken } from './plan.ts';
import type { Action } from './task.ts';

/** Options of `chaosSweep`. */
export interface SweepOptions {
  /** The command of your service with its arguments, such as `['node', 'server.js']`. */
  readonly service: readonly string[];
  /** The module that exports the jobs. A service with `Cluster.start` or `Cluster.local` needs none. */
  readonly jobs?: string | URL;
  /** Makes a few requests to the service, and ends. It runs at least once for each trial, and may fail during a fault. */
  readonly load: Action;
  /** Fails if your data is wrong. It runs after each fault, when the service is up again, and after the next load. Default: none. */
  readonly check?: Action;
  /** Restores your data while the service is down: at first, after each failed trial, and before each trial of a script. Default: none. */
  readonly reset?: Action;
  /** Faults of your own by name, such as a restart of your database. Each is tried wherever the service is killed, and ends when it is over. */
  readonly faults?: Readonly<Record<string, Action>>;
  /** Has no effect: every sweep is strict. */
  readonly strict?: true;
  /** Fails if the check fails after a fault, even if it passes after the next load. Default: this is a warning. */
  readonly strictCheck?: boolean;
  /** Chooses the moments of the step `mid-job`. Default 1. */
  readonly seed?: number;
  /** Tries further such moments until the sweep has taken this many milliseconds. Default 0. */
  readonly for?: number;
  /** The number of nodes, which are called `n1`, `n2`, … Default 2. `Cluster.local` has its own number. */
  readonly nodes?: number;
  /**
   * The URL of a PostgreSQL that stands for the one that the service names, where only an inbox stays. The sweep makes schemas of its own
   * there, and removes them. Default: none, and that state is in a folder.
   */
  readonly database?: string;
  /** 2 runs two copies of a service of `Cluster.start` behind its port, and each load twice at once. Default 1. */
  readonly copies?: number;
  /** More options of `muster-worker` for all nodes. With any, the sweep also starts the node of `Cluster.start` itself. */
  readonly args?: readonly string[];
  /** More environment variables for the nodes and all commands. */
  readonly env?: NodeJS.ProcessEnv;
  /** Runs only these trials: `STEP/FAULT@JOB`, or some of these parts. Default: all. */
  readonly only?: readonly string[];
  /** Leaves these trials out. */
  readonly skip?: readonly string[];
  /** Milliseconds for the load, for the check, for a job to leave an inbox, and for the service to start or to end. Default 30,000. */
  readonly timeout?: number;
  /** The path of an HTML page that draws each trial. Default: none. */
  readonly report?: string;
  /** The path of a report in JUnit XML. Default: none. */
  readonly junit?: string;
  /** Gets a line after each trial, the lines that explain a failure, and the summary. */
  readonly onProgress?: (line: string) => void;
  /** Ends the sweep and all its processes. */
  readonly signal?: AbortSignal;
}

/** A script that ends by itself is its own load. */
export type ScriptOptions = Omit<SweepOptions, 'load'> & Partial<Pick<SweepOptions, 'load'>>;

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
  reset: anAction,
  faults: {
    holds: (all) =>
      anObject.holds(all) &&
      Object.entries(all as object).every(
        ([name, action]) => /^\w[\w-]*$/.test(name) && !isTaken(name) && anAction.holds(action),
      ),
    is: "commands or functions under names that no step or fault has, like { 'restart-db': 'pg_ctl restart' }",
  },
  strict: { holds: (value) => value === true, is: 'true, since every sweep is strict; `skip` leaves trials out' },
  strictCheck: aSwitch,
  seed: anInteger(0, Number.MAX_SAFE_INTEGER),
  for: anInteger(0, Number.MAX_SAFE_INTEGER),
  nodes: anInteger(1, 64),
  database: postgresRules.url,
  copies: anInteger(1, 2),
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
export function checkSweep(options: ScriptOptions): void {
  checkOptions({ ...options, service: options?.service ?? null }, rules, { of: 'chaosSweep' });
}

/**
 * Says how to repeat trials: as a command, unless the options hold functions or an environment, which it must not show.
 */
export function repetitionOf(trials: readonly string[], options: ScriptOptions): string {
  const { service, jobs, load, check, reset, faults = {}, nodes, copies, timeout, args = [], env } = options;
  if ([jobs, load, check, reset, env, ...Object.values(faults)].some((value) => typeof (value ?? '') !== 'string'))
    return `Repeat it with the option only: ['${trials.join("', '")}']`;
  // Reports are passed around, and PGPASSWORD can give the password.
  const database = options.database?.replace(/(?<=\/\/[^:/]*):.*(?=@)|(?<=[?&])password=[^&]*/g, '');
  const flags = Object.entries({
    jobs,
    load,
    check,
    reset,
    database,
    copies,
    count: nodes,
    timeout,
    only: trials.join(),
  });
  const words = [
    ...flags.flatMap(([name, value]) => (value === undefined ? [] : [`--${name}`, String(value)])),
    ...Object.entries(faults).flatMap(([name, command]) => ['--fault', `${name}=${String(command)}`]),
    ...(options.strictCheck ? ['--strict-check'] : []),
    ...args.map((arg) => `--node-arg=${arg}`),
    '--',
    ...service,
  ];
  const quoted = words.map((word) => (/^[\w@=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`));
  return `Repeat it: npx muster chaos ${quoted.join(' ')}`;
}
