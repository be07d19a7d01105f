// Starts the processes of a pool's executors for `ExecutorSpawner`, and cleans up after them.

import { mkdir, rmdir } from 'node:fs/promises';
import { getPriority } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Clock } from '@muster/rexi';
import { startDefaults } from '@muster/rexi';
import { Groups, removeGroups } from '../reaper/groups.ts';
import type { TreeKiller } from '../reaper/processes.ts';
import { processes } from '../reaper/processes.ts';
import type { Reaper, ReaperOptions } from '../reaper/reaper.ts';
import { startReaper } from '../reaper/reaper.ts';
import { removeTree } from '../reaper/remove-tree.ts';
import { loadJobObjects, writeAddon } from '../native/write-addon.ts';
import type { SpawnLimits } from '../contract/executor.ts';
import type { ReuseOptions } from '../contract/reuse.ts';
import { returnFreedMemory } from './freed-memory.ts';
import type { RunMessage, Warning } from '../wire/messages.ts';
import { ExecutorProcess } from './executor-process.ts';
import type { Incarnation } from './incarnation.ts';
import { beginIncarnation } from './incarnation.ts';
import type { ExecutorListener, ExecutorSource } from './pool-entry.ts';
import { RuntimeFiles } from './runtime-files.ts';
import { writePortGuard } from './port-guard.ts';
import { SocketPairs } from './socket-pairs.ts';
import { capacity, youngSpaceFlags } from './capacity.ts';
import { currentDirectory, spawnExecutor } from './spawn.ts';

export interface LaunchOptions extends ReuseOptions {
  /** The URL of the program that executors run. */
  readonly program: string;
  /** The jobs module: a path or a `file:` URL. */
  readonly jobs: string;
  /** The node's id. */
  readonly node: string;
  /** The node's own directory. Executors have a scratch directory below it. */
  readonly dataDir: string;
  /** The working directory of jobs. Default: that of the node. */
  readonly directory?: string;
  /** Node options for executors, such as `--enable-source-maps` or `--import` with a tracer. Default: the node's own that load code or raise a limit. */
  readonly execArgv?: readonly string[];
  /** Names of the environment variables that jobs see. Default: all variables of the node, without Muster's secrets. */
  readonly env?: readonly string[];
  /** Variables with one of these values are hidden from jobs, unless `env` names them. */
  readonly secrets?: readonly string[];
  /** The niceness that executors add to that of their agent, 0 to 19, except for one for each processor. Default: 10. */
  readonly niceness?: number;
  /** The lease in ms. If an agent is silent for this time, the reaper ends its executors. Default: 5,000. */
  readonly lease?: number;
  /**
   * Called while the agent waits for the first executor to load the jobs. Inside a service, which has little left to
   * load, the call waits for the reaper: with two processors, three starts at once would delay the executor.
   */
  readonly meanwhile?: () => void;
  /** The output of jobs goes to standard error, because standard output is for machines. @internal */
  readonly keepsStdout?: boolean;
  /** The value of `ctx.dataDir`. Default: `dataDir`. @internal */
  readonly filesDir?: string | undefined;
  /** The error when a job reads `ctx.dataDir`. @internal */
  readonly filesRefusal?: string | undefined;
  /** The node runs inside a service. Its `dataDir` is then temporary, and is removed when the service ends. @internal */
  readonly service?: ServiceOptions;
}

/** @internal */
export interface ServiceOptions {
  /** Resolves with the directory that locks its state, if it has any. */
  readonly lock: Promise<string>;
  /** Its environment. */
  readonly variables: NodeJS.ProcessEnv;
  /** Whether executors load modules before their own. */
  readonly hasPreloads: boolean;
  /** For how long it may block until the reaper ends its executors, in ms. */
  readonly patience: number;
  /** How long its jobs may take to end after it has died, in ms. */
  readonly graceMs: number;
  /** Whether another copy may take over a task of a blocked service, so that it must end with the lease. Undefined: there is no copy. */
  readonly isLeased: ((task: RunMessage) => boolean) | undefined;
  /** Undefined: nothing is suspended. */
  readonly suspension?: ActorSuspension | undefined;
}

/**
 * Suspends the executors of plain actors while the copy's lease has lapsed. Usually no other copy takes over, and a
 * kill would lose their state. @internal
 */
export interface ActorSuspension {
  readonly concerns: (task: RunMessage) => boolean;
  /** The listener learns for how many more ms the lease holds. */
  readonly onRenewal: (listener: (ms: number) => void) => void;
}

interface Tools {
  readonly clock: Clock;
  /** Receives warnings. */
  readonly warn: (line: string) => void;
}

/**
 * The compile cache is emptied after this many starts. Node keeps an entry for each URL, and each release or executor
 * may import others.
 */
const startsPerCache = 64;

/** Bounds the length of a warning and the number of their keys, since user code can write to an executor's socket. */
const warningBound = 1_000;

/** Starts and cleans up the executor processes of a pool: their directories, their cgroups, and the reaper that watches them. */
export class Launcher implements ExecutorSource<ExecutorProcess> {
  readonly #options: LaunchOptions;
  readonly #tools: Tools;
  readonly #treeKiller: TreeKiller;
  readonly #incarnation: Incarnation;
  readonly #reaperOptions: ReaperOptions;
  readonly #groups: Groups;
  readonly #modules: RuntimeFiles;
  readonly #addon: string | undefined;
  readonly #stopReturning: (() => void) | undefined;
  readonly #guard: string | undefined;
  readonly #from: string | undefined = currentDirectory();
  readonly #pairs: SocketPairs | undefined = processes.handsOnSockets ? new SocketPairs() : undefined;
  /** Directories of the imprints: that of each executor, and the one for new executors. */
  readonly #imprints: Map<number, string> = new Map();
  readonly #warned: Set<string> = new Set();
  #startedReaper: Reaper | undefined;
  #lastOnDisk: Promise<unknown> = Promise.resolve();
  #imprint = '';
  #ids = 0;

  private constructor(
    options: LaunchOptions,
    tools: Tools,
    treeKiller: TreeKiller,
    incarnation: Incarnation,
    addon: string | undefined,
  ) {
    const { lease = 5_000, service } = options;
    this.#options = options;
    this.#tools = tools;
    this.#treeKiller = treeKiller;
    this.#incarnation = incarnation;
    this.#groups = Groups.open(incarnation.scratch);
    this.#modules = new RuntimeFiles(incarnation.scratch, tools.clock, service === undefined);
    this.#addon = addon ?? writeAddon(incarnation.scratch);
    if (addon === undefined && this.#addon !== undefined)
      this.#stopReturning = returnFreedMemory(tools.clock, this.#addon);
    const pathOf = (module: string): string => this.#modules.pathOf(module);
    this.#guard = service?.hasPreloads === true ? writePortGuard(incarnation.scratch) : undefined;
    const ofService = service && {
      patience: service.patience,
      graceMs: service.graceMs,
      lock: service.lock,
      scratch: options.dataDir,
    };
    this.#reaperOptions = { ...tools, lease, ...incarnation, ...ofService, addon, pathOf };
    service?.suspension?.onRenewal((ms) => this.#reaper().renewed(ms));
  }

  /**
   * Starts the reaper on first use. That is after the first executor, which takes longer, and which gets no jobs module
   * before the reaper watches it.
   */
  #reaper(): Reaper {
    return (this.#startedReaper ??= startReaper(this.#reaperOptions));
  }

  /**
   * Locks the data directory, and ends the processes that an earlier node has left there.
   * @throws ClusterError `bad_options` if a running node uses the directory.
   */
  static async open(options: LaunchOptions, tools: Tools): Promise<Launcher> {
    const { node, dataDir, execArgv } = options;
    const addon = await loadJobObjects();
    const treeKiller = processes.killer(tools.clock);
    const incarnation = await beginIncarnation({ node, dataDir, execArgv, treeKiller, warn: tools.warn });
    return new Launcher(options, tools, treeKiller, incarnation, addon);
  }

  async launch(listener: ExecutorListener, spawnLimits: SpawnLimits): Promise<ExecutorProcess> {
    const { env: names, secrets, execArgv = [], niceness = 10, service, keepsStdout } = this.#options;
    const { directory = startDefaults.directory } = this.#options;
    const id = (this.#ids += 1);
    const compiled = join(this.#incarnation.scratch, 'compiled');
    // If this fails, the next removal gets the rest.
    if (id % startsPerCache === 0) await this.#remove(compiled).catch(() => undefined);
    const cwd = this.#dir(id);
    await this.#serially(() => mkdir(cwd, { recursive: true }));
    const mark = `${this.#incarnation.mark}-${id}`;
    const main = this.#modules.pathOf(this.#options.program);
    // oxlint-disable-next-line no-restricted-globals -- executors inherit these options
    const young = this.#groups.hidesMemoryLimit ? youngSpaceFlags(capacity.memory, process.env['NODE_OPTIONS']) : [];
    const spawned = await spawnExecutor({
      pair: await this.#pairs?.open(),
      main,
      mark,
      from: this.#from,
      cwd,
      workIn: directory,
      stdout: keepsStdout === true ? 2 : 1,
      addon: this.#addon,
      // The node waits for the first executor, which would only lose time by filling the compile cache.
      compiled: id === 1 ? undefined : compiled,
      env: { names, secrets },
      execArgv: [...young, ...execArgv],
      spawnLimits,
      ofService: service?.variables,
      guard: this.#guard,
    });
    this.#reaper();
    if (id === 1 && service === undefined) this.#options.meanwhile?.();
    if (getPriority() < 0) processes.renice(spawned.tree.pid, 0);
    const lower = (): void => processes.renice(spawned.tree.pid, nicenessBehind(getPriority(), niceness), niceness);
    const tools = {
      clock: this.#tools.clock,
      treeKiller: this.#treeKiller,
      listener,
      warn: this.#warn,
      sending: service?.isLeased && ((task: RunMessage) => this.#noteLease(spawned.tree.pid, task)),
      lower: niceness > 0 ? lower : undefined,
    };
    return new ExecutorProcess({ id, spawnLimits, spawned, ...tools });
  }

  /** An executor stays leased until it runs another task alone. */
  #noteLease(pid: number, task: RunMessage): void {
    const isLeased = this.#options.service?.isLeased?.(task) === true;
    if (isLeased || (task.alone && task.ahead !== true)) this.#reaper().setLeased(pid, isLeased);
    const suspension = this.#options.service?.suspension;
    if (suspension !== undefined && task.actor === undefined)
      this.#reaper().setSuspendable(pid, suspension.concerns(task));
  }

  wasReplaced(): boolean {
    return this.#modules.wasReplaced();
  }

  hasLapsed(since: number): boolean {
    return this.#reaper().hasLapsed(since);
  }

  async load(executor: ExecutorProcess, anew: boolean): Promise<void> {
    const { node, jobs, service, leftovers = startDefaults.leftovers, recycle } = this.#options;
    const { dataDir, filesDir = dataDir, filesRefusal } = this.#options;
    // Nothing was started before.
    executor.enclosed(await this.#groups.create(executor.id, executor.pid));
    // It may be gone already, and then the reaper would never be told to forget it.
    if (executor.ending) return;
    await this.#reaper().watch(executor.tree, this.#dir(executor.id));
    if (executor.ending) return;
    const imprint = anew ? join(this.#incarnation.scratch, `imprint-${executor.id}`) : this.#imprint;
    this.#imprints.set(executor.id, imprint);
    const reuse = { keepsLeftovers: leftovers === 'keep', maxJobs: recycle?.jobs, maxMemory: recycle?.memory };
    executor.init({
      jobs: urlOf(jobs),
      node,
      dataDir: resolve(filesDir),
      imprint,
      anew,
      ...reuse,
      graceMs: service?.graceMs,
      dataDirRefusal: filesRefusal,
    });
    if (executor.id === 1 && service !== undefined) this.#options.meanwhile?.();
  }

  follow({ id }: ExecutorProcess): void {
    const before = this.#imprint;
    this.#imprint = this.#imprints.get(id) ?? '';
    void this.#drop(before);
  }

  hasDescendants({ tree }: ExecutorProcess): boolean {
    try {
      return processes.view().membersOf(tree).length > 0;
    } catch {
      return true; // If this is unknown, the executor is not reused.
    }
  }

  async clear({ id, pid, tree }: ExecutorProcess): Promise<void> {
    this.#reaper().forget(pid);
    const imprint = this.#imprints.get(id);
    this.#imprints.delete(id);
    // Callers that wait for the executor's end are notified first.
    await new Promise<void>((resolve) => this.#tools.clock.soon(resolve));
    await Promise.all([removeGroups(tree, this.#tools.clock), this.#remove(this.#dir(id)), this.#drop(imprint)]);
  }

  readonly #warn = ({ text, once }: Warning): void => {
    if (this.#warned.has(once)) return;
    if (once !== '' && this.#warned.size < warningBound) this.#warned.add(once.slice(0, warningBound));
    this.#tools.warn(text.slice(0, warningBound));
  };

  /** Most jobs leave no files, and an empty directory goes in one step. */
  #remove(dir: string): Promise<void> {
    return this.#serially(() => rmdir(dir)).catch(() => removeTree(dir, (call) => this.#serially(call)));
  }

  /**
   * Runs changes of the disk one at a time. A stalled disk blocks each thread that writes to it. So this uses only one
   * of Node's four worker threads, which new connections and the log need, and never the main thread, which keeps the
   * leases.
   */
  #serially<T>(change: () => Promise<T>): Promise<T> {
    const done = this.#lastOnDisk.then(change);
    this.#lastOnDisk = done.catch(() => undefined);
    return done;
  }

  /** Removes an unused imprint. Executors that have loaded parts of it may still import others. */
  async #drop(imprint: string = ''): Promise<void> {
    if (imprint === '' || imprint === this.#imprint || [...this.#imprints.values()].includes(imprint)) return;
    // If this fails, it is removed with the scratch directory.
    await this.#remove(imprint).catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#stopReturning?.();
    this.#pairs?.close();
    // The directories of the last executors are still being removed.
    await this.#lastOnDisk;
    await this.#startedReaper?.close();
    await this.#modules.close();
    await removeTree(this.#incarnation.scratch).finally(this.#incarnation.end);
  }

  #dir(id: number): string {
    return join(this.#incarnation.scratch, String(id));
  }
}

/** The URL of the jobs module. */
export function urlOf(jobs: string): string {
  return jobs.startsWith('file:') ? jobs : pathToFileURL(jobs).href;
}

/** The niceness of an executor. An agent that was given a higher priority than other programs does not pass that on to jobs. */
export function nicenessBehind(agent: number, added: number): number {
  return Math.min(19, Math.max(0, agent) + added);
}
