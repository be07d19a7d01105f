// The messages that clients and runners send to the actor of a queue. Old and new builds exchange them, so fields are
// only ever added.
//
// Clients add jobs with `AddMessage`, wait with `WatchMessage`, and send everything else as a `Question`. A runner
// repeats one long poll, `WorkMessage`, which reports ended attempts, renews its lease and takes jobs. A fence is the
// number of one attempt, and grows with each start. `Handlers`, at the end, pairs each message with its answer.
import type { Carrier } from '@muster/base';
import type { Queued } from '@muster/rexi';
import type { QueueErrorCode } from './errors.ts';

/** A queue is the durable actor of this key, whose kind is the name under which the jobs module exports the queue. */
export const actorKey = 'queue';
/** The handler for runners. A kind that has it is a queue. */
export const workHandler = 'work-off';
/** A renamed queue has the handler `giveHandler` plus the new queue's name. The new queue has `takeHandler`. */
export const giveHandler = 'give-to-';
export const takeHandler = 'take-over';
/** Larger arguments and results travel in messages of their own, and go to the queue's store if it has one. */
export const inlineBytes = 65_536;
/** A message takes no further jobs once their values reach this many bytes. */
export const messageBytes: number = 4 * 2 ** 20;
export const maxValueBytes = 16_000_000;

/** How long a runner's message may stay unanswered. A queue that moves or reloads waits for that message, and all callers wait for the queue. */
export function parkMsOf(lease: number): number {
  return Math.min(lease / 10, 2_000);
}

/** The state of a queued job. */
export type JobState = 'waiting' | 'delayed' | 'running' | 'completed' | 'failed' | 'cancelled';

/** How often a job is tried, and for how long. */
export interface Retrying {
  /** The job has failed when this many attempts have thrown, timed out or exceeded a limit. Default 3. */
  readonly attempts?: number | undefined;
  /** The same for attempts whose process or node died. Default 3. */
  readonly crashes?: number | undefined;
  /** Milliseconds before a retry: `first`, then twice as many each time, up to `max`. Jitter takes up to half away. Default: 1 s to 1 hour. */
  readonly backoff?: { readonly first: number; readonly max?: number | undefined } | undefined;
  /** Milliseconds after which an attempt is killed. Default: none. */
  readonly timeout?: number | undefined;
  /**
   * The name of a job that is added when this one has failed for good. It gets a `FailedJob`, and neither it nor the jobs that it adds trigger that of a queue. Default: none.
   * @example
   * onFailed: 'tellSupport'
   */
  readonly onFailed?: string | undefined;
}

/** The argument of the job that `onFailed` names. */
export interface FailedJob<Args = unknown> {
  readonly id: string;
  readonly job: string;
  readonly args: Args;
  readonly error: AttemptError;
}

/** A queued job that adds or awaits others: `QUEUE/ID`, and within its own queue `/ID`. */
export type ParentName = string;

/** Where a job comes from. It is kept with its options. */
export interface Origin extends Pick<Queued, 'followsFailure'> {
  /** Of a child with an own id, which does not tell whose it is. */
  readonly parent?: ParentName;
}

/** A line of `ctx.log`. */
export interface LogLine {
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly message: string;
  /** As plain data, or as text if they are large. */
  readonly fields?: unknown;
}

/** What an attempt has reported since the queue last confirmed that. `count`: of all its lines so far, so that none is stored twice. */
export interface Report {
  readonly progress: Uint8Array | undefined;
  readonly lines: readonly LogLine[];
  readonly count: number;
}

/** The urgency of a job for which a caller waits while a service shuts down. Those that queued jobs wait for have 1 or more. */
export const callerUrgency = 0.5;

/** Jobs with the same `name` never run at the same time, and those of one function do not pile up. */
export interface Unique {
  readonly name: string;
  /**
   * Decides about a second job. `drop` (default): it is not added. `after`: the same, but if the first one is running, it runs once
   * afterwards. `replace`: like `after`, but a job that waits gets the new arguments and options.
   */
  readonly second?: 'drop' | 'after' | 'replace' | undefined;
  /**
   * With `drop`: for this many milliseconds after a job was added, a second one is dropped even if the first has
   * finished. Default 0.
   */
  readonly ms?: number | undefined;
}

/** A job on its way into the queue. Its options were checked. */
export interface NewJob {
  readonly id: string;
  readonly job: string;
  /** The packed value. Inside the queue, it may be the key of a stored one. */
  readonly args: Uint8Array | string;
  readonly key?: string | undefined;
  readonly priority?: number | undefined;
  /** Milliseconds from when the queue gets it. */
  readonly delay?: number | undefined;
  /** Milliseconds since the epoch. */
  readonly at?: number | undefined;
  readonly unique?: Unique | undefined;
  /** The retry options that differ from the queue's declaration. */
  readonly retrying?: (Retrying & Origin) | undefined;
  /** The span that has added it. */
  readonly carrier?: Carrier | undefined;
  /** The caller has chosen the id. */
  readonly isOwnId?: true;
  /** The queued job that has added it. */
  readonly parent?: ParentName | undefined;
}

/** A sender has one message in flight, and numbers them. The queue answers a repeated message as before. */
export interface AddMessage {
  readonly sender: string;
  readonly serial: number;
  readonly jobs: readonly NewJob[];
}

export interface Refusal {
  readonly refused: QueueErrorCode;
  readonly detail: string;
}

/** The jobs of a message that were not added, by their index: the id of the job that stands for it, or why not. */
export type AddAnswer = readonly (readonly [index: number, instead: string | Refusal])[];

/** An error as the queue keeps it. */
export interface AttemptError {
  readonly name: string;
  readonly message: string;
  /** The code of the job's own error, or else Muster's. */
  readonly code?: string | undefined;
  /** Includes the stacks of its causes. */
  readonly stack?: string | undefined;
  /** Its cause as plain data, or as text if that is large. */
  readonly cause?: unknown;
  /** The error has ruled out further attempts. */
  readonly final?: true;
}

/** One start of a job. */
export interface Attempt {
  /** With `Cluster.start` and a `database`, the copy of the service: `HOST:PID`. */
  readonly node: string;
  /** Milliseconds since the epoch. */
  readonly startedAt: number;
  readonly endedAt?: number | undefined;
  /** Undefined: it runs. `interrupted`: Muster ended it, as in a drain. That and `later` count as no failure. */
  readonly outcome?: 'completed' | 'failed' | 'crashed' | 'cancelled' | 'later' | 'interrupted' | undefined;
  readonly error?: AttemptError | undefined;
}

/** A job as lists show it. Times are milliseconds since the epoch. */
export interface JobSummary {
  readonly id: string;
  readonly job: string;
  readonly state: JobState;
  readonly key: string | undefined;
  readonly priority: number;
  readonly addedAt: number;
  /** It does not start, or start again, before this time. */
  readonly runAt: number;
  readonly endedAt: number | undefined;
  /** Of the last attempt, or why there was none. Of a completed job: why its result was not stored. */
  readonly error: AttemptError | undefined;
}

export interface PackedInfo extends JobSummary {
  /** The latest 20. */
  readonly attempts: readonly Attempt[];
  /** `true`: ask for it with `value`. */
  readonly args: Uint8Array | true;
  readonly result: Uint8Array | true | undefined;
  readonly progress: Uint8Array | undefined;
  readonly logs?: readonly LogLine[] | undefined;
  /** Differs after each change. */
  readonly version: string;
}

/** Answered when the job has finished or is unknown, or no longer has the version `after`; and after `ms`, or 5 s, in any case. */
export interface WatchMessage {
  readonly id: string;
  readonly after?: string | undefined;
  readonly ms: number;
}

/** The number of jobs in each state, and the condition of their queue. */
export interface QueueStats extends Readonly<Record<JobState, number>> {
  readonly isPaused: boolean;
  /** Until when `later` holds the whole queue, in milliseconds since the epoch. Absent: it does not. */
  readonly heldUntil?: number;
  /** How many keys `later` holds. Absent: none. */
  readonly heldKeys?: number;
  /** Why its inbox cannot be read. Absent: all is well. */
  readonly inboxError?: string;
  /** Its jobs are lost when its nodes end, except those of transactions. Absent: they are kept. */
  readonly isTemporary?: true;
  /** The queue that takes over its jobs. Absent: it was not renamed. */
  readonly renamedTo?: string;
  /** For how many milliseconds the job that has been due longest has waited. */
  readonly oldest: number;
  /** Of the arguments and results that the queue keeps. */
  readonly bytes: number;
  /** The nodes that process the queue now. Those of different copies of a service may have the same name. */
  readonly nodes: readonly { readonly node: string; readonly running: number }[];
  /** Names of jobs that are due, and that none of these nodes takes. Until the first one asks after a start: that the queue's module lacks. */
  readonly unserved: readonly string[];
  readonly schedules: readonly { readonly name: string; readonly job: string; readonly nextAt: number | undefined }[];
}

export interface ListFilter {
  readonly state?: JobState | undefined;
  readonly job?: string | undefined;
  readonly key?: string | undefined;
}

/** A queue of 0.6 ignores these fields. */
export interface SearchFilter extends ListFilter {
  /** A part of the id or of the job's name, in any case. Of a random id, at least 8 characters. */
  readonly search?: string | undefined;
  /** A part of the key matches too. Only for those who may see keys. */
  readonly searchesKeys?: boolean | undefined;
}

export interface ListQuestion extends SearchFilter {
  readonly op: 'list';
  readonly limit: number;
  readonly newest?: boolean;
  readonly after?: number;
  /** Asks for a numbered page of the newest jobs: it leaves out this many. */
  readonly skip?: number;
}

export interface ListPage {
  readonly jobs: readonly JobSummary[];
  /** For `after`. Undefined: that was all. */
  readonly next: number | undefined;
  /** With `skip`: how many jobs match, and the job names that the queue knows. */
  readonly total?: number;
  readonly names?: readonly string[];
}

/** A schedule whose options were checked, except `cron` and `zone`. */
export interface ScheduleSpec {
  readonly cron: string | undefined;
  readonly zone: string | undefined;
  readonly every: number | undefined;
  readonly missed: 'skip' | 'once' | 'all';
  /** How many milliseconds `all` goes back. */
  readonly window: number;
  readonly whilePaused: 'add' | 'skip';
  readonly job: Omit<NewJob, 'id'>;
}

/** A position in the events of a queue. `serial` is that of the table, which later activations understand too. */
export type Cursor = readonly [feed: string, index: number, serial: number];

/** Answered when there are events, and after `ms`, or 5 s, in any case. Without `after`: at once, with the present position. */
export interface EventsQuestion extends ListFilter {
  readonly op: 'events';
  readonly after: Cursor | undefined;
  readonly ms: number;
  /** Asks for `finished` instead of `jobs`. */
  readonly idsOnly?: boolean;
}

export interface EventsPage {
  readonly jobs: readonly JobSummary[];
  /** The ids of jobs that have finished. Undefined: any may have. */
  readonly finished?: readonly string[] | undefined;
  readonly next: Cursor;
}

/** For the first of the ids that were asked for, as many as fit into a message. Only an inquiry gets `cancelled`, for a parent that may be gone. */
export type FinishedAnswer = readonly (PackedInfo | 'open' | 'unknown' | 'cancelled')[];

/** An attempt begins or ceases to wait for these jobs. Answered with its chain. */
export interface WaitQuestion {
  readonly op: 'wait';
  readonly parent: ParentName;
  readonly fence: number;
  readonly begun: readonly string[];
  readonly ended: readonly string[];
  /** To its own queue: whether it waits for a job of another one. */
  readonly waitsElsewhere?: boolean;
  /** To another queue: the parent and all jobs that wait for it, as its own queue has answered. */
  readonly chain?: readonly ParentName[];
}

/** Reads and commands of a queue handle. Each is idempotent. */
export type Question =
  /** Like the handler `add`, for jobs with fields that a queue of 0.6 would ignore. That refuses the question. */
  | ({ readonly op: 'add' } & AddMessage)
  | WaitQuestion
  /** These parents in other queues have finished. */
  | { readonly op: 'release'; readonly parents: readonly (readonly [name: ParentName, isCancelled: boolean])[] }
  | { readonly op: 'get' | 'remove'; readonly id: string }
  /** With `state`, which 0.6 ignores: only if the job still has it. */
  | { readonly op: 'cancel'; readonly id: string; readonly state?: JobState }
  /** Only if the job's `runAt` is still this one. */
  | { readonly op: 'run-now'; readonly id: string; readonly runAt: number }
  /** Only jobs that still have this state. Answered with how many of them are gone. */
  | { readonly op: 'remove-all'; readonly ids: readonly string[]; readonly state: JobState }
  /** Without `spec`, it is removed. Answered with what is wrong, if anything. */
  | {
      readonly op: 'schedule';
      readonly unlessSet?: boolean;
      readonly name: string;
      readonly spec: ScheduleSpec | undefined;
    }
  /** `isInquiry`: the caller does not wait for the others. `ms`: how long the answer may wait while all are open, which 0.6 ignores. */
  | { readonly op: 'finished'; readonly ids: readonly string[]; readonly isInquiry?: true; readonly ms?: number }
  | EventsQuestion
  /** `failedAt`: only if the job's `endedAt` is still this one. */
  | { readonly op: 'retry'; readonly jobs: readonly (readonly [id: string, failedAt: number])[] }
  /** Answered with whether nodes have jobs that need no further permission to begin. */
  | { readonly op: 'pause'; readonly isPaused: boolean }
  | { readonly op: 'stats' }
  | ListQuestion;

/** How an attempt has ended. Nothing of it runs any more. */
export type Outcome =
  /** `error`: why the result is not that of the job. */
  | { readonly is: 'completed'; readonly result: Uint8Array | string; readonly error?: AttemptError }
  /** `isCancelled`, which 0.6 ignores: the error says that the job's workflow was cancelled. */
  | { readonly is: 'failed'; readonly error: AttemptError; readonly isFinal?: boolean; readonly isCancelled?: boolean }
  | { readonly is: 'crashed'; readonly error: AttemptError }
  /** The job has asked for it. */
  | { readonly is: 'later'; readonly ms: number; readonly holds?: 'key' | 'queue' }
  /** The runner has killed it: for a cancel, a drain, or the end of its lease. */
  | { readonly is: 'interrupted' }
  /** It never began, so it leaves no trace. */
  | { readonly is: 'refused'; readonly ms: number };

export interface Ended {
  readonly id: string;
  readonly fence: number;
  readonly outcome: Outcome;
  readonly report?: Report;
}

/**
 * The one message of a runner: it reports, renews the lease, and takes jobs. The queue answers at once if it has something to say, or
 * if `wait` is false. Otherwise it does within `parkMsOf` the lease, much sooner if the message has ends, or when the runner's next message arrives.
 */
export interface WorkMessage {
  /** Identifies one incarnation of one runner. */
  readonly runner: string;
  readonly node: string;
  /** Rises with each message. A message that another one has overtaken is ignored. */
  readonly serial: number;
  /** The runner will start nothing from answers up to this serial that is not in `holds` or `ended`. The queue takes the rest back. */
  readonly settled: number;
  /** Milliseconds after the end of its lease within which all its jobs are dead, whatever happens to it. */
  readonly dying: number;
  /** The jobs that it takes. Empty: none for now. */
  readonly jobs: readonly string[];
  /** How many more than `perNode` it asks for, since its jobs are short. It starts them within a moment, or gives them back. */
  readonly ahead?: number | undefined;
  /** The fences of all attempts whose end the queue has not confirmed, except those in `ended`. */
  readonly holds: readonly number[];
  /** The fences in `holds` that it is already killing, which the queue need not name again. */
  readonly killing: readonly number[];
  /** The fences in `holds` that will not begin unless an answer has them in `begin`. */
  readonly waiting: readonly number[];
  /** The fences in `waiting` that have an executor. The answer has each in `begin` or `kill`. */
  readonly ready: readonly number[];
  /** With results of at most `inlineBytes`. Larger ones go to the handler `end`, one at a time. */
  readonly ended: readonly Ended[];
  readonly progress: readonly (readonly [id: string, fence: number, value: Uint8Array])[];
  /** The log lines of attempts that go on. */
  readonly logs?: readonly (readonly [id: string, fence: number, lines: readonly LogLine[], count: number])[];
  /** It is about to leave, and takes only jobs of at least this urgency. */
  readonly minUrgency?: number;
  /** Earlier runners of this node, whose jobs are surely dead. */
  readonly dead?: readonly string[] | undefined;
  /** The runners in `dead` whose service exited on purpose. That does not count as a crash of their jobs. */
  readonly exited?: readonly string[] | undefined;
  readonly wait: boolean;
}

export interface Start extends Omit<Queued, 'queue'> {
  readonly job: string;
  /** `true`: ask for them with `value`. */
  readonly args: Uint8Array | true;
  readonly timeout: number | undefined;
  /**
   * An attempt of this job has crashed. It gets its own process, so that a further crash is blamed on the right job.
   */
  readonly alone: boolean;
  /** True: it is among the `waiting` from the outset. False: only if it finds no executor soon. */
  readonly asks: boolean;
  readonly carrier?: Carrier | undefined;
}

export interface WorkAnswer {
  /**
   * The runner may run its jobs until this many milliseconds after it sent the message. Undefined: its lease ends as
   * before. An answer with jobs always has a lease.
   */
  readonly lease: number | undefined;
  readonly start: readonly Start[];
  /** The fences of `ready` attempts that may begin. */
  readonly begin: readonly number[];
  /** How many jobs it may run at a time. */
  readonly places?: number | undefined;
  /** The fences of attempts that were cancelled, or that the queue has given up. */
  readonly kill: readonly number[];
  /** The queue follows `holds` and `minUrgency`. One of 0.6 does not. */
  readonly knowsUrgency?: true;
  /** Jobs of other queues that have children here. The runner finds out which have finished. */
  readonly parents?: readonly ParentName[];
  /** For the health of the runner's node. */
  readonly inboxError?: string | undefined;
}

/** Asks a renamed queue for jobs. `taken`: the jobs of its last answer that the new queue has. */
export interface GiveQuestion {
  readonly runner: string;
  readonly taken: readonly string[];
}

export interface GiveAnswer {
  /** `problem`: the job has failed with this message. */
  readonly jobs: readonly (NewJob & { readonly problem?: string | undefined })[];
  /** A batch of the schedules that clients have set. */
  readonly schedules?: readonly (readonly [name: string, spec: ScheduleSpec])[];
  readonly isEmpty: boolean;
}

/** The handlers of the actor: what each takes, and what it answers. All can be repeated. */
export interface Handlers {
  add(message: AddMessage): AddAnswer;
  ask(question: Question): unknown;
  watch(message: WatchMessage): PackedInfo | Refusal | undefined;
  value(message: {
    readonly id: string;
    readonly of: 'args' | 'result';
    readonly takesBlobs?: true;
  }): Uint8Array | Refusal;
  end(ended: Ended): void;
  [workHandler](message: WorkMessage): WorkAnswer;
}
