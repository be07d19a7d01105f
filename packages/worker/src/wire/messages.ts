/**
 * All messages between agent and executor over fd 3. Their binary layout is in message-codec.ts. `task` is the agent's
 * number (48 bits), times are in ms, payloads are packed values.
 *
 * To add a field or a message, define a capability below and mark its layout with it. Existing ones never
 * change.
 */

import type { Trace } from '@muster/rexi';
import type { Notice } from './notice.ts';
import type { Report } from './report.ts';

/**
 * The extensions of the protocol between agent and executor. Both can be of different versions,
 * because after an upgrade, a running agent starts executors of the installed version.
 *
 * Each side lists its capabilities in its first message. Both then use the common ones. A capability is never removed,
 * and never changes its meaning. Those up to `flush` need no check, since a side without them is refused.
 */
const capabilities: Readonly<
  Record<
    | 'heard'
    | 'counts'
    | 'busy'
    | 'early-notices'
    | 'escaped-keys'
    | 'finish'
    | 'idempotency-keys'
    | 'stray'
    | 'late-work'
    | 'over-shards'
    | 'attachments'
    | 'batches'
    | 'reports'
    | 'queue-children'
    | 'sole-keys'
    | 'large-values'
    | 'ahead'
    | 'computed'
    | 'drained'
    | 'spans'
    | 'deep-values'
    | 'orderly-exit'
    | 'flush'
    | 'warm',
    string
  >
> = {
  heard: 'The executor answers an abort with `heard` if the task has not ended at once.',
  counts:
    'The agent asks with `count` what libraries have counted in the executor, which answers with `counted` when it likes.',
  busy: 'An executor with several jobs says `busy` from time to time while their code takes steps, even within one turn.',
  'early-notices': 'The agent accepts any number of notices that are `early`, and does not confirm them.',
  'escaped-keys': 'The agent accepts packed values with escaped keys.',
  finish: 'The agent honours `finishMs` in the rules of actors.',
  'idempotency-keys': 'The executor reads an idempotency key in the `shard` of a message to an actor.',
  stray: 'An executor without jobs says `stray` before and after it runs a timer of an ended job.',
  'late-work': 'The executor sends `warning`, and `answered` for a job whose work goes on after its value.',
  batches: 'The executor runs a function for each item of a batch.',
  reports: 'The executor says with `report` what the end of a task does not show, such as a failed item of a batch.',
  'large-values':
    'Both sides accept arguments and results that are as large as objects. The agent reads `soleMark` in `keys`.',
  'sole-keys': 'The agent knows the requests of `ExclusiveOperation`.',
  'queue-children': 'The executor reads `ofQueue` in `run`.',
  ahead:
    'The executor keeps tasks that are sent `ahead`, obeys `hold` and `drop`, and says in `fit` how long a job took.',
  computed: 'The executor says in `fit` how long a job has computed, where the system does not tell the agent.',
  drained: 'The agent says `drained` shortly before a drain kills a task, while that can still make requests.',
  'deep-values': 'The agent accepts values of more than 32 levels, and keys of more than 256 bytes.',
  spans: 'The executor reads `traced` in `run`.',
  'orderly-exit':
    'The executor says `awaits-exit` once it has hooks or listeners for its end, says `unfinished`, and obeys `exit`.',
  warm: 'The executor says `warm` when its values of `ctx.local` change.',
  flush: 'The executor obeys `flush`.',
  attachments:
    'Both sides accept values with a Uint8Array, a blob or a stream. The executor reads `attaches` in `run`.',
  'over-shards': 'The executor reads `overShards` in `run`.',
};

export type Capability = keyof typeof capabilities;

/** The capabilities of this version. */
export const announced: readonly string[] = Object.keys(capabilities);

/** Whether the other side is older than 0.6, which is the first to announce `warm`. */
export function isTooOld(understands: readonly string[] = []): boolean {
  return !understands.includes('warm');
}

/** Request numbers from this one on belong to the pipe for blocking requests. Their answers use the same pipe. */
export const firstAside: number = 2 ** 31;

/** The first message. It is sent after the reaper watches the process, because loading the module runs user code. */
export interface Init {
  readonly type: 'init';
  /** The file URL of the jobs module. */
  readonly jobs: string;
  readonly node: string;
  readonly dataDir: string;
  /** The directory of the imprint for loading the module. It may not exist. */
  readonly imprint: string;
  /** Whether to load the current version of the module and take that imprint. */
  readonly anew: boolean;
  /** The capabilities of the agent, see `capabilities`. */
  readonly understands?: readonly string[] | undefined;
  /** These three are the `ReuseOptions`. */
  readonly keepsLeftovers?: boolean | undefined;
  readonly maxJobs?: number | undefined;
  readonly maxMemory?: number | undefined;
  /** How long jobs may take to end after the agent has died. Absent: not at all. */
  readonly graceMs?: number | undefined;
  /** Never set. It keeps the next field at its offset, since an agent and its executors may be of different builds. */
  readonly reserved?: boolean | undefined;
  /** The error when a job asks for `ctx.dataDir`. */
  readonly dataDirRefusal?: string | undefined;
}

/** The fields of a trace that a tracer has made. */
export interface Traced {
  /** The W3C header, or empty. */
  readonly baggage: string;
  /** When the job reached its node, in ms since the epoch. */
  readonly arrivedAt: number;
}

export interface RunMessage {
  readonly type: 'run';
  readonly task: number;
  /** Whether no other job uses the executor, so that uncaught errors belong to this job. */
  readonly alone: boolean;
  /** A larger packed value stays in the store. Absent: no value does. */
  readonly inlineUpTo?: number | undefined;
  readonly trace?: Trace | undefined;
  readonly traced?: Traced | undefined;
  /** The task of the actor that gets this message. Absent: none. */
  readonly actor?: number | undefined;
  /** Negative: no deadline. */
  readonly timeLeft: number;
  readonly job: string;
  readonly ref: string;
  readonly shard: Uint8Array;
  /** It descends from a queued job. Absent: no. */
  readonly ofQueue?: boolean | undefined;
  /** It begins only after a clean `fit` of the task before it. Absent: at once. */
  readonly ahead?: boolean | undefined;
  /** `timeLeft` does not pass while the task waits in its executor. Absent: it does. */
  readonly timedFromRun?: boolean | undefined;
  /** Its request has several shards. Absent: no. */
  readonly overShards?: boolean | undefined;
  /** Its caller has the capability `attachments`. Absent: no. */
  readonly attaches?: boolean | undefined;
  readonly args: Uint8Array;
}

export interface Start {
  readonly type: 'start';
  readonly task: number;
  readonly rows: number;
  readonly bytes: number;
}

export interface Credit {
  readonly type: 'credit';
  readonly task: number;
  readonly rows: number;
  readonly bytes: number;
}

export interface Abort {
  readonly type: 'abort';
  readonly task: number;
  readonly reason: string;
}

interface Drained {
  readonly type: 'drained';
  readonly task: number;
}

export interface AnswerMessage {
  readonly type: 'answer';
  readonly request: number;
  readonly ok: boolean;
  readonly payload: Uint8Array;
}

/** Confirms a notice. Not `taken`: it did not fit, and it must be sent again. */
export interface Noted {
  readonly type: 'noted';
  readonly task: number;
  readonly taken: boolean;
}

/** Somebody reads the metrics of the node, so the executor reports what it counts. */
export interface Count {
  readonly type: 'count';
}

/** The first half of a recall: no prefetched task may begin until `drop`. */
export interface Hold {
  readonly type: 'hold';
}

/** The second half of a recall: the agent has taken back the last `count` prefetched tasks. */
export interface Drop {
  readonly type: 'drop';
  readonly count: number;
}

/** An idle executor is to run its exit hooks, and end. It is killed after `ms`. */
interface ExitCommand {
  readonly type: 'exit';
  readonly ms: number;
}

/** An aborted task has not ended, so a kill may follow. The executor exports its spans. With `hooksMs`, it runs its hooks within that time, and is then spoiled. */
interface Flush {
  readonly type: 'flush';
  readonly hooksMs?: number | undefined;
}

export type ToExecutor =
  | ExitCommand
  | Flush
  | Init
  | RunMessage
  | Start
  | Credit
  | Abort
  | Drained
  | AnswerMessage
  | Noted
  | Count
  | Hold
  | Drop;

/** The jobs module was loaded. `jobs` is its list of `JobEntry` as JSON. */
export interface Loaded {
  readonly type: 'loaded';
  readonly jobs: string;
  /** Why no imprint could be taken. Empty: no error. */
  readonly unkept: string;
  readonly release?: string | undefined;
  /** The capabilities of the executor, see `capabilities`. */
  readonly understands?: readonly string[] | undefined;
}

/** The jobs module cannot be loaded, and the executor ends. */
export interface Broken {
  readonly type: 'broken';
  readonly message: string;
  readonly stack: string;
}

export interface Taken {
  readonly type: 'taken';
  readonly task: number;
}

export interface Rows {
  readonly type: 'rows';
  readonly task: number;
  readonly count: number;
  readonly batch: Uint8Array;
}

export interface RowKeys {
  readonly type: 'rowKeys';
  readonly task: number;
  readonly keys: readonly string[];
}

export interface Parked {
  readonly type: 'parked';
  readonly task: number;
  readonly rows: number;
  readonly bytes: number;
}

export interface Reply {
  readonly type: 'reply';
  readonly task: number;
  readonly keys: readonly string[];
  readonly value: Uint8Array;
}

export interface Last {
  readonly type: 'last';
  readonly task: number;
  readonly keys: readonly string[];
  readonly value: Uint8Array;
}

/** The value of a job whose work goes on, in place of `reply` or `last`. The task ends later, with `stopped`. */
interface Answered extends Omit<Reply, 'type'> {
  readonly type: 'answered';
}

/** A line for the node's log. */
export interface Warning {
  readonly type: 'warning';
  readonly text: string;
  /** The node logs only the first warning with this key. Empty: each one. */
  readonly once: string;
}

export interface Failed {
  readonly type: 'failed';
  readonly task: number;
  readonly code: string;
  readonly detail: string;
  readonly message: string;
  readonly error: Uint8Array;
}

export interface Stopped {
  readonly type: 'stopped';
  readonly task: number;
}

/** The number of lines that the task has printed since the last message. */
export interface Printed {
  readonly type: 'printed';
  readonly task: number;
  readonly lines: number;
}

/** Each task has one unconfirmed notice at a time. Another one may come directly before its end. */
export interface Noticed extends Notice {
  readonly type: 'notice';
  readonly task: number;
  /** It needs no confirmation. It is only sent while no other one waits for that. */
  readonly early?: boolean | undefined;
  /** The number of dropped lines that its last one stands for. */
  readonly dropped?: number | undefined;
}

export interface Request {
  readonly type: 'request';
  readonly task: number;
  readonly request: number;
  readonly operation: string;
  readonly payload: Uint8Array;
}

/**
 * Whether the executor can be reused. After each job without others: `clean`, or `forked` if it has started processes,
 * which the agent then checks. At any time: `spoiled` with the reason, which is empty if it is merely due for `recycle`.
 */
export interface ReuseReport {
  readonly type: 'fit';
  readonly verdict: Verdict;
  readonly why: string;
  /** The time from the job's beginning to this verdict. Absent: it is about no job that has run. */
  readonly took?: number | undefined;
  /** Whether that was more than one tick of the event loop. */
  readonly waited?: boolean | undefined;
  /** The processor time of that job in ms. Absent: the agent can measure it better. */
  readonly computed?: number | undefined;
}

export type Verdict = 'clean' | 'forked' | 'spoiled';

/** The task was aborted and has not ended, but the executor's event loop is not blocked. */
export interface Heard {
  readonly type: 'heard';
  readonly task: number;
}

/** The metrics of stores, logs and streams since the last report, see `GrowthReport`. */
export interface Counted {
  readonly type: 'counted';
  readonly growth: string;
}

/** The executor's jobs take steps, so it is not blocked, although it may not have read an abort yet. */
export interface Busy {
  readonly type: 'busy';
  /** Whether one of these steps was of a job that was not aborted. */
  readonly progress: boolean;
}

/** Code of an ended job begins or stops to run. If it never stops, only the agent can end it. */
export interface Stray {
  readonly type: 'stray';
  readonly runs: boolean;
}

/** See `Report`. */
export interface Reported extends Report {
  readonly type: 'report';
  readonly task: number;
}

/** User code listens for the end of the process, so a kill would lose something. */
interface AwaitsExit {
  readonly type: 'awaits-exit';
}

/** Whether successful jobs have left timers or requests that are still to end. */
interface Unfinished {
  readonly type: 'unfinished';
  readonly exists: boolean;
}

/** For how many ms the values of `ctx.local` are worth an idle process. 0: there are none. */
interface Warm {
  readonly type: 'warm';
  readonly ms: number;
}

export type FromExecutor =
  | Warm
  | AwaitsExit
  | Unfinished
  | Loaded
  | Broken
  | Taken
  | Rows
  | RowKeys
  | Parked
  | Reply
  | Last
  | Failed
  | Stopped
  | Printed
  | Noticed
  | Request
  | ReuseReport
  | Heard
  | Counted
  | Busy
  | Stray
  | Answered
  | Warning
  | Reported;
