// Turns the result or error of a queued job into the outcome that its runner reports to the queue.
import type { ClusterError, ErrorCode } from '@muster/base';
import { isObject, messageOf, orUndefined } from '@muster/base';
import { droppedResult, innermostError } from '@muster/rexi';
import { inspect } from 'node:util';
import type { AttemptError, LogLine, Outcome } from '../protocol.ts';
import { packValue } from '../values.ts';

/** How long a job waits, and its runner takes nothing, after its node has refused it. */
export const refusedMs = 500;

const maxName = 200;
const maxMessage = 2_000;
const maxStack = 6_000;
const maxCauses = 8;

/** The codes with which the job itself has failed. The last two would recur with the same arguments. */
const failures: Readonly<Partial<Record<ErrorCode, 'passing' | 'final'>>> = {
  job_failed: 'passing',
  deadline: 'passing',
  timeout: 'passing',
  limit: 'passing',
  killed: 'passing',
  invalid_args: 'final',
  not_serializable: 'final',
};
const refusals: ReadonlySet<ErrorCode> = new Set([
  'overloaded',
  'maintenance',
  'unavailable',
  'unknown_job',
  'poisoned',
]);

export function outcomeOfValue(value: unknown): Outcome {
  if (isObject(value) && droppedResult in value) return withoutResult(value[droppedResult]);
  try {
    return { is: 'completed', result: packValue(value, 'result') };
  } catch (error) {
    return withoutResult(error);
  }
}

/** Reports a job whose result cannot be stored as completed, since a failed job would repeat its work. */
function withoutResult(why: unknown): Outcome {
  const message = cut(`The job has completed, but its result was not stored. ${messageOf(why)}`, maxMessage);
  const error = { name: 'ClusterError', code: 'not_serializable', message };
  return { is: 'completed', result: packValue(undefined, 'result'), error };
}

/** For an error with which the node has ended a job, or the loss of the session. */
export function outcomeOfError(error: ClusterError): Outcome {
  const { code, detail, cause } = error;
  if (code === 'maintenance' && detail === 'drain') return { is: 'interrupted' };
  if (refusals.has(code)) return { is: 'refused', ms: refusedMs };
  const failure = code === 'killed' && detail?.startsWith('operator') !== true ? undefined : failures[code];
  if (failure === undefined) return { is: 'crashed', error: attemptError(error) };
  if (code !== 'job_failed' || !isObject(cause))
    return { is: 'failed', error: attemptError(error), isFinal: failure === 'final' };
  const thrown = innermostError(cause);
  const { later, holds, final } = thrown as Readonly<Record<string, unknown>>;
  if (typeof later === 'number' && later >= 0 && later < Infinity)
    return { is: 'later', ms: later, ...((holds === 'key' || holds === 'queue') && { holds }) };
  // The outer stacks say which parents it has passed through.
  const kept = {
    ...attemptError(thrown, code),
    stack: attemptError(cause).stack,
    ...(final === true && { final: true as const }),
  };
  const isCancelled = final === true && kept.name === 'EngineError' && kept.code === 'cancelled';
  return { is: 'failed', error: kept, isFinal: final === true, ...(isCancelled && { isCancelled }) };
}

/** Turns a line of `ctx.log` into what the queue keeps. */
export function logLineOf(line: unknown, at: number): LogLine {
  const { message, fields } = (line ?? {}) as { readonly message?: unknown; readonly fields?: unknown };
  return { at, message: cut(message, maxMessage), ...(fields !== undefined && { fields: plainOf(fields) }) };
}

/** A small copy of any value that JSON can hold. What is too large or circular becomes text. */
function plainOf(value: unknown): unknown {
  const text = orUndefined(() => JSON.stringify(value, (_, each: unknown) => jsonOf(each)));
  const isFit = text !== undefined && text.length <= maxMessage && !/\\ud[89a-f]|"__proto__"/.test(text);
  return isFit ? JSON.parse(text) : cut(textOf(value), maxMessage);
}

function jsonOf(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value);
  if (value instanceof Map || value instanceof Set) return [...value];
  if (!(value instanceof Error)) return value;
  // The objects on an error are often whole requests, with their credentials.
  const own = Object.entries(value).filter(([, field]) => !isObject(field));
  return { name: value.name, message: value.message, ...Object.fromEntries(own), cause: value.cause };
}

const textOf = (value: unknown): string => inspect(value, { depth: 4, breakLength: Infinity });

/** `defaultCode` applies if the error has none. */
export function attemptError(error: unknown, defaultCode?: string): AttemptError {
  const { name = 'Error', message, code = defaultCode, cause } = fieldsOf(error);
  const all = withCauses(error);
  const stacks = all.map((each) => cut(stackOf(each), Math.floor(maxStack / (all.length + 1))));
  return {
    name: cut(name, maxName),
    message: cut(message === '' ? messageOf(error) : message, maxMessage),
    code: cut(code, maxName) || undefined,
    stack: cut(stacks.join('\nCaused by: '), maxStack) || undefined,
    ...(cause !== undefined && { cause: plainOf(cause) }),
  };
}

function stackOf(error: unknown): unknown {
  return isObject(error) ? (fieldsOf(error).stack ?? textOf(error)) : String(error);
}

/** The error, its causes, and the members of each `AggregateError` among them. */
function withCauses(error: unknown): unknown[] {
  const all: unknown[] = [error].filter(isObject);
  for (const each of all) {
    const { errors, cause } = fieldsOf(each);
    all.push(
      ...[...[errors].flat().filter(isError), ...(cause === undefined ? [] : [cause])].slice(
        0,
        maxCauses + 1 - all.length,
      ),
    );
  }
  return all;
}

const isError = (value: unknown): value is object => isObject(value) && 'message' in value;

function fieldsOf(
  error: unknown,
): Partial<Record<'name' | 'message' | 'code' | 'stack' | 'cause' | 'errors', unknown>> {
  return isObject(error) ? error : { message: error };
}

function cut(value: unknown, max: number): string {
  const text = typeof value === 'string' || typeof value === 'number' ? String(value) : '';
  // Half of a surrogate pair could not be sent.
  return (text.length > max ? `${text.slice(0, max)}…` : text).replaceAll(/\p{Surrogate}/gu, '\uFFFD');
}
