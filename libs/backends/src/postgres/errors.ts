/** Translates the errors of PostgreSQL and its client `pg` into `BackendError`s, mostly by their SQLSTATE. */
import { BackendError, type BackendErrorCode } from '../backend-error.ts';
import { reasonOf } from '../reason.ts';
import { tlsMistakeIn } from '../tls.ts';

/** The SQLSTATE of an error that a server has sent, also behind a `BackendError`. Empty: it is of another kind. */
export function stateOf(error: unknown): string {
  const { severity, code = '' } = ((error instanceof BackendError ? error.cause : error) ?? {}) as Record<
    string,
    string
  >;
  return severity === undefined ? '' : code;
}

/** Whether the server is a replica, or takes no writes for another reason. */
export function isReadOnly(error: unknown): boolean {
  return ['25006', '0A000'].includes(stateOf(error));
}

/** Whether the user has logged in, but may not do this. */
export function lacksRight(error: unknown): boolean {
  return stateOf(error) === '42501' || (error instanceof BackendError && lacksRight(error.cause));
}

/** Marks an error that has ended its connection. A pooler may give it any severity, and a server translates that word. */
export function throwAsFatal(error: unknown): never {
  throw stateOf(error) === '' ? error : Object.assign(error as Error, { severity: 'FATAL' });
}

/**
 * Whether the server has failed at one statement, as with damaged data. Hosted poolers such as Supavisor use the same state for
 * a restart or a full pool, but end the connection with it.
 */
export function isInternal(error: unknown): boolean {
  return stateOf(error) === 'XX000' && (error as { severity: string }).severity !== 'FATAL';
}

/** By SQLSTATE and message. The first match counts, and anything else is `refused`. */
const codes: readonly (readonly [RegExp, BackendErrorCode])[] = [
  [/^53100/, 'full'],
  [/^(28|42501)/, 'denied'],
  // A pooler has one state for all of its errors: PgBouncer 08P01, and hosted ones XX000.
  [/^(08P01|XX000).*(authentication failed|no such (user|database))/, 'denied'],
  [/^(08P01|XX000).*(database ".*" does not exist|unsupported startup parameter|SSL.* required)/, 'refused'],
  // Connections, deadlocks, resources, locks, shutdowns and cancelled statements, the server's system, and poolers.
  [/^(08|40|53|55P03|57|58|XX000)/, 'unreachable'],
];

/** Decides which errors pass, for logs, queues, connectors and shards. `place`: host and port, for the message. */
export function failureOf(cause: unknown, place: string): BackendError {
  if (cause instanceof BackendError) return cause;
  const [state, reason] = [stateOf(cause), reasonOf(cause)];
  const failure = (code: BackendErrorCode, text: string): BackendError =>
    new BackendError(code, `PostgreSQL at ${place} ${text}`, { cause });
  if (isReadOnly(cause))
    return failure('unreachable', `is a replica or read-only, but the primary is needed: ${reason}`);
  const [, code = 'refused'] = codes.find(([pattern]) => pattern.test(`${state} ${reason}`)) ?? [];
  if (state !== '') return failure(isInternal(cause) ? 'refused' : code, `says: ${reason}`);
  if (/password must be a/.test(reason)) return failure('denied', 'demands a password: give it in url or PGPASSWORD');
  const mistake = /does not support SSL/.test(reason)
    ? 'it has no TLS: leave out tls and sslmode'
    : tlsMistakeIn(cause);
  const advice = /self.signed|unable to (verify|get)/.test(reason)
    ? ". For a hosted database, add its provider's certificate to the address as sslrootcert=FILE; sslmode=no-verify encrypts without a check"
    : '';
  return mistake
    ? failure('refused', `cannot be used: ${mistake}${advice}`)
    : failure('unreachable', `does not answer: ${reason}`);
}
