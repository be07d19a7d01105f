// Turns the error of a job into the message that reports its failure to the agent.
import { messageOf } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import { handOver } from '@muster/store';
import type { Failure } from '../../contract/executor.ts';
import { addHint } from './hints.ts';

/** Maximum length of a message as text. The packed error contains the full one. */
const maxText = 1_000;

/** Maximum length of the stack if the error itself cannot be sent. */
const maxStack = 16_384;

/** Maximum size of a packed error: 1 MiB. For a larger one, only name, message and stack are sent, truncated. */
const maxErrorBytes = 2 ** 20;

const empty = new Uint8Array(0);

/** The end of a job without a value. */
export function failure(code: Failure['code'], message: string, detail = ''): Failure {
  return { code, detail: detail.slice(0, maxText), message: message.slice(0, maxText), error: empty };
}

/** A value that cannot be serialized, with its path. */
export function notSerializable(error: unknown): Failure {
  const known = error instanceof ClusterError ? error : undefined;
  return failure('not_serializable', known?.message ?? textOf(asError(error), 'message', ''), known?.detail ?? '');
}

/** The error of a job, with the keys of the objects that it refers to. */
export interface Thrown extends Failure {
  readonly keys: readonly string[];
}

/** Converts whatever a job has thrown. It may not be an error, and reading it may throw. */
export function thrown(value: unknown, codec: ValueCodec): Thrown {
  addHint(value);
  const error = asError(value);
  const message = textOf(error, 'message', '') || messageOf(error);
  return { ...failure('job_failed', message, textOf(error, 'name', 'Error')), ...packError(error, codec) };
}

/** Returns readable errors unchanged. Anything else becomes an error that describes the thrown value. */
export function asError(value: unknown): Error {
  if (isError(value) && read(value, 'message') !== undefined) return value;
  return new Error(`The job threw ${kindOf(value)} instead of an error: ${toText(value)}`);
}

/** Message and stack of any thrown value as text of limited length. */
export function described(value: unknown): { readonly message: string; readonly stack: string } {
  const { message, stack } = copyBasics(asError(value));
  return { message, stack: stack === undefined || stack === '' ? message : stack };
}

function isError(value: unknown): value is Error {
  try {
    return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';
  } catch {
    return false; // a Proxy
  }
}

function packError(error: Error, codec: ValueCodec): Pick<Thrown, 'error' | 'keys'> {
  for (const attempt of [() => error, () => reduced(error, codec), () => copyBasics(error)]) {
    try {
      return handOver(() => packWhole(attempt(), codec), 'keep', true);
    } catch {
      // The cause or a getter cannot be serialized, but the rest is still useful.
    }
  }
  return { error: empty, keys: [] };
}

function packWhole(error: Error, codec: ValueCodec): Pick<Thrown, 'error' | 'keys'> {
  const snapshot = codec.snapshot(error, 'error');
  const packed = codec.packSnapshot(snapshot);
  if (packed.length > maxErrorBytes) throw new RangeError('The error is too large.');
  return { error: packed, keys: snapshot.refs };
}

/** Maximum depth of causes that are checked separately. */
const maxCauses = 4;

/** The error without fields that cannot be serialized or are too large. */
function reduced(error: Error, codec: ValueCodec, room: number = maxErrorBytes / 2, causes: number = maxCauses): Error {
  const copy = copyBasics(error);
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error) as object);
  let left = room - codec.pack(copy).length;
  for (const field of new Set([
    'code',
    'final',
    'later',
    'status',
    'statusCode',
    'expose',
    ...Object.keys(error),
    'errors',
    'cause',
  ])) {
    if (field in basicFields || !(field in error)) continue;
    try {
      const given = (error as unknown as Record<string, unknown>)[field];
      const isCause = field === 'cause' && isError(given) && causes > 0;
      const value = isCause ? reduced(given, codec, left, causes - 1) : given;
      const size = codec.pack(value).length;
      if (size > left) continue;
      left -= size;
      Object.defineProperty(copy, field, { value, enumerable: field !== 'cause' && field !== 'errors' });
    } catch {
      // Only this field is omitted.
    }
  }
  return copy;
}

/** The fields that `copyBasics` copies. */
const basicFields = { name: true, message: true, stack: true };

/** Only name, message and stack, as text of limited length. */
function copyBasics(error: Error): Error {
  const copy = new Error(textOf(error, 'message', '').slice(0, maxText));
  copy.name = textOf(error, 'name', 'Error').slice(0, maxText);
  copy.stack = textOf(error, 'stack', '').slice(0, maxStack);
  return copy;
}

/** A field of an error as text, whatever its type. */
function textOf(error: Error, field: 'name' | 'message' | 'stack', fallback: string): string {
  const value = read(error, field);
  if (value === undefined) return fallback;
  return typeof value === 'string' ? value : toText(value);
}

/** Undefined: it cannot be read. */
function read(error: Error, field: 'name' | 'message' | 'stack'): unknown {
  try {
    return error[field];
  } catch {
    return undefined;
  }
}

function kindOf(value: unknown): string {
  if (value === null || value === undefined) return 'nothing';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

/** Never throws, and limits the length. */
function toText(value: unknown): string {
  try {
    const text: unknown = typeof value === 'object' ? JSON.stringify(value) : String(value);
    return typeof text === 'string' ? text.slice(0, maxText) : 'it cannot be printed';
  } catch {
    return 'it cannot be printed';
  }
}
