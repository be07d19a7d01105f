// The codec for what a coordinator answers to a job's requests. It keeps Muster's errors whole, and has larger limits.
import { ClusterError, codes, JobError } from '@muster/base';
import type { ErrorCode } from '@muster/base';
import type { ValueLimits } from '../value/limits.ts';
import { valueLimits } from '../value/limits.ts';
import type { RefHook } from '../value/snapshot.ts';
import { ValueCodec } from '../value/value-codec.ts';

/** The first character of an error's key. References never start with it. */
const mark = '!';

/** The fields of a ClusterError that are sent. `parts` and `replies` belong to errors about several parts. */
const fields = ['job', 'node', 'shard', 'ref', 'detail', 'trace', 'retryAfter', 'parts', 'replies'] as const;

/**
 * Sends Muster's own errors with all their fields, so that a job catches the same error as any other caller. The value
 * codec alone keeps only name, message and code.
 */
export function errorHook(refs: RefHook, limits: Partial<ValueLimits> = {}): RefHook {
  const hook: RefHook = {
    ...refs,
    encode: (value) => (value instanceof ClusterError ? mark + textOf(value, codec) : refs.encode(value)),
    decode: (key) => (key.startsWith(mark) ? errorOf(key.slice(mark.length), codec) : refs.decode(key)),
  };
  const codec = new ValueCodec({ refs: hook, limits });
  return hook;
}

function textOf(error: ClusterError, codec: ValueCodec): string {
  const known = error as ClusterError & Readonly<Record<string, unknown>>;
  const about = Object.fromEntries(fields.flatMap((name) => (known[name] === undefined ? [] : [[name, known[name]]])));
  const { name, code, text, retryable, cause } = error;
  const form = { name, code, text, retryable, ...about };
  try {
    return codec.pack({ ...form, cause }).toString('base64');
  } catch {
    return codec.pack(form).toString('base64'); // The cause cannot be sent, but the rest can.
  }
}

function errorOf(text: string, codec: ValueCodec): ClusterError {
  const form = codec.unpack(Buffer.from(text, 'base64')) as Readonly<Record<string, unknown>>;
  const { name, code, text: said, retryable, parts, replies, ...about } = form;
  const known: ErrorCode = Object.hasOwn(codes, code as string) ? (code as ErrorCode) : 'protocol_error';
  const error = name === 'JobError' ? new JobError(String(said), about) : new ClusterError(known, String(said), about);
  const more = { name: String(name), retryable: retryable === true, parts, replies };
  for (const [field, value] of Object.entries(more)) {
    if (value !== undefined)
      Object.defineProperty(error, field, { value, configurable: true, enumerable: field !== 'name' });
  }
  return error;
}

/**
 * Limits of the results that Muster gathers for one request of a job: all its parts, or all its answers. Each value in there has
 * the usual limits. These only bound the memory of the coordinator, and leave room for the lists and records around the values.
 */
const limits: ValueLimits = { ...valueLimits, bytes: 2 ** 30, items: 2 ** 26, depth: valueLimits.depth + 8 };

/** The codec for the heads and answers of a job's requests, which travel in pieces if no message can carry them. */
export function gatheredCodec(refs: RefHook): ValueCodec {
  return new ValueCodec({ refs: errorHook(refs, limits), limits });
}
