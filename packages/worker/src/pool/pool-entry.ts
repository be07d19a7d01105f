// The pool's record of an executor (`PoolEntry`), and the interfaces through which the pool starts executors, controls
// them and hears their events.

import type { Executor, Isolation, JobEntry, SpawnLimits, ExecutorProcess } from '../contract/executor.ts';
import type { Breach } from '../contract/limits.ts';
import type { ProcessorTimes } from '../reaper/processes.ts';
import type { Entry } from './entries.ts';
import type { PrefetchedTasks } from './prefetched-tasks.ts';
import type { Waiter } from './waiters.ts';
import type { ReuseReport, Verdict } from '../wire/messages.ts';
import type { ExecutorState, Timer } from '@muster/rexi';
import { tasksOf } from './entries.ts';

/** An executor of the pool. */
export interface PooledExecutor extends Executor {
  /** Whether it has run a task since it was acquired. */
  readonly used: boolean;
  /** Number of aborted tasks that are still running. */
  readonly aborted: number;
  /** Whether it has tasks, and all of them were aborted. */
  readonly leaving: boolean;
  /** The jobs that wait inside it. Undefined: it does not prefetch. */
  readonly prefetched?: Pick<PrefetchedTasks<Waiter>, 'size' | 'add' | 'recall'> | undefined;
  /** Whether a large value is on its way to it or from it. It may sleep meanwhile, although its job does not. */
  readonly isTransferring?: boolean;
  /** Whether its end would drop timers or requests that successful jobs have left. */
  readonly hasUnfinished?: boolean;
  /** How long it should stay without a job, for its values of `ctx.local`. */
  readonly warmMs?: number;
  lend(isolation: Isolation): void;
  /** Like `kill`, but if it is idle, it first gets `ms` for its exit hooks. Absent: it has none. */
  retire?(why: string, ms: number): Promise<void>;
  /** Like `kill`, but its only job fails with `limit`. Absent: it has no process. */
  killFor?(breach: Breach): Promise<void>;
  /** Undefined: the system does not tell. */
  times?(): ProcessorTimes | undefined;
  /** Lowers its priority for good. Undefined: all executors keep theirs. */
  readonly lower?: (() => void) | undefined;
  /** Asks it to report its metrics from now on. Absent: it has none. */
  count?(): void;
}

/** Receives the events of an executor. */
export interface ExecutorListener {
  /** `unkept`: why the module's files could not be copied, if that was requested. */
  loaded(jobs: readonly JobEntry[], unkept?: string): void;
  broken(message: string, stack: string): void;
  /** The executor reports whether it can be reused. `next`: the prefetched job that begins with this report. */
  fit(verdict: Verdict, why: string, next?: Waiter): void;
  /** How long its job took. This comes before `fit`. */
  timed(fit: ReuseReport): void;
  /** No job should wait for this executor now: its job `asks` the agent for something, or the agent has `interrupted` it. */
  delayed(why: 'asks' | 'interrupted'): void;
  /** These jobs were prefetched, and will never begin there. */
  returned(waiters: readonly Waiter[]): void;
  /** These jobs were prefetched. The executor is gone, and its output does not tell whether they have run. */
  lost(waiters: readonly Waiter[], cause: string): void;
  /** Reports the growth of the metrics of its jobs' stores, logs and streams. User code may have forged this. */
  counted?(growth: string): void;
  /** The executor accepts no more tasks, because it was killed or died. Called once. */
  ending(cause: string, killed: boolean): void;
  /** The process and its descendants have ended, and its jobs were informed. */
  gone(cause: string): void;
}

/** Starts executors: processes in production, scripts in tests. */
export interface ExecutorSource<E extends PooledExecutor = PooledExecutor> {
  /** Starts a process that has loaded no jobs yet. @throws the system's error if that fails. */
  launch(listener: ExecutorListener, spawnLimits: SpawnLimits): Promise<E>;
  /**
   * Lets the executor load the jobs module: the current version, or that of the executor which was last passed to
   * `follow`. The reaper watches the process before any user code runs.
   */
  load(executor: E, anew: boolean): Promise<void>;
  /** From now on, executors load the same version of the jobs module as this one. */
  follow(executor: E): void;
  /** True once, after another build of Muster was installed over the one that executors have started from. */
  wasReplaced?(): boolean;
  /** Whether the agent has stood still for a lease since that time, which ends its executors. */
  hasLapsed?(since: number): boolean;
  /** Whether processes started by its jobs may still run. */
  hasDescendants(executor: E): boolean;
  /** Removes the files of an ended executor. */
  clear(executor: E): Promise<void>;
  /** Ends the reaper and everything it watches. */
  close(): Promise<void>;
}

/** The pool's record of one executor, from before its process starts until it is gone. */
export class PoolEntry implements Entry {
  state: Entry['state'] = { is: 'starting' };
  acceptsJobs = true;
  isReplaced = false;
  isBuiltin = false;
  /** It will be replaced as soon as fewer other executors are being replaced. */
  awaitsReplacement = false;
  hasRunJobs = false;
  /** It has leaked work, so it gets a short exit timeout. */
  isUnclean = false;
  /** The clients whose jobs may have left something that stays. */
  readonly clients: Set<string> = new Set();
  isLowered = false;
  /** Runs while it `isTakingTurn`. */
  turn: Timer | undefined;
  /** Whether it computed when `Priorities` last polled it. */
  wasComputing = false;
  /** The name of the exclusive job that it was last lent to. */
  job: string | undefined;
  warmFor: string | undefined;
  /** Callbacks of tasks that can continue in another executor. */
  readonly moves: Set<() => void> = new Set();
  verdict: Verdict | undefined;
  /** The reason for `verdict`. */
  why = '';
  /** Callbacks for when nothing of its last job is left. */
  awaited: (() => void)[] | undefined;
  idleSince = 0;
  /** When it must be idle after its latest job. Undefined: no timer watches that. */
  settlesBy: number | undefined;
  suspended = 0;
  /** Callbacks of idle users, which give the executor back on request. */
  readonly offers: Set<() => void> = new Set();
  willOffer: Entry['willOffer'];
  /** The callbacks in `offers` were called. */
  returning = false;
  executor: PooledExecutor | undefined;
  /** When its process was started. Only valid while it has one. */
  since = 0;
  readonly spawnKey: string;
  /** It loads the current version of the jobs module. */
  readonly anew: boolean;

  constructor(spawnKey: string, anew: boolean = false) {
    this.spawnKey = spawnKey;
    this.anew = anew;
  }

  /** Whether all of its users are idle, and would give it back. */
  get rests(): boolean {
    return this.state.is === 'shared' && this.offers.size > 0 && this.offers.size >= this.state.tasks;
  }

  get offered(): boolean {
    // Ending one that does not count would free no capacity.
    return !this.isBuiltin && this.rests;
  }

  get isTakingTurn(): boolean {
    return this.turn !== undefined;
  }

  get aborted(): number {
    return this.executor?.aborted ?? 0;
  }

  get leaving(): boolean {
    return this.executor?.leaving ?? false;
  }
}

/** Whether it has loaded the jobs and can run some. */
export function isUp({ state }: PoolEntry): boolean {
  return state.is !== 'starting' && state.is !== 'ending';
}

/** Whether it has run jobs, and is free or about to be. */
export function isUsedSpare({ state, hasRunJobs }: PoolEntry): boolean {
  return hasRunJobs && (state.is === 'spare' || state.is === 'settling');
}

/** The entry's process, as reports show it. Undefined: it does not exist yet. */
export function processOf(entry: PoolEntry): ExecutorProcess | undefined {
  const { executor, since } = entry;
  return (
    executor && { executor, since, state: stateOf(entry), jobs: entry.state.is === 'exclusive' ? 1 : tasksOf(entry) }
  );
}

export function stateOf(entry: PoolEntry): ExecutorState {
  switch (entry.state.is) {
    case 'starting':
    case 'ending':
      return entry.state.is;
    case 'spare':
      return 'free';
    case 'shared':
      return entry.state.tasks > 0 ? 'busy' : 'idle';
    case 'exclusive':
    case 'settling':
      return 'busy';
  }
}
