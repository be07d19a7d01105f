/* oxlint-disable no-restricted-globals -- this shell notices the end of its process */
// A node inside the service. Its executors start first, since only the jobs module says whether there is state. The code of the node
// and of the coordinator is loaded meanwhile.
import { defined, holdProcess, orUndefined, systemClock as clock, systemEntropy as entropy } from '@muster/base';
import { defaultFolder, holdsState, nodeId } from '@muster/base/files';
import type { Cluster, NodeOwner } from '@muster/coordinator';
import type { Constants, Link, Transport } from '@muster/rexi';
import { constants as tableOf, graceAtEnd } from '@muster/rexi';
import type { Executors, Log, WorkerNode } from '@muster/worker';
import { hasPreloads, loadServicePool, wordsOf } from '@muster/worker';
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { Inside } from '../runner/node-runner.ts';
import { defaultFolderWarning } from './default-folder.ts';
import { ClusterDirectory } from './directory.ts';
import { InProcessNodes } from './in-process.ts';
import { InsideRunner } from './inside-runner.ts';
import { Lifecycle } from './lifecycle.ts';
import { nodeLog, ServiceLog } from './log.ts';
import { mark } from './marks.ts';
import type { PageSecret } from './page-secret.ts';
import { pageAdvice, remembered, secretInDatabase, secretInFolder } from './page-secret.ts';
import type { Settings } from './settings.ts';
import { inScratch, toConnectOptions, toNodeOptions } from './settings.ts';
import { beforeFatalSignal } from './signals.ts';
import type { State } from './state.ts';
import { databaseState, folderState, statefulKinds, temporaryState } from './state.ts';
import type { Tap } from './under-chaos.ts';
import type { Reloader } from './watcher.ts';

type PoolCode = Awaited<ReturnType<typeof loadServicePool>>;
type Pool = Awaited<ReturnType<PoolCode['startServicePool']>>;

/** No other node can have another replica of a shard. */
const ofOneNode: NodeOwner = { needsShardMap: false };

/** The warnings that a process gives only once, however many clusters it starts. */
const given: Set<string> = new Set();

/** What a framework's plugin decides in place of the node. */
export interface Framework {
  /** Takes the place of Muster's own watcher. */
  readonly follow: (reloader: Reloader) => void;
  /** False, during a build: jobs can be added to queues, and stay there. */
  readonly runsQueues?: boolean;
}

/** Does the work of `Cluster.start`. */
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
  #hasOtherCopies = false;
  #runsQueues = true;
  #folderWarning: string | undefined;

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

  #warnOnce(message: string): void {
    if (!given.has(message)) this.#warn(message);
    given.add(message);
  }

  async start<Jobs>(framework?: Framework): Promise<Cluster<Jobs>> {
    this.#runsQueues = framework?.runsQueues ?? true;
    const { jobs: module, temporary, database, dataDir, constants } = this.#settings;
    const directory = this.#directory;
    const own = join(directory.path, nodeId);
    const lasting = temporary ? undefined : (dataDir ?? orUndefined(() => inScratch(defaultFolder(module))));
    const folder = lasting ?? directory.path;
    if (lasting !== undefined && dataDir === undefined) this.#folderWarning = defaultFolderWarning(folder);
    if (database !== undefined) this.#state = await databaseState(own, database);
    const pageSecret = this.#pageSecret(lasting);
    if (database !== undefined && holdsState(folder))
      this.#warn(
        `the state in ${folder} is not in the database; bring it into an empty one with "muster actors move ${folder} $DATABASE_URL", or remove it`,
      );
    const pool = await this.#startPool(join(folder, nodeId));
    this.#executors = pool.executors;
    const { jobs } = pool.executors;
    const hasState = !temporary && statefulKinds(jobs).length > 0;
    this.#warnOfSnapshots(jobs);
    if (!this.#runsQueues && statefulKinds(jobs).length > 0)
      this.#warn('during a build, actors and queues are empty; do not prerender a page that shows their state');
    this.#state ??= hasState
      ? await folderState(folder, { jobs, drainMs: constants.drain, lock: pool.lock })
      : temporaryState(own);
    if (hasState && database === undefined && this.#folderWarning) this.#warnOnce(this.#folderWarning);
    const cluster = await this.#connect<Jobs>(pool, this.#state, await pageSecret);
    this.lifecycle.followSaves(module, framework?.follow);
    await this.lifecycle.watchQueues(cluster);
    if (hasState) {
      await this.lifecycle.watchRuns(cluster, database !== undefined);
      this.#closeBeforeExit(cluster);
      if (statefulKinds(jobs).some(({ rules }) => !rules.durable)) this.#warnAtExit();
      this.#forgetSignals = beforeFatalSignal(() => this.#stopUnheard());
    }
    return cluster;
  }

  /** A service without state gets no folder for its tokens unless it names one. */
  async #pageSecret(folder: string | undefined): Promise<PageSecret> {
    const logs = this.#state?.options.logs;
    if (logs !== undefined) return remembered(await secretInDatabase(logs, this.lifecycle.ending), this.#warn);
    const inFolder: PageSecret = () =>
      folder !== undefined && (this.#settings.dataDir !== undefined || existsSync(folder))
        ? secretInFolder(folder, this.#code.makeIgnoredDirectory)
        : undefined;
    return remembered(inFolder, this.#warn);
  }

  #startPool(dataDir: string): Promise<Pool> {
    const { jobs, constants, execArgv = [], variables = {}, database, plainActors } = this.#settings;
    return this.#code.startServicePool({
      ...toNodeOptions(this.#settings).pool,
      jobs,
      node: nodeId,
      dataDir: this.#directory.path,
      lease: constants.lease,
      warn: (line) => (line === this.#folderWarning ? this.#warnOnce(line) : this.#warn(line)),
      hasCopies: database !== undefined,
      sharesAllActors: () => this.#hasOtherCopies && plainActors === 'shared',
      service: {
        dataDir,
        dataDirWarning: this.#folderWarning,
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
    const [, { connect, LogKeepers, noGuardian }, { directTransport }] = await loadRest(this.#code);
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
    new LogKeepers(cluster).expectNoOthers();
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

  /** `seams`: those of its runner of queues. */
  #startNode(
    { executors, metrics }: Pool,
    state: State,
    seams: Inside['seams'] & { transport: Transport },
  ): Promise<WorkerNode> {
    const { database, temporary, constants, work, plainActors } = this.#settings;
    const inside: Inside = {
      seams: { ...seams, isBackground: true },
      extraMs: database === undefined ? constants.vouch : 0,
      map: this.#map,
      copy: database && `${hostname()}:${process.pid}`,
    };
    const reloaded = (): void => {
      if (state.options.isTemporary && !temporary && statefulKinds(executors.jobs).length > 0)
        this.#warn('the jobs module now declares state, which lasts only after a restart of this service');
    };
    const met = (hasOthers: boolean): void => void (this.#hasOtherCopies = hasOthers);
    const left = (): void => this.lifecycle.copyLeft();
    // The node only reports that number, since its pool runs already.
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
        ...(database !== undefined && { copies: { work, plainActors, met, left } }),
        ...(!this.#runsQueues && { copies: { work: false } }),
        embedding: { executors, metrics, reloaded, startRunner: () => new InsideRunner(inside) },
      },
    );
  }

  #warnOfSnapshots(jobs: Executors['jobs']): void {
    if (this.#settings.database === undefined || this.#settings.plainActors === 'shared') return;
    const kinds = new Set(statefulKinds(jobs).flatMap(({ kind, rules }) => (rules.durable ? [] : `"${kind}"`)));
    if (kinds.size === 0) return;
    this.#warn(
      `each copy of this service runs its own actors of ${[...kinds].join(', ')}, and they overwrite each other's snapshots; leave out plainActors, or give them durable: true`,
    );
  }

  /**
   * A program that has nothing left to do stores its last snapshots, and gives its queued jobs back. That waits for the second event, since
   * other listeners of the first may still call jobs.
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
   * The service would be dead by now, so its calls get no answer. If they failed, its code would act on that, or crash before the snapshots
   * are stored.
   */
  #stopUnheard(): Promise<void> {
    const stopped = this.lifecycle.abort();
    this.#link?.handle({ frame: () => undefined, drained: () => undefined, ended: () => undefined });
    this.#link?.abort('The service ends.');
    return stopped;
  }

  async #release(): Promise<void> {
    // A node closes its executors, but it may not have started.
    if (this.#nodes.all.length === 0) await this.#executors?.close();
    await this.#state?.release?.();
  }
}

function loadRest({ loadNode }: PoolCode) {
  return Promise.all([loadNode(), import('@muster/coordinator'), import('@muster/rexi')]);
}
