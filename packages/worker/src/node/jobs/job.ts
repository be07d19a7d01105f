// The agent's record of one job, and the functions that read its state.
import type { ErrorCode, FailureFacts, Timer } from '@muster/rexi';
import type { Executor, Isolation, SharedRequest, Task, Ticket, Totals } from '../../contract/executor.ts';
import type { JobView } from '../../contract/views.ts';
import type { JobLimits } from '../../contract/limits.ts';
import { limitsProcess } from '../../contract/limits.ts';
import type { Slot } from '../lanes/lane.ts';
import type { QueueKey } from '../lanes/lanes.ts';
import type { KillCause } from '../metrics/kill-cause.ts';
import type { Session } from '../sessions.ts';
import { isOwn } from '../../contract/own-jobs.ts';

/**
 * The state of a job in the table:
 *
 *     queued ─slot─> placing ─executor─> sent ─taken─> running ──────────────> (ended)
 *                                          └──taken─> waiting ─start─> resuming ─slot─> streaming ─> (ended)
 *                                                                         ^               │ out of credit
 *                                                                         └──ack── parked <┘
 *     any ─kill, cancel, deadline, session end─> dying ─process gone, or stopped─> (ended)
 *
 * `waiting`, `parked` and `resuming` hold no slot of the lane, so that waiting jobs do not block others.
 */
export type JobState =
  'queued' | 'placing' | 'sent' | 'running' | 'waiting' | 'resuming' | 'streaming' | 'parked' | 'dying';

/** The end of a job without a value, as its coordinator receives it. */
export interface Reason {
  readonly code: ErrorCode;
  readonly detail: string;
  readonly message: string;
  readonly error?: Uint8Array;
  /** When its cause came about, on the agent's clock. Default: now. */
  readonly since?: number;
}

/** The details that the node keeps in case a job fails. */
interface Story {
  /** Its last log lines, packed. */
  lines: readonly Uint8Array[];
  attempt?: FailureFacts['attempt'];
  /** Its coordinator kills it for this timeout. */
  overdue?: Reason;
  /** Of a batch: how many items have succeeded, and how the first of the others has failed. */
  items?: number;
  item?: { readonly code: string; readonly cause: string };
}

/** The behaviour in which a kind of job differs from a plain one. An absent member means that it does not differ. */
export interface JobKind {
  /** Muster runs it again until it has succeeded, and no caller waits for it. */
  readonly isBackground?: boolean;
  /**
   * Whether it must leave one executor free. A backlog keeps all its shared executors busy, and no job waits for those.
   */
  readonly leavesOneFree?: boolean;
  /** Holds it back, with its executor, until it may begin. */
  readonly gate?: Gate | undefined;
  /** It runs inside a task that outlasts it. That task has the executor, and the job takes no slot of a lane. */
  readonly host?: JobHost;
  /** How it shares its executor. Undefined: as its entry declares. */
  isolationOf?(entry: Job['entry'], task: Task): Isolation | undefined;
  /** Whether its reply waits until nothing is left of it. `goesOn`: it has late work. */
  repliesWhenClean?(job: Job, goesOn: boolean): boolean;
  attemptOf?(job: Job): FailureFacts['attempt'];
}

/** Holds jobs back, together with their executors, until they may begin. */
export interface Gate {
  enter(job: Job): void;
  holds(job: Job): boolean;
  /** The held job has an executor. Calls `begin` when it may, or else `release` when it has ended. */
  ask(job: Job, begin: () => void, release: () => void): void;
}

/** Places and ends the jobs that run inside longer tasks. */
export interface JobHost {
  /** Whether the node accepts the job although it drains, or is full. */
  isAdmitted(entry: Job['entry'], part: Uint8Array, despite: 'drain' | 'overload'): boolean;
  /** Waits until the job is next, and calls `Jobs.run`. */
  place(job: Job): Promise<void>;
  /** How long its requests may outlive its caller, in ms. Undefined: not at all. */
  requestsMs(job: Job): number | undefined;
  /** Whether the end of a drain leaves it alone. */
  outlastsDrain(job: Job): boolean;
  /**
   * The job is about to be told to end, and has no executor here. The host assigns one if the job may have begun
   * elsewhere and should continue.
   */
  follow(job: Job, reason: Reason | undefined, surely: boolean): void;
  /**
   * The job is told to end. `surely`: a caller waits for the end. Returns true if the host ends the job, and false if
   * it is stopped like any other job.
   */
  end(job: Job, executor: Executor, reason: Reason | undefined, surely: boolean): boolean;
  /** The job has not ended in time. Kills its executor, now or after a further wait. */
  kill(job: Job, why: string): void;
  /** Whether `kill` would take the executor at once. */
  killsProcess(job: Job, why: string): boolean;
  /** Called by each `Termination.finish`. `isAgain`: it had left the table before. */
  finished(job: Job, isAgain: boolean): void;
}

/** One run of a job, as the agent sees it. */
export interface Job extends JobView {
  readonly session: Session;
  readonly counter: number;
  readonly kind: JobKind;
  /** How it shares its executor, which may differ from what its entry declares. */
  isolation: Isolation;
  readonly priority: number;
  /** Its declared limits, capped by those of its lane and node. */
  readonly limits: JobLimits;
  /** When it was cast, on the agent's clock. */
  readonly since: number;
  /** When it got its executor, on the agent's clock. */
  began: number | undefined;
  /** It was prefetched: it has waited inside its executor, so the agent has heard late that it began. */
  wasSentAhead: boolean;
  /** The release on which it runs, and before that the one that its coordinator expects. */
  release: string | undefined;
  /** It must not begin on another release. */
  isPinned: boolean;
  /** The key of the map against whose concurrency it counts. */
  map: string | undefined;
  /** See `SharedRequest`. */
  group: SharedRequest['group'];
  /** Since when it waits for credit. */
  parkedSince: number | undefined;
  /** Runs while a stream that takes turns waits for its reader. */
  stall: Timer | undefined;
  /** How long it has waited for credit before, in ms. */
  parkedMs: number;
  /** When it was ordered to end early. */
  dyingSince: number | undefined;
  /** Why it ends without a value. */
  outcome: ErrorCode | undefined;
  /** The cause of its early end, or the message of its failure. */
  endedBy: string | undefined;
  /** Why it was told to end, and when that came about. */
  killed: { readonly cause: KillCause; readonly since: number } | undefined;
  /** It is Muster's own traffic, which metrics do not count. */
  isOwn: boolean;
  /** How many failures were recorded for it: at most one, unless it is a batch. */
  failures: number;
  /** Details for its failure report. Undefined for most jobs. */
  story: Story | undefined;
  /** It has succeeded, and only its late work goes on. Its coordinator hears nothing of that. */
  isAnswered: boolean;
  /** Its executor has confirmed the request to end. */
  isAborting: boolean;
  /** Only for a job with a host: its caller has left, and its requests and store calls go on until this timer. */
  stillAsks: Timer | undefined;
  state: JobState;
  /** It has left the job table, in whatever state. A slot that it was granted just before must go back. */
  isOver: boolean;
  /** Cancels its wait for a slot or an executor. */
  slotWait: Ticket | undefined;
  slot: Slot | undefined;
  executor: Executor | undefined;
  window: Totals;
  sent: Totals;
  acked: Totals;
  lastAck: number;
  /** Number of notices that were not confirmed to its executor. */
  notices: number;
  /** The node's own ping for it has not left yet. */
  isPinging: boolean;
  /** Number of its log lines. */
  lines: number;
  deadline: Timer | undefined;
  /** The timer for its time limit. */
  wall: Timer | undefined;
  /** The timer for its start, for an ack, or for the grace period. Only one of them runs at a time. */
  wait: Timer | undefined;
  /** Called when the job has ended completely. */
  readonly exitListeners: (() => void)[];
}

const none: Totals = { rows: 0, bytes: 0 };

type Admitted = Pick<Job, 'session' | 'counter' | 'kind' | 'entry' | 'task' | 'priority' | 'limits' | 'since'>;

export function newJob(base: Admitted): Job {
  const { session, counter, kind, entry, task, priority, limits, since } = base;
  return {
    session,
    counter,
    entry,
    task,
    kind,
    isolation: isolationOf(base),
    priority,
    limits,
    since,
    began: undefined,
    wasSentAhead: false,
    release: undefined,
    isPinned: false,
    map: undefined,
    group: undefined,
    parkedSince: undefined,
    stall: undefined,
    parkedMs: 0,
    dyingSince: undefined,
    outcome: undefined,
    endedBy: undefined,
    lost: undefined,
    killed: undefined,
    isOwn: isOwn(entry),
    failures: 0,
    story: undefined,
    hasReturned: false,
    isAborting: false,
    stillAsks: undefined,
    isAnswered: false,
    state: 'queued',
    isOver: false,
    slotWait: undefined,
    slot: undefined,
    executor: undefined,
    window: none,
    sent: none,
    acked: none,
    lastAck: since,
    notices: 0,
    isPinging: false,
    lines: 0,
    deadline: undefined,
    wall: undefined,
    wait: undefined,
    exitListeners: [],
  };
}

export function storyOf(job: Job): Story {
  return (job.story ??= { lines: [] });
}

/** How many attempts of a job that is over have succeeded. Each item of a batch is one. */
export function succeededOf({ outcome, isOwn: own, story }: Job): number {
  return outcome !== undefined || own ? 0 : (story?.items ?? 1);
}

/** Whether its code may have run. A stream that waits for its start has computed nothing yet. */
export function hasBegun({ entry, state }: Job): boolean {
  return state !== 'dying' && !(entry.stream && (state === 'sent' || state === 'waiting'));
}

/** Whether an executor has it. A prefetched job may have begun before the agent hears of that. */
export function isHandedOver({ executor, slotWait }: Job): boolean {
  return executor !== undefined || slotWait?.isSent === true;
}

/** Its lane, client and priority. */
export function queueKeyOf({ entry: { lane }, session, priority }: Job): QueueKey {
  return { lane, client: session.incarnation, priority };
}

/** Returns the signal that cancels the job's wait for a slot. */
export function slotSignal(job: Job): AbortSignal {
  const wait = new AbortController();
  job.slotWait = wait;
  return wait.signal;
}

/** Releases the job's slot, or cancels its wait for a slot or an executor. */
export function releaseSlot(job: Job): void {
  job.slotWait?.abort();
  job.slotWait = undefined;
  job.slot?.();
  job.slot = undefined;
}

/** Limits of a process cannot be enforced inside the agent. */
function isolationOf({ kind, entry, limits, task }: Admitted): Isolation {
  const isolation = kind.isolationOf?.(entry, task) ?? entry.isolation;
  return isolation === 'inline' && limitsProcess(limits) ? 'shared' : isolation;
}

/** When the job's timeout began. A background job's begins when it runs, or waiting would use up its attempts. */
export function timedSince({ kind, since, began }: Job, now: number): number {
  return kind.isBackground ? (began ?? now) : since;
}

/** The task with the time that it has left. */
export function taskAt(job: Job, now: number): Task {
  const { task } = job;
  if (task.timeLeft === undefined) return task;
  const timeLeft = Math.max(1, Math.ceil(timedSince(job, now) + task.timeLeft - now));
  return job.kind.isBackground ? { ...task, timeLeft, timedFromRun: true } : { ...task, timeLeft };
}

/** The trace as a field of an event. */
export function traced({ trace }: Task): Partial<Pick<Task, 'trace'>> {
  return trace === undefined ? {} : { trace };
}
