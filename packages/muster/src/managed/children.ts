/* oxlint-disable no-restricted-globals -- this shell passes its surroundings on to the nodes */
import { ClusterError, orUndefined } from '@muster/base';
import type { Cluster } from '@muster/coordinator';
import { connectionCode, constants as tableOf } from '@muster/rexi';
import type { Supervisor } from '@muster/worker';
import { join, resolve } from 'node:path';
import { ClusterDirectory } from './directory.ts';
import type { ManagedNodes } from './lifecycle.ts';
import { Lifecycle } from './lifecycle.ts';
import { print, ServiceLog } from './log.ts';
import type { NodeProcessOptions } from './node-process.ts';
import { NodeProcess } from './node-process.ts';
import type { Settings } from './settings.ts';
import { storeFiles, toConnectOptions, toFlags } from './settings.ts';
import { superviseNode } from './supervise-node.ts';

/** Milliseconds that a node may take until it is ready: as long as its jobs module may. */
const startTime = 35_000;

/** Does the work of `Cluster.local`. `temporary`: the folder for temporary files at the time of that call. */
export async function startChildren<Jobs>(settings: Settings, temporary: string): Promise<Cluster<Jobs>> {
  const { dataDir, logs, snapshots, plainActors } = settings;
  const directory = await ClusterDirectory.make(temporary);
  const log = new ServiceLog(settings.logger);
  const nodes = new ChildNodes(settings, directory, log);
  const keepsQueues = logs === undefined ? dataDir !== undefined : logs.kind !== 'memory';
  const hasCopies = logs?.kind === 'postgres';
  const lifecycle = new Lifecycle({
    nodes,
    directory,
    warn: log.warn,
    savesAtClose: (dataDir ?? snapshots) !== undefined || plainActors === 'shared',
    remedy: keepsQueues ? undefined : 'set dataDir to keep them',
  });
  try {
    await nodes.start();
    lifecycle.followSaves(resolve(settings.jobs));
    directory.announceShards(settings.shards);
    // The nodes load their own code meanwhile.
    const { connectWhen, LogKeepers } = await connectionCode(import('@muster/coordinator'));
    const resharded = (map: object): void => directory.announceShards(map);
    const seams = lifecycle.seams({ ...log.hooks, hasCopies, resharded });
    const options = { ...toConnectOptions(settings), secret: directory.secret, seams };
    const cluster = await connectWhen<Jobs>(
      nodes.ready().then((all) => ({ ...options, nodes: all, minNodes: all.length })),
    );
    // A directory with the logs of further nodes was refused. The roster may still name one whose logs were moved.
    new LogKeepers(cluster).expectNoOthers();
    await nodes.supervise(cluster);
    await lifecycle.watchQueues(cluster);
    if (keepsQueues) await lifecycle.watchRuns(cluster, hasCopies);
    return cluster;
  } catch (error) {
    await lifecycle.close();
    throw error;
  }
}

/** Nodes in processes of their own, which are restarted if they die. */
class ChildNodes implements ManagedNodes {
  readonly #settings: Settings;
  readonly #directory: ClusterDirectory;
  readonly #log: ServiceLog;
  readonly #nodes: NodeProcess[] = [];
  /** How each node was started. */
  readonly #setups: NodeProcessOptions[] = [];
  #supervisors: readonly Supervisor[] = [];
  #addresses: readonly string[] = [];

  constructor(settings: Settings, directory: ClusterDirectory, log: ServiceLog) {
    this.#settings = settings;
    this.#directory = directory;
    this.#log = log;
  }

  async start(): Promise<void> {
    const { jobs, nodes: count = 1, dataDir, snapshots, variables: env, work, plainActors } = this.#settings;
    const { path: temporary, secret } = this.#directory;
    this.#directory.write('secret', secret);
    for (const [name, text] of storeFiles(this.#settings)) this.#directory.write(name, text);
    const flags = await toFlags(this.#settings, temporary);
    const drainMs = this.#settings.constants?.drain;
    let kept: string | undefined;
    if (dataDir === undefined) flags.push('--temporary');
    else {
      const { keptDirectory, sharedSnapshots } = await import('./kept-directory.ts');
      kept = await keptDirectory(dataDir, count, 'nodes', drainMs);
      if (snapshots === undefined) flags.push('--snapshots', await sharedSnapshots(kept));
    }
    const service = { log: this.#log, cwd: orUndefined(() => process.cwd()), env };
    const secretFile = join(temporary, 'secret');
    for (let index = 0; index < count; index += 1) {
      const id = `n${index + 1}`;
      const neighbours = JSON.stringify({ service: process.pid, count, index, file: join(temporary, 'load') });
      const args = [...flags, '--local-nodes', neighbours, '--copies', JSON.stringify({ work, plainActors })];
      this.#setups.push({
        id,
        dataDir: join(kept ?? temporary, id),
        temporary,
        secretFile,
        jobs,
        args,
        drainMs,
        service,
      });
    }
    for (const setup of this.#setups) this.#nodes.push(new NodeProcess(setup));
  }

  /** Resolves with their addresses when all are ready. */
  async ready(): Promise<readonly string[]> {
    const { jobs, snapshots, constants } = this.#settings;
    this.#addresses = await Promise.all(this.#nodes.map(ready));
    // By now, the nodes of the program's last run have noticed its end. No actor starts before ours know each other.
    if (snapshots !== undefined) {
      const { whenSnapshotsAreStored } = await import('./kept-directory.ts');
      await whenSnapshotsAreStored(this.#directory.path, tableOf(constants).drain);
    }
    for (const node of this.#nodes) this.#admit(node);
    this.#directory.announce(this.#addresses, resolve(jobs));
    return this.#addresses;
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
    // What a node prints before it fails to start is part of the error.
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
