// Starts and supervises the nodes of `Cluster.local` as child processes, and connects the service to them.
/* oxlint-disable no-restricted-globals -- this shell passes its surroundings on to the nodes */
import { ClusterError, orUndefined } from '@muster/base';
import { nodeId } from '@muster/base/files';
import type { Cluster } from '../cluster/cluster.ts';
import type { ConnectOptions } from '@muster/coordinator';
import { connectionCode, constants as tableOf } from '@muster/rexi';
import type { Supervisor } from '@muster/worker';
import { isSharedKind } from '@muster/actor/node';
import { join, resolve } from 'node:path';
import { duringBuild, isBuilder } from './building.ts';
import type { Folder } from './default-folder.ts';
import { folderOf } from './default-folder.ts';
import { ClusterDirectory } from './directory.ts';
import type { ManagedNodes } from './lifecycle.ts';
import { Lifecycle } from './lifecycle.ts';
import { print, ServiceLog } from './log.ts';
import type { NodeProcessOptions } from './node-process.ts';
import { NodeProcess } from './node-process.ts';
import { pageAdvice, pageSecretOf } from './page-secret.ts';
import type { Settings } from './settings.ts';
import { storeFiles, toConnectOptions, toFlags } from './settings.ts';
import { expectNothingLeft, expectNotMoved, folderForNodes, withoutFolder } from './state.ts';
import { superviseNode } from './supervise-node.ts';

/** How long a node may take to become ready, in ms. It covers the time limit for loading its jobs module. */
const startTime = 35_000;

const database = 'a database in the option logs';

/**
 * Implements `Cluster.local`: starts nodes as child processes, and connects to them. `temporary`: the folder for
 * temporary files at the time of that call.
 */
export async function startChildren<Jobs>(settings: Settings, temporary: string): Promise<Cluster<Jobs>> {
  const { dataDir, logs } = settings;
  const directory = await ClusterDirectory.make(temporary);
  const folder = folderOf(settings);
  const log = new ServiceLog(settings.logger);
  const nodes = new ChildNodes(settings, directory, folder, log);
  const keepsQueues = logs?.kind !== 'memory';
  const hasCopies = logs?.kind === 'postgres';
  const lifecycle = new Lifecycle({
    nodes,
    directory,
    warn: log.warn,
    savesAtClose: (folder ?? settings.snapshots) !== undefined,
    remedy: keepsQueues ? undefined : `leave out the option ${settings.temporary ? 'temporary' : 'logs'} to keep them`,
    release: async () => folder?.release?.(),
  });
  try {
    // Nodes with a dataDir bring their logs along by themselves.
    if (logs !== undefined && isSharedKind(logs.kind) && dataDir === undefined) await expectNothingLeft(folder, logs);
    await nodes.start();
    lifecycle.followSaves(resolve(settings.jobs));
    const places = { folder, isNamed: dataDir !== undefined, logs: hasCopies ? logs : undefined };
    const pageSecret = await pageSecretOf({ ...places, ending: lifecycle.ending, warn: (text) => log.warn(text, {}) });
    const resharded = (map: object): void => directory.announceShards(map);
    const seams = lifecycle.seams({ ...log.hooks, hasCopies, resharded, pageSecret, pageAdvice });
    directory.announceShards(settings.shards);
    const cluster = await connectTo<Jobs>(nodes, { ...toConnectOptions(settings), secret: directory.secret, seams });
    await nodes.supervise(cluster);
    await lifecycle.watchQueues(cluster);
    if (keepsQueues && !nodes.lacksFolder) await lifecycle.watchRuns(cluster, hasCopies);
    return cluster;
  } catch (error) {
    await lifecycle.close();
    throw error;
  }
}

async function connectTo<Jobs>(
  nodes: ChildNodes,
  options: Partial<ConnectOptions> & { readonly secret: string },
): Promise<Cluster<Jobs>> {
  // The nodes load their own code meanwhile.
  const { connectWhen, RosterAdmin } = await connectionCode(import('./connection-code.ts'));
  const cluster = await connectWhen<Jobs>(
    nodes.ready().then((all) => ({ ...options, nodes: all, minNodes: all.length })),
  );
  // A directory with the logs of further nodes was refused. The roster may still name one whose logs were moved.
  new RosterAdmin(cluster).expectNoOthers();
  return cluster;
}

/**
 * Nodes in processes of their own, which are restarted if they die. Only the jobs module says whether there is state,
 * and a cluster without any must neither make nor lock the default folder. So the nodes first start in temporary
 * directories, and restart in that folder if they need it.
 */
class ChildNodes implements ManagedNodes {
  readonly #settings: Settings;
  readonly #directory: ClusterDirectory;
  readonly #folder: Folder | undefined;
  readonly #log: ServiceLog;
  #nodes: NodeProcess[] = [];
  /** How each node was started. */
  #setups: NodeProcessOptions[] = [];
  #supervisors: readonly Supervisor[] = [];
  #addresses: readonly string[] = [];

  constructor(settings: Settings, directory: ClusterDirectory, folder: Folder | undefined, log: ServiceLog) {
    this.#settings = settings;
    this.#directory = directory;
    this.#folder = folder;
    this.#log = log;
  }

  /** Whether the jobs module declares state that the nodes refuse. */
  get lacksFolder(): boolean {
    return this.#nodes.some(({ history }) => history.some((line) => 'lacksDataDir' in line));
  }

  start(): Promise<void> {
    this.#directory.write('secret', this.#directory.secret);
    for (const [name, text] of storeFiles(this.#settings)) this.#directory.write(name, text);
    return this.#launch(this.#settings.dataDir);
  }

  /** `kept`: the folder that the nodes take. Undefined: they have temporary directories. */
  async #launch(kept: string | undefined): Promise<void> {
    const { jobs, nodes: count = 1, logs, snapshots, variables: env, work, plainActors } = this.#settings;
    const temporary = this.#directory.path;
    const flags = await toFlags(this.#settings, temporary);
    const drainMs = this.#settings.constants?.drain;
    if (kept !== undefined) {
      if (logs === undefined) expectNotMoved(kept, 'logs');
      const shared = await folderForNodes(kept, count, drainMs);
      if (snapshots === undefined) flags.push('--snapshots', shared);
    }
    const service = { log: this.#log, cwd: orUndefined(() => process.cwd()), env };
    const secretFile = join(temporary, 'secret');
    this.#setups = Array.from({ length: count }, (_, index) => {
      const id = `n${index + 1}`;
      const neighbours = JSON.stringify({ service: process.pid, count, index, file: join(temporary, 'load') });
      const args = [...flags, '--local-nodes', neighbours, '--copies', JSON.stringify({ work, plainActors })];
      if (kept === undefined && this.#folder !== undefined)
        args.push('--temporary', JSON.stringify(withoutFolder(this.#folder, id, database)));
      if (isBuilder()) args.push('--temporary', JSON.stringify(duringBuild));
      return { id, dataDir: join(kept ?? temporary, id), temporary, secretFile, jobs, args, drainMs, service };
    });
    this.#nodes = this.#setups.map((setup) => new NodeProcess(setup));
  }

  /** Resolves with their addresses when all are ready. */
  async ready(): Promise<readonly string[]> {
    const { jobs, snapshots, constants } = this.#settings;
    this.#addresses = await Promise.all(this.#nodes.map(ready));
    if (this.#folder !== undefined && this.lacksFolder) await this.#takeFolder(this.#folder);
    // By now, the nodes of the program's last run have noticed its end. No actor starts before ours know each other.
    if (snapshots !== undefined) {
      const { whenSnapshotsAreStored } = await import('./kept-directory.ts');
      await whenSnapshotsAreStored(this.#directory.path, tableOf(constants).drain);
    }
    for (const node of this.#nodes) this.#admit(node);
    this.#directory.announce(this.#addresses, resolve(jobs));
    return this.#addresses;
  }

  async #takeFolder(folder: Folder): Promise<void> {
    if (folder.refusal !== undefined) return this.#log.warn(withoutFolder(folder, nodeId, database).refusal, {});
    await this.stop();
    await this.#launch(folder.path);
    this.#addresses = await Promise.all(this.#nodes.map(ready));
  }

  async supervise(cluster: Cluster): Promise<void> {
    const gaveUp = (node: string, trouble: ClusterError): void => {
      this.#log.write({ level: 'error', msg: trouble.text, node });
      const info = orUndefined(() => cluster.nodes())?.find(({ id }) => id === node);
      if (info !== undefined) cluster.emit('trouble', { ...info, trouble });
    };
    const supervised = this.#setups.map((setup, at) =>
      superviseNode(this.#nodes[at] as NodeProcess, {
        restart: (signal) => this.#restart(setup, at, signal),
        warn: (message, facts) => this.#log.warn(message, { node: setup.id, ...facts }),
        gaveUp: (error) => gaveUp(setup.id, error),
      }),
    );
    this.#supervisors = await Promise.all(supervised);
  }

  /** The node gets its old address, which the service, its guardian and the other nodes keep dialling. */
  async #restart(setup: NodeProcessOptions, at: number, signal: AbortSignal): Promise<NodeProcess> {
    await this.#directory.restore();
    signal.throwIfAborted();
    const args = [...(setup.args ?? []), `--listen=${this.#addresses[at]}`];
    const node = new NodeProcess({ ...setup, args });
    this.#nodes[at] = node;
    try {
      await ready(node);
      signal.throwIfAborted();
    } catch (error) {
      await node.stop();
      throw error;
    }
    this.#admit(node);
    this.#log.warn('a node is up again', { node: setup.id });
    return node;
  }

  #admit(node: NodeProcess): void {
    node.meet(this.#addresses);
    // The output of a node that fails to start is part of the error.
    if (this.#settings.output) node.show(print);
  }

  reload(): Promise<unknown> {
    return Promise.all(this.#nodes.map((node) => whenStarted(node).then(() => node.reload())));
  }

  stopStarting(): void {
    for (const supervisor of this.#supervisors) void supervisor.close();
  }

  announceEnd(): void {
    for (const node of this.#nodes) node.announceEnd();
  }

  windDown(): void {
    for (const node of this.#nodes) node.windDown();
  }

  leaveQueues(ms: number): Promise<unknown> {
    return Promise.all(this.#nodes.map((node) => node.leaveQueues(ms)));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.stop()));
    await Promise.all(this.#supervisors.map((supervisor) => supervisor.close()));
  }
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
