import type { Clock, Timer } from '@muster/rexi';
import type { ReuseReport } from '../wire/messages.ts';
import { JobStats } from './job-stats.ts';
import type { CpuShares } from './cpu-shares.ts';
import type { PoolEntry } from './pool-entry.ts';
import type { PoolRequest } from './requests.ts';
import { JobCpuUsage } from './job-cpu-usage.ts';
import { tuning } from './tuning.ts';
import type { Waiter, Waiters } from './waiters.ts';

/** No process is worth starting for less than this part of a processor. */
const slack = 0.3;

/** Time between two polls in ms: the maximum while jobs wait (`pressed`), and the interval while none does (`calm`). */
const pauseMs = { pressed: 100, calm: 250 };

const { pollMs, reportMs } = tuning;

export interface CpuAdmissionOptions {
  readonly clock: Clock;
  readonly processors: number;
  readonly cpuShares?: CpuShares | undefined;
  /** The maximum number of running functions per processor, however little they need. Default: no limit. */
  readonly maxWaitingPerProcessor?: number | undefined;
  readonly waiters: Waiters;
  readonly warn: (line: string) => void;
  /** Waiting jobs may get executors now, or spares are missing. */
  readonly changed: () => void;
  /** This executor's job is slow: no prefetched job should stay queued behind it. */
  readonly stuck: (entry: PoolEntry) => void;
  /** Tells callers that their jobs are still queued, and why. */
  readonly report: () => void;
}

/** The total need of running jobs. */
interface CpuUse {
  processors: number;
  /** Functions that count towards `maxWaitingPerProcessor`. */
  functions: number;
}

/**
 * Tracks the processor use of exclusive jobs, and tells the pool which waiting jobs may start. A job waits while the running ones need all
 * processors, unless its flow needs next to none.
 *
 * A flow is the jobs of one client, lane, priority and name. Short jobs of all names are one flow. `JobCpuUsage` says how much a job needs:
 * nothing while it sleeps or waits for its children, and nothing once it has computed for long. So jobs that wait for each other all get to run.
 */
export class CpuAdmission {
  /** The processors that this node may use now. */
  processors: number;
  readonly #options: CpuAdmissionOptions;
  readonly #maxFunctions: number;
  readonly #stats: Map<string, JobStats> = new Map();
  readonly #usages: Map<PoolEntry, JobCpuUsage> = new Map();
  #next: { readonly at: number; readonly timer: Timer } | undefined;
  /** Whether jobs have waited since the last poll. */
  #hasWaitingJobs = false;
  #canPrefetch = false;
  #hasHinted = false;
  #reportedAt = -Infinity;

  constructor(options: CpuAdmissionOptions) {
    const { processors, cpuShares, maxWaitingPerProcessor = Infinity } = (this.#options = options);
    this.processors = cpuShares?.share ?? processors;
    this.#maxFunctions = maxWaitingPerProcessor * processors;
  }

  get usages(): Iterable<JobCpuUsage> {
    return this.#usages.values();
  }

  /** Another version of the jobs module was loaded, in this executor. */
  reset({ executor }: PoolEntry): void {
    this.#canPrefetch = executor?.prefetched !== undefined;
    this.#stats.clear();
  }

  stop(): void {
    this.#next?.timer.cancel();
  }

  /** Gives a request its flow. */
  classify(waiter: Waiter): void {
    const { name, priority, job } = waiter;
    if (name === undefined) return;
    const { incarnation, spawnKey } = waiter.request;
    const stats = this.#canPrefetch && job !== undefined ? this.#statsOf(name) : undefined;
    const pace = stats?.pace ?? 'long';
    waiter.pace = pace;
    waiter.stats = pace === 'long' ? stats : undefined;
    waiter.flow = `${incarnation} ${priority} ${spawnKey} ${job?.lane} ${pace === 'long' ? name : ''}`;
  }

  /** Whether running jobs need all processors, and this request's flow has its share. */
  areProcessorsTaken(waiter: Waiter): boolean {
    return this.#usages.size > 0 && this.#delays(waiter, this.#cpuUse(), this.#cpuUse(waiter.flow));
  }

  /** Whether a waiting request justifies a new process. */
  get isUnserved(): boolean {
    const all = this.#cpuUse();
    for (const [flow, [first]] of this.#options.waiters.flows)
      if (!this.#delays(first as Waiter, all, this.#cpuUse(flow))) return true;
    return false;
  }

  /** The waiting requests that justify a new process. */
  get unserved(): PoolRequest[] {
    const all = this.#cpuUse();
    const requests: PoolRequest[] = [];
    for (const [flow, waiters] of this.#options.waiters.flows) {
      const own = this.#cpuUse(flow);
      for (const waiter of waiters) {
        if (this.#delays(waiter, all, own)) break;
        const { request, name } = waiter;
        requests.push(request);
        if (name === undefined) continue;
        for (const use of [all, own]) add(use, this.#statsOf(name).share, isCapped(waiter));
      }
    }
    return requests;
  }

  /** The waiting requests for which no process starts, because the processors are taken. */
  get delayed(): PoolRequest[] {
    if (this.#cpuUse().functions >= this.#maxFunctions) return [];
    const unserved = new Set(this.unserved);
    return this.#options.waiters.requests.filter((request) => !unserved.has(request));
  }

  /** How many more executors the prefetched jobs could use, beyond those for the pool's queue. */
  get lacking(): number {
    const prefetched = this.#prefetched;
    if (prefetched === 0) return 0;
    const freeCapacity = Math.ceil(this.processors - slack - this.#cpuUse().processors);
    return Math.max(0, Math.min(prefetched, freeCapacity - this.unserved.length));
  }

  /** A job has begun to wait. */
  pressed(): void {
    if (!this.#hasWaitingJobs) this.#pollIn(pollMs.min);
    this.#hasWaitingJobs = true;
  }

  began(entry: PoolEntry, waiter: Waiter): void {
    const { clock, cpuShares } = this.#options;
    const { name } = waiter;
    if (name === undefined) return;
    const now = clock.now();
    const usage = new JobCpuUsage(entry, waiter, this.#statsOf(name), now);
    this.#usages.set(entry, usage);
    cpuShares?.announce(this.#cpuUse().processors, now);
    this.#pollIn(this.#hasWaitingJobs ? usage.pollAt - now : pauseMs.calm, now);
  }

  timed(entry: PoolEntry, fit: ReuseReport): void {
    const usage = this.#usages.get(entry);
    if (usage === undefined) return;
    const { pace } = usage.stats;
    if (usage.timed(fit, this.#options.clock.now()) && this.#options.waiters.size > 0) this.#options.changed();
    if (usage.stats.pace !== pace) this.#reclassify(usage);
  }

  /** The job of this executor has held others up. */
  stuck(entry: PoolEntry): void {
    const usage = this.#usages.get(entry);
    if (usage === undefined) return;
    const { pace } = usage.stats;
    usage.stats.stuck();
    if (usage.stats.pace !== pace) this.#reclassify(usage);
  }

  ended(entry: PoolEntry): void {
    this.#usages.delete(entry);
  }

  #delays(waiter: Waiter, all: CpuUse, own: CpuUse): boolean {
    const { name } = waiter;
    if (name === undefined) return false;
    if (own.processors >= slack && all.processors >= this.processors - slack) return true;
    if (!isCapped(waiter) || own.functions === 0 || all.functions < this.#maxFunctions) return false;
    this.#hint(name);
    return true;
  }

  /** Sums the processor need of one flow's running jobs, or of all running jobs. */
  #cpuUse(flow?: string): CpuUse {
    const use = { processors: 0, functions: 0 };
    for (const usage of this.#usages.values())
      if (flow === undefined || usage.waiter.flow === flow)
        add(use, usage.need, usage.endsAlone && !usage.isOverdue && usage.waiter.job?.isRationed !== true);
    return use;
  }

  get #prefetched(): number {
    let count = 0;
    for (const { executor } of this.#usages.keys()) count += executor?.prefetched?.size ?? 0;
    return count;
  }

  #hint(name: string): void {
    if (this.#hasHinted || this.#statsOf(name).share >= slack) return;
    this.#hasHinted = true;
    this.#options.warn(
      `Calls of "${name}" queue for a process, although they mostly wait: ${this.#maxFunctions} run at once. ` +
        `Declare it as job({ isolation: 'shared', run }), so that many share a process, or set executors.`,
    );
  }

  #statsOf(name: string): JobStats {
    let stats = this.#stats.get(name);
    if (stats === undefined) this.#stats.set(name, (stats = new JobStats()));
    return stats;
  }

  /** The pace of this job's name has changed, and with it the flow. */
  #reclassify({ waiter: { name } }: JobCpuUsage): void {
    const { waiters, changed } = this.#options;
    for (const { waiter } of this.#usages.values()) if (waiter.name === name) this.classify(waiter);
    waiters.reflow((waiter) => waiter.name === name && this.classify(waiter));
    changed();
  }

  #pollIn(ms: number, now: number = this.#options.clock.now()): void {
    const { clock } = this.#options;
    if (this.#usages.size === 0 || (this.#next !== undefined && this.#next.at <= now + ms)) return;
    this.stop();
    // The agent reads its sockets first, since jobs may have ended.
    this.#next = { at: now + ms, timer: clock.after(ms, () => clock.soon(() => this.#poll())) };
  }

  #poll(): void {
    const { clock, cpuShares, waiters, changed, stuck } = this.#options;
    this.#next = undefined;
    const now = clock.now();
    const usages = [...this.#usages.values()];
    this.#hasWaitingJobs = waiters.size > 0 || this.#prefetched > 0;
    const freeCapacity = this.processors - this.#cpuUse().processors;
    const aged = usages.filter((usage) => usage.age(now));
    if (this.#hasWaitingJobs) {
      for (const usage of usages) if (usage.pollAt <= now) this.#pollJob(usage, usages, now);
      for (const { entry, isStuck } of usages) if (isStuck) stuck(entry);
      this.processors = cpuShares?.claim(this.#cpuUse().processors, now) ?? this.processors;
      this.#pollIn(Math.max(pollMs.min, Math.min(pauseMs.pressed, ...usages.map(({ pollAt }) => pollAt - now))), now);
    } else if (usages.some(({ isBrief }) => isBrief)) this.#pollIn(pauseMs.calm, now);
    this.#reportIfDue(now);
    // Memory may have become free too.
    if (aged.length > 0 || this.processors - this.#cpuUse().processors > freeCapacity || this.isUnserved) changed();
  }

  /** Jobs that have only just begun to wait need no report. */
  #reportIfDue(now: number): void {
    const { waiters, report } = this.#options;
    const [oldest] = waiters.all;
    if (oldest === undefined) return;
    const leftMs = Math.max(this.#reportedAt, oldest.since) + reportMs - now;
    this.#pollIn(leftMs > 0 ? Math.max(pollMs.min, leftMs) : reportMs, now);
    if (leftMs > 0) return;
    this.#reportedAt = now;
    report();
  }

  #pollJob(usage: JobCpuUsage, usages: readonly JobCpuUsage[], now: number): void {
    const long = usages.filter(({ stats, isLong }) => isLong && stats === usage.stats);
    usage.poll(now, { isStalled: long.some(({ isStalled }) => isStalled), areFewLong: long.length < this.processors });
  }
}

/** Whether `maxWaitingPerProcessor` may hold it back. */
function isCapped({ job }: Waiter): boolean {
  return job !== undefined && job.isRationed !== true;
}

function add(use: CpuUse, processors: number, isFunction: boolean): void {
  use.processors += processors;
  if (isFunction) use.functions += 1;
}
