// Starts and ends the pool's executor processes, and loads new versions of the jobs module.

import { messageOf } from '@muster/base';
import { ClusterError } from '@muster/rexi';
import { changedMeanwhile, copiesFail } from '../imprint/imprint.ts';
import type { Demand } from './demand.ts';
import { spawnLimitsOf } from './demand.ts';
import type { PoolSettings } from './pool-options.ts';
import type { Waiters } from './waiters.ts';
import { capacity } from './capacity.ts';
import type { ExecutorListener, ExecutorSource, PooledExecutor } from './pool-entry.ts';
import { isUp, PoolEntry } from './pool-entry.ts';
import { Restarts } from './restarts.ts';
import type { JobEntry } from '../contract/executor.ts';

/** The first executor that loads a new version of the jobs module. */
class Canary {
  entry: PoolEntry;
  /** Resolves when it has loaded the module, and rejects if that fails. */
  readonly over: Promise<void>;
  passed: () => void = () => undefined;
  failed: (error: Error) => void = () => undefined;

  constructor(entry: PoolEntry) {
    this.entry = entry;
    this.over = new Promise((resolve, reject) => {
      this.passed = resolve;
      this.failed = reject;
    });
    this.over.catch(() => undefined); // The caller gets the error.
  }
}

export interface ExecutorSpawnerOptions<E extends PooledExecutor> extends PoolSettings {
  readonly launcher: ExecutorSource<E>;
  readonly entries: Set<PoolEntry>;
  readonly waiters: Waiters;
  readonly demand: Demand;
  readonly listener: (entry: PoolEntry) => ExecutorListener;
  /** An executor is ending, or its start has failed. */
  readonly changed: () => void;
  /** Gives out the executors that are between two jobs. Otherwise their next jobs would seem to need further ones. */
  readonly serve: () => void;
}

/** Warn if the jobs module takes longer than this to load, in ms. */
const slowLoadMs = 5_000;

/** Delay before starting a spare executor, in ms. By then, executors that were just killed have ended. */
const spareDelayMs = 25;

/**
 * The delay for the first spares. A service that has waited for the node connects and calls now, and needs the
 * processors.
 */
const firstSpareDelayMs = 250;

/**
 * Time between two checks of a starting executor, in ms. It delays other starts while it computes, since on a busy machine each may take
 * seconds, and more of them take longer. If its jobs module only waits, it delays them for two checks at most.
 */
const checkMs = 500;

/** How long an idle executor may take to exit, in ms: usually, and if its service has died or it has work that must end. */
const exitMs = { normal: 2_500, urgent: 250 };

/** Starts as many executors as the pool needs, backs off when starts fail, and tracks which version of the jobs module they load. */
export class ExecutorSpawner<E extends PooledExecutor> {
  readonly #options: ExecutorSpawnerOptions<E>;
  readonly #restarts: Restarts = new Restarts();
  readonly #launches: Set<Promise<void>> = new Set();
  readonly #planned: Set<string> = new Set();
  /** Starts that delay others. */
  readonly #busy: Set<PoolEntry> = new Set();
  jobs: ReadonlyMap<string, JobEntry> = new Map();
  jobsRelease: string | undefined;
  #opening: { resolve(): void; reject(error: Error): void } | undefined;
  /** The executor that tries to load a new version of the jobs module. Its success decides for all others. */
  #reload: Canary | undefined;
  #stopped = false;
  #retrying = false;
  #delayMs = firstSpareDelayMs;
  /** More executors are needed than can be started at once. */
  #held = false;

  constructor(options: ExecutorSpawnerOptions<E>) {
    this.#options = options;
  }

  /**
   * Starts missing executors. If a job waits, it does so at the end of this tick; otherwise a little later, because
   * starting a process blocks the agent for milliseconds, and short jobs may have released their executors by then.
   */
  fill(): void {
    if (this.#opening !== undefined) return;
    const { clock, demand, waiters } = this.#options;
    if (demand.isUrgent) return this.#plan('soon', (run) => clock.soon(run));
    // While jobs wait for the processors, a timer would wake the agent all the time.
    if (waiters.size > 0 && !this.#planned.has('later') && demand.isMet) return;
    this.#plan('later', (run) => void clock.after(this.#delayMs, run));
    this.#delayMs = spareDelayMs;
  }

  #plan(when: 'soon' | 'later', call: (run: () => void) => void): void {
    if (this.#planned.has(when)) return;
    this.#planned.add(when);
    call(() => {
      this.#planned.delete(when);
      this.#fill();
    });
  }

  /** Starts executors until there are enough. */
  #fill(): void {
    if (this.#stopped || this.#retrying) return;
    const { clock, demand, starts = capacity.starts } = this.#options;
    const wait = this.#restarts.wait(clock.now());
    if (wait > 0) return this.#retryIn(wait);
    this.#options.serve();
    this.#held = false;
    for (const [spawnKey, number] of demand.wanted()) {
      while (demand.freeCapacity > 0 && demand.coming(spawnKey) < number) {
        this.#held = this.#underWay >= starts;
        if (this.#held) return;
        this.#start(spawnKey);
      }
      const unneeded = demand.coming(spawnKey) < number ? demand.evictFor(spawnKey) : undefined;
      if (unneeded !== undefined) this.end(unneeded, 'its slot is needed');
    }
  }

  get #underWay(): number {
    return [...this.#busy].filter(({ state, acceptsJobs }) => state.is === 'starting' && acceptsJobs).length;
  }

  /** Starts one executor. `anew`: it loads the current version of the jobs module. */
  #start(spawnKey: string, anew: boolean = false): PoolEntry {
    const entry = new PoolEntry(spawnKey, anew);
    this.#busy.add(entry);
    this.#watch(entry, -1);
    const launch = this.#launch(entry).finally(() => this.#launches.delete(launch));
    this.#launches.add(launch);
    return entry;
  }

  /** `before`: the processor time at the previous check, in seconds. */
  #watch(entry: PoolEntry, before: number): void {
    this.#options.clock.after(checkMs, () => {
      if (entry.state.is === 'starting') {
        const computed = entry.executor?.usage()?.cpu ?? 0;
        if (computed > before) return this.#watch(entry, computed);
      }
      this.#busy.delete(entry);
      if (this.#held) this.fill();
    });
  }

  /** Starts the first executor. The others follow after it has loaded the module. */
  open(): Promise<void> {
    const { clock, loadTimeout, jobs, warn } = this.#options;
    const hint = clock.after(slowLoadMs, () =>
      warn(
        `The jobs module ${jobs} is still loading after ${slowLoadMs / 1_000} s; the limit is ${loadTimeout / 1_000} s.`,
      ),
    );
    return new Promise<void>((resolve, reject) => {
      this.#opening = { resolve, reject };
      this.#start(this.#options.demand.defaultSpawnKey, true);
    }).finally(() => hint.cancel());
  }

  async reload(): Promise<void> {
    if (this.#stopped) throw this.unavailable('The node is closing.');
    await this.#reload?.over.catch(() => undefined); // The running attempt may have read older files.
    this.#reload ??= new Canary(this.#start(this.#options.demand.defaultSpawnKey, true));
    return this.#reload.over;
  }

  /** An executor has loaded the jobs module. Returns whether that completes a reload. */
  loaded(entry: PoolEntry, jobs: readonly JobEntry[], unkept: string): boolean {
    if (entry.anew) this.#options.launcher.follow(entry.executor as E);
    // Without an imprint, a later executor may have loaded other files.
    if (entry.anew || entry.acceptsJobs) this.jobsRelease = entry.executor?.jobsRelease;
    if (unkept !== '')
      this.#options.warn(
        `The files of the jobs module cannot be copied (${unkept}); after they change, new executors load the changed files.`,
      );
    const canary = entry === this.#reload?.entry ? this.#reload : undefined;
    if ((this.#opening ?? canary) !== undefined) this.jobs = new Map(jobs.map((job) => [job.name, job]));
    this.#opening?.resolve();
    this.#opening = undefined;
    if (canary === undefined) return false;
    this.#reload = undefined;
    this.succeeded();
    canary.passed();
    return true;
  }

  /** User code shares the socket, so this is accepted only while the module loads. */
  broken(entry: PoolEntry, message: string, stack: string): void {
    if (entry.state.is !== 'starting') return;
    const cause = Object.assign(new Error(message), { stack });
    entry.state = { is: 'ending' };
    void entry.executor?.kill('the jobs module cannot be loaded');
    this.#failed(this.unavailable(`The jobs module ${this.#options.jobs} cannot be loaded: ${message}`, cause), entry);
  }

  /** A start has failed. If starts fail repeatedly, waiting jobs are refused. */
  #failed(error: Error, entry: PoolEntry): void {
    if (entry === this.#reload?.entry) {
      const reload = this.#reload;
      this.#reload = undefined;
      reload.failed(error);
      return this.#options.changed();
    }
    this.#restarts.failed(error, this.#options.clock.now());
    this.#opening?.reject(error);
    const isNews = !this.#stopped && this.#opening === undefined && !error.message.includes(changedMeanwhile);
    if (isNews) this.#options.warn(error.message);
    if (this.hopeless) this.#options.waiters.refuse(error);
    this.#options.changed();
  }

  /** Ends an unused executor. */
  end(entry: PoolEntry, why: string): void {
    const unfinished = entry.state.is === 'starting';
    entry.state = { is: 'ending' };
    void this.retire(entry, why);
    if (unfinished) this.#failed(this.unavailable(`An executor was given up: ${why}.`), entry);
    else this.#options.changed();
  }

  /** Lets an idle executor exit, and kills any other. Resolves when it is gone. */
  async retire({ executor, isUnclean }: PoolEntry, why: string): Promise<void> {
    const ms = isUnclean || this.#options.isOrphaned?.() === true ? exitMs.urgent : exitMs.normal;
    await (executor?.retire?.(why, ms) ?? executor?.kill(why));
  }

  /** The executor accepts no more tasks. If it was never used, its start has failed. */
  ending(entry: PoolEntry, cause: string, killed: boolean): void {
    const { state } = entry;
    if (state.is === 'ending') return;
    entry.state = { is: 'ending' };
    const failed = state.is === 'starting' || (state.is === 'spare' && !killed);
    const when = state.is === 'starting' ? 'before it had loaded the jobs module' : 'while it had no job';
    if (!failed || this.#stopped) return this.#options.changed();
    const error = this.unavailable(`An executor died ${when}: ${cause}.`);
    const isAwaited = state.is === 'starting' && entry.anew;
    if (isAwaited && !this.#restarts.hopeless && this.#options.launcher.hasLapsed?.(entry.since))
      this.#loadAgain(error);
    else this.#failed(error, entry);
  }

  /**
   * Retries the load. The module is not at fault: a node inside a service stands still while the service is blocked.
   */
  #loadAgain(error: Error): void {
    this.#restarts.failed(error, this.#options.clock.now());
    const entry = this.#start(this.#options.demand.defaultSpawnKey, true);
    if (this.#reload !== undefined) this.#reload.entry = entry;
  }

  unavailable(message: string, cause: unknown = this.#restarts.cause): ClusterError {
    return new ClusterError('unavailable', message, { node: this.#options.node, cause });
  }

  succeeded(): void {
    this.#restarts.succeeded();
  }

  get trouble(): string | undefined {
    const { hopeless, cause } = this.#restarts;
    if (!hopeless || [...this.#options.entries].some(isUp)) return undefined;
    return `No executor can be started${cause === undefined ? '.' : `: ${cause.message}`}`;
  }

  /** Starts fail repeatedly, and none is running that could still succeed. */
  get hopeless(): boolean {
    const coming = [...this.#options.entries].some(({ state }) => state.is === 'starting' || state.is === 'settling');
    return !coming && this.#restarts.hopeless;
  }

  /** Stops starting executors. Resolves when no start is running. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#reload?.failed(this.unavailable('The node is closing.'));
    await Promise.all(this.#launches);
  }

  #retryIn(wait: number): void {
    this.#retrying = true;
    this.#options.clock.after(wait, () => {
      this.#retrying = false;
      this.fill();
    });
  }

  async #launch(entry: PoolEntry): Promise<void> {
    const { jobs, clock, launcher, entries, loadTimeout, listener } = this.#options;
    entries.add(entry);
    let missing = 'its process did not start';
    // This timer comes first, so that waiting jobs get an error in any case.
    clock.after(loadTimeout, () => {
      if (entry.state.is === 'starting') this.end(entry, `${missing} within ${loadTimeout / 1_000} s`);
    });
    try {
      const executor = await launcher.launch(listener(entry), spawnLimitsOf(entry.spawnKey));
      entry.executor = executor;
      entry.since = clock.now();
      // The start was given up, or the node began to close, before the process existed.
      if (entry.state.is === 'ending') void executor.kill('it started too late');
      if (this.#stopped || entry.state.is !== 'starting') return;
      missing = 'the reaper did not answer';
      void launcher
        .load(executor, entry.anew)
        .then(() => (missing = `the jobs module ${jobs} was not loaded (does it await something that never happens?)`));
    } catch (error) {
      entries.delete(entry);
      this.#failed(
        this.unavailable(`An executor cannot be started. The system says: ${messageOf(error)}`, error),
        entry,
      );
    }
  }
}

/**
 * The log fields of a pool warning. The warning that new executors run changed code gets a code, so that the node's
 * owner notices it.
 */
export function factsOfWarning(line: string): { readonly code?: string } {
  return line.includes(copiesFail) ? { code: 'MUSTER_COPIES' } : {};
}
