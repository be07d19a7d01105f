/**
 * Defines every message between two nodes, with units and limits; layouts.ts has their bytes. Counters belong to the incarnation
 * that the link's handshake has proved, so no message can name another client's job.
 */

/** Opens a session: a coordinator's first message to a worker. The numbers of its sessions there ascend. */
export interface SessionOpen {
  readonly type: 'session-open';
  /** 1 to 2^32 - 1. */
  readonly session: number;
}

/** The traits that a job declares about itself. */
export interface JobTraits {
  readonly name: string;
  /** A generator that yields rows, or a function with one value. */
  readonly stream: boolean;
  /** It may run more than once for one request. */
  readonly idempotent: boolean;
  /** Another replica can resume after any row. */
  readonly resumable: boolean;
  /** It answers for the range that it gets, which may be a part of its shard. */
  readonly ranged: boolean;
}

/** The worker has accepted the session. Jobs of all older sessions of this incarnation are dead. */
export interface SessionAccepted {
  readonly type: 'session-accepted';
  readonly session: number;
  /** The worker's timestamp from which the first lease counts. */
  readonly stamp: number;
  /** The worker's `lease` and `kill`, from which the coordinator computes when a job is surely dead. */
  readonly lease: number;
  readonly kill: number;
  /** The jobs that the node runs, and what each declares. */
  readonly jobs: readonly JobTraits[];
  /** The node's labels, such as its zone. */
  readonly labels: readonly { readonly name: string; readonly value: string }[];
  /** `start`. Absent: the node has other defaults than `Cluster.start`. */
  readonly defaults?: string | undefined;
  /** Milliseconds since the node's process was started. Absent: it was not said. */
  readonly age?: number | undefined;
  /** The functions of which fewer than 16 can run at once, for lack of executors or slots. Absent: none. */
  readonly places?: readonly { readonly job: string; readonly most: number }[] | undefined;
  /** The jobs that change their shard. Absent: none. */
  readonly writers?: readonly string[] | undefined;
  /** The release of its jobs. Absent: unknown. */
  readonly release?: string | undefined;
}

/**
 * The worker rejects the session: there was a newer one (`stale`), the incarnation is `fenced`, or the session that should resume is over
 * (`session_unknown`).
 */
export interface SessionRefused {
  readonly type: 'session-refused';
  readonly session: number;
  readonly code: string;
  readonly reason: string;
}

/** Starts one or more jobs with the same arguments. */
export interface Cast {
  readonly type: 'cast';
  readonly job: string;
  /** Milliseconds left when the cast is first handed to the socket. 0: no deadline. */
  readonly timeLeft: number;
  /** Higher ones run first within a lane. Default 128. */
  readonly priority: number;
  /** If the packed value has more bytes than this, it stays at the node, which replies with its key. Absent: no limit. */
  readonly inlineUpTo?: number | undefined;
  /** The caller's trace (section 4.4). Absent: none. */
  readonly trace?: CastTrace | undefined;
  /** Packed arguments. */
  readonly args: Uint8Array;
  /** At least one. Ascending counters, each with its packed shard (empty: none). Send longer lists in several messages. */
  readonly parts: readonly { readonly counter: number; readonly shard: Uint8Array }[];
  /** The arguments have this many bytes and follow in `cast-args`. Absent: they are here. */
  readonly following?: number;
  /** A queued job has asked for it, however indirectly. The next attempt of that must not meet its programs. Absent: no. */
  readonly ofQueue?: boolean;
  /** Of a coordinator's functions with the same number here, at most 16 run at once, and the others wait. Absent: no such limit. */
  readonly ofMap?: number;
  /** A tracer has made `trace`. `spans`: 8 bytes for each part, in place of the computed ones. `baggage`: the W3C header, or empty. */
  readonly traced?: { readonly spans: Uint8Array; readonly baggage: string };
  /** The release that the coordinator expects. If it `isPinned`, a job that would begin on another ends with `unavailable` and the detail `release`. */
  readonly release?: { readonly name: string; readonly isPinned: boolean };
  /**
   * A job has asked for it, or an actor for a job. A node that is short of capacity for parents holds back only other casts.
   * Absent: no.
   */
  readonly isChild?: boolean;
  /** Its request has several shards, so a job may refuse work whose answers do not add up. Absent: no. */
  readonly overShards?: boolean;
}

/** The arguments of a cast that was sent without them, so that later casts can overtake them. */
export interface CastArgs {
  readonly type: 'cast-args';
  /** The first counter of the cast. */
  readonly counter: number;
  readonly args: Uint8Array;
}

/** The trace that casts belong to; see trace.ts for its texts. */
export interface CastTrace {
  /** 16 bytes: the trace id of W3C Trace Context. All zero: there is only a correlation id. */
  readonly id: Uint8Array;
  /** 8 bytes. The span id of each part is this XOR its counter, as 64 bits. */
  readonly span: Uint8Array;
  /** The trace flags. */
  readonly flags: number;
  /** The `tracestate`, shortened to 512 characters; empty: none. */
  readonly state: string;
  /** The caller's own id; empty: none. */
  readonly correlation: string;
}

/** Starts a stream with a window. A second one widens the window from the next ack on. */
export interface StreamStart {
  readonly type: 'stream-start';
  readonly counter: number;
  readonly rows: number;
  readonly bytes: number;
}

/** The coordinator does not want this stream, or no more of it. The stream ends without an answer. */
export interface StreamCancel {
  readonly type: 'stream-cancel';
  readonly counter: number;
}

/** Totals consumed since the start. An unchanged ack means "still wanted". */
export interface Ack {
  readonly type: 'ack';
  readonly counter: number;
  readonly rows: number;
  readonly bytes: number;
}

/** Kills jobs. If `confirm` is not 0, the worker answers `killed` when their processes are gone. */
export interface Kill {
  readonly type: 'kill';
  readonly confirm: number;
  /** Milliseconds between the abort signal and SIGKILL. */
  readonly grace: number;
  readonly counters: readonly number[];
}

/** Answers a `kill` with this `confirm`: the processes are gone. */
export interface Killed {
  readonly type: 'killed';
  readonly confirm: number;
}

/** Echoes the newest timestamp from that worker. The session's lease counts from it. */
export interface Renew {
  readonly type: 'renew';
  readonly session: number;
  /** On the worker's clock. */
  readonly stamp: number;
}

/** A guardian's first message. The worker rejects a lower number than it has seen for this incarnation. */
export interface Guard {
  readonly type: 'guard';
  readonly number: number;
}

/** The incarnation is dead: the worker ends its sessions and rejects new ones. */
export interface Fence {
  readonly type: 'fence';
}

/** All jobs of the fenced incarnation are dead, except those in `left`, which live after `kill` milliseconds. */
export interface Fenced {
  readonly type: 'fenced';
  readonly killed: number;
  readonly left: readonly number[];
}

/** The coordinator has given this session up. */
export interface End {
  readonly type: 'end';
  readonly session: number;
}

/** Answers `end`: the session takes no more messages, and its jobs are being killed. */
export interface Ended {
  readonly type: 'ended';
  readonly session: number;
}

/** The value of a job, and its end. */
export interface Reply {
  readonly type: 'reply';
  readonly counter: number;
  readonly value: Uint8Array;
}

/** The end of a stream, after its rows. */
export interface Last {
  readonly type: 'last';
  readonly counter: number;
  /** The number of all rows. The coordinator must have as many. */
  readonly rows: number;
  readonly value: Uint8Array;
}

/** The end of a job without a value. */
export interface Exit {
  readonly type: 'exit';
  readonly counter: number;
  /** One of the exit codes. */
  readonly code: string;
  /** Names the killer, limit or timeout; empty if the code is enough. */
  readonly detail: string;
  readonly message: string;
  /** The packed error of a job that threw or an actor that failed to start, otherwise empty. */
  readonly error: Uint8Array;
}

/** The stream's executor has the job. It computes no row before `stream-start`. */
export interface StreamInit {
  readonly type: 'stream-init';
  readonly counter: number;
}

/** Rows of a stream, within its window. */
export interface Rows {
  readonly type: 'rows';
  readonly counter: number;
  /** The number of the first row of this batch, from 0. */
  readonly first: number;
  readonly count: number;
  /** The packed batch. */
  readonly batch: Uint8Array;
}

/** The job is alive and has nothing to send. */
export interface Ping {
  readonly type: 'ping';
  readonly counter: number;
}

/** How far a job has come. */
export interface Progress {
  readonly type: 'progress';
  readonly counter: number;
  readonly value: Uint8Array;
}

/** A structured line of a job's log. With `musterWarning` in its `fields`, it is a warning for the service. */
export interface Log {
  readonly type: 'log';
  readonly counter: number;
  readonly value: Uint8Array;
}

/** Says that the sender lives, with the milliseconds of its monotonic clock. */
export interface Heartbeat {
  readonly type: 'heartbeat';
  readonly stamp: number;
}

/** All frames up to this number have been read. */
export interface SessionAck {
  readonly type: 'session-ack';
  readonly frame: number;
  /** When the last of these frames was read, on the reader's monotonic clock, in ms. */
  readonly at?: number;
}

/** The node drains: send no new jobs. */
export interface GoAway {
  readonly type: 'go-away';
  readonly reason: string;
  /** Milliseconds for running jobs. Absent: unknown. */
  readonly left?: number | undefined;
}

/** A draining node has less time than it said before. */
export interface DrainTime {
  readonly type: 'drain-time';
  /** Milliseconds for running jobs. */
  readonly left: number;
}

/** Jobs of the session go on after their replies, as with `ctx.waitUntil`, or the last one has ended. It is sent ahead of the reply. */
export interface LateWork {
  readonly type: 'late-work';
  /** While it is set, the coordinator keeps its process alive. */
  readonly isPending: boolean;
}

/** The `kill` that follows for these jobs is because of a timeout, so the node counts them as failed. */
export interface Overdue {
  readonly type: 'overdue';
  /** `deadline` or `timeout`. */
  readonly code: string;
  readonly counters: readonly number[];
}

/** The job that was just cast is a further attempt after failed ones. The node only shows that with its failure. */
export interface Recast {
  readonly type: 'recast';
  readonly counter: number;
  /** One more than the attempts that have failed. */
  readonly number: number;
  /** The counter of the first of them. */
  readonly first: number;
}

/** The node ends those of these jobs that no executor has yet, with `maintenance` and the detail `recalled`. The others go on. */
export interface Recall {
  readonly type: 'recall';
  readonly counters: readonly number[];
}

/** Asks or tells a node something, by name (section 4.3). The answer is a `response` with the same id. */
export interface Request {
  readonly type: 'request';
  readonly id: number;
  readonly name: string;
  readonly value: Uint8Array;
}

/** Answers a request with a packed value, or a packed error. */
export interface Response {
  readonly type: 'response';
  readonly id: number;
  readonly ok: boolean;
  readonly value: Uint8Array;
}

/** Asks for an object's bytes in chunks. The sender may be `credit` bytes ahead of the last ack. */
export interface ObjectGet {
  readonly type: 'object-get';
  readonly id: number;
  readonly object: string;
  readonly credit: number;
}

/** The first answer: the size of the object. */
export interface ObjectHead {
  readonly type: 'object-head';
  readonly id: number;
  readonly size: number;
}

/** Bytes of the object, in order. The last chunk ends the transfer. */
export interface ObjectChunk {
  readonly type: 'object-chunk';
  readonly id: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** Total bytes consumed. The sender may be `credit` ahead. */
export interface ObjectAck {
  readonly type: 'object-ack';
  readonly id: number;
  readonly bytes: number;
}

/**
 * Ends a transfer early. The side with the object says `missing`, `evicted` or `lost`, and answers a drop with `dropped` or `foreign`. The asking
 * side says `cancelled`, or `drop` for an object of its own session.
 */
export interface ObjectEnd {
  readonly type: 'object-end';
  readonly id: number;
  readonly code: string;
}

/** Continues an accepted session on a new link. The coordinator sends nothing else before the answer. */
export interface SessionResume {
  readonly type: 'session-resume';
  readonly session: number;
  /** The last frame of the session that this side has read. */
  readonly read: number;
}

/** The session continues after this frame: the link's next one belongs to it. */
export interface SessionResumed {
  readonly type: 'session-resumed';
  readonly session: number;
  /** The last frame of the session that this side has read. */
  readonly read: number;
}

/** The node has reloaded its jobs module, and runs these jobs from now on. */
export interface JobsChanged {
  readonly type: 'jobs-changed';
  readonly jobs: readonly JobTraits[];
  /** The jobs that change their shard. Absent: none. */
  readonly writers?: readonly string[] | undefined;
  /** The release of its jobs. Absent: unknown. */
  readonly release?: string | undefined;
}

/** The job begins on another release than its cast names, or than the node had when a cast without one arrived. */
export interface RunsOn {
  readonly type: 'runs-on';
  readonly counter: number;
  /** Empty: unknown. */
  readonly release: string;
}

/** A request of a job, for the coordinator that has started the job. */
export interface Ask {
  readonly type: 'ask';
  /** The job that asks. */
  readonly counter: number;
  /** The node's own number, which the answer repeats. */
  readonly id: number;
  /** The packed request (section 4.6). */
  readonly head: Uint8Array;
  /** Packed arguments, if a request begins. */
  readonly body: Uint8Array;
}

/** Answers an `ask`: a head, and a packed value or rows. */
export interface AskAnswer {
  readonly type: 'answer';
  readonly counter: number;
  readonly id: number;
  readonly head: Uint8Array;
  readonly body: Uint8Array;
}

export type Message =
  | SessionOpen
  | SessionAccepted
  | SessionRefused
  | Cast
  | StreamStart
  | StreamCancel
  | Ack
  | Kill
  | Killed
  | Renew
  | Guard
  | Fence
  | Fenced
  | End
  | Ended
  | Reply
  | Last
  | Exit
  | StreamInit
  | Rows
  | Ping
  | Progress
  | Log
  | Heartbeat
  | SessionAck
  | GoAway
  | Request
  | Response
  | ObjectGet
  | ObjectHead
  | ObjectChunk
  | ObjectAck
  | ObjectEnd
  | SessionResume
  | SessionResumed
  | JobsChanged
  | Ask
  | AskAnswer
  | CastArgs
  | DrainTime
  | Overdue
  | Recall
  | Recast
  | RunsOn
  | LateWork;

export type MessageType = Message['type'];
