import type { Clock } from '@muster/rexi';
import type { Fit } from '../wire/messages.ts';
import type { PoolSlot } from './pool-slot.ts';
import { RunTimes } from './run-times.ts';
import type { ExecutorRequest } from './slots.ts';
import type { Waiter, Waiters } from './waiters.ts';

// Short jobs wait for a few executors instead of starting one each.
//
// A flow is the short jobs of one client, lane, priority and map. An executor is hot while it runs a job of a flow. A job only ever waits
// behind its own flow, and only while nobody else waits for an executor. Otherwise all take turns in the pool's line.
//
//   classify    gives a request its flow
//   holdsBack   says that it should take no further executor
//   sendAhead   puts it into a hot executor, behind the running job
//   began       a job has its executor, which is hot from now on
//   cool        the executor is an ordinary one again, and the jobs behind its job are recalled
//   #look       cools executors whose job is stuck

/** Time between two looks at the hot executors, in ms. */
const lookMs = 4;

/** A job is stuck if so many looks in a row find it asleep, if it has computed so many seconds, or at the latest after so many looks. */
const stuckAfter = { sleeps: 2, cpu: 0.015, looks: 64 };

/** The job of a hot executor. */
interface Run {
  readonly flow: string;
  /** Whether jobs may be sent behind it. */
  readonly leads: boolean;
  looks: number;
  sleeps: number;
  /** The processor time of the executor when this job was first measured. */
  cpu: number | undefined;
}

export interface HotOptions {
  readonly clock: Clock;
  readonly processors: number;
  readonly waiters: Waiters;
  /** Whether an executor needs a place to resume, or one must end. */
  readonly isCrowded: () => boolean;
  /** Jobs may need other executors now. */
  readonly changed: () => void;
}

export class HotExecutors {
  readonly #options: HotOptions;
  readonly #times: RunTimes = new RunTimes();
  readonly #runs: Map<PoolSlot, Run> = new Map();
  /** The hot executors of each flow, those with the normal priority first. */
  readonly #flows: Map<string, PoolSlot[]> = new Map();
  #isOn = false;
  #isLooking = false;

  constructor(options: HotOptions) {
    this.#options = options;
  }

  /** Another version of the jobs module was loaded, in this executor. */
  reset({ executor }: PoolSlot): void {
    this.#isOn = executor?.ahead !== undefined;
    this.#times.clear();
  }

  /** Whether anybody waits who has no hot executor to wait for. */
  get isContended(): boolean {
    const { waiters, isCrowded } = this.#options;
    let others = waiters.size;
    if (others > 0) for (const [flow, { size }] of waiters.flows) if (this.#flows.has(flow)) others -= size;
    return others > 0 || isCrowded();
  }

  /** The waiting requests that justify a new process. */
  get unserved(): ExecutorRequest[] {
    const { waiters, processors } = this.#options;
    const all = [...waiters.all].filter(({ flow }) => flow === undefined);
    for (const [flow, own] of waiters.flows) if (!this.#flows.has(flow)) all.push(...[...own].slice(0, processors));
    return all.map(({ wish }) => wish);
  }

  /** How many of the usual spares are needed. A hot executor is as good as one, unless jobs wait while a processor has none. */
  sparesOf(make: string, usual: number): number {
    const { waiters, processors } = this.#options;
    const own = [...this.#runs].filter(([slot]) => slot.make === make);
    const waiting = own.reduce(
      (sum, [slot, { flow }]) => sum + depthOf(slot) + (waiters.flows.get(flow)?.size ?? 0),
      0,
    );
    return Math.max(0, usual - own.length, Math.min(waiting, processors - this.#runs.size));
  }

  classify(waiter: Waiter): void {
    const { job, wish } = waiter;
    const mayBeShort = this.#isOn && job !== undefined && this.#times.paceOf(job.name) !== 'long';
    waiter.flow = mayBeShort
      ? `${job.incarnation} ${job.priority} ${job.map ?? ''} ${wish.make} ${job.lane}`
      : undefined;
  }

  /** Whether the job should wait for the executors of its flow, even if another one is free. */
  holdsBack(waiter: Waiter): boolean {
    if (this.#runs.size < this.#options.processors || !this.#flows.has(waiter.flow ?? '')) return false;
    return this.#isShort(waiter) && waiter.job?.isHeld?.() !== true && !this.isContended;
  }

  /** Sends a new job ahead, unless it would overtake others. */
  sendAhead(waiter: Waiter): boolean {
    const { flow } = waiter;
    return (
      flow !== undefined && !this.#options.waiters.flows.has(flow) && !this.isContended && this.#send(waiter, flow)
    );
  }

  /** Sends waiting jobs ahead while there is room, or recalls all if others wait. */
  feed(): void {
    const { waiters } = this.#options;
    if (waiters.size === 0 || this.#runs.size === 0) return;
    if (this.isContended) {
      for (const slot of this.#runs.keys()) if (depthOf(slot) > 0) this.cool(slot);
      return;
    }
    for (const [flow, own] of waiters.flows) {
      for (const waiter of own) {
        if (!this.#send(waiter, flow)) break;
        waiters.remove(waiter);
      }
    }
  }

  /** The job of this executor is over, and none was sent behind it. Returns the one that may have it at once. */
  successor(slot: PoolSlot): Waiter | undefined {
    const flow = this.#runs.get(slot)?.flow ?? '';
    const [next] = this.#options.waiters.flows.get(flow) ?? [];
    return next !== undefined && !this.isContended && this.#usable(flow).includes(slot) ? next : undefined;
  }

  began(slot: PoolSlot, waiter: Waiter): void {
    const { flow, job, isSent } = waiter;
    slot.job = job?.name;
    const wasHot = this.#runs.has(slot);
    // A job may get its turn during a recall, which must not undo the cooling.
    if (flow === undefined || job === undefined || slot.executor?.ahead === undefined || (isSent && !wasHot)) return;
    const pace = this.#times.paceOf(job.name);
    if (pace === 'long' || job.isHeld?.() === true) return this.cool(slot);
    this.#runs.set(slot, { flow, leads: pace === 'short' && !job.isMetered, looks: 0, sleeps: 0, cpu: undefined });
    if (wasHot) return;
    const others = this.#flows.get(flow) ?? [];
    this.#flows.set(flow, slot.isLowered ? [...others, slot] : [slot, ...others]);
    this.#lookLater();
  }

  timed({ job }: PoolSlot, { took, waited }: Fit): void {
    if (job !== undefined && took !== undefined && this.#times.ran(job, took, waited === true)) this.#turnedLong(job);
  }

  /** The job of this executor is not short this time. */
  stuck(slot: PoolSlot): void {
    if (!this.#runs.has(slot)) return;
    this.cool(slot);
    if (slot.job !== undefined && this.#times.stuck(slot.job)) this.#turnedLong(slot.job);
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

  #isShort({ job }: Waiter): boolean {
    return job !== undefined && this.#times.paceOf(job.name) === 'short';
  }

  /** The executors that get more jobs of the flow: one, and further ones while there are processors. */
  #usable(flow: string): readonly PoolSlot[] {
    const own = this.#flows.get(flow) ?? [];
    const excess = this.#runs.size - this.#options.processors;
    return excess > 0 ? own.slice(0, Math.max(1, own.length - excess)) : own;
  }

  #send(waiter: Waiter, flow: string): boolean {
    if (waiter.job?.isMetered !== false || waiter.job.isHeld?.() === true || !this.#isShort(waiter)) return false;
    let best: PoolSlot | undefined;
    for (const slot of this.#usable(flow)) {
      const isOpen = this.#runs.get(slot)?.leads === true && slot.verdict === undefined;
      if (isOpen && (best === undefined || depthOf(slot) < depthOf(best))) best = slot;
    }
    const task = best?.executor && waiter.job.task(best.executor);
    if (task === undefined || best?.executor?.ahead?.add(task, waiter) !== true) return false;
    waiter.sentTo = best.executor;
    return true;
  }

  #turnedLong(name: string): void {
    const { waiters, changed } = this.#options;
    for (const waiter of waiters.all) if (waiter.job?.name === name) waiters.leaveFlow(waiter);
    changed();
  }

  #lookLater(): void {
    if (this.#isLooking || this.#runs.size === 0) return;
    this.#isLooking = true;
    this.#options.clock.after(lookMs, () => this.#look());
  }

  #look(): void {
    this.#isLooking = false;
    for (const [slot, run] of this.#runs) {
      // An executor also sleeps when its job is over. So the agent reads its sockets before it believes this.
      if (seemsStuck(slot, run)) this.#options.clock.soon(() => this.#runs.get(slot) === run && this.stuck(slot));
    }
    this.#lookLater();
  }
}

function depthOf({ executor }: PoolSlot): number {
  return executor?.ahead?.size ?? 0;
}

/** Takes one look. A job that waits for a processor is not stuck, since more processes would not help. */
function seemsStuck({ executor }: PoolSlot, run: Run): boolean {
  run.looks += 1;
  if (run.looks === 1) return false;
  const usage = executor?.usage();
  if (usage === undefined || run.looks >= stuckAfter.looks) return true;
  const cpu = usage.mainCpu ?? usage.cpu;
  run.cpu ??= cpu;
  run.sleeps = usage.isRunnable === true ? 0 : run.sleeps + 1;
  return run.sleeps >= stuckAfter.sleeps || cpu - run.cpu >= stuckAfter.cpu;
}
