/* oxlint-disable no-restricted-globals -- this shell prints what jobs print */
import {
  anInteger,
  anything,
  aSwitch,
  aText,
  checkOptions,
  ClusterError,
  isObject,
  shown,
  warnOfUnknown,
} from '@muster/base';
import { expectNode } from '@muster/base/files';
import type { Rule, Rules } from '@muster/base';
import type { Cluster, Shard, ShardMap } from '@muster/coordinator';
import type { Constants } from '@muster/rexi';
import { connectionCode, constants as tableOf } from '@muster/rexi';
import type { LaneOptions, NodeOptions } from '@muster/worker';
import { removeTree } from '@muster/worker';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expectNoSelfStart } from '../self-start.ts';
import { keptDirectory, sharedSnapshots, whenSnapshotsAreStored } from './kept-directory.ts';
import { NodeProcess } from './node-process.ts';

/** Options of `Cluster.local`. */
export interface LocalOptions {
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
  /** Milliseconds for each request that has no `timeout` of its own, as in `connect`. Default: none. */
  readonly timeout?: number;
  /** How many jobs of a lane each node runs and queues. */
  readonly lanes?: Readonly<Record<string, LaneOptions>>;
  /** The most processes for jobs on each node. Default: as many as the machine allows, at most 64. */
  readonly executors?: number;
  /** Idle processes that each node keeps ready. Default 2. */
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
  /** Show what jobs print on standard error. Default: true. */
  readonly output?: boolean;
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
const rules: Rules<LocalOptions> = {
  jobs: {
    holds: (jobs) => jobs instanceof URL || aText.holds(jobs),
    is: "the module that exports the jobs, like new URL('jobs.js', import.meta.url)",
  },
  directory: aDirectory,
  dataDir: aDirectory,
  nodes: anInteger(1, mostNodes),
  output: aSwitch,
  env: someTexts,
  execArgv: someTexts,
  logs: aStore,
  snapshots: aStore,
  // The nodes and `connect` check these, in their own words.
  ...{ shards: anything, timeout: anything, lanes: anything, constants: anything },
  ...{ executors: anything, spares: anything, inline: anything, objectBudget: anything },
};
const stores = ['logs', 'snapshots'] as const;

/** Milliseconds that a node may take until it is ready: as long as its jobs module may. */
const startTime = 35_000;

/**
 * Starts worker nodes on this machine and connects to them: for tests, scripts and small services. `close()`, or the end of an `await using` scope,
 * ends them; so does the end of your process. While you write jobs, the command `muster dev` loads them again whenever you save.
 * @example
 * const cluster = await Cluster.local<typeof jobs>({ jobs: new URL('jobs.js', import.meta.url), nodes: 2 });
 * console.log(await cluster.jobs.add({ a: 1, b: 2 }));
 * await cluster.close();
 * @throws ClusterError `bad_options` for a wrong option, or a jobs module that does not load; `unavailable` if a node does not start, with what it
 * has printed; whatever `connect` throws
 */
export async function localCluster<Jobs = Record<string, never>>(options: LocalOptions): Promise<Cluster<Jobs>> {
  expectNode();
  const { nodes: count = 2, shards, timeout, constants } = checked(options);
  expectNoSelfStart('Cluster.local', options.jobs);
  const nodes = new LocalNodes(await temporaryDirectory());
  try {
    await nodes.start(count, options);
    // The nodes load their own code meanwhile.
    const { connectWhen, LogKeepers } = await connectionCode(import('@muster/coordinator'));
    const keeps = (options.dataDir ?? options.snapshots) !== undefined;
    const others = {
      secret: nodes.secret,
      minNodes: count,
      ...(shards && { shards }),
      ...(timeout !== undefined && { timeout }),
      ...(constants && { constants }),
      // That also tells nodes with kept data that the messages which are cancelled next may finish.
      seams: {
        ...(keeps && { willClose: () => nodes.announceEnd(), closing: () => nodes.leaveQueues() }),
        closed: () => nodes.stop(),
      },
    };
    const cluster = await connectWhen<Jobs>(
      nodes.ready(options).then((addresses) => ({ ...others, nodes: addresses })),
    );
    // A directory with the logs of further nodes was refused. The roster may still name one whose logs were moved.
    new LogKeepers(cluster).expectNoOthers();
    return cluster;
  } catch (error) {
    await nodes.stop();
    throw error;
  }
}

/** @throws ClusterError `unavailable` */
function temporaryDirectory(): Promise<string> {
  const parent = resolve(tmpdir());
  return mkdtemp(join(parent, 'muster-local-')).catch((cause: NodeJS.ErrnoException) => {
    const text = `No directory can be made in ${parent} (${cause.code}). Set TMPDIR to one that exists and can be written.`;
    throw new ClusterError('unavailable', text, { cause });
  });
}

/** Nodes that were started together, and their temporary directory. */
class LocalNodes {
  readonly secret: string = randomBytes(32).toString('hex');
  readonly #dir: string;
  readonly #nodes: NodeProcess[] = [];
  #stopped: Promise<void> | undefined;

  constructor(dir: string) {
    this.#dir = dir;
  }

  async start(count: number, { jobs, ...options }: LocalOptions): Promise<void> {
    const secretFile = join(this.#dir, 'secret');
    await writeFile(secretFile, this.secret, { mode: 0o600 });
    const module = sourceOf(jobs instanceof URL || /^file:\/\/[^?#]*$/.test(jobs) ? fileURLToPath(jobs) : jobs);
    const args = [...sourceMapsOf(module), ...argsOf(options)];
    // In files, because all users see a command line.
    for (const name of stores.filter((each) => options[each] !== undefined)) {
      const file = join(this.#dir, `${name}.json`);
      await writeFile(file, JSON.stringify(options[name], withAbsoluteDirectory), { mode: 0o600 });
      args.push(`--${name}`, file);
    }
    const drainMs = options.constants?.drain;
    let kept: string | undefined;
    if (options.dataDir !== undefined) {
      kept = await keptDirectory(options.dataDir, count, 'nodes', drainMs);
      if (options.snapshots === undefined) args.push('--snapshots', await sharedSnapshots(kept));
    }
    for (let i = 1; i <= count; i += 1) {
      const id = `n${i}`;
      const dataDir = join(kept ?? this.#dir, id);
      this.#nodes.push(new NodeProcess({ id, dataDir, temporary: this.#dir, secretFile, jobs: module, args, drainMs }));
    }
  }

  /** Resolves with their addresses when all are ready. */
  async ready({ output = true, snapshots, constants }: LocalOptions): Promise<string[]> {
    const addresses = await Promise.all(this.#nodes.map(ready));
    // By now, the nodes of the program's last run have noticed its end. No actor starts before ours know each other.
    if (snapshots !== undefined) await whenSnapshotsAreStored(this.#dir, tableOf(constants).drain);
    for (const node of this.#nodes) node.meet(addresses);
    // What a node prints before it fails to start is part of the error.
    if (output) for (const node of this.#nodes) node.show(print);
    return addresses;
  }

  /** May be called twice. */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop());
  }

  announceEnd(): void {
    for (const node of this.#nodes) node.announceEnd();
  }

  async leaveQueues(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.leaveQueues()));
  }

  async #stop(): Promise<void> {
    await this.leaveQueues();
    await Promise.all(this.#nodes.map((node) => node.stop()));
    await removeTree(this.#dir);
  }
}

/** Other programs read the options of a store too. */
function withAbsoluteDirectory(name: string, value: unknown): unknown {
  if (name !== 'directory' || typeof value !== 'string' || value === '') return value;
  return absolute(value);
}

function absolute(path: string): string {
  return path.startsWith('file://') ? fileURLToPath(path) : resolve(path);
}

/** A service names its jobs module alike, whether it was compiled or runs from its sources. */
function sourceOf(module: string): string {
  const source = module.replace(/js$/, 'ts');
  return !existsSync(module) && existsSync(source) ? source : module;
}

/** Source maps slow the start of each executor, so only a module that has one gets them. */
function sourceMapsOf(module: string): string[] {
  try {
    return /^\/\/# sourceMappingURL=/m.test(readFileSync(module, 'utf8'))
      ? ['--node-options=--enable-source-maps']
      : [];
  } catch {
    return []; // The node says what is wrong with it.
  }
}

/** A service whose error stream nobody reads any more goes on. Without a listener, a failed write would end it. */
function print(text: string): void {
  const { stderr } = process;
  stderr.write(text, (error) => {
    if (error && stderr.listenerCount('error') === 0) stderr.once('error', () => undefined);
  });
}

async function ready(node: NodeProcess): Promise<string> {
  await node.line(({ event }) => event === 'ready', startTime);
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
  const { env, execArgv = [], executors, spares, objectBudget } = options;
  const given = { executors, spares, objects: objectBudget };
  return [
    '--log-level',
    'warn',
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

function checked(options: LocalOptions): LocalOptions {
  checkOptions({ ...options, jobs: options.jobs ?? null }, rules, { of: 'Cluster.local' });
  tableOf(options.constants);
  for (const [name, lane] of Object.entries(options.lanes ?? {})) {
    if (!isObject(lane))
      throw new ClusterError('bad_options', `The lane "${name}" must be like { concurrency: 4 }; got ${shown(lane)}.`);
    // `argsOf` does not pass the limits of a lane on.
    warnOfUnknown(lane as Omit<LaneOptions, 'limits'>, ['concurrency', 'queue'], 'a lane of Cluster.local');
  }
  return options;
}
