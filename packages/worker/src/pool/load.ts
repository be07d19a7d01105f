import type { Clock, Timer } from '@muster/rexi';
import type { ReuseReport } from '../wire/messages.ts';
import { Habit } from './habit.ts';
import type { Neighbours } from './neighbours.ts';
import type { PoolSlot } from './pool-slot.ts';
import { Run } from './run.ts';
import type { ExecutorRequest } from './slots.ts';
import { tuning } from './tuning.ts';
import type { Waiter, Waiters } from './waiters.ts';

// The rule of growth: a job waits while the running ones need all processors, unless its flow needs next to none.
//
// A flow is the jobs of one client, lane, priority and name. Short jobs of all names are one flow. `Run` says what a job needs: nothing
// while it sleeps or waits for its children, and nothing once it has computed for long. So jobs that wait for each other all get to run.

/** No process is worth starting for less than this part of a processor. */
const slack = 0.3;

/** Time between two looks in ms: at most while jobs wait, and while none does. */
const pauseMs = { pressed: 100, calm: 250 };

const { lookMs, reportMs } = tuning;

export interface LoadOptions {
  readonly clock: Clock;
  readonly processors: number;
  readonly neighbours?: Neighbours | undefined;
  /** So many functions run at once for each processor, however little they need. Default: no limit. */
  readonly maxWaitingPerProcessor?: number | undefined;
  readonly waiters: Waiters;
  readonly warn: (line: string) => void;
  /** Waiting jobs may get executors now, or spares are missing. */
  readonly changed: () => void;
  /** No job should wait inside this executor. */
  readonly stuck: (slot: PoolSlot) => void;
  /** It is time to tell the waiting jobs' callers why they hear nothing. */
  readonly report: () => void;
}

/** What running jobs use. */
interface Use {
  processors: number;
  /** Functions that count towards `maxWaitingPerProcessor`. */
  functions: number;
}

export class Load {
  /** The processors that this node may use now. */
  processors: number;
  readonly #options: LoadOptions;
  readonly #maxFunctions: number;
  readonly #habits: Map<string, Habit> = new Map();
  readonly #runs: Map<PoolSlot, Run> = new Map();
  #next: { readonly at: number; readonly timer: Timer } | undefined;
  /** Whether jobs have waited since the last look. */
  #isPressed = false;
  #sendsAhead = false;
  #hasHinted = false;
  #reportedAt = -Infinity;

  constructor(options: LoadOptions) {
    const { processors, neighbours, maxWaitingPerProcessor = Infinity } = (this.#options = options);
    this.processors = neighbours?.share ?? processors;
    this.#maxFunctions = maxWaitingPerProcessor * processors;
  }

  get runs(): Iterable<Run> {
    return this.#runs.values();
  }

  /** Another version of the jobs module was loaded, in this executor. */
  reset({ executor }: PoolSlot): void {
    this.#sendsAhead = executor?.ahead !== undefined;
    this.#habits.clear();
  }

  stop(): void {
    this.#next?.timer.cancel();
  }

  /** Gives a request its flow. */
  classify(waiter: Waiter): void {
    const { name, incarnation, priority, make } = waiter.wish;
    if (name === undefined) return;
    const { job } = waiter;
    const habit = this.#sendsAhead && job !== undefined ? this.#habitOf(name) : undefined;
    const pace = habit?.pace ?? 'long';
    waiter.pace = pace;
    waiter.habit = pace === 'long' ? habit : undefined;
    waiter.flow = `${incarnation} ${priority} ${make} ${job?.lane} ${pace === 'long' ? name : ''}`;
  }

  /** Whether the request should wait, even if an executor is free. A stream that is not finite takes any, since its reader may need it beside the others. */
  holdsBack(waiter: Waiter): boolean {
    const endsByItself = waiter.job !== undefined || waiter.wish.isFinite === true;
    return endsByItself && this.#runs.size > 0 && this.#delays(waiter, this.#use(), this.#use(waiter.flow));
  }

  /** Whether a waiting request justifies a new process. */
  get isUnserved(): boolean {
    const all = this.#use();
    for (const [flow, [first]] of this.#options.waiters.flows)
      if (!this.#delays(first as Waiter, all, this.#use(flow))) return true;
    return false;
  }

  /** The waiting requests that justify a new process. */
  get unserved(): ExecutorRequest[] {
    const all = this.#use();
    const wishes: ExecutorRequest[] = [];
    for (const [flow, waiters] of this.#options.waiters.flows) {
      const own = this.#use(flow);
      for (const waiter of waiters) {
        if (this.#delays(waiter, all, own)) break;
        const { wish, job } = waiter;
        wishes.push(wish);
        if (wish.name === undefined) continue;
        for (const use of [all, own]) add(use, this.#habitOf(wish.name).share, job !== undefined);
      }
    }
    return wishes;
  }

  /** The waiting requests for which no process starts, because the processors are taken. */
  get delayed(): ExecutorRequest[] {
    if (this.#use().functions >= this.#maxFunctions) return [];
    const unserved = new Set(this.unserved);
    return this.#options.waiters.wishes.filter((request) => !unserved.has(request));
  }

  /** Number of further executors for the jobs that wait inside others, beyond those for the line. */
  get lacking(): number {
    const sentAhead = this.#sentAhead;
    if (sentAhead === 0) return 0;
    const room = Math.ceil(this.processors - slack - this.#use().processors);
    return Math.max(0, Math.min(sentAhead, room - this.unserved.length));
  }

  /** A job has begun to wait. */
  pressed(): void {
    if (!this.#isPressed) this.#lookIn(lookMs.min);
    this.#isPressed = true;
  }

  began(slot: PoolSlot, waiter: Waiter): void {
    const { clock, neighbours } = this.#options;
    const { name } = waiter.wish;
    if (name === undefined) return;
    const now = clock.now();
    const run = new Run(slot, waiter, this.#habitOf(name), now);
    this.#runs.set(slot, run);
    neighbours?.announce(this.#use().processors, now);
    this.#lookIn(this.#isPressed ? run.lookAt - now : pauseMs.calm, now);
  }

  timed(slot: PoolSlot, fit: ReuseReport): void {
    const run = this.#runs.get(slot);
    if (run === undefined) return;
    const { pace } = run.habit;
    if (run.timed(fit, this.#options.clock.now()) && this.#options.waiters.size > 0) this.#options.changed();
    if (run.habit.pace !== pace) this.#reclassify(run);
  }

  /** The job of this executor has held others up. */
  stuck(slot: PoolSlot): void {
    const run = this.#runs.get(slot);
    if (run === undefined) return;
    const { pace } = run.habit;
    run.habit.stuck();
    if (run.habit.pace !== pace) this.#reclassify(run);
  }

  ended(slot: PoolSlot): void {
    this.#runs.delete(slot);
  }

  #delays({ wish, job }: Waiter, all: Use, own: Use): boolean {
    if (wish.name === undefined) return false;
    if (own.processors >= slack && all.processors >= this.processors - slack) return true;
    if (job === undefined || own.functions === 0 || all.functions < this.#maxFunctions) return false;
    this.#hint(wish.name);
    return true;
  }

  /** Of one flow, or of all. */
  #use(flow?: string): Use {
    const use = { processors: 0, functions: 0 };
    for (const run of this.#runs.values())
      if (flow === undefined || run.waiter.flow === flow) add(use, run.need, run.endsAlone && !run.isOverdue);
    return use;
  }

  get #sentAhead(): number {
    let count = 0;
    for (const { executor } of this.#runs.keys()) count += executor?.ahead?.size ?? 0;
    return count;
  }

  #hint(name: string): void {
    if (this.#hasHinted || this.#habitOf(name).share >= slack) return;
    this.#hasHinted = true;
    this.#options.warn(
      `Calls of "${name}" queue for a process, although they mostly wait: ${this.#maxFunctions} run at once. ` +
        `Declare it as job({ isolation: 'shared', run }), so that many share a process, or set executors.`,
    );
  }

  #habitOf(name: string): Habit {
    let habit = this.#habits.get(name);
    if (habit === undefined) this.#habits.set(name, (habit = new Habit()));
    return habit;
  }

  /** The pace of this run's name has changed, and with it the flow. */
  #reclassify({ waiter: { wish } }: Run): void {
    const { waiters, changed } = this.#options;
    for (const { waiter } of this.#runs.values()) if (waiter.wish.name === wish.name) this.classify(waiter);
    waiters.reflow((waiter) => waiter.wish.name === wish.name && this.classify(waiter));
    changed();
  }

  #lookIn(ms: number, now: number = this.#options.clock.now()): void {
    const { clock } = this.#options;
    if (this.#runs.size === 0 || (this.#next !== undefined && this.#next.at <= now + ms)) return;
    this.stop();
    // The agent reads its sockets first, since jobs may have ended.
    this.#next = { at: now + ms, timer: clock.after(ms, () => clock.soon(() => this.#look())) };
  }

  #look(): void {
    const { clock, neighbours, waiters, changed, stuck } = this.#options;
    this.#next = undefined;
    const now = clock.now();
    const runs = [...this.#runs.values()];
    this.#isPressed = waiters.size > 0 || this.#sentAhead > 0;
    const room = this.processors - this.#use().processors;
    const aged = runs.filter((run) => run.age(now));
    if (this.#isPressed) {
      for (const run of runs) if (run.lookAt <= now) this.#lookAt(run, runs, now);
      for (const { slot, isStuck } of runs) if (isStuck) stuck(slot);
      this.processors = neighbours?.claim(this.#use().processors, now) ?? this.processors;
      this.#lookIn(Math.max(lookMs.min, Math.min(pauseMs.pressed, ...runs.map(({ lookAt }) => lookAt - now))), now);
    } else if (runs.some(({ isBrief }) => isBrief)) this.#lookIn(pauseMs.calm, now);
    this.#reportIfDue(now);
    // Memory may have become free too.
    if (aged.length > 0 || this.processors - this.#use().processors > room || this.isUnserved) changed();
  }

  /** Jobs that have only just begun to wait need no report. */
  #reportIfDue(now: number): void {
    const { waiters, report } = this.#options;
    const [oldest] = waiters.all;
    if (oldest === undefined) return;
    const leftMs = Math.max(this.#reportedAt, oldest.since) + reportMs - now;
    this.#lookIn(leftMs > 0 ? Math.max(lookMs.min, leftMs) : reportMs, now);
    if (leftMs > 0) return;
    this.#reportedAt = now;
    report();
  }

  #lookAt(run: Run, runs: readonly Run[], now: number): void {
    const long = runs.filter(({ habit, isLong }) => isLong && habit === run.habit);
    run.look(now, { isStalled: long.some(({ isStalled }) => isStalled), isUsual: long.length < this.processors });
  }
}

function add(use: Use, processors: number, isFunction: boolean): void {
  use.processors += processors;
  if (isFunction) use.functions += 1;
}
