// The interfaces between an executor's runtime (`Host`) and the tasks that it runs (`HostedTask`). Through `TaskKind`
// and `Resident`, actors add tasks of their own, in which other jobs run.

import type { ChildBegin, Clock, Inflow, ValueCodec } from '@muster/rexi';
import type { FinalizedRefs, Store } from '@muster/store';
import type { Failure } from '../contract/executor.ts';
import type { JobContext } from '../job/context.ts';
import type { LoadedJob } from '../job/load.ts';
import type { Holder } from './job-contexts.ts';
import type { Locals } from './locals.ts';
import type { Notices } from './tasks/notices.ts';
import type { TickScheduler } from './tick-scheduler.ts';
import type { FromExecutor, RunMessage, Traced } from '../wire/messages.ts';
import type { Report } from '../wire/report.ts';

/** A running job, as its context and the executor see it. */
export interface HostedTask extends Holder {
  readonly id: number;
  readonly host: Host;
  readonly job: RunnableJob;
  readonly context: Pick<JobContext, 'ref' | 'deadline' | 'trace' | 'signal' | 'queued'> & {
    readonly traced: Traced | undefined;
    readonly attaches: boolean;
  };
  /** The task in which it runs. Undefined: it runs by itself. */
  readonly resident: Resident | undefined;
  readonly state: 'open' | 'aborting' | 'ended';
  /** It is a queued job, or descends from one. */
  readonly isBackground: boolean;
  /** The number of ticks of `BusyHeartbeat` at its last step. */
  steppedAt: number;
  readonly notices: Notices;
  /** Whether promises of `ctx.waitUntil` are pending. */
  readonly hasLatePromises: boolean;
  /** Whether its leftovers may stay if it succeeds. */
  readonly keepsLeftovers: boolean;
  waitUntil(promise: PromiseLike<unknown>): void;
  keepObjects(keys: readonly string[]): void;
  report(report: Pick<Report, 'is'> & Partial<Report>): void;
}

/** A long task in which jobs run, as an actor is for its messages. */
export interface Resident extends HostedTask {
  /** Receives the messages of the resident and its jobs, to delay them. Undefined: they are sent at once. */
  readonly output: { send(message: FromExecutor): void } | undefined;
  /** Whether it is shutting down in order. Uncaught errors of its work then harm no other job. */
  readonly isEnding: boolean;
  /** It fails because of an uncaught error. */
  blame(error: unknown): void;
  /** Whether the job has not begun, because other work occupies the resident. */
  keepsWaiting(job: HostedTask): boolean;
  /** The resources that the job occupies while it waits for a request. The coordinator finds cycles of calls with that. */
  heldBy(job: HostedTask): ChildBegin['holds'];
  /** Whether the value is a field of the resident's state, or in a Map there. */
  keeps(value: object): boolean;
  /** A job has thrown after its caller had left. */
  unheard(job: HostedTask, error: unknown): void;
  /** A job has ended. */
  left(job: HostedTask): void;
  /** Its process is to be replaced. */
  offerMove(): void;
}

/** The parameters of a run. */
export interface RunOptions {
  readonly host: Host;
  readonly message: RunMessage;
  readonly job: RunnableJob;
  readonly args: unknown;
  /** The byte streams in `args`. */
  readonly inflows?: readonly Inflow[] | undefined;
  /** The message's `shard`, if it is decoded already. */
  readonly part?: unknown;
  /** The task in which it runs. */
  readonly resident?: Resident | undefined;
}

export interface RunnableJob extends LoadedJob {
  /** Absent: it is a plain job. */
  readonly kind?: TaskKind;
}

/** Makes the tasks of jobs that run in residents. */
export interface TaskKind {
  /** For the log. */
  readonly title: string;
  /** Whether its jobs are Muster's own. */
  readonly isOwn: boolean;
  /** Further jobs by name, which only the agent starts. */
  readonly jobs: ReadonlyMap<string, RunnableJob>;
  /** Whether the job's requests go on when its caller has left. */
  outlivesCaller(job: RunnableJob): boolean;
  /** For the arguments. Undefined: they are an ordinary value. */
  codecOf(message: RunMessage, host: Host): ValueCodec | undefined;
  /** Adds a task, or returns why there is none. */
  start(order: RunOptions, tasks: Tasks): Failure | undefined;
}

export interface Tasks {
  readonly residents: Map<number, Resident>;
  add(task: HostedTask): void;
  /** Reports that the task was taken, and starts it. */
  begin(task: HostedTask): void;
}

/** The functions of the executor that a running job needs. */
export interface Host {
  readonly node: string;
  readonly dataDir: string;
  readonly clock: Clock;
  readonly tick: TickScheduler;
  /** For arguments, rows and values. Owned and borrowed objects move with them. */
  readonly codec: ValueCodec;
  /** For data without a receiver, such as log lines. Owned and borrowed objects are refused. */
  readonly plainCodec: ValueCodec;
  /** For snapshots of actors and for their event lists, without a size limit. */
  readonly snapshotCodec: ValueCodec;
  readonly store: Store;
  /** For results of child jobs. Undefined: time is virtual. */
  readonly soleRefs?: FinalizedRefs | undefined;
  readonly locals: Locals;
  /** The batch of `rows` may be overwritten after the call. */
  send(word: FromExecutor): void;
  /** Like `send`, but bypasses the `output` of a resident. */
  transmit(word: FromExecutor): void;
  /** Sends a request to the agent for the job. @throws the agent's error */
  ask(task: HostedTask, operation: string, payload: Uint8Array): Promise<Uint8Array>;
  /** Sends pending messages now, because this tick may never end. */
  flush(): void;
  /** Whether a notice would leave the process at once, for an agent that needs no pause between them. Absent: never. */
  readonly takesEarlyNotices?: (() => boolean) | undefined;
  /** Runs code of the job in its own async context, so that uncaught errors can be assigned to it. */
  inside<T>(task: HostedTask, run: () => T): T;
  /** Whether this process is to be replaced. */
  readonly isSpoiled: boolean;
  /** Marks this process for replacement, because it has a leftover that only its end removes. */
  spoil(why: string): void;
  /** Returns a function that says what the only job has opened from now on, and has not closed. `allowsPools`: not connections. */
  watchWork(allowsPools: boolean): ((ownThreads?: number) => Promise<string>) | undefined;
  /** Whether what a successful job leaves behind may stay. */
  readonly keepsLeftovers: boolean;
  /** Whether HTTP requests of the job are in flight. */
  hasRequests(task: HostedTask): boolean;
  /** Calls `then` when the HTTP requests that user code has just begun can be seen, still in this tick. */
  afterRequests(then: () => void): void;
  /** Records that a job has made progress, which shows that the process is not blocked. */
  step(task: HostedTask): void;
  /** Runs internal code whose store operations belong to the job. */
  as<T>(task: HostedTask, run: () => T): T;
  /** Whether too much output waits for the socket. Then `again` is called when the socket accepts more. */
  congested(again: () => void): boolean;
  /** Releases the owned and borrowed objects in the job's arguments. Without any, `then` is called at once. */
  release(task: HostedTask, then: () => void): void;
  ended(task: HostedTask): void;
}
