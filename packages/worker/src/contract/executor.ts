/**
 * The interface between the agent, which owns links, leases and kills but runs no user code, and the executors that run
 * jobs: a pool of child processes in production, scripted executors in tests and simulation.
 */

import type { TreeUsage } from '../reaper/processes.ts';
import type { ExecutorState, HoldFacts, Trace } from '@muster/rexi';
import type { ActorOrder } from './actor-order.ts';
import type { ActorRules } from './actor-table.ts';
import type { Breach, JobLimits } from './limits.ts';
import type { Isolation } from './isolation.ts';
import type { Traced } from '../wire/messages.ts';
import type { Notice } from '../wire/notice.ts';
import type { Report } from '../wire/report.ts';
import type { ExclusiveRefs } from './exclusive-refs.ts';

// A job between the agent and an executor:
//
//   JobEntry         describes a job that the jobs module has declared
//   Executors        provides an `Executor`
//   Executor         runs a `Task`, aborts it, or is killed
//   ExecutorEvents   reports back; dispatch.ts derives the events from the messages in wire/

export type { Isolation } from './isolation.ts';

/** The actor kind and the message that a job stands for. */
export interface ActorRole {
  readonly kind: string;
  /** Whether it may run at the same time as other messages. */
  readonly concurrent: boolean;
  readonly rules: ActorRules;
  /** A request about the actor instead of a message to it. */
  readonly order?: ActorOrder | undefined;
}

/** A registered job as the node knows it. The first executor that has loaded the module sends this. */
export interface JobEntry {
  readonly name: string;
  /** True: a generator that yields rows. False: a function that returns one value. */
  readonly stream: boolean;
  readonly isolation: Isolation;
  readonly lane: string;
  /** Declared by the job. Its lane and its node can have stricter ones. Absent: none. */
  readonly limits?: JobLimits | undefined;
  /** Absent: an ordinary job. */
  readonly actor?: ActorRole | undefined;
  /** Declared: it may run more than once for one request. Default: no. */
  readonly idempotent?: boolean | undefined;
  /** Declared: it can resume after any of its rows. Default: no. */
  readonly resumable?: boolean | undefined;
  /** Declared: it handles the key range that it gets. Default: only its whole shard. */
  readonly ranged?: boolean | undefined;
  /** Declared: it changes its shard. Default: no. */
  readonly writes?: boolean | 'commutative' | undefined;
  /**
   * An exclusive stream that ends by itself while it is read, so it waits for processors and memory as a function does. Only its jobs
   * without a part may request others. Default: no.
   */
  readonly isFinite?: boolean | undefined;
  /** A generator that declares no isolation. It shares only within its request while the node has room. Default: no. */
  readonly spreads?: boolean | undefined;
  /** A function that is declared `exclusive`. It runs alone even if its clients are slow. Default: no. */
  readonly neverShares?: boolean | undefined;
}

/** Limits that can only be set at the start of an executor. Absent: no limit. */
export interface SpawnLimits {
  /** Size of V8's heap in bytes. */
  readonly heap?: number;
  /** Maximum number of open files. */
  readonly files?: number;
}

/** The resource usage of an executor and its known descendants. */
export interface Usage extends TreeUsage {
  /** Whether the kernel has killed one of the processes because of the running job's memory limit. Default: no. */
  readonly starved?: boolean;
}

/** Why an executor has ended: it was `killed`, it has `died`, or its only job exceeded a limit. */
export type Fault = 'killed' | 'died' | Breach;

/** One run of a job. */
export interface Task {
  /** Unique within the agent. */
  readonly id: number;
  readonly job: string;
  /** The reference as text. */
  readonly ref: string;
  /** Packed arguments. */
  readonly args: Uint8Array;
  /** The packed shard. Empty: none. */
  readonly shard: Uint8Array;
  /** Time until the job's deadline in ms. Absent: none. */
  readonly timeLeft?: number | undefined;
  /** Whether `timeLeft` starts only when the task runs. Absent: it also passes while the task waits in its executor. */
  readonly timedFromRun?: boolean | undefined;
  /**
   * A packed value above this size in bytes stays in the store, and the job returns a reference to it. Absent: no
   * limit.
   */
  readonly inlineUpTo?: number | undefined;
  /** The trace with a span for this job. Absent: none. */
  readonly trace?: Trace | undefined;
  readonly traced?: Traced | undefined;
  /** The task of the actor that gets this message. Absent: none. */
  readonly actor?: number | undefined;
  /** It descends from a queued job. Absent: no. */
  readonly ofQueue?: boolean | undefined;
  /** Its request has several shards. Absent: no. */
  readonly overShards?: boolean | undefined;
  /** Its caller has the capability `attachments`. Absent: no. */
  readonly attaches?: boolean | undefined;
  /** Memory limit in bytes for the kernel, if the job has its own executor. Absent: none. */
  readonly memory?: number | undefined;
}

/** Total rows and bytes of a stream since its start. */
export interface Totals {
  readonly rows: number;
  readonly bytes: number;
}

/** The end of a job without a value. */
export interface Failure {
  /** `job_failed`, `invalid_args`, `not_serializable`, … */
  readonly code:
    | 'job_failed'
    | 'invalid_args'
    | 'not_serializable'
    | 'unknown_job'
    | 'limit'
    /** The node has no capacity to store the value. */
    | 'overloaded'
    | 'protocol_error'
    /** The actor crashed while it handled this message, or a leftover that the job waited for did. */
    | 'executor_lost';
  readonly detail: string;
  readonly message: string;
  /** The packed error that the job threw. Otherwise empty. */
  readonly error: Uint8Array;
}

/** The events of an executor. Those of one task arrive in order, and none after its end. */
export interface ExecutorEvents {
  /** The job exists and its arguments are valid. A function runs now; a stream waits for its start. */
  taken(task: number): void;
  rows(task: number, count: number, batch: Uint8Array): void;
  /**
   * The stream has stopped for lack of credit. It had received these acknowledged totals, and resumes with newer ones.
   */
  parked(task: number, seen: Totals): void;
  /** `keys` are the object references in the value. Their ownership moves with them. */
  reply(task: number, value: Uint8Array, keys: readonly string[]): void;
  last(task: number, value: Uint8Array, keys: readonly string[]): void;
  /** Like `reply`, for a job whose late work continues until `stopped`. Actors and their messages have no such work. */
  answered?(task: number, value: Uint8Array, keys: readonly string[]): void;
  /** The object references in the rows that were just sent. */
  rowKeys(task: number, keys: readonly string[]): void;
  failed(task: number, failure: Failure): void;
  /** The job ended after an abort, without a result, or after `answered`. */
  stopped(task: number): void;
  /**
   * Must be confirmed with `noted(task, …)`. Until then, at most one more arrives, directly before the end of the task.
   */
  notice(task: number, notice: Notice): void;
  /** The task was aborted and has not ended, but its executor's event loop is not blocked. Optional. */
  aborting?(task: number): void;
  /** The task has ended, but the event that says how is delayed. Optional. */
  returned?(): void;
  /** A failure that the end of the task will not show. Optional. */
  report?(task: number, report: Report & Failure): void;
  /** The task has printed this number of additional lines. */
  printed(task: number, lines: number): void;
  /** A store operation of a job (see agent-connector.ts). Must be answered with `answer(request, …)`. */
  request(task: number, request: number, operation: string, payload: Uint8Array): void;
  /**
   * The process and its descendants have ended, and the task with them. The last event, only sent if the task had not
   * ended.
   */
  exited(cause: string, fault: Fault): void;
}

/** Runs the tasks of an agent: a child process, the agent's own process, or a script in tests. */
export interface Executor {
  readonly id: number;
  readonly exclusiveRefs?: ExclusiveRefs;
  /** The release that it has loaded. Absent: unknown. */
  readonly jobsRelease?: string | undefined;
  readonly pid: number | undefined;
  /** Its own directory, in that of its node. Absent: it has none. */
  readonly scratch?: string;
  readonly isolation: Isolation;
  /** It was killed or has died, and accepts no tasks. A task that is started now is lost. */
  readonly ending: boolean;
  /**
   * A counter that grows while its jobs take steps, even if its event loop is too busy to read an abort. Absent:
   * unknown.
   */
  readonly steps?: number;
  /** How long its latest job took by the executor's clock, in ms. Known at the earliest when it is found clean. */
  readonly took?: number | undefined;
  /** Like `steps`, but only for jobs that were not aborted. */
  readonly progress?: number;
  /** The reference of its latest task. Absent: it does not know. */
  readonly lastRef?: string;
  run(task: Task, events: ExecutorEvents): void;
  /**
   * Starts a stream. At most `window` may be unacknowledged, except for a single larger row. A second call enlarges the
   * window from the next credit on.
   */
  start(task: number, window: Totals): void;
  /** The totals that were acknowledged since the start. */
  credit(task: number, acked: Totals): void;
  /** Aborts the job's signal and calls `return()` on its generator. The agent kills jobs that do not end. */
  abort(task: number, reason: string): void;
  /** Whether it has a tracer, hooks or listeners that a kill would cut off. */
  readonly awaitsExit?: boolean;
  /** It may be killed soon, so it exports its spans. With `hooksMs`, it also runs its exit hooks, if it has any, and ends after its jobs. */
  flush?(hooksMs?: number): void;
  /** A drain is about to kill the job. Its stages give their rows back. */
  drained?(task: number): void;
  answer(request: number, ok: boolean, payload: Uint8Array): void;
  /** Confirms a notice. Not `taken`: it did not fit, and it must be sent again. */
  noted(task: number, taken: boolean): void;
  /** Pauses reading its rows, as backpressure of the agent. */
  pause(): void;
  resume(): void;
  /**
   * Kills the whole process group. Resolves when it and its descendants have ended. May be called twice. The agent,
   * which runs inline jobs, abandons `task` instead. An executor that has already moved on from `task` is not killed.
   */
  kill(why: string, task?: number): Promise<void>;
  /** Its current resource usage. Undefined: unknown. */
  usage(): Usage | undefined;
}

/** A request for an executor, for one task. */
export type ExecutorRequest = FunctionRequest | GeneratorRequest | SharedRequest | ActorRequest | BuiltinRequest;

interface JobRequest {
  /** The incarnation of the job's client. */
  readonly incarnation: string;
  /** Higher ones get an executor first. Default: 128. */
  readonly priority?: number | undefined;
  /** Default: those of the node. */
  readonly spawnLimits?: SpawnLimits | undefined;
}

/** A function that runs alone. It ends by itself, so other requests may wait for its executor. */
export interface FunctionRequest extends JobRequest {
  readonly kind: 'function';
}

/**
 * A generator that runs alone. It may park, which means to wait for its start or for credit for an unlimited time. No process starts for it
 * while other jobs need all processors.
 */
export interface GeneratorRequest extends JobRequest {
  readonly kind: 'generator';
  /** The name of its job. */
  readonly name: string;
  /** Whether other requests may wait for its executor although it may park, until `setRead` says otherwise. */
  readonly isRead: boolean;
  /** Called about every 100 ms while the request waits for nothing but a processor. */
  readonly waitsForProcessor?: (() => void) | undefined;
}

/** A function or generator that shares its executor with other jobs of its incarnation. */
export interface SharedRequest extends JobRequest {
  readonly kind: 'shared';
  /** Whether the agent runs it in its own process, if it can. Default: no. */
  readonly prefersInline?: boolean;
  /** Whether the incarnation's shared executors must be fewer than the maximum of all, so that exclusive jobs get one. Default: no. */
  readonly leavesOneFree?: boolean;
  /** For a job that `spreads`: its group, which may change while it waits. Default: it shares with any other such job. */
  readonly group?: (() => Group) | undefined;
}

/** Generators that may share an executor: a request within its incarnation, or the name of a job during a flood of short streams. */
export type Group = number | string;

interface AnyActorRequest {
  /** The owner of the executor. Actors with the same owner share executors. */
  readonly incarnation: string;
  /** Whether the actor will probably `offer` its executor soon. */
  readonly willOffer: () => boolean;
  /** Whether it also waits for actors that will offer theirs. They may wait for this one, so the caller must limit the time. Default: no. */
  readonly waitsForOffers?: boolean;
}

/** An actor whose executor counts towards the maximum. */
export interface ActorRequest extends AnyActorRequest {
  readonly kind: 'actor';
}

/**
 * An actor in the one executor of its owner that does not count towards the maximum: a built-in actor, or another one that has found the node
 * full and may share a process.
 */
export interface BuiltinRequest extends AnyActorRequest {
  readonly kind: 'builtin';
}

/** A function that needs an executor of its own. It is either `granted` one or `refused`, once, and perhaps before `request` returns. */
export interface PendingJob {
  /** The name of its job. */
  readonly name: string;
  readonly incarnation: string;
  readonly lane: string;
  readonly priority: number;
  /** It is prefetched only behind jobs of the same `map`, since it takes over their slot in that map. */
  readonly map?: string | undefined;
  readonly spawnLimits: SpawnLimits | undefined;
  /** Whether its process is measured for it. Then it is not prefetched, and no job waits behind it. */
  readonly isMetered: boolean;
  /** Whether its source limits how many run at once, as a queue does. Then `maxWaitingPerProcessor` does not. Default: no. */
  readonly isRationed?: boolean | undefined;
  /**
   * Whether it will wait for a permission once it has its executor. Then it is not prefetched, and no job waits behind
   * it.
   */
  readonly isHeld?: (() => boolean) | undefined;
  /** As in `GeneratorRequest`. */
  readonly waitsForProcessor?: (() => void) | undefined;
  /** Its task, to be prefetched. Undefined: it must not begin before `granted` has checked it. */
  task(executor: Executor): Task | undefined;
  /** `wasSent`: the task was prefetched and may have begun, so `run` must follow at once, even after a withdrawal. */
  granted(executor: Executor, wasSent: boolean): void;
  refused(error: Error): void;
}

/** A handle on a waiting request. */
export interface Ticket {
  /** Whether the task was prefetched. After `abort`, its `PendingJob` then still hears whether it has begun. */
  readonly isSent?: boolean;
  /** Whether it still waits: not granted, refused or prefetched. Default: yes. */
  readonly isWaiting?: boolean;
  /** Withdraws the request. */
  abort(): void;
}

/** A job's wait for jobs that it requested. */
export interface Suspension {
  /** The job stops waiting. It may continue at once, or after the returned promise resolves. */
  resume(): void | Promise<void>;
  /** The job has ended. After this call, or after `resume`, further calls do nothing. */
  end(): void;
}

/** How many executors wait for the children of their jobs, and how many may. */
export interface RoomForParents {
  readonly waiting: number;
  readonly most: number;
  /** Whether no further executor fits. */
  readonly isMemoryShort: boolean;
  /** Whether a further process that only waits would leave calls their memory. Default: no. */
  isMemoryAmple?(): boolean;
  /** Whether not even a job in a shared process should be added. Default: no. */
  isMemoryFull?(): boolean;
}

/** A process that runs jobs, as observers see it. */
export interface ExecutorProcess {
  readonly executor: Executor;
  readonly state: ExecutorState;
  readonly jobs: number;
  /** When it was started, on the node's clock. */
  readonly since: number;
}

/** Lends executors to the agent, and takes them back. */
export interface Executors {
  readonly jobs: ReadonlyMap<string, JobEntry>;
  /** The release that the executors for new jobs load. */
  readonly jobsRelease?: string | undefined;
  /** All processes, and how many there may be. Absent: it starts none. */
  readonly processes?: { readonly all: readonly ExecutorProcess[]; readonly most: number } | undefined;
  /** The reason if no executor can be started. */
  readonly trouble?: string | undefined;
  /** How often inline jobs have blocked the agent. Absent: it runs none. */
  readonly holds?: HoldFacts | undefined;
  /**
   * Provides an executor for one task. The executor may start to end before it is used, see `ending`.
   * An abort of the signal withdraws the request. `getSignal` is only called if it has to wait, because a signal costs more than the rest.
   * @throws ClusterError `overloaded` if the maximum is reached and none will certainly be released; `unavailable` if
   * none can be started; the signal's reason after an abort.
   */
  acquire(request: ExecutorRequest, getSignal?: () => AbortSignal): Executor | Promise<Executor>;
  /** Like `acquire` for a function, but it waits while the running jobs need all processors. Absent: use `acquire`. */
  readonly request?: ((job: PendingJob) => Ticket) | undefined;
  /**
   * The task has ended, or was never started. An exclusive executor that still has open resources, and an unused shared
   * one whose incarnation has ended, are replaced.
   */
  release(executor: Executor): void;
  /** The reader of an exclusive stream has stalled, or reads again. */
  setRead?(executor: Executor, isRead: boolean): void;
  /**
   * A job starts to wait for jobs that it requested. If all jobs of an executor do so, it does not count towards the
   * maximum. Absent: all executors count.
   * @throws ClusterError `overloaded` if too many jobs wait like this.
   */
  suspend?(executor: Executor): Suspension | undefined;
  /** Absent: any number may wait. */
  readonly roomForParents?: (() => RoomForParents) | undefined;
  /**
   * A task is idle and can end if another job needs its executor. Then `give` is called once, and the task must end
   * soon or call `keep`. The returned function withdraws the offer. Absent: offers are ignored.
   */
  offer?(executor: Executor, give: () => void): () => void;
  /** A task that was asked to give its executor back cannot end after all. */
  keep?(executor: Executor): void;
  /**
   * A task can continue in another executor. `move` is called once if this one is being replaced, and the task should then end. The
   * returned function withdraws that. Absent: none is replaced while it has tasks.
   */
  whenReplaced?(executor: Executor, move: () => void): () => void;
  /** The executor takes no new task, and ends with its last one that was not aborted. */
  replace?(executor: Executor, why: string): void;
  /**
   * Calls `then` when the released job of an exclusive executor is found to have no leftovers, or the executor has
   * ended together with them. Absent: jobs have no leftovers.
   */
  whenClean?(executor: Executor, then: () => void): void;
  /** The incarnation has ended. Its shared executors, which are unused or killed by now, are replaced. */
  retire(incarnation: string): void;
  /**
   * Reloads the jobs module. New jobs run in new executors, and the old ones end after their running jobs.
   * @throws ClusterError `unavailable` with the cause if it cannot be loaded. Then nothing changes.
   */
  reload?(): Promise<void>;
  /** Kills all executors. Resolves when they and their descendants have ended. */
  close(): Promise<void>;
}

/**
 * The reason of a second abort, which only a job's host sends. If the task is merely waiting, the executor reports it
 * as stopped, and drops its later output.
 */
export const abandonIfWaiting = 'abandoned';
