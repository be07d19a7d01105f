// The options that `Cluster.start` and `Cluster.local` share, and their validation rules.
import { anything, aSwitch, aText } from '@muster/base';
import type { Rule, Rules } from '@muster/base';
import type { Shard, ShardMap } from '@muster/coordinator';
import type { Constants } from '@muster/rexi';
import type { LaneOptions, ReuseOptions } from '@muster/worker';
import type { Logger } from './log.ts';

/** The options that mean the same for `Cluster.start` and `Cluster.local`. */
export interface SharedOptions extends ReuseOptions {
  /** The shards, and the nodes that have their replicas. The node of `Cluster.start` is `n1`. */
  readonly shards?: ShardMap | readonly Shard[];
  /** Milliseconds for each request that has no `timeout` of its own. Default: none. */
  readonly timeout?: number;
  /**
   * How many jobs of a lane a node runs (`concurrency`, default 64) and lets wait (`queue`), and their `limits`.
   * @example
   * lanes: { images: { concurrency: 4, limits: { memory: 512 * 2 ** 20 } } }
   */
  readonly lanes?: Readonly<Record<string, LaneOptions>>;
  /** Names of the environment variables that jobs see. Default: all variables of this process. */
  readonly env?: readonly string[];
  /** Bytes that a node has for results by key and other stored objects. Default 1 GiB. */
  readonly objectBudget?: number;
  /**
   * False: this copy of the service runs no queued jobs and hosts no actors, as for a web process beside workers. It still adds jobs, calls
   * actors, and runs the jobs that it calls itself. It needs state in PostgreSQL. Default: true.
   */
  readonly work?: boolean | undefined;
  /**
   * Where an actor that is not durable runs if copies of the service keep their state in one PostgreSQL. `shared`: in one copy, with its
   * snapshots in the database. `separate`: each copy has its own. Default: `shared`.
   */
  readonly plainActors?: 'shared' | 'separate' | undefined;
  /**
   * Gets Muster's warnings and errors, and `ctx.log` at the level `info`. It has pino's interface. Default: warnings and errors go to
   * standard error.
   * @example
   * logger: app.log
   */
  readonly logger?: Logger;
  /** Changes to the constants of the protocol, such as `{ lease: 2_000 }`. */
  readonly constants?: Partial<Constants>;
}

const someTexts: Rule = {
  holds: (list) => Array.isArray(list) && list.every((each) => typeof each === 'string'),
  is: 'a list of strings',
};
const aDirectory: Rule = {
  holds: (path) => (path instanceof URL ? path.protocol === 'file:' : aText.holds(path)),
  is: 'the path or file URL of a directory',
};
export const aModule: Rule = {
  holds: (jobs) => jobs instanceof URL || aText.holds(jobs),
  is: "the module that exports the jobs, like new URL('jobs.js', import.meta.url)",
};

export const sharedRules: Rules<SharedOptions & Record<'directory' | 'dataDir' | 'execArgv', unknown>> = {
  directory: aDirectory,
  dataDir: aDirectory,
  execArgv: someTexts,
  env: { ...someTexts, is: `${someTexts.is}: names of variables, whose values you set in process.env` },
  work: aSwitch,
  plainActors: { holds: (given) => given === 'shared' || given === 'separate', is: "'shared' or 'separate'" },
  logger: {
    holds: (logger) =>
      (['info', 'warn', 'error'] as const).every((level) => typeof (logger as Logger | null)?.[level] === 'function'),
    is: 'a logger with the methods info, warn and error, like that of pino',
  },
  // `checkReuse`, the nodes and `connect` check these, in their own words.
  leftovers: anything,
  recycle: anything,
  shards: anything,
  timeout: anything,
  lanes: anything,
  constants: anything,
  objectBudget: anything,
};
