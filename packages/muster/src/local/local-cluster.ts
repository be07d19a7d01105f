// Implements `Cluster.local`: declares and checks its options, then has `managed/children.ts` start the nodes.
/* oxlint-disable no-restricted-globals -- this shell finds out whether a sweep has started its process */
import {
  anInteger,
  anything,
  aSwitch,
  badOptions,
  checkOptions,
  isObject,
  serviceEnvironment,
  shown,
  refuseUnknown,
} from '@muster/base';
import { expectNodeForJobs } from '@muster/base/files';
import type { Rule, Rules } from '@muster/base';
import type { Cluster } from '../cluster/cluster.ts';
import { connectionCode, constants as tableOf, startDefaults } from '@muster/rexi';
import type { NodeOptions } from '../node/extensions.ts';
import { checkReuse, inheritedFlags } from '@muster/worker';
import { tmpdir } from 'node:os';
import { expectKnownPurpose, isBuilder } from '../managed/building.ts';
import { moduleOf, withSourceMaps } from '../managed/jobs-module.ts';
import type { SharedOptions } from '../managed/options.ts';
import { aModule, sharedRules } from '../managed/options.ts';
import type { Settings } from '../managed/settings.ts';
import { settingsOf } from '../managed/settings.ts';
import { expectNoSelfStart } from '../self-start.ts';

/** Options of `Cluster.local`. */
export interface LocalOptions extends SharedOptions {
  /**
   * The module that exports the jobs. It may be TypeScript; if there is no `jobs.js`, `jobs.ts` is taken.
   * @example
   * jobs: new URL('jobs.js', import.meta.url)
   */
  readonly jobs: string | URL;
  /**
   * The working directory of jobs, where their relative paths begin. Default: that of this process.
   * @example
   * directory: 'work'
   */
  readonly directory?: string | URL;
  /** How many worker nodes to start, 1 to 64. Their names are `n1`, `n2`, … Default 2. */
  readonly nodes?: number;
  /** An error of a job keeps its HTTP status, as in `connect`. Default: true. */
  readonly httpErrors?: boolean;
  /** The most processes for jobs on each node. Default: at most 64, and the nodes share the memory of their machine or container. */
  readonly executors?: number;
  /** Idle processes that each node keeps ready. Default: 1. */
  readonly spares?: number;
  /** Run `inline` jobs in the nodes' own processes. Default: false. */
  readonly inline?: boolean;
  /**
   * Options of Node for the processes that run jobs. Default: those of this process that load code or raise a limit.
   * @example
   * execArgv: ['--import', './tracer.mjs']
   */
  readonly execArgv?: readonly string[];
  /**
   * The folder for state, for the key of page tokens, and for what jobs write to `ctx.dataDir`. One cluster with state can use it at a time.
   * Default: the same as that of `Cluster.start`.
   * @example
   * dataDir: new URL('data', import.meta.url)
   */
  readonly dataDir?: string | URL;
  /** For tests: state begins empty and ends with the cluster, whatever `dataDir`, `logs` and `snapshots` say. Default: false. */
  readonly temporary?: boolean | undefined;
  /**
   * The log store of durable actors, as plain data. Default: each node's own, in its data directory.
   * @example
   * logs: { kind: 'redis', url: 'redis://127.0.0.1:6379' }
   */
  readonly logs?: NonNullable<NodeOptions['logs']>;
  /** The connector for snapshots of actors, in the same form. Default: `logs` if that is a server, or else `dataDir`. */
  readonly snapshots?: Exclude<NodeOptions['snapshots'], string | undefined>;
  /** Show what jobs print, on standard output and standard error. Default: true. */
  readonly output?: boolean;
}

const maxNodes = 64;
const aStore: Rule = {
  holds: (store) => isObject(store) && 'kind' in store,
  is: "the kind of a store with its options, like { kind: 'redis', url }",
};
export const localRules: Rules<LocalOptions> = {
  ...sharedRules,
  jobs: aModule,
  nodes: anInteger(1, maxNodes),
  output: aSwitch,
  temporary: aSwitch,
  logs: aStore,
  snapshots: aStore,
  // The nodes and `connect` check these, in their own words.
  httpErrors: anything,
  executors: anything,
  spares: anything,
  inline: anything,
};

const defaults = { nodes: 2, output: true, directory: startDefaults.directory };

/**
 * Starts worker nodes on this machine and connects to them: for tests, scripts and small services. `close()`, or the end of an `await using` scope,
 * ends them; so does the end of your process. A node that dies restarts with its name and data, up to 10 times in 10 minutes. Under
 * `node --watch` and `tsx watch`, the nodes load the jobs again whenever you save them.
 * @example
 * const cluster = await Cluster.local<typeof jobs>({ jobs: new URL('jobs.js', import.meta.url), nodes: 2 });
 * console.log(await cluster.jobs.add({ a: 1, b: 2 }));
 * await cluster.close();
 * @throws ClusterError `bad_options` for a wrong option, or a jobs module that does not load; `unavailable` if a node does not start, with what it
 * has printed; whatever `connect` throws
 */
export async function localCluster<Jobs = Record<string, never>>(options: LocalOptions): Promise<Cluster<Jobs>> {
  expectNodeForJobs();
  check(options);
  expectNoSelfStart('Cluster.local', options.jobs);
  if (!isBuilder()) return startNodes(localSettings(options));
  const settings = localSettings({ ...options, jobs: options.jobs, temporary: true, work: false });
  const { deferredCluster } = await import('../managed/deferred.ts');
  return deferredCluster(options, () => startNodes(settings)) as Cluster<Jobs>;
}

async function startNodes<Jobs>(settings: Settings): Promise<Cluster<Jobs>> {
  const temporary = tmpdir();
  await expectKnownPurpose('Cluster.local');
  const chaos = process.env['MUSTER_CHAOS_DATA'] ? await import('../managed/under-chaos.ts') : undefined;
  const sweep = process.env['MUSTER_CHAOS'];
  if (chaos && sweep) return chaos.connectUnderChaos(sweep, settings);
  const { startChildren } = await connectionCode(import('../managed/children.ts'));
  return startChildren(chaos ? await chaos.withScratchStores(settings) : settings, temporary);
}

export function localSettings(options: LocalOptions): Settings {
  const jobs = moduleOf(options.jobs);
  // These may be getters of a class.
  const { dataDir, nodes, shards, timeout, httpErrors, constants } = options;
  const stores = options.temporary
    ? ({ dataDir: undefined, logs: { kind: 'memory' }, snapshots: undefined } as const)
    : {};
  const given = { ...options, jobs, dataDir, nodes, shards, timeout, httpErrors, constants, ...stores };
  const variables = { ...serviceEnvironment() };
  const execArgv = withSourceMaps(jobs, options.execArgv ?? inheritedFlags(variables));
  const plainActors = given.logs?.kind === 'postgres' ? startDefaults.plainActors : undefined;
  return { ...settingsOf(given, { ...defaults, plainActors, variables }), execArgv };
}

function check(options: LocalOptions): void {
  checkOptions({ ...options, jobs: options.jobs ?? null }, localRules, { of: 'Cluster.local' });
  checkReuse(options, 'Cluster.local');
  tableOf(options.constants);
  if ((options.work === false || options.plainActors === 'shared') && options.logs?.kind !== 'postgres') {
    const given = options.work === false ? 'work: false' : "plainActors: 'shared'";
    throw badOptions(`${given} is for copies of a service; give all of them logs: { kind: 'postgres', url }.`);
  }
  for (const [name, lane] of Object.entries(options.lanes ?? {})) {
    if (!isObject(lane)) throw badOptions(`The lane "${name}" must be like { concurrency: 4 }; got ${shown(lane)}.`);
    refuseUnknown(lane, ['concurrency', 'queue', 'limits'], 'a lane of Cluster.local');
  }
}
