/**
 * Translates the errors of the NATS client and of JetStream into `BackendError`s, and recognizes those that callers
 * handle.
 */
import { BackendError, type BackendErrorCode } from '../backend-error.ts';
import { innermost, reasonOf } from '../reason.ts';
import { tlsMistakeIn } from '../tls.ts';

/** The errors of JetStream that callers tell apart, by their numbers. */
const meanings = {
  noStream: [10_059],
  noLeader: [10_008],
  noConsumer: [10_014],
  noMessage: [10_037],
  notDeleted: [10_043, 10_057],
  nameInUse: [10_058],
  subjectsInUse: [10_065],
  wrongSequence: [10_071],
  notStored: [10_077],
  tooManyConsumers: [10_026],
  tooManyPending: [10_121],
} as const;

/** Recognized by its text, since JetStream gives this error the same number as "the message is already gone". */
const deleteDenied = 'message delete not permitted';
const accountFull = 10_002;
const uncounted = 'nats-server 2.9.10 counts trimmed logs and evicted objects until it restarts';
/** No space in the server or the stream. */
const full: ReadonlySet<number> = new Set([10_023, 10_028, 10_047, 10_122]);
/** The store has failed: it is full, unless it only stops or changes its leader. */
const [storeFailed] = meanings.notStored;
/** Transient errors: no servers for a new stream; a stream or consumer is offline; a write is still replicating. */
const passing: ReadonlySet<number> = new Set([10_005, 10_118, 10_119, 10_158, 10_164]);
/** Advice for permanent errors. */
const advice: Readonly<Record<number, string>> = {
  10_039: 'give the account JetStream',
  10_054: 'raise max_msg_size of the stream',
  10_074: 'run a cluster, or ask for one replica',
  10_076: 'start the server with --jetstream',
  10_113: 'set "budget"',
};

/** An error as JetStream sends it. */
export interface ApiError {
  /** As in HTTP. */
  readonly code: number;
  readonly err_code?: number;
  readonly description: string;
}

/** Whether JetStream has answered with one of these errors. */
export function isAnswer(error: unknown, ...some: readonly (keyof typeof meanings)[]): boolean {
  const { code, message } = innermost(error) as { readonly code?: unknown; readonly message?: unknown };
  return message !== deleteDenied && some.some((meaning) => (meanings[meaning] as readonly unknown[]).includes(code));
}

/** Whether a request had no responder: JetStream is off or still starting, or the stream is missing or has no leader. */
export function isUnheard(error: unknown): boolean {
  return (innermost(error) as Error).name === 'NoResponders';
}

export function refusalOf({ code: status, err_code: code, description }: ApiError): BackendError {
  return failureOf(Object.assign(new Error(description), { code, status }));
}

/** Translates an error of the client. */
export function failureOf(cause: unknown): BackendError {
  if (cause instanceof BackendError) return cause;
  const { name, message, code, status } = innermost(cause) as Error & { code?: unknown; status?: unknown };
  const failure = (kind: BackendErrorCode, detail: string): BackendError => new BackendError(kind, detail, { cause });
  if (typeof status === 'number') {
    const todo = advice[Number(code)];
    if (code === accountFull) return failure('full', `${message} (${uncounted})`);
    if (message === deleteDenied) return failure('denied', `${message}: make the stream anew without deny_delete`);
    if (message === 'insufficient resources')
      return failure('full', `${message} (the server has reached max_file_store or max_memory_store)`);
    return todo ? failure('refused', `${message}: ${todo}`) : failure(kindOf(Number(code), status, message), message);
  }
  switch (name) {
    case 'PermissionViolationError':
      return failure('denied', `the NATS user lacks a permission: ${message}`);
    case 'AuthorizationError':
    case 'UserAuthenticationExpiredError':
      return failure('denied', `NATS has refused the login: ${message}`);
    case 'NoResponders':
      return failure('unreachable', `JetStream is off (--jetstream) or starting, or a stream is away: ${message}`);
    case 'TimeoutError':
      return failure('timeout', 'NATS has not answered in time');
    case 'InvalidArgumentError':
    case 'InvalidSubjectError':
      return failure('refused', message);
    default:
      return failure(
        /^maximum (subscriptions|control line)/i.test(message) ? 'refused' : 'unreachable',
        tlsMistakeIn(cause) ?? reasonOf(cause),
      );
  }
}

function kindOf(code: number, status: number, description: string): BackendErrorCode {
  if (code === storeFailed) return /closed|leader/i.test(description) ? 'unreachable' : 'full';
  if (full.has(code) || description.includes('insufficient storage')) return 'full';
  return passing.has(code) || [408, 429, 503].includes(status) ? 'unreachable' : 'refused';
}
