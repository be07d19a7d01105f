// Implements `startNode`: checks the options, starts the node's parts with actors and queues, and returns its handle.
import { expectNode, expectNodeForJobs, ownFile } from '@muster/base/files';
import type { ClusterError } from '@muster/rexi';
import type { MetricsSnapshot } from '@muster/metrics';
import { checkTls, shownJobs } from '@muster/rexi';
import type { ChildInfo } from '@muster/worker';
import { checkOptions, listenWarning, prepareFiles, withAbsoluteFiles } from './check-options.ts';
import { isSharedKind, loadLogClient } from '@muster/actor/node';
import { NodeTree } from '@muster/worker';
import { withDefaults } from './defaults.ts';
import type { NodeOptions } from './extensions.ts';
import { executorProgram } from './programs.ts';
import { rulesOf } from './rules.ts';

/** A running worker node. */
export interface WorkerNode {
  readonly id: string;
  readonly incarnation: string;
  /** The address to dial. */
  readonly address: string;
  /** The URL of its health server, e.g. `http://127.0.0.1:7180`. Undefined: there is none. */
  readonly health: string | undefined;
  /** Where Prometheus finds its metrics, e.g. `http://127.0.0.1:7180/metrics`. Undefined: nowhere. */
  readonly metricsUrl: string | undefined;
  /** The names of its current jobs. */
  readonly jobs: readonly string[];
  /** Whether they declare state that the option `temporary` refuses. @internal */
  readonly lacksDataDir: boolean;
  /**
   * Reloads the jobs module. New executors use it, and older ones end after their running jobs. Resolves when the first new
   * executor is ready. @throws ClusterError `unavailable` if it cannot be loaded; then the old module stays in use.
   */
  reload(): Promise<void>;
  /**
   * Reloads the certificates for new links. Sessions continue. Without TLS, this does nothing.
   * @throws ClusterError `bad_options` if they cannot be used; then the old ones stay in use.
   */
  reloadTls(): Promise<void>;
  /** Its metrics: counters, histograms and current values. */
  metrics(): MetricsSnapshot;
  /** Its parts in the order in which they were started, with their supervised children. */
  which(): readonly ChildInfo[];
  /**
   * Refuses new jobs and lets running ones finish, but for at most `ms` milliseconds. Then it closes. A second call with less
   * time shortens the first one.
   */
  drain(ms?: number): Promise<void>;
  /**
   * Kills the node's queued jobs, gives them back to their queues, and takes no more. `close` does so too. Call it first for all nodes that
   * close together, so that each can still reach the queues. Running jobs first get `ms` milliseconds to finish; default 0.
   */
  leaveQueues(ms?: number): Promise<void>;
  /** From now on, only queued jobs that somebody waits for start here. @internal */
  windDown(): void;
  /**
   * Ends links, jobs and executors at once. Actors have only 500 ms for their last snapshots, so `drain` a node with such actors. Resolves when
   * no process of the node is left. May be called twice.
   */
  close(): Promise<void>;
  /**
   * Resolves when no process of the node is left, whoever has ended it, such as an operator. With an error: the node had to
   * stop because of a failure.
   */
  readonly closed: Promise<ClusterError | undefined>;
}

/**
 * Starts a worker node. Resolves when it accepts jobs.
 * @throws ClusterError `bad_options` for an invalid option, with its name as `detail`; `unavailable` if the jobs module
 * cannot be loaded.
 */
export function startNode(options: NodeOptions): Promise<WorkerNode> {
  return startNodeBeside(() => undefined, options);
}

/** Like `startNode`. It calls `work` while the node waits for its first executor, and ignores its errors. */
export async function startNodeBeside(work: () => void, given: NodeOptions): Promise<WorkerNode> {
  expectNode();
  checkOptions(given);
  if (given.seams?.executors === undefined) {
    expectNodeForJobs();
    ownFile(executorProgram);
  }
  const options = { ...withAbsoluteFiles(withDefaults(given)), rules: rulesOf(given) };
  if (isSharedKind(options.logs?.kind ?? '') && options.hasService !== true && !(options.peers instanceof Promise))
    await (await import('./former-service.ts')).expectStateMoved(options);
  const tree = new NodeTree(options, {
    program: executorProgram,
    extend: async (node) => (await import('./extensions.ts')).extend(options, node),
    loadModule: async (module) => (await import('./load-module.ts')).loadModule(module),
    meanwhile: () => import('./extensions.ts').then(work),
  });
  if (options.tls !== undefined) await checkTls(options.tls, tree.identity);
  // Only a warning: a node can run jobs without the client of its log store.
  await loadLogClient(options.logs?.kind ?? '').catch(({ message }: Error) =>
    tree.log.write('warn', `Durable actors and queues will fail. ${message}`, { code: 'MUSTER_ACTOR' }),
  );
  await prepareFiles(options);
  await tree.start();
  const { identity, executors, listener, constants, extensions } = tree;
  const [[actors, queues], warning] = [extensions, listenWarning(options)];
  if (warning !== undefined) tree.log.write('warn', warning);
  if (options.hasService !== true) actors.warnOfRefusal();
  if (actors.loaded !== undefined && options.hasService !== true)
    (await import('./former-service.ts')).watchService(options, tree, actors.loaded);
  (await import('./extensions.ts')).loadLater(options, tree.agent.jobs, extensions);
  return {
    id: identity.id,
    incarnation: identity.incarnation,
    address: listener.address,
    health: tree.health?.address,
    metricsUrl: tree.metricsServer && `${tree.metricsServer.address}/metrics`,
    get jobs() {
      return shownJobs(executors.jobs.keys());
    },
    lacksDataDir: actors.lacksDataDir,
    reload: () => tree.reload(),
    which: () => tree.which(),
    metrics: () => tree.metrics(),
    reloadTls: () => tree.reloadTls(),
    drain: (ms = constants.drain) => tree.drain(ms),
    windDown: () => queues.windDown(),
    leaveQueues: async (ms = 0) => {
      if (ms > 0) await queues.finish(ms);
      actors.messages.isLenient = options.savesAtClose === true;
      await queues.willClose();
    },
    close: () => tree.close(),
    closed: tree.ended,
  };
}
