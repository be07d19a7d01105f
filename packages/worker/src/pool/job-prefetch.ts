import type { PrefetchState } from './decide.ts';
import type { CpuAdmission } from './cpu-admission.ts';
import type { PoolEntry } from './pool-entry.ts';
import type { Waiter, Waiters } from './waiters.ts';

/** The running job of a prefetching executor. */
interface Leader {
  readonly flow: string;
  readonly map: string | undefined;
  readonly isSteady: boolean;
  /** Whether jobs may be sent behind it. */
  readonly isOpen: boolean;
}

export interface JobPrefetchOptions {
  readonly cpu: CpuAdmission;
  readonly waiters: Waiters;
  /** Whether an executor waits to resume, or one must end. */
  readonly isCrowded: () => boolean;
  /** Jobs may need other executors now. */
  readonly changed: () => void;
}

/**
 * Queues short and steady jobs inside busy executors, which then need not sleep between them.
 *
 * An executor prefetches while it runs such a job. It takes the next one of its flow without a new decision of the pool, which only steady
 * jobs get again with each sample. A job only waits behind its own flow and map, and only while no other request waits for an executor.
 * Otherwise all jobs wait in the pool's fair queue.
 *
 *     send     puts a job into a prefetching executor, behind the running job
 *     began    a job has its executor, which prefetches from now on
 *     recall   the executor stops prefetching, and the jobs that wait in it return to the pool
 *
 * Without prefetching, short jobs take about 1.5 times the processor time
 * (`npm run bench -- executors --only exclusive/dispatch`).
 */
export class JobPrefetch {
  readonly #options: JobPrefetchOptions;
  readonly #leaders: Map<PoolEntry, Leader> = new Map();
  /** The prefetching executors of each flow, those with the normal priority first. */
  readonly #flows: Map<string, PoolEntry[]> = new Map();

  constructor(options: JobPrefetchOptions) {
    this.#options = options;
  }

  /** Whether a request waits whose flow has no prefetching executor. */
  get isContended(): boolean {
    const { waiters, isCrowded } = this.#options;
    let others = waiters.size;
    if (others > 0) for (const [flow, { size }] of waiters.flows) if (this.#flows.has(flow)) others -= size;
    return others > 0 || isCrowded();
  }

  /** The facts by which `decide` lets a new job be prefetched. Undefined: it cannot be. */
  stateFor({ flow, pace }: Waiter): PrefetchState | undefined {
    if (!this.#flows.has(flow) || this.isContended) return undefined;
    const { cpu, waiters } = this.#options;
    let open = 0;
    for (const { isOpen } of this.#leaders.values()) if (isOpen) open += 1;
    return { open, processors: cpu.processors, isShort: pace === 'short', hasQueue: waiters.flows.has(flow) };
  }

  /** A job waits in the pool to be prefetched. If its flow's queue was long before, the first job there has already failed to fit. */
  joined({ flow }: Waiter): void {
    if ((this.#options.waiters.flows.get(flow)?.size ?? 0) <= this.#leaders.size + 1) this.feed();
  }

  /** Prefetches waiting jobs while they fit, or recalls all if others wait. */
  feed(): void {
    const { waiters } = this.#options;
    if (waiters.size === 0 || this.#leaders.size === 0) return;
    if (this.isContended) {
      for (const entry of this.#leaders.keys()) if (depthOf(entry) > 0) this.recall(entry);
      return;
    }
    for (const own of waiters.flows.values()) {
      for (const waiter of own) {
        if (!this.send(waiter, this.#depthFor(waiter, own.size))) break;
        waiters.remove(waiter);
      }
    }
  }

  /**
   * The job of this executor has ended, and none was prefetched. Returns the waiter that may have the executor at once.
   */
  successor(entry: PoolEntry): Waiter | undefined {
    const flow = this.#leaders.get(entry)?.flow;
    if (flow === undefined) return undefined;
    const [next] = this.#options.waiters.flows.get(flow) ?? [];
    if (next === undefined || (next.pace === 'long' && !this.#isUnchanged(next))) return undefined;
    return !this.isContended && this.#usable(flow).includes(entry) ? next : undefined;
  }

  /** An executor is free and no job waits in the pool, so no steady job should wait behind another one. */
  spread(): void {
    for (const [entry, { isSteady }] of this.#leaders) if (isSteady && depthOf(entry) > 0) this.recall(entry);
  }

  began(entry: PoolEntry, { flow, job, pace, stats, isSent }: Waiter): void {
    const wasPrefetching = this.#leaders.has(entry);
    // A job may begin during a recall, which must not restart the prefetching.
    if (job === undefined || entry.executor?.prefetched === undefined || (isSent && !wasPrefetching)) return;
    const isSteady = stats?.isSteady === true;
    if ((pace === 'long' && !isSteady) || job.isHeld?.() === true) return this.recall(entry);
    this.#leaders.set(entry, { flow, map: job.map, isSteady, isOpen: pace !== 'untried' && !job.isMetered });
    if (wasPrefetching) return;
    const others = this.#flows.get(flow) ?? [];
    this.#flows.set(flow, entry.isLowered ? [...others, entry] : [entry, ...others]);
  }

  /** The job of this executor is not short this time. */
  stuck(entry: PoolEntry): void {
    if (!this.#leaders.has(entry)) return;
    this.recall(entry);
    this.#options.cpu.stuck(entry);
  }

  recall(entry: PoolEntry): void {
    if (!this.remove(entry)) return;
    entry.executor?.prefetched?.recall();
    this.#options.changed();
  }

  /** Returns whether the executor was prefetching. */
  remove(entry: PoolEntry): boolean {
    const flow = this.#leaders.get(entry)?.flow;
    if (flow === undefined) return false;
    this.#leaders.delete(entry);
    const others = this.#flows.get(flow)?.filter((other) => other !== entry) ?? [];
    if (others.length > 0) this.#flows.set(flow, others);
    else this.#flows.delete(flow);
    return true;
  }

  /** The executors that get more jobs of the flow: one, and further ones while there are processors. */
  #usable(flow: string): readonly PoolEntry[] {
    const own = this.#flows.get(flow) ?? [];
    const excess = this.#leaders.size - Math.round(this.#options.cpu.processors);
    return excess > 0 ? own.slice(0, Math.max(1, own.length - excess)) : own;
  }

  /** Whether the decision for the long job before this one still holds. Other flows would be starved, even those with prefetching executors. */
  #isUnchanged({ stats }: Waiter): boolean {
    return stats !== undefined && !stats.isSampling && this.#options.waiters.flows.size === 1;
  }

  /**
   * How many jobs may wait in an executor, including this one. Of steady jobs, one per executor stays in the pool,
   * since a recall costs more than it saves.
   */
  #depthFor(waiter: Waiter, queued: number): number {
    if (waiter.pace === 'short') return Infinity;
    return queued > this.#leaders.size && this.#isUnchanged(waiter) ? (waiter.stats?.depth ?? 0) : 0;
  }

  /** Sends a job behind a running one, in an executor where fewer than `maxDepth` wait. False: it fits into none. */
  send(waiter: Waiter, maxDepth: number): boolean {
    if (maxDepth === 0 || waiter.job?.isMetered !== false || waiter.job.isHeld?.() === true) return false;
    let best: PoolEntry | undefined;
    let minDepth = maxDepth;
    for (const entry of this.#usable(waiter.flow)) {
      const leader = this.#leaders.get(entry);
      const isOpen = leader?.isOpen === true && leader.map === waiter.job.map && entry.verdict === undefined;
      const depth = isOpen ? (entry.executor?.prefetched?.size ?? 0) : Infinity;
      if (depth >= minDepth) continue;
      best = entry;
      minDepth = depth;
    }
    const task = best?.executor && waiter.job.task(best.executor);
    if (task === undefined || best?.executor?.prefetched?.add(task, waiter) !== true) return false;
    waiter.sentTo = best.executor;
    return true;
  }
}

function depthOf({ executor }: PoolEntry): number {
  return executor?.prefetched?.size ?? 0;
}
