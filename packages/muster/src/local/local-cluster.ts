/* oxlint-disable no-restricted-globals -- this shell passes its surroundings on to the nodes */
import {
  anInteger,
  anything,
  aSwitch,
  aText,
  checkOptions,
  ClusterError,
  isObject,
  messageOf,
  orUndefined,
  shown,
  warn,
  warnOfUnknown,
  serviceEnvironment,
} from '@muster/base';
import { expectNode, privateDirectory } from '@muster/base/files';
import type { Rule, Rules } from '@muster/base';
import type { Cluster, Shard, ShardMap } from '@muster/coordinator';
import type { Constants } from '@muster/rexi';
import { connectionCode, constants as tableOf } from '@muster/rexi';
import type { LaneOptions, NodeOptions, ReuseOptions, Supervisor } from '@muster/worker';
import { checkReuse, removeTree } from '@muster/worker';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expectNoSelfStart } from '../self-start.ts';
import { announcement, announcementFile, announceShards, temporaryDirectory } from '../managed/announcement.ts';
import { keptDirectory, sharedSnapshots, whenSnapshotsAreStored } from '../managed/kept-directory.ts';
import { hasSourceMap, moduleOf } from '../managed/jobs-module.ts';
import { LocalQueues } from '../managed/local-queues.ts';
import type { NodeProcessOptions } from '../managed/node-process.ts';
import { NodeProcess } from '../managed/node-process.ts';
import type { Logger } from '../managed/log.ts';
import { CallersLogger, print, report } from '../managed/log.ts';
import { superviseNode } from '../managed/supervise-node.ts';
import { reloadOnSave } from '../managed/watcher.ts';

/** Options of `Cluster.local`. */
export interface LocalOptions extends ReuseOptions {
  /**
   * The module that exports the jobs. It may be TypeScript; if there is no `jobs.js`, `jobs.ts` is taken.
   * @example
   * jobs: new URL('jobs.js', import.meta.url)
   */
  readonly jobs: string | URL;
  /**
   * The working directory of jobs, where their relative paths begin. Default: a temporary one for each process, which is removed with its files.
   * @example
   * directory: '.'
   */
  readonly directory?: string | URL;
  /** How many worker nodes to start, 1 to 64. Their names are `n1`, `n2`, … Default 2. */
  readonly nodes?: number;
  /** Which of these nodes have a replica of which shard. */
  readonly shards?: ShardMap | readonly Shard[];
  /** An error of a job keeps its HTTP status, as in `connect`. Default: false. */
  readonly httpErrors?: boolean;
  /** Milliseconds for each request that has no `timeout` of its own, as in `connect`. Default: none. */
  readonly timeout?: number;
  /** How many jobs of a lane each node runs and queues, and their limits. */
  readonly lanes?: Readonly<Record<string, LaneOptions>>;
  /** The most processes for jobs on each node. Default: at most 64, and the nodes share the memory of their machine or container. */
  readonly executors?: number;
  /** Idle processes that each node keeps ready. Default: 1, or 2 for a single node. */
  readonly spares?: number;
  /** Run `inline` jobs in the nodes' own processes. Default: false. */
  readonly inline?: boolean;
  /** Names of the environment variables that jobs see. Default: all variables of this process. */
  readonly env?: readonly string[];
  /**
   * Options of Node for the processes that run jobs. Default: none.
   * @example
   * execArgv: ['--import', './tracer.mjs']
   */
  readonly execArgv?: readonly string[];
  /** Bytes for stored objects on each node. Default 1 GiB. */
  readonly objectBudget?: number;
  /**
   * A directory in which the nodes keep their data for the next time: logs and snapshots of actors, runs, and what jobs write to
   * `ctx.dataDir`. One cluster can use it at a time. Default: a temporary one, which is removed with the cluster.
   * @example
   * dataDir: new URL('data', import.meta.url)
   */
  readonly dataDir?: string | URL;
  /**
   * The log store of durable actors, as plain data. Default: each node's own, in its data directory.
   * @example
   * logs: { kind: 'redis', url: 'redis://127.0.0.1:6379' }
   */
  readonly logs?: NonNullable<NodeOptions['logs']>;
  /** The connector for snapshots of actors, in the same form and with the same default. */
  readonly snapshots?: Exclude<NodeOptions['snapshots'], string | undefined>;
  /**
   * False: this copy of the service runs no queued jobs and hosts no actors, as for a web process beside workers. It still adds jobs, calls
   * actors, and runs the jobs that it calls itself. It needs state in PostgreSQL. Default: true.
   */
  readonly work?: boolean | undefined;
  /**
   * Where an actor that is not durable runs if copies of the service keep their state in one PostgreSQL. `shared`: in one copy, with its
   * snapshots in the database. `separate`: each copy has its own. Default: `shared` for `Cluster.start`; for `Cluster.local`, `separate`
   * with a warning when it sees another copy.
   */
  readonly plainActors?: 'shared' | 'separate' | undefined;
  /** Show what jobs print on standard error. Default: true. */
  readonly output?: boolean;
  /**
   * Gets the warnings and errors of the nodes, and `ctx.log` at the level `info`. It has pino's interface. Default: warnings and errors go to
   * standard error.
   * @example
   * logger: app.log
   */
  readonly logger?: Logger;
  /** Changes to the constants of the protocol, for nodes and service alike. */
  readonly constants?: Partial<Constants>;
}

const mostNodes = 64;
const someTexts: Rule = {
  holds: (list) => Array.isArray(list) && list.every((each) => typeof each === 'string'),
  is: 'a list of strings',
};
const aDirectory: Rule = {
  holds: (path) => (path instanceof URL ? path.protocol === 'file:' : aText.holds(path)),
  is: 'the path or file URL of a directory',
};
const aStore: Rule = {
  holds: (store) => isObject(store) && 'kind' in store,
  is: "the kind of a store with its options, like { kind: 'redis', url }",
};
export const rules: Rules<LocalOptions> = {
  jobs: {
    holds: (jobs) => jobs instanceof URL || aText.holds(jobs),
    is: "the module that exports the jobs, like new URL('jobs.js', import.meta.url)",
  },
  directory: aDirectory,
  dataDir: aDirectory,
  nodes: anInteger(1, mostNodes),
  output: aSwitch,
  work: aSwitch,
  plainActors: { holds: (given) => given === 'shared' || given === 'separate', is: "'shared' or 'separate'" },
  logger: {
    holds: (logger) =>
      (['info', 'warn', 'error'] as const).every((level) => typeof (logger as Logger | null)?.[level] === 'function'),
    is: 'a logger with the methods info, warn and error, like that of pino',
  },
  env: { ...someTexts, is: `${someTexts.is}: names of variables, whose values you set in process.env` },
  execArgv: someTexts,
  logs: aStore,
  snapshots: aStore,
  ...{ leftovers: anything, recycle: anything }, // See `checkReuse`.
  // The nodes and `connect` check these, in their own words.
  ...{ shards: anything, timeout: anything, httpErrors: anything, lanes: anything, constants: anything },
  ...{ executors: anything, spares: anything, inline: anything, objectBudget: anything },
};
const stores = ['logs', 'snapshots'] as const;

/** Milliseconds that a node may take until it is ready: as long as its jobs module may. */
const startTime = 35_000;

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
  expectNode();
  const { nodes: count = 2, shards, timeout, httpErrors, constants } = checked(options);
  expectNoSelfStart('Cluster.local', options.jobs);
  const sweep = process.env['MUSTER_CHAOS'];
  if (sweep) {
    const { module, args } = await commandOf(options);
    const { connectUnderChaos } = await import('../managed/under-chaos.ts');
    return connectUnderChaos<Jobs>(sweep, { jobs: resolve(module), nodes: count, args }, options);
  }
  // A sweep also kills a service with real local nodes, which must not get its real data.
  const dataDir = options.dataDir && process.env['MUSTER_CHAOS_DATA'];
  const dir = await temporaryDirectory();
  const logger = options.logger && new CallersLogger(options.logger);
  const nodes = new LocalNodes(dir, { ...options, ...(dataDir && { dataDir }), ...(logger && { logger }) });
  try {
    await nodes.start(count);
    if (shards) announceShards(dir, shards);
    // The nodes load their own code meanwhile.
    const { connectWhen, LogKeepers } = await connectionCode(import('@muster/coordinator'));
    const keeps = (options.dataDir ?? options.snapshots) !== undefined || options.plainActors === 'shared';
    const others = {
      secret: nodes.secret,
      minNodes: count,
      ...(shards && { shards }),
      ...(timeout !== undefined && { timeout }),
      ...(httpErrors !== undefined && { httpErrors }),
      ...(constants && { constants }),
      // That also tells nodes with kept data that the messages which are cancelled next may finish.
      seams: {
        restartsNodes: true,
        resharded: (map: ShardMap) => announceShards(dir, map),
        ...(logger && {
          warn: (msg: string, code: string) => report({ level: 'warn', msg, code }, logger),
          findsCallers: logger.findsCallers,
        }),
        willFinish: () => nodes.willFinish(keeps),
        ...(keeps && {
          willClose: () => nodes.willClose(),
          closing: () => nodes.queues.leave(),
        }),
        finishing: (ms: number) => nodes.queues.finish(cluster, ms),
        closed: () => nodes.stop(),
      },
    };
    const cluster: Cluster<Jobs> = await connectWhen<Jobs>(
      nodes.ready().then((addresses) => ({ ...others, nodes: addresses })),
    );
    // A directory with the logs of further nodes was refused. The roster may still name one whose logs were moved.
    new LogKeepers(cluster).expectNoOthers();
    await nodes.supervise(cluster);
    await nodes.queues.watch(cluster);
    return cluster;
  } catch (error) {
    await nodes.stop();
    throw error;
  }
}

/** Nodes that were started together, and their temporary directory. */
class LocalNodes {
  readonly secret: string = randomBytes(32).toString('hex');
  readonly queues: LocalQueues;
  readonly #dir: string;
  readonly #nodes: NodeProcess[] = [];
  readonly #options: LocalOptions;
  /** How each node was started. */
  readonly #setups: NodeProcessOptions[] = [];
  /** The texts of the files in the directory, by path. */
  readonly #files: Map<string, string> = new Map();
  readonly #ending: AbortController = new AbortController();
  #supervisors: readonly Supervisor[] = [];
  #addresses: readonly string[] = [];
  #module = '';
  #stopped: Promise<void> | undefined;

  constructor(dir: string, options: LocalOptions) {
    this.#dir = dir;
    this.#options = { ...options };
    const { dataDir, logs } = options;
    this.queues = new LocalQueues({
      isKept: logs === undefined ? dataDir !== undefined : logs.kind !== 'memory',
      remedy: 'set dataDir to keep them',
      ending: this.#ending.signal,
      leave: (ms) => Promise.all(this.#nodes.map((node) => node.leaveQueues(ms))),
      warn: (message, facts) => this.#report('warn', message, facts),
    });
  }

  async start(count: number): Promise<void> {
    const options = this.#options;
    const secretFile = join(this.#dir, 'secret');
    await this.#write(secretFile, this.secret);
    const { module, args } = await commandOf(options);
    // In files, because all users see a command line.
    for (const name of stores.filter((each) => options[each] !== undefined)) {
      const file = join(this.#dir, `${name}.json`);
      await this.#write(file, JSON.stringify(options[name], withAbsoluteDirectory));
      args.push(`--${name}`, file);
    }
    const drainMs = options.constants?.drain;
    let kept: string | undefined;
    if (options.dataDir !== undefined) {
      kept = await keptDirectory(options.dataDir, count, 'nodes', drainMs);
      if (options.snapshots === undefined) args.push('--snapshots', await sharedSnapshots(kept));
    } else args.push('--temporary');
    const service = { logger: options.logger, cwd: orUndefined(() => process.cwd()), env: { ...serviceEnvironment() } };
    for (let i = 1; i <= count; i += 1) {
      const id = `n${i}`;
      const dataDir = join(kept ?? this.#dir, id);
      const nodes = JSON.stringify({ service: process.pid, count, index: i - 1, file: join(this.#dir, 'load') });
      // One warning is enough.
      const { work, plainActors = i > 1 ? 'separate' : undefined } = options;
      const own = [...args, '--local-nodes', nodes, '--copies', JSON.stringify({ work, plainActors })];
      this.#setups.push({ id, dataDir, temporary: this.#dir, secretFile, jobs: module, args: own, drainMs, service });
    }
    for (const setup of this.#setups) this.#nodes.push(new NodeProcess(setup));
    this.#module = resolve(module);
    this.#followSaves();
  }

  /** Resolves with their addresses when all are ready. */
  async ready(): Promise<string[]> {
    const { snapshots, constants } = this.#options;
    const addresses = (this.#addresses = await Promise.all(this.#nodes.map(ready)));
    // By now, the nodes of the program's last run have noticed its end. No actor starts before ours know each other.
    if (snapshots !== undefined) await whenSnapshotsAreStored(this.#dir, tableOf(constants).drain);
    for (const node of this.#nodes) this.#admit(node);
    await this.#write(join(this.#dir, announcementFile), announcement(addresses, this.#module));
    return addresses;
  }

  async supervise(cluster: Cluster): Promise<void> {
    const gaveUp = (node: string, trouble: ClusterError): void => {
      this.#report('error', trouble.text, { node });
      const info = orUndefined(() => cluster.nodes())?.find(({ id }) => id === node);
      if (info !== undefined) cluster.emit('trouble', { ...info, trouble });
    };
    const supervised = this.#setups.map((setup, at) =>
      superviseNode(this.#nodes[at] as NodeProcess, {
        restart: (signal) => this.#restart(setup, at, signal),
        warn: (message, facts) => this.#report('warn', message, { node: setup.id, ...facts }),
        gaveUp: (error) => gaveUp(setup.id, error),
      }),
    );
    this.#supervisors = await Promise.all(supervised);
  }

  /** The node gets its old address, which the service, its guardian and the other nodes keep dialling. */
  async #restart(setup: NodeProcessOptions, at: number, signal: AbortSignal): Promise<NodeProcess> {
    // Systems remove old temporary files, also those of a running service.
    await privateDirectory(this.#dir);
    for (const [path, text] of this.#files) if (!existsSync(path)) await this.#write(path, text);
    signal.throwIfAborted();
    const args = [...(setup.args ?? []), `--listen=${this.#addresses[at]}`];
    const node = (this.#nodes[at] = new NodeProcess({ ...setup, args }));
    try {
      await ready(node);
      signal.throwIfAborted();
    } catch (error) {
      await node.stop();
      throw error;
    }
    this.#admit(node);
    this.#report('warn', 'a node is up again', { node: setup.id });
    return node;
  }

  #admit(node: NodeProcess): void {
    node.meet(this.#addresses);
    // What a node prints before it fails to start is part of the error.
    if (this.#options.output !== false) node.show(print);
  }

  #followSaves(): void {
    reloadOnSave(this.#module, {
      end: this.#ending.signal,
      warn: (message, facts) => this.#report('warn', message, facts),
      reload: () => this.#nodes.forEach((node) => void whenStarted(node).then(() => node.reload())),
    });
  }

  #write(path: string, text: string): Promise<void> {
    this.#files.set(path, text);
    return writeFile(path, text, { mode: 0o600 });
  }

  #report(level: 'warn' | 'error', msg: string, facts: object): void {
    report({ level, msg, ...facts }, this.#options.logger);
  }

  willFinish(keeps: boolean): void {
    this.queues.willFinish();
    if (keeps) this.announceEnd();
  }

  /** May be called twice. */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop());
  }

  willClose(): void {
    void this.#stopRestarting();
    this.announceEnd();
  }

  announceEnd(): void {
    for (const node of this.#nodes) node.announceEnd();
  }

  async #stopRestarting(): Promise<void> {
    this.#ending.abort();
    await Promise.all(this.#supervisors.map((supervisor) => supervisor.close()));
  }

  async #stop(): Promise<void> {
    const unsupervised = this.#stopRestarting();
    await this.queues.close();
    await Promise.all(this.#nodes.map((node) => node.stop()));
    await unsupervised;
    await removeTree(this.#dir);
  }
}

/** The jobs module of the nodes, and their flags. */
export async function commandOf({ jobs, ...options }: LocalOptions): Promise<{ module: string; args: string[] }> {
  const module = moduleOf(jobs);
  const args = [...(hasSourceMap(module) ? ['--node-options=--enable-source-maps'] : []), ...argsOf(options)];
  for (const [name, { limits }] of Object.entries(options.lanes ?? {}))
    if (limits) args.push(...(await limitArgs(name, limits)));
  return { module, args };
}

/** Other programs read the options of a store too. */
function withAbsoluteDirectory(name: string, value: unknown): unknown {
  if (name !== 'directory' || typeof value !== 'string' || value === '') return value;
  return absolute(value);
}

export function absolute(path: string): string {
  return path.startsWith('file://') ? fileURLToPath(path) : resolve(path);
}

async function whenStarted(node: NodeProcess): Promise<void> {
  if (node.address === '') await node.line(({ event }) => event === 'ready', startTime);
}

async function ready(node: NodeProcess): Promise<string> {
  await whenStarted(node);
  if (node.address === '') {
    const { endedBy, refused } = node;
    const errors = node.errors.replace(` (node ${node.id})`, '').trim();
    const ending = endedBy === undefined ? `it was not ready after ${startTime} ms.` : `it has ended with ${endedBy}.`;
    const isExplained = errors !== '' && (refused || node.pid === 0);
    const said = isExplained ? errors : `${ending} ${errors}`.trim();
    const code = refused ? 'bad_options' : 'unavailable';
    throw new ClusterError(code, `The node ${node.id} did not start: ${said}`, { node: node.id });
  }
  // An open handle alone does not keep the process alive.
  node.unref();
  return node.address;
}

function argsOf({
  lanes = {},
  inline = false,
  constants = {},
  ...options
}: Omit<LocalOptions, 'jobs' | 'output'>): string[] {
  const { env, execArgv = [], executors, spares, objectBudget, leftovers, recycle } = options;
  const reuse = { leftovers, 'recycle-jobs': recycle?.jobs, 'recycle-memory': recycle?.memory };
  const given = { executors, spares, objects: objectBudget, ...reuse };
  return [
    '--log-level',
    options.logger === undefined ? 'warn' : 'info',
    '--peers',
    'parent',
    ...(inline ? ['--inline'] : []),
    ...(options.directory === undefined ? [] : ['--directory', absolute(String(options.directory))]),
    ...(env === undefined ? [] : ['--env', env.join() || 'none']),
    // The command splits them at spaces.
    ...execArgv.map((option) => `--node-options=${option.replaceAll(/[\s"\\]/g, '\\$&')}`),
    ...Object.entries(given).flatMap(([name, value]) => (value === undefined ? [] : [`--${name}`, String(value)])),
    ...Object.entries(constants).flatMap(([name, value]) => ['--set', `${name}=${value}`]),
    ...Object.entries(lanes).flatMap(([name, { concurrency = 64, queue }]) => [
      '--lane',
      `${name}=${concurrency}${queue === undefined ? '' : `,${queue}`}`,
    ]),
  ];
}

/** A wrong limit only gets a warning, because released versions have started with it. */
async function limitArgs(lane: string, limits: NonNullable<LaneOptions['limits']>): Promise<string[]> {
  // That module loads a whole node.
  const checkLimits: (limits: unknown, whose: string) => void = (await import('@muster/worker')).checkLimits;
  return Object.entries<number | undefined>({ ...limits }).flatMap(([name, most]) => {
    if (most !== undefined && most > Number.MAX_SAFE_INTEGER) return []; // Infinity means no limit.
    try {
      checkLimits({ [name]: most }, `The lane "${lane}"`);
    } catch (error) {
      warn(`${messageOf(error)} The limit is ignored.`);
      return [];
    }
    return most === undefined ? [] : `--limit=${lane}:${name}=${name === 'cpu' ? most : Math.floor(most)}`;
  });
}

function checked(options: LocalOptions): LocalOptions {
  checkOptions({ ...options, jobs: options.jobs ?? null }, rules, { of: 'Cluster.local' });
  checkReuse(options, 'Cluster.local');
  tableOf(options.constants);
  if ((options.work === false || options.plainActors === 'shared') && options.logs?.kind !== 'postgres') {
    const given = options.work === false ? 'work: false' : "plainActors: 'shared'";
    throw new ClusterError(
      'bad_options',
      `${given} is for copies of a service; give all of them logs: { kind: 'postgres', url }.`,
    );
  }
  for (const [name, lane] of Object.entries(options.lanes ?? {})) {
    if (!isObject(lane))
      throw new ClusterError('bad_options', `The lane "${name}" must be like { concurrency: 4 }; got ${shown(lane)}.`);
    warnOfUnknown(lane, ['concurrency', 'queue', 'limits'], 'a lane of Cluster.local');
  }
  return options;
}
