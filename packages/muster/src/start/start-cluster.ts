import { aSwitch, badOptions, checkOptions, anInteger, isObject, shown } from '@muster/base';
import type { Rules } from '@muster/base';
import { expectNode } from '@muster/base/files';
import { connectionCode } from '@muster/rexi';
import { checkReuse } from '@muster/worker';
import type { LocalOptions } from '../local/local-cluster.ts';
import { rules as local } from '../local/local-cluster.ts';
import { expectNoSelfStart } from '../self-start.ts';
import type { Started } from './started.ts';

/** Options of `Cluster.start`. */
export interface StartOptions extends Pick<
  LocalOptions,
  | 'timeout'
  | 'logger'
  | 'lanes'
  | 'shards'
  | 'env'
  | 'objectBudget'
  | 'constants'
  | 'leftovers'
  | 'recycle'
  | 'work'
  | 'plainActors'
> {
  /**
   * The PostgreSQL in which queues, actors and runs keep their state, so that the service can have several copies. It needs the package `pg`.
   * Different services in one database each need their own `schema`. Default: none, and state is in `dataDir`.
   * @example
   * database: process.env.DATABASE_URL
   */
  readonly database?:
    | string
    | {
        readonly url: string;
        /** Default `muster`. */
        readonly schema?: string;
        /** Turns TLS on. Certificates and key are texts in PEM format. */
        readonly tls?: Readonly<Partial<Record<'ca' | 'cert' | 'key' | 'servername', string>>>;
      }
    | undefined;
  /**
   * The folder for state, and for what jobs write to `ctx.dataDir`. It is made when it is needed, and Git ignores it. Queues and durable
   * actors need the package `lmdb` there. Default: `.muster/state` beside the nearest `package.json` above the jobs module. One in a build
   * folder does not count: it has no `node_modules` beside it, and no name or that of the package around it.
   */
  readonly dataDir?: string | URL | undefined;
  /** For tests: state begins empty and ends with the cluster, whatever `database` and `dataDir` say. Default: false. */
  readonly temporary?: boolean | undefined;
  /** An error of a job keeps its HTTP status, as in `connect`. Default: true. */
  readonly httpErrors?: boolean;
  /** The working directory of jobs. Default: that of this process. */
  readonly directory?: string | URL;
  /**
   * Options of Node for the processes that run jobs. Default: the preloads, loaders, conditions and flags for source maps and TypeScript of
   * this process. A list replaces those, also the ones in `NODE_OPTIONS`. A preload that listens gets a free port of loopback there.
   * @example
   * execArgv: ['--import', './tracer.mjs']
   */
  readonly execArgv?: readonly string[];
  /** The most processes for jobs. Default: as many as memory allows, at most 64, and four for each processor while jobs only wait. */
  readonly executors?: number;
  /** Idle processes that are kept ready. Default 1. */
  readonly spares?: number;
}

const {
  timeout,
  logger,
  lanes,
  shards,
  env,
  constants,
  dataDir,
  directory,
  execArgv,
  leftovers,
  recycle,
  work,
  plainActors,
} = local;
const rules: Rules<StartOptions> = {
  database: {
    holds: (given) => typeof given === 'string' || isObject(given),
    is: 'an address such as postgres://user@127.0.0.1:5432/database, or { url, schema }',
  },
  ...{
    dataDir,
    temporary: aSwitch,
    httpErrors: aSwitch,
    directory,
    execArgv,
    executors: anInteger(1),
    spares: anInteger(0),
  },
  ...{
    timeout,
    logger,
    lanes,
    shards,
    env,
    objectBudget: anInteger(1),
    constants,
    leftovers,
    recycle,
    work,
    plainActors,
  },
};

/**
 * Runs the jobs of a module for this service: one node inside this process, and the jobs in processes of their own, so that a crash or a
 * spinning job harms nothing else. They end with `close()`, with an `await using` scope, or with your process, however that ends. The module
 * may be TypeScript; if there is no `jobs.js`, `jobs.ts` is taken.
 *
 * A job gets `ctx` as its second argument. If its second parameter cannot be that, a call of it does not compile.
 *
 * Jobs get the directory, environment, preloads and standard output of this process. A call whose process crashes fails with `executor_lost`.
 * It runs once more if its job is `idempotent`, or as often as `retry: { executor_lost }` says. The state of queues, actors and runs
 * lasts: see `dataDir` and `database`.
 * @example
 * const cluster = await Cluster.start<typeof jobs>(new URL('jobs.js', import.meta.url));
 * console.log(await cluster.jobs.add({ a: 1, b: 2 }));
 * @throws ClusterError `bad_options` for a wrong option, a missing module or driver, and a folder for state that is read-only or in use;
 * `unavailable` if the module does not load
 */
export async function startCluster<Jobs = Record<string, never>>(
  jobs: string | URL,
  options: StartOptions = {},
): Promise<Started<Jobs>> {
  expectNode();
  if (!local.jobs.holds(jobs))
    throw badOptions(`The first argument of Cluster.start must be ${local.jobs.is}; got ${shown(jobs)}.`);
  checkOptions(options, rules, { of: 'Cluster.start' });
  checkReuse(options, 'Cluster.start');
  if (options.work === false && options.database === undefined && options.temporary !== true)
    throw badOptions(
      'With work: false, other copies must run the queued jobs and actors; give all of them the same database.',
    );
  expectNoSelfStart('Cluster.start', jobs);
  // The caller may change its object for the next cluster meanwhile.
  const own = { ...options };
  return (await connectionCode(import('../managed/embed.ts'))).embed<Jobs>(jobs, own) as Promise<Started<Jobs>>;
}
