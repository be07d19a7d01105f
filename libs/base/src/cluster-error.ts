// `ClusterError`, the error of calls, jobs and connections, with its codes and subclasses.
import { MusterError } from './muster-error.ts';
import { httpAnswerOf } from './http-answer.ts';

/** How a job can end without a value, and how a call can fail before or without one. A closed list. */
export const codes = {
  job_failed: { retryable: false, says: 'the job threw' },
  invalid_args: { retryable: false, says: "the arguments do not fit the job's schema" },
  unknown_job: { retryable: false, says: 'the node has no job of this name' },
  not_serializable: { retryable: false, says: 'a value cannot be serialized' },
  killed: { retryable: false, says: 'an operator killed the job' },
  cancelled: { retryable: false, says: 'the caller cancelled' },
  deadline: { retryable: false, says: 'the `timeout` of the request is over' },
  timeout: { retryable: false, says: 'no answer came in time' },
  limit: { retryable: false, says: 'the job exceeded a limit; `detail` names it' },
  poisoned: {
    retryable: false,
    says: 'the job keeps killing its executors with these arguments, so the node refuses them for a while',
  },
  overloaded: { retryable: true, says: 'the node is at capacity' },
  unavailable: { retryable: true, says: 'the node cannot run this job now' },
  maintenance: { retryable: true, says: 'the node is draining' },
  executor_lost: { retryable: true, says: 'the executor died while the job ran' },
  lease_lost: { retryable: true, says: "the session's lease has expired" },
  fenced: { retryable: false, says: 'this process sent no heartbeat and was declared dead' },
  down: { retryable: true, says: 'the session with the node is lost' },
  protocol_error: { retryable: false, says: 'a peer broke the protocol' },
  unreachable: { retryable: true, says: 'the node cannot be reached' },
  unauthorized: { retryable: false, says: 'the connection was refused' },
  version_mismatch: { retryable: false, says: 'the other process runs a version that cannot do this' },
  incomplete: { retryable: false, says: 'parts of the answer are missing' },
  closed: { retryable: false, says: 'the cluster handle was closed' },
  bad_options: { retryable: false, says: 'an option is wrong' },
} as const;

/** The `code` of a `ClusterError`. */
export type ErrorCode = keyof typeof codes;

/** The trace of a request: W3C Trace Context and a correlation id. */
export interface Trace {
  /** A W3C `traceparent`: `00-<trace id>-<span id>-<flags>`. */
  readonly traceparent?: string | undefined;
  /** The W3C `tracestate`. Jobs get at most 512 characters of it, in whole entries. */
  readonly tracestate?: string | undefined;
  /** An id to find the request in logs: 1 to 128 characters without control characters. */
  readonly correlationId?: string | undefined;
}

/** The context of an error, as far as it is known. */
export interface ErrorContext {
  job?: string | undefined;
  node?: string | undefined;
  release?: string | undefined;
  shard?: number | string | undefined;
  ref?: string | undefined;
  /** The detail of the code, such as the killer, limit or timeout. */
  detail?: string | undefined;
  /** The trace that the caller gave for the request. For a cast, it has the span of that cast. */
  trace?: Trace | undefined;
  /** Milliseconds after which another try is worth it. */
  retryAfter?: number | undefined;
  cause?: unknown;
}

/** A failure of a job, a request, a connection or an option. */
export class ClusterError extends MusterError<ErrorCode> {
  override readonly name: string = 'ClusterError';
  /** Whether another node, or the same one later, may well succeed. */
  override readonly retryable: boolean;
  readonly job: string | undefined;
  readonly node: string | undefined;
  readonly shard: number | string | undefined;
  readonly ref: string | undefined;
  readonly detail: string | undefined;
  /** The caller's trace; where the error is about one cast, with that cast's span. */
  readonly trace: Trace | undefined;
  /** Milliseconds after which another try is worth it, where that is known: a coordinator that is overloaded says so. */
  readonly retryAfter: number | undefined;
  /** The release on which the job ran, if that is known. */
  declare readonly release?: string;
  /** In a `map`: the item that has failed, and its index from 0. */
  declare readonly index?: number;
  declare readonly item?: unknown;
  readonly #text: string;

  constructor(code: ErrorCode, message: string, context: ErrorContext = {}) {
    const answer = code === 'job_failed' ? httpAnswerOf(context.cause) : undefined;
    super(code, answer?.message ?? message + where(context), context);
    if (answer !== undefined) Object.assign(this, answer.fields);
    this.retryable = codes[code].retryable;
    this.job = context.job;
    this.node = context.node;
    if (context.release !== undefined) this.release = context.release;
    this.shard = context.shard;
    this.ref = context.ref;
    this.detail = context.detail;
    this.trace = context.trace;
    this.retryAfter = context.retryAfter;
    this.#text = message;
  }

  /** The message without the appended job, node, shard and ref, for wrapping in an error that names them itself. */
  get text(): string {
    return this.#text;
  }
}

/** The user's own error, thrown by a job and rebuilt at the caller: name, message, code, stack and cause. */
export class JobError extends ClusterError {
  override readonly name: string = 'JobError';
  /** With the option `httpErrors`: the HTTP status of the job's error, if it has one. */
  declare readonly status?: number;
  constructor(message: string, context: ErrorContext) {
    super('job_failed', message, context);
  }
}

function where({ job, node, shard, ref }: ErrorContext): string {
  const parts = [
    job && `job ${job}`,
    node && `node ${node}`,
    shard !== undefined && `shard ${shard}`,
    ref && `ref ${ref}`,
  ];
  const known = parts.filter(Boolean);
  return known.length === 0 ? '' : ` (${known.join(', ')})`;
}

/** A peer broke a rule: the link is closed with `closeCode`, and nobody else notices. */
export class ProtocolError extends ClusterError {
  override readonly name: string = 'ProtocolError';
  readonly closeCode: number;
  constructor(closeCode: number, message: string, context: ErrorContext = {}) {
    super('protocol_error', message, context);
    this.closeCode = closeCode;
  }
}

/** The error for a wrong option or argument. */
export function badOptions(message: string, context?: ErrorContext): ClusterError {
  return new ClusterError('bad_options', message, context);
}
