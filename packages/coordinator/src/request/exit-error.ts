// Builds the errors that callers get for failed jobs and parts.
import type { ErrorCode, ErrorContext, Trace } from '@muster/base';
import { ClusterError, codes, JobError, keepHttpAnswer } from '@muster/base';
import type { Exit, ValueCodec } from '@muster/rexi';
import { valueExpected } from '@muster/rexi';
import type { MissingPart } from '../contract/results.ts';

/**
 * Turns a job's exit into the caller's error. The error that the job threw is rebuilt as `cause`. `known` lists the
 * node's jobs, for `unknown_job`.
 */
export function exitError(
  exit: Omit<Exit, 'type' | 'counter'>,
  context: ErrorContext,
  {
    codec,
    known: jobs,
    httpErrors,
  }: { readonly codec: ValueCodec; readonly known: readonly string[]; readonly httpErrors?: boolean | undefined },
): ClusterError {
  const code: ErrorCode = Object.hasOwn(codes, exit.code) ? (exit.code as ErrorCode) : 'protocol_error';
  const known = { ...context, detail: exit.detail || undefined };
  // The node's jobs say nothing about another copy of the service.
  if (code === 'unknown_job' && jobs.length > 0 && exit.detail !== 'copy')
    return new ClusterError(code, unknownJob(context.job ?? '?', jobs), known);
  if (exit.detail === 'gave up')
    return new ClusterError(code, exit.message, { ...known, cause: rebuild(exit.error, codec) });
  if (code !== 'job_failed') return new ClusterError(code, exit.message || codes[code].says, known);
  const cause = rebuild(exit.error, codec);
  if (httpErrors === true) keepHttpAnswer(cause);
  return new JobError(cause instanceof Error ? cause.message : exit.message, { ...known, cause });
}

/** For a message to an actor, lists only actors and their handlers. */
function unknownJob(job: string, jobs: readonly string[]): string {
  const [kind, handler] = job.split('.');
  if (handler === undefined) return `Unknown job "${job}"; the node's jobs: ${listed(jobs, 20)}.`;
  const messages = jobs.map((name) => name.split('.')).filter(({ length }) => length > 1);
  const handlers = messages.flatMap(([other, name]) => (other === kind && !name?.startsWith('$') ? name : []));
  if (handlers.length > 0)
    return `The actor "${kind}" has no handler "${handler}"; its handlers: ${listed(handlers, 20)}.`;
  const kinds = [...new Set(messages.map(([other]) => other))];
  return `Unknown actor "${kind}"; the node's actors: ${kinds.length === 0 ? 'none' : listed(kinds, 20)}.`;
}

function rebuild(bytes: Uint8Array, codec: ValueCodec): unknown {
  return bytes.length === 0 ? undefined : codec.unpack(bytes);
}

/** Whether parts are missing, and a retry cannot fix any of them. */
export function areLasting(missing: readonly MissingPart[]): boolean {
  return missing.length > 0 && missing.every(({ error: { code, retryable } }) => !retryable && !transient.has(code));
}

/** Errors that more time may fix. */
const transient: ReadonlySet<ErrorCode> = new Set(['deadline', 'timeout']);

/** Copies an error with another text or more context. The error of a job stays a `JobError`. */
export function retold(error: ClusterError, text: string, context: ErrorContext = {}): ClusterError {
  const { job, node, release, shard, ref, detail, trace, retryAfter, cause } = error;
  const known = { job, node, release, shard, ref, detail, trace, retryAfter, cause, ...context };
  return error instanceof JobError ? new JobError(text, known) : new ClusterError(error.code, text, known);
}

/** Joins names for a sentence, and shortens long lists. */
export function listed(names: readonly unknown[], max: number): string {
  const rest = names.length - max;
  return rest > 1 ? `${names.slice(0, max).join(', ')} and ${rest} more` : names.join(', ');
}

/** A scattered request that cannot be answered completely. `parts` lists each missing part and its error. */
export class ScatterError extends ClusterError {
  override readonly name: string = 'ScatterError';
  readonly parts: readonly MissingPart[];
  /** Whether every missing part may succeed on a retry. */
  override readonly retryable: boolean;

  /** Compares names, because a job may catch an error that was rebuilt in a process without this class. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof ClusterError && value.name === 'ScatterError';
  }

  constructor(job: string, parts: readonly MissingPart[], trace?: Trace) {
    const [first] = parts;
    const { text = 'unknown reason', node, release, ref } = first?.error ?? {};
    const shards = listed(
      parts.map(({ shard }) => shard ?? '?'),
      10,
    );
    // For one missing part, the error names its node. For several, the first one serves as an example.
    const one = parts.length === 1;
    const at = node === undefined ? '' : `, at node ${node}`;
    const missing = one ? `part ${shards}: ${text}` : `${parts.length} parts: ${shards}. The first${at}: ${text}`;
    super('incomplete', `No answer for ${missing}`, {
      job,
      trace,
      ...(one && { node, release, ref }),
      cause: first?.error,
    });
    this.parts = parts;
    this.retryable = parts.every(({ error }) => error.retryable);
  }
}

export function asClusterError(error: unknown, job: string): ClusterError {
  if (error instanceof ClusterError) return error;
  return new ClusterError('protocol_error', `The request failed inside the coordinator: ${String(error)}`, {
    job,
    cause: error,
  });
}

/** Whether a query of muster/sql has not begun, because its database had no connection to spare. */
export function lacksConnection({ cause }: ClusterError): boolean {
  return (cause as Partial<ClusterError> | undefined)?.detail === 'database-full';
}

/** How deep to follow `cause`. Muster's own chains are shorter. */
const maxCauses = 4;

/** Whether a job was asked for its value, and has turned out to give rows. */
export function givesRows(error: unknown): boolean {
  let cause = error as { readonly code?: unknown; readonly cause?: unknown } | undefined;
  for (let step = 0; typeof cause === 'object' && cause !== null && step < maxCauses; step += 1) {
    if (cause.code === valueExpected) return true;
    cause = cause.cause as typeof cause;
  }
  return false;
}
