import type { Load } from './load.ts';
import type { PoolSlot } from './pool-slot.ts';
import type { Waiter, Waiters } from './waiters.ts';

// Short and steady jobs wait inside their executor, which then need not sleep between them.
//
// An executor is hot while it runs such a job. It takes the next one of its flow without a new decision of the pool, which only steady jobs
// get again with each sample. A job only ever waits behind its own flow and map, and only while nobody else
// waits for an executor. Otherwise all take turns in the pool's line.
//
//   sendAhead   puts a job into a hot executor, behind the running job
//   began       a job has its executor, which is hot from now on
//   cool        the executor is an ordinary one again, and the jobs behind its job are recalled

/** The job of a hot executor. */
interface Leader {
  readonly flow: string;
  readonly map: string | undefined;
  readonly isSteady: boolean;
  /** Whether jobs may be sent behind it. */
  readonly isOpen: boolean;
}

export interface HotOptions {
  readonly load: Load;
  readonly waiters: Waiters;
  /** Whether an executor needs a place to resume, or one must end. */
  readonly isCrowded: () => boolean;
  /** Jobs may need other executors now. */
  readonly changed: () => void;
}

export class HotExecutors {
  readonly #options: HotOptions;
  readonly #runs: Map<PoolSlot, Leader> = new Map();
  /** The hot executors of each flow, those with the normal priority first. */
  readonly #flows: Map<string, PoolSlot[]> = new Map();

  constructor(options: HotOptions) {
    this.#options = options;
  }

  /** Whether anybody waits who has no hot executor to wait for. */
  get isContended(): boolean {
    const { waiters, isCrowded } = this.#options;
    let others = waiters.size;
    if (others > 0) for (const [flow, { size }] of waiters.flows) if (this.#flows.has(flow)) others -= size;
    return others > 0 || isCrowded();
  }

  /** Whether hot executors use all processors, and one of them will take this job. Then the pool has nothing to decide. */
  willTake({ flow }: Waiter): boolean {
    if (!this.#flows.has(flow)) return false;
    let open = 0;
    for (const { isOpen } of this.#runs.values()) if (isOpen) open += 1;
    return open >= this.#options.load.processors && !this.isContended;
  }

  /** Sends a new job ahead, unless it would overtake others. */
  sendAhead(waiter: Waiter): boolean {
    const { flow, pace } = waiter;
    if (pace !== 'short' || this.#options.waiters.flows.has(flow)) return false;
    return !this.isContended && this.#send(waiter, Infinity);
  }

  /** A job that they `willTake` has joined the line. If that was long before, its first job has found no room. */
  joined({ flow }: Waiter): void {
    if ((this.#options.waiters.flows.get(flow)?.size ?? 0) <= this.#runs.size + 1) this.feed();
  }

  /** Sends waiting jobs ahead while there is room, or recalls all if others wait. */
  feed(): void {
    const { waiters } = this.#options;
    if (waiters.size === 0 || this.#runs.size === 0) return;
    if (this.isContended) {
      for (const slot of this.#runs.keys()) if (depthOf(slot) > 0) this.cool(slot);
      return;
    }
    for (const own of waiters.flows.values()) {
      for (const waiter of own) {
        if (!this.#send(waiter, this.#depthFor(waiter, own.size))) break;
        waiters.remove(waiter);
      }
    }
  }

  /** The job of this executor is over, and none was sent behind it. Returns the one that may have it at once. */
  successor(slot: PoolSlot): Waiter | undefined {
    const flow = this.#runs.get(slot)?.flow;
    if (flow === undefined) return undefined;
    const [next] = this.#options.waiters.flows.get(flow) ?? [];
    if (next === undefined || (next.pace === 'long' && !this.#isUnchanged(next))) return undefined;
    return !this.isContended && this.#usable(flow).includes(slot) ? next : undefined;
  }

  /** An executor is free and the line is empty, so no steady job should wait behind another one. */
  spread(): void {
    for (const [slot, { isSteady }] of this.#runs) if (isSteady && depthOf(slot) > 0) this.cool(slot);
  }

  began(slot: PoolSlot, { flow, job, pace, habit, isSent }: Waiter): void {
    const wasHot = this.#runs.has(slot);
    // A job may get its turn during a recall, which must not undo the cooling.
    if (job === undefined || slot.executor?.ahead === undefined || (isSent && !wasHot)) return;
    const isSteady = habit?.isSteady === true;
    if ((pace === 'long' && !isSteady) || job.isHeld?.() === true) return this.cool(slot);
    this.#runs.set(slot, { flow, map: job.map, isSteady, isOpen: pace !== 'untried' && !job.isMetered });
    if (wasHot) return;
    const others = this.#flows.get(flow) ?? [];
    this.#flows.set(flow, slot.isLowered ? [...others, slot] : [slot, ...others]);
  }

  /** The job of this executor is not short this time. */
  stuck(slot: PoolSlot): void {
    if (!this.#runs.has(slot)) return;
    this.cool(slot);
    this.#options.load.stuck(slot);
  }

  cool(slot: PoolSlot): void {
    if (!this.remove(slot)) return;
    slot.executor?.ahead?.recall();
    this.#options.changed();
  }

  /** Returns whether the executor was hot. */
  remove(slot: PoolSlot): boolean {
    const flow = this.#runs.get(slot)?.flow;
    if (flow === undefined) return false;
    this.#runs.delete(slot);
    const others = this.#flows.get(flow)?.filter((other) => other !== slot) ?? [];
    if (others.length > 0) this.#flows.set(flow, others);
    else this.#flows.delete(flow);
    return true;
  }

  /** The executors that get more jobs of the flow: one, and further ones while there are processors. */
  #usable(flow: string): readonly PoolSlot[] {
    const own = this.#flows.get(flow) ?? [];
    const excess = this.#runs.size - Math.round(this.#options.load.processors);
    return excess > 0 ? own.slice(0, Math.max(1, own.length - excess)) : own;
  }

  /** Whether the decision for the long job before this one still holds. Other flows would lose their turns, even those with hot executors. */
  #isUnchanged({ habit }: Waiter): boolean {
    return habit !== undefined && !habit.isSampling && this.#options.waiters.flows.size === 1;
  }

  /** How many may wait in an executor with this one. Of steady jobs, one for each executor stays in the line, since a recall costs more than it saves. */
  #depthFor(waiter: Waiter, inLine: number): number {
    if (waiter.pace === 'short') return Infinity;
    return inLine > this.#runs.size && this.#isUnchanged(waiter) ? (waiter.habit?.depth ?? 0) : 0;
  }

  #send(waiter: Waiter, maxDepth: number): boolean {
    if (maxDepth === 0 || waiter.job?.isMetered !== false || waiter.job.isHeld?.() === true) return false;
    let best: PoolSlot | undefined;
    let least = maxDepth;
    for (const slot of this.#usable(waiter.flow)) {
      const leader = this.#runs.get(slot);
      const isOpen = leader?.isOpen === true && leader.map === waiter.job.map && slot.verdict === undefined;
      const depth = isOpen ? (slot.executor?.ahead?.size ?? 0) : Infinity;
      if (depth >= least) continue;
      best = slot;
      least = depth;
    }
    const task = best?.executor && waiter.job.task(best.executor);
    if (task === undefined || best?.executor?.ahead?.add(task, waiter) !== true) return false;
    waiter.sentTo = best.executor;
    return true;
  }
}

function depthOf({ executor }: PoolSlot): number {
  return executor?.ahead?.size ?? 0;
}
