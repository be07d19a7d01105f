// Starts the executor pool of `Cluster.start` before the rest of the node is loaded. If the service has copies, it also
// tells the pool which jobs depend on this copy's lease.
import { systemClock as clock } from '@muster/base';
import { ownFile } from '@muster/base/files';
import { os } from '@muster/base/os';
import { Registry } from '@muster/metrics';
import { isQueuedPart } from '@muster/rexi';
import type { ActorSuspension, JobEntry, PoolOptions, RunMessage, ServiceOptions } from '@muster/worker';
import { beginIncarnation, removeTree, startPool } from '@muster/worker';
import { processes } from '@muster/base';
import { findJobFiles } from './check-options.ts';
import { executorProgram } from './programs.ts';
import type { Embedding } from './rules.ts';
import type * as Start from './start.ts';

export { tidy, truncate } from '@muster/worker';

export interface ServicePoolOptions extends Omit<PoolOptions, 'program' | 'service'> {
  readonly service: Omit<ServiceOptions, 'isLeased' | 'lock' | 'suspension'>;
  readonly warn: (line: string) => void;
  /** Whether other copies of the service may take over its queued jobs and durable actors. */
  readonly hasCopies: boolean;
  /** Whether they may take over its other actors too. A second copy may start while this one is blocked. */
  readonly sharesAllActors: boolean;
}

export interface ServicePool extends Pick<Embedding, 'executors' | 'metrics'> {
  /** Lets plain actors run for `ms` more milliseconds. Undefined: they are not suspended when the lease lapses. */
  readonly renewed: ((ms: number) => void) | undefined;
  /**
   * Locks a data directory, as a node with its executors there would. Returns a function that unlocks it.
   * @throws ClusterError `bad_options` if a running node uses it; the system's error if it cannot be written
   */
  readonly lock: (dataDir: string) => Promise<() => Promise<void>>;
}

/**
 * Starts the executors of a node inside a service, before the code of the node is loaded.
 * @throws ClusterError `bad_options` if the jobs module is not there; `unavailable` if it cannot be loaded
 */
export async function startServicePool(options: ServicePoolOptions): Promise<ServicePool> {
  ownFile(executorProgram);
  await findJobFiles(options.jobs, options.directory);
  const metrics = new Registry();
  let known: { readonly of: ReadonlyMap<string, JobEntry>; readonly names: ReadonlyMap<string, boolean> } | undefined;
  const isDurable = ({ job }: RunMessage): boolean | undefined => {
    if (known?.of !== executors.jobs) known = { of: executors.jobs, names: actorTasks(executors.jobs) };
    return known.names.get(job);
  };
  const isPlain = (task: RunMessage): boolean => options.sharesAllActors && isDurable(task) === false;
  const suspends = options.hasCopies && options.sharesAllActors && os.name !== 'windows';
  const isLeased = (task: RunMessage): boolean =>
    isPlain(task) ? !suspends : task.ofQueue === true || isQueuedPart(task.shard) || isDurable(task) === true;
  let renewed: ServicePool['renewed'];
  const suspension: ActorSuspension = { concerns: isPlain, onRenewal: (listener) => (renewed = listener) };
  let locked: (dir: string) => void = () => undefined;
  const held = new Promise<string>((resolve) => (locked = resolve));
  const service = {
    ...options.service,
    lock: held,
    isLeased: options.hasCopies ? isLeased : undefined,
    suspension: suspends ? suspension : undefined,
  };
  const executors = await startPool({ ...options, program: executorProgram, service, metrics });
  const lock: ServicePool['lock'] = async (dataDir) => {
    const { node, warn } = options;
    const { scratch, end } = await beginIncarnation({ node, dataDir, treeKiller: processes.killer(clock), warn });
    locked(scratch);
    return () => removeTree(scratch).finally(end);
  };
  return { executors, metrics, lock, renewed };
}

/** The tasks that start actors, and their messages, with whether those are durable. */
function actorTasks(jobs: ReadonlyMap<string, JobEntry>): Map<string, boolean> {
  const tasksOf = ({ name, actor }: JobEntry): [string, boolean][] =>
    actor ? [name, actor.kind].map((task) => [task, actor.rules.durable]) : [];
  return new Map([...jobs.values()].flatMap(tasksOf));
}

/** Loads the rest of a node. The package's own entry would also load the code of executors. */
export async function loadNode(): Promise<typeof Start> {
  return (await Promise.all([import('./start.ts'), import('./extensions.ts')]))[0];
}
