/* oxlint-disable no-restricted-globals -- this shell notices the end of its process */
// Implements `Cluster.start`: runs a node inside the service's process. The node's executors start first, since only
// the jobs module says whether there is state. The code of the node and of the coordinator is loaded meanwhile.
import { defined, holdProcess, systemClock as clock, systemEntropy as entropy } from '@muster/base';
import { nodeId } from '@muster/base/files';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeOwner } from '@muster/coordinator';
import type { Constants, Link, Transport } from '@muster/rexi';
import { constants as tableOf, graceAtEnd } from '@muster/rexi';
import type { Executors, Log } from '@muster/worker';
import type { WorkerNode } from '../node/start.ts';
import { hasPreloads, wordsOf } from '@muster/worker';
import { loadServicePool } from '../node/load-service-pool.ts';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { Inside } from '@muster/queue/node';
import { duringBuild } from './building.ts';
import type { Folder } from './default-folder.ts';
import { folderOf } from './default-folder.ts';
import { ClusterDirectory } from './directory.ts';
import { InProcessNodes } from './in-process.ts';
import { InProcessRunner } from './in-process-runner.ts';
import { Lifecycle } from './lifecycle.ts';
import { nodeLog, ServiceLog } from './log.ts';
import { mark } from './marks.ts';
import type { PageSecret } from './page-secret.ts';
import { pageAdvice, pageSecretOf } from './page-secret.ts';
import type { Settings } from './settings.ts';
import { toConnectOptions, toNodeOptions } from './settings.ts';
import { beforeFatalSignal } from './signals.ts';
import type { State } from './state.ts';
import { databaseState, expectNothingLeft, folderState, statefulKinds, withoutFolder } from './state.ts';
import type { Tap } from './under-chaos.ts';
import type { Reloader } from './watcher.ts';
import { connect } from '../cluster/connect.ts';

type PoolCode = Awaited<ReturnType<typeof loadServicePool>>;
type Pool = Awaited<ReturnType<PoolCode['startServicePool']>>;

/** A single node needs no shard map, since no other node can have a replica. */
const ofOneNode: NodeOwner = { needsShardMap: false };

/** The settings that a framework's plugin chooses instead of the node. */
export interface Framework {
  /** Replaces Muster's own watcher. */
  readonly follow: (reloader: Reloader) => void;
  /** False, during a build: jobs can be added to queues, and stay there. */
  readonly runsQueues?: boolean;
}

/** Implements `Cluster.start`: starts a node in this process, and connects to it. */
export function embed<Jobs>(settings: Settings, framework?: Framework): Promise<Cluster<Jobs>> {
  return process.env['MUSTER_CHAOS_DATA'] ? embedUnderChaos(settings, framework) : embedNode(settings, framework);
}

async function embedUnderChaos<Jobs>(settings: Settings, framework?: Framework): Promise<Cluster<Jobs>> {
  const { connectUnderChaos, tapOfSweep, withScratchStores } = await import('./under-chaos.ts');
  const sweep = process.env['MUSTER_CHAOS'];
  if (sweep) return connectUnderChaos(sweep, settings, ofOneNode);
  const tap = await tapOfSweep();
  return embedNode(
    { ...(await withScratchStores(settings)), ...(tap && { variables: tap.variablesOf(settings.variables) }) },
    framework,
    tap,
  );
}

async function embedNode<Jobs>(settings: Settings, framework?: Framework, tap?: Tap): Promise<Cluster<Jobs>> {
  const constants = tableOf(settings.constants);
  const release = holdProcess();
  let node: EmbeddedNode | undefined;
  try {
    node = new EmbeddedNode({ ...settings, constants }, await loadServicePool(), await ClusterDirectory.make(), tap);
    return await node.start<Jobs>(framework);
  } catch (error) {
    await node?.lifecycle.close();
    throw error;
  } finally {
    release();
  }
}

/** Starts the parts of the node in order (executors, state, agent, the service's handle), and releases them. */
class EmbeddedNode {
  readonly lifecycle: Lifecycle;
  readonly #settings: Settings & { readonly constants: Constants };
  readonly #code: PoolCode;
  /** The reaper removes it if this process is killed. */
  readonly #directory: ClusterDirectory;
  readonly #nodes: InProcessNodes = new InProcessNodes();
  readonly #serviceLog: ServiceLog;
  readonly #log: Log;
  readonly #map: Inside['map'];
  readonly #tap: Tap | undefined;
  #executors: Executors | undefined;
  #state: State | undefined;
  /** From the service's handle to the node. */
  #link: Link | undefined;
  #forgetSignals: (() => void) | undefined;
  #runsQueues = true;
  #folder: Folder | undefined;

  constructor(
    settings: Settings & { readonly constants: Constants },
    code: PoolCode,
    directory: ClusterDirectory,
    tap: Tap | undefined,
  ) {
    this.#tap = tap;
    this.#settings = settings;
    this.#code = code;
    this.#directory = directory;
    this.#map = { shards: settings.shards };
    this.#serviceLog = new ServiceLog(settings.logger);
    this.#log = nodeLog(settings.logger ? 'info' : 'warn', (level, message, facts) =>
      this.#serviceLog.write({ ...code.tidy(facts), level, msg: code.truncate(message) }),
    );
    this.lifecycle = new Lifecycle({
      nodes: this.#nodes,
      savesAtClose: true,
      remedy: settings.temporary ? 'leave out the option temporary to keep them' : undefined,
      warn: this.#warn,
      release: () => this.#release(),
      directory: { remove: () => directory.remove().then(this.#forgetSignals) },
    });
  }

  readonly #warn = (message: string, facts: object = {}): void => this.#log.write('warn', message, { ...facts });

  async start<Jobs>(framework?: Framework): Promise<Cluster<Jobs>> {
    this.#runsQueues = framework?.runsQueues ?? true;
    const { jobs: module, database, constants } = this.#settings;
    const own = join(this.#directory.path, nodeId);
    const folder = folderOf(this.#settings);
    this.#folder = folder;
    const temporary = folder && withoutFolder(folder, nodeId, 'the option database');
    if (database !== undefined) this.#state = await databaseState(own, database);
    const logs = this.#state?.options.logs;
    const pool = await this.#startPool(temporary?.filesDir ?? own, temporary?.filesRefusal);
    this.#executors = pool.executors;
    const { jobs } = pool.executors;
    const isDeclared = folder !== undefined && statefulKinds(jobs).length > 0;
    // The folder of a module without state is that of another service.
    if (isDeclared && logs !== undefined) await expectNothingLeft(folder, logs);
    const pageSecret = await pageSecretOf({
      folder,
      logs,
      isNamed: this.#settings.dataDir !== undefined,
      ending: this.lifecycle.ending,
      warn: this.#warn,
    });
    const hasState = isDeclared && (database !== undefined || folder.refusal === undefined);
    if (isDeclared && !hasState && temporary) this.#warn(temporary.refusal);
    const refusing = this.#runsQueues ? temporary && { refusal: temporary.refusal } : duringBuild;
    this.#state ??= hasState
      ? await folderState(folder.path, { jobs, drainMs: constants.drain, lock: pool.lock })
      : { options: { dataDir: own, logs: { kind: 'memory' }, ...(refusing && { temporary: refusing }) } };
    const cluster = await this.#connect<Jobs>(pool, this.#state, pageSecret);
    this.lifecycle.followSaves(module, framework?.follow);
    await this.lifecycle.watchQueues(cluster);
    if (hasState) {
      await this.lifecycle.watchRuns(cluster, database !== undefined);
      this.#closeBeforeExit(cluster);
      if (statefulKinds(jobs).some(({ rules }) => !rules.durable)) this.#warnAtExit();
      this.#forgetSignals = beforeFatalSignal(() => this.#stopWithoutAnswers());
    }
    return cluster;
  }

  #startPool(filesDir: string, filesRefusal: string | undefined): Promise<Pool> {
    const { jobs, constants, execArgv = [], variables = {}, database, plainActors } = this.#settings;
    return this.#code.startServicePool({
      ...toNodeOptions(this.#settings).pool,
      jobs,
      node: nodeId,
      dataDir: this.#directory.path,
      filesDir,
      filesRefusal,
      lease: constants.lease,
      warn: (line) => this.#warn(line),
      hasCopies: database !== undefined,
      sharesAllActors: plainActors === 'shared',
      service: {
        variables,
        hasPreloads: hasPreloads([...execArgv, ...wordsOf(variables['NODE_OPTIONS'])]),
        patience: constants.vouch,
        graceMs: graceAtEnd(constants),
      },
      meanwhile: () => void loadRest(this.#code).catch(() => undefined),
    });
  }

  /** Starts the rest of the node, and the service's handle. */
  async #connect<Jobs>(pool: Pool, state: State, pageSecret: PageSecret): Promise<Cluster<Jobs>> {
    const directory = this.#directory;
    const [, { directTransport, noGuardian, RosterAdmin }] = await loadRest(this.#code);
    const direct = directTransport({ clock, entropy });
    const transport = this.#tap?.transportOf(direct) ?? direct;
    const { warn } = this.#serviceLog.hooks;
    const hasCopies = state.database !== undefined;
    const node = await this.#startNode(pool, state, {
      transport,
      spawn: noGuardian,
      nodeOwner: { ...ofOneNode, ...defined({ warn }) },
    });
    const dial: Transport['dial'] = async (...to) => (this.#link = await transport.dial(...to));
    const resharded: NodeOwner['resharded'] = (shards) => {
      this.#map.shards = shards;
      directory.announceShards(shards);
      this.#map.changed?.(shards);
    };
    const cluster = await connect<Jobs>({
      ...toConnectOptions(this.#settings),
      nodes: [node.address],
      secret: directory.secret,
      rest: false,
      seams: {
        ...this.lifecycle.seams({
          ...ofOneNode,
          ...this.#serviceLog.hooks,
          resharded,
          pageSecret,
          pageAdvice,
          hasCopies,
        }),
        transport: { ...transport, dial },
        spawn: noGuardian,
      },
    });
    new RosterAdmin(cluster).expectNoOthers();
    this.#announce(node, state);
    return cluster;
  }

  /** Lets commands find the node. */
  #announce(node: WorkerNode, state: State): void {
    const directory = this.#directory;
    directory.write('secret', directory.secret);
    directory.announce([node.address], this.#settings.jobs, state.database);
    directory.announceShards(this.#settings.shards);
    mark(directory.path, 'serving');
    this.#tap?.started(node, join(directory.path, 'secret'));
  }

  /** Starts the agent on the running pool. `seams`: the seams of the node's queue runner. */
  #startNode(
    { executors, metrics, renewed }: Pool,
    state: State,
    seams: Inside['seams'] & { transport: Transport },
  ): Promise<WorkerNode> {
    const { database, constants, work, plainActors } = this.#settings;
    const inside: Inside = {
      seams: { ...seams, isBackground: true },
      extraMs: database === undefined ? constants.vouch : 0,
      map: this.#map,
      copy: database && `${hostname()}:${process.pid}`,
    };
    const left = (): void => this.lifecycle.copyLeft();
    // The node only reports `spares`, since its pool is already running.
    return this.#nodes.start(
      { spares: 1, ...this.#settings },
      {
        ...state.options,
        id: nodeId,
        listen: 'ws://127.0.0.1:0',
        secret: this.#directory.secret,
        log: this.#log,
        ...defined({ note: this.#tap?.note }),
        peers: 'none',
        hasService: true,
        savesAtClose: true,
        polling: false,
        seams: { transport: seams.transport },
        ...(database !== undefined && { copies: { work, plainActors, left, renewed } }),
        ...(!this.#runsQueues && { copies: { work: false } }),
        embedding: { executors, metrics, startRunner: () => new InProcessRunner(inside) },
      },
    );
  }

  /**
   * Closes the cluster when the program has nothing left to do, which stores last snapshots and gives queued jobs back.
   * It waits for the second `beforeExit`, since other listeners of the first may still call jobs.
   */
  #closeBeforeExit(cluster: Cluster): void {
    let events = 0;
    this.#listen('beforeExit', () => {
      events += 1;
      if (events === 1) clock.soon(() => undefined);
      else void cluster.close();
    });
  }

  /** Nothing can be stored any more once `process.exit()` is called. */
  #warnAtExit(): void {
    this.#listen('exit', () =>
      this.#warn('actors lose their changes since the last snapshot; await cluster.shutdown() before process.exit()'),
    );
  }

  #listen(event: 'beforeExit' | 'exit', listener: () => void): void {
    process.on(event, listener);
    this.lifecycle.ending.addEventListener('abort', () => process.off(event, listener));
  }

  /**
   * Stops the node after a fatal signal, and leaves the service's calls unanswered, as if it were dead. If they failed,
   * its code would react to that, or crash before the snapshots are stored.
   */
  #stopWithoutAnswers(): Promise<void> {
    const stopped = this.lifecycle.abort();
    this.#link?.handle({ frame: () => undefined, drained: () => undefined, ended: () => undefined });
    this.#link?.abort('The service ends.');
    return stopped;
  }

  async #release(): Promise<void> {
    // A node closes its executors, but it may not have started.
    if (this.#nodes.all.length === 0) await this.#executors?.close();
    await this.#state?.release?.();
    this.#folder?.release?.();
  }
}

function loadRest({ loadNode }: PoolCode) {
  return Promise.all([loadNode(), import('./connection-code.ts')]);
}
