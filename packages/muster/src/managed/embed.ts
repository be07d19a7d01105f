/* oxlint-disable no-restricted-globals -- this shell passes its surroundings on to the jobs */
import {
  holdProcess,
  orUndefined,
  serviceEnvironment,
  systemClock as clock,
  systemEntropy as entropy,
} from '@muster/base';
import { defined } from '@muster/base/cli';
import { warnOnce } from '@muster/base/files';
import type { Cluster, ConnectOptions } from '@muster/coordinator';
import type { Constants, Link, Transport } from '@muster/rexi';
import { constants as tableOf, graceAtEnd, logLevels } from '@muster/rexi';
import type { Executors, Log, WorkerNode } from '@muster/worker';
import { loadServicePool, removeTree } from '@muster/worker';
import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { announcement, announcementFile, announceShards, temporaryDirectory } from './announcement.ts';
import { hasSourceMap, moduleOf } from './jobs-module.ts';
import { absolute, commandOf } from '../local/local-cluster.ts';
import { LocalQueues } from './local-queues.ts';
import { mark } from './marks.ts';
import { CallersLogger, report } from './log.ts';
import { reloadOnSave } from './watcher.ts';
import type { Inside } from '../runner/node-runner.ts';
import { InsideRunner } from './inside-runner.ts';
import { hasPreloads, sortFlags, wordsOf } from './node-flags.ts';
import { beforeFatalSignal } from './signals.ts';
import type { StartOptions } from '../start/start-cluster.ts';
import type { State } from './state.ts';
import {
  databaseState,
  defaultFolder,
  folderState,
  holdsState,
  nodeId,
  statefulKinds,
  temporaryState,
} from './state.ts';

type PoolCode = Awaited<ReturnType<typeof loadServicePool>>;

/** More processes for jobs that only wait would cost much memory. Such jobs should share one. */
const maxWaitingPerProcessor = 4;

/** Does the work of `Cluster.start`. */
export async function embed<Jobs>(jobs: string | URL, given: StartOptions): Promise<Cluster<Jobs>> {
  const module = resolve(moduleOf(jobs));
  const { MUSTER_CHAOS: sweep, MUSTER_CHAOS_DATA: sweepData } = process.env;
  if (sweep) return connectToSweep(sweep, module, given);
  // A sweep also kills a service with its real node, which must not get its real state.
  const options = sweepData ? { ...given, dataDir: sweepData, database: undefined } : given;
  const constants = tableOf(options.constants);
  const release = holdProcess();
  let node: EmbeddedNode | undefined;
  try {
    const code = await loadServicePool();
    node = new EmbeddedNode({ module, options, constants, code, dir: await temporaryDirectory() });
    return await node.start<Jobs>();
  } catch (error) {
    await node?.stop();
    throw error;
  } finally {
    release();
  }
}

/** `muster chaos` must stand between a service and its node, so it starts one with the same settings, and with state of its own. */
async function connectToSweep<Jobs>(sweep: string, jobs: string, options: StartOptions): Promise<Cluster<Jobs>> {
  const { directory = '.', execArgv = sortFlags(process.execArgv).loading } = options;
  const { lanes, env, executors, objectBudget, shards, timeout, constants, leftovers, recycle } = options;
  const { args } = await commandOf({
    jobs,
    directory,
    execArgv,
    ...defined({ lanes, env, executors, objectBudget, constants, leftovers, recycle }),
  });
  const { connectUnderChaos } = await import('./under-chaos.ts');
  const settings = {
    ...defined({ shards, timeout, constants }),
    httpErrors: options.httpErrors ?? true,
    seams: { hasOneNode: true },
  };
  return connectUnderChaos<Jobs>(sweep, { jobs, nodes: 1, args }, settings);
}

interface Setup {
  readonly module: string;
  readonly options: StartOptions;
  readonly constants: Constants;
  readonly code: PoolCode;
  /** Its temporary directory, which the reaper removes if this process is killed. */
  readonly dir: string;
}

/** A node in this process, and what it holds. */
class EmbeddedNode {
  readonly #setup: Setup;
  readonly #secret: string = Buffer.from(entropy.bytes(32)).toString('hex');
  readonly #ending: AbortController = new AbortController();
  readonly #logger: CallersLogger | undefined;
  readonly #log: Log;
  readonly #queues: LocalQueues;
  #executors: Executors | undefined;
  #state: State | undefined;
  #node: WorkerNode | undefined;
  /** From the service's handle to the node. */
  #link: Link | undefined;
  #forgetSignals: (() => void) | undefined;
  #hasOtherCopies = false;
  #stopped: Promise<void> | undefined;

  constructor(setup: Setup) {
    this.#setup = setup;
    this.#logger = setup.options.logger && new CallersLogger(setup.options.logger);
    this.#log = logOf(this.#logger, setup.code);
    this.#queues = new LocalQueues({
      isKept: setup.options.temporary !== true,
      remedy: 'leave out the option temporary to keep them',
      ending: this.#ending.signal,
      leave: async (ms) => this.#node?.leaveQueues(ms),
      warn: this.#warn,
    });
  }

  readonly #warn = (message: string, facts: object = {}): void => this.#log.write('warn', message, { ...facts });

  async start<Jobs>(): Promise<Cluster<Jobs>> {
    const { module, options, constants, dir } = this.#setup;
    const { shards, timeout, lanes, objectBudget, temporary = false } = options;
    const database = temporary ? undefined : options.database;
    const folder = temporary
      ? dir
      : absolute(String(options.dataDir ?? orUndefined(() => defaultFolder(module)) ?? dir));
    const own = join(dir, nodeId);
    if (database !== undefined) this.#state = await databaseState(own, database);
    if (database !== undefined && holdsState(folder))
      this.#warn(
        `the state in ${folder} is not in the database; bring it into an empty one with "muster actors move ${folder} postgres.json", or remove it`,
      );
    const pool = await this.#startPool(join(folder, nodeId), database !== undefined);
    const { jobs } = (this.#executors = pool.executors);
    const hasState = statefulKinds(jobs).length > 0;
    const { work, plainActors = 'shared' } = options;
    if (database !== undefined && plainActors === 'separate') this.#warnOfSnapshots(jobs);
    const state = (this.#state ??=
      hasState && !temporary
        ? await folderState(folder, { jobs, drainMs: constants.drain, lock: pool.lock })
        : temporaryState(own));
    const [{ startNode }, { connect, LogKeepers, noGuardian }, { directTransport }] = await loadRest(this.#setup.code);
    const transport = directTransport({ clock, entropy });
    const warn = (text: string, code: string): void => this.#warn(text, { code });
    const inside = { transport, spawn: noGuardian, hasOneNode: true, ...(options.logger && { warn }) };
    const map: Inside['map'] = { shards };
    const extraMs = database === undefined ? constants.vouch : 0;
    const copy = database && `${hostname()}:${process.pid}`;
    const node = (this.#node = await startNode({
      ...{ id: nodeId, jobs: module, listen: 'ws://127.0.0.1:0', secret: this.#secret, constants, log: this.#log },
      ...{ peers: 'none', hasService: true, savesAtClose: true, polling: false, seams: { transport } },
      ...state.options,
      ...defined({ lanes, objectBudget }),
      ...(database !== undefined && { copies: { work, plainActors, met: (has) => (this.#hasOtherCopies = has) } }),
      pool: this.#poolOptions,
      embedding: {
        executors: pool.executors,
        metrics: pool.metrics,
        startRunner: () => new InsideRunner({ seams: { ...inside, isBackground: true }, extraMs, map, copy }),
        reloaded: () => {
          if (state.options.isTemporary && !temporary && statefulKinds(pool.executors.jobs).length > 0)
            this.#warn('the jobs module now declares state, which lasts only after a restart of this service');
        },
      },
    }));
    const dial: Transport['dial'] = async (...to) => (this.#link = await transport.dial(...to));
    const seams: ConnectOptions['seams'] = {
      ...inside,
      transport: { ...transport, dial },
      ...defined({ findsCallers: this.#logger?.findsCallers }),
      willFinish: () => (this.#queues.willFinish(), state.announceEnd?.()),
      finishing: (ms) => this.#queues.finish(cluster, ms),
      willClose: () => (this.#ending.abort(), state.announceEnd?.()),
      closing: () => this.#queues.leave(),
      closed: () => this.stop(),
      resharded: (next) => {
        announceShards(dir, (map.shards = next));
        map.changed?.(next);
      },
    };
    const nodes = [node.address];
    const cluster: Cluster<Jobs> = await connect<Jobs>({
      ...{ nodes, secret: this.#secret, constants, rest: false, seams },
      ...defined({ shards, timeout }),
      httpErrors: options.httpErrors ?? true,
    });
    new LogKeepers(cluster).expectNoOthers();
    this.#announce(nodes);
    if (shards) announceShards(dir, shards);
    const reload = (): void => void node.reload().catch(() => undefined); // The node logs why.
    reloadOnSave(module, { end: this.#ending.signal, warn: this.#warn, reload });
    await this.#queues.watch(cluster);
    if (hasState && !temporary) {
      this.#closeBeforeExit(cluster);
      if (statefulKinds(jobs).some(({ rules }) => !rules.durable)) this.#warnAtExit();
      this.#forgetSignals = beforeFatalSignal(() => this.#stopUnheard());
    }
    return cluster;
  }

  get #poolOptions(): { spares: number; limits?: { executors: number } } {
    const { executors, spares = 1 } = this.#setup.options;
    return { spares, ...(executors !== undefined && { limits: { executors } }) };
  }

  #startPool(dataDir: string, hasCopies: boolean): ReturnType<PoolCode['startServicePool']> {
    const { module, options, constants, code, dir } = this.#setup;
    const variables = { ...serviceEnvironment() };
    if (options.execArgv !== undefined && variables['NODE_OPTIONS'] !== undefined)
      variables['NODE_OPTIONS'] = sortFlags(wordsOf(variables['NODE_OPTIONS'])).others.join(' ');
    const flags = options.execArgv ?? sortFlags(process.execArgv).loading;
    const preloads = hasPreloads([...flags, ...wordsOf(variables['NODE_OPTIONS'])]);
    return code.startServicePool({
      ...{ jobs: module, node: nodeId, dataDir: dir, lease: constants.lease, warn: this.#warn, hasCopies },
      ...{ maxWaitingPerProcessor, leftovers: options.leftovers ?? 'keep', recycle: options.recycle },
      sharesAllActors: () => this.#hasOtherCopies && options.plainActors !== 'separate',
      ...defined({ env: options.env, spares: options.spares, limits: this.#poolOptions.limits }),
      directory: absolute(String(options.directory ?? '.')),
      execArgv: [...(hasSourceMap(module) ? ['--enable-source-maps'] : []), ...flags],
      service: { dataDir, variables, hasPreloads: preloads, patience: constants.vouch, graceMs: graceAtEnd(constants) },
      meanwhile: () => void loadRest(code).catch(() => undefined),
    });
  }

  #warnOfSnapshots(jobs: Executors['jobs']): void {
    const kinds = new Set(statefulKinds(jobs).flatMap(({ kind, rules }) => (rules.durable ? [] : `"${kind}"`)));
    if (kinds.size === 0) return;
    this.#warn(
      `each copy of this service runs its own actors of ${[...kinds].join(', ')}, and they overwrite each other's snapshots; leave out plainActors, or give them durable: true`,
    );
  }

  /** Lets commands in the project find the node. */
  #announce(nodes: readonly string[]): void {
    const { dir, module } = this.#setup;
    writeFileSync(join(dir, 'secret'), this.#secret, { mode: 0o600 });
    writeFileSync(join(dir, announcementFile), announcement(nodes, module, this.#state?.database), { mode: 0o600 });
    mark(dir, 'serving');
  }

  /**
   * A program that has nothing left to do stores its last snapshots, and gives its queued jobs back. That waits for the second event, since
   * other listeners of the first may still call jobs.
   */
  #closeBeforeExit(cluster: Cluster): void {
    let events = 0;
    const ends = (): void => ((events += 1) === 1 ? clock.soon(() => undefined) : void cluster.close());
    process.on('beforeExit', ends);
    this.#ending.signal.addEventListener('abort', () => process.off('beforeExit', ends));
  }

  /**
   * The service would be dead by now, so its calls get no answer. If they failed, its code would act on that, or crash before the snapshots
   * are stored.
   */
  async #stopUnheard(): Promise<void> {
    this.#state?.announceEnd?.();
    const left = this.#queues.leave(0);
    this.#link?.handle({ frame: () => undefined, drained: () => undefined, ended: () => undefined });
    this.#link?.abort('The service ends.');
    await Promise.all([left, this.stop()]);
  }

  /** Nothing can be stored any more once `process.exit()` is called. */
  #warnAtExit(): void {
    const exits = (): void =>
      this.#warn('actors lose their changes since the last snapshot; await cluster.shutdown() before process.exit()');
    process.on('exit', exits);
    this.#ending.signal.addEventListener('abort', () => process.off('exit', exits));
  }

  /** May be called twice. */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop().finally(holdProcess()));
  }

  async #stop(): Promise<void> {
    this.#ending.abort();
    try {
      await this.#queues.close();
      await (this.#node ?? this.#executors)?.close();
    } finally {
      await this.#state?.release?.();
      await removeTree(this.#setup.dir);
      this.#forgetSignals?.();
    }
  }
}

/** Loads the node and the coordinator. The first executor starts meanwhile. */
function loadRest({ loadNode }: PoolCode) {
  return Promise.all([loadNode(), import('@muster/coordinator'), import('@muster/rexi')]);
}

/** The same lines as `Cluster.local` passes on. */
function logOf(logger: CallersLogger | undefined, { tidy, truncate }: PoolCode): Log {
  return {
    level: logger === undefined ? 'warn' : 'info',
    has(level) {
      return logLevels.indexOf(level) >= logLevels.indexOf(this.level);
    },
    write(level, message, facts = {}) {
      const { code } = facts;
      if (!this.has(level)) return;
      if (logger === undefined && typeof code === 'string' && code.startsWith('MUSTER_'))
        warnOnce(message, message, code);
      else report({ ...tidy(facts), level, msg: truncate(message) }, logger);
    },
  };
}
