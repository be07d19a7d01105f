// Classifies an ended attempt as succeeded, failed, stopped or internal, for metrics, commands and the dashboard.

import { isObject, type ErrorCode } from '@muster/base';
import { valueExpected } from './job-name.ts';
import { shardMoved, shardMoving } from './parts/stored-shards.ts';

/** How an attempt has ended, as far as it is known. */
export interface AttemptEnd {
  /** The error code. Undefined: the attempt returned a value. */
  readonly code?: string | undefined;
  readonly detail?: string | undefined;
  /** It is Muster's own traffic, such as the wait of a queue's runner. */
  readonly isOwn?: boolean | undefined;
  /** It came from a queue. */
  readonly isQueued?: boolean | undefined;
  /** The value that the job has thrown. */
  readonly thrown?: unknown;
}

/**
 * The outcome of an attempt, as metrics and the dashboard count it. `stopped`: it was cancelled, refused or postponed. `own`: it
 * was no attempt of a user's job.
 */
export type Verdict = 'succeeded' | 'failed' | 'stopped' | 'own';

/** The codes of attempts that threw, crashed, or exceeded a limit or timeout. */
export const failureCodes: readonly ErrorCode[] = [
  'job_failed',
  'invalid_args',
  'not_serializable',
  'executor_lost',
  'poisoned',
  'protocol_error',
  'limit',
  'deadline',
  'timeout',
];

/** The one rule for what counts as a failed attempt, in commands, dashboard and metrics. */
export function verdictOf({ code, detail, isOwn, isQueued, thrown }: AttemptEnd): Verdict {
  if (isOwn === true) return 'own';
  if (code === undefined) return 'succeeded';
  const { code: thrownCode } = (thrown ?? {}) as { readonly code?: unknown };
  const { later } = innermostError(thrown ?? {}) as { readonly later?: unknown };
  // The caller learns that the job gives rows, or where the log of an actor is, and asks again.
  if (thrownCode === valueExpected || (code === 'maintenance' && detail === 'elsewhere')) return 'own';
  if (isQueued === true && typeof later === 'number' && later >= 0 && later < Infinity) return 'stopped';
  // An actor or executor that cannot start counts as a crash. The listed details are not the job's fault.
  if (code === 'unavailable')
    return ['lane', 'lane-kill', 'release', shardMoved, shardMoving].includes(detail ?? '') ? 'stopped' : 'failed';
  // A queue waits for a node that has the job.
  if (code === 'unknown_job') return isQueued === true ? 'stopped' : 'failed';
  // With the detail `objects`, the job has run, but its value did not fit into the store.
  if (code === 'overloaded') return detail === 'objects' ? 'failed' : 'stopped';
  return failureCodes.includes(code as ErrorCode) ? 'failed' : 'stopped';
}

/** A chain of causes may be circular. */
const maxDepth = 64;

/** The error of a child job, without those in which Muster has brought it to the parents. */
export function innermostError(error: object): object {
  let inner = error;
  for (let depth = 0; depth < maxDepth; depth += 1) {
    const { name, code, cause } = inner as Readonly<Record<string, unknown>>;
    const isWrapper = name === 'JobError' || name === 'ScatterError' || (name === 'QueueError' && code === 'failed');
    if (!isWrapper || !isObject(cause)) break;
    inner = cause;
  }
  return inner;
}
