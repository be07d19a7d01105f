// Turns any value into a short text, so that `muster-differ` can compare and print results.
import { createHash } from 'node:crypto';
import { types } from 'node:util';

/** Texts with more characters and lists with more items than this are shortened to a hash. */
const max = 60;

const hashOf = (data: string | Uint8Array): string => createHash('sha1').update(data).digest('hex').slice(0, 12);

const textOfString = (text: string): string =>
  text.length <= max ? JSON.stringify(text) : `text of ${text.length} characters, ${hashOf(text)}`;

function textOfBytes(name: string, { buffer, byteOffset, byteLength }: ArrayBufferView): string {
  const bytes = new Uint8Array(buffer, byteOffset, byteLength);
  return byteLength <= max / 2
    ? `${name} ${Buffer.from(bytes).toString('hex')}`
    : `${name} of ${byteLength} bytes, ${hashOf(bytes)}`;
}

/** The documented fields of an error that travel with it, and its other own fields. */
function textOfException(error: Error): string {
  const { name, message, stack: _, cause, ...own } = error as Error & Record<string, unknown>;
  const base = [Error, TypeError, RangeError, SyntaxError].findLast((known) => error instanceof known)?.name;
  const errors = error instanceof AggregateError ? { errors: error.errors as unknown } : {};
  const fields = Object.entries({ ...own, ...errors, ...('cause' in error && { cause }) });
  const rest = fields.toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => `${key}: ${textOf(value)}`);
  return `${base} ${name}(${textOfString(message)}${rest.map((field) => `, ${field}`).join('')})`;
}

function textOfAll(open: string, items: readonly string[], close: string): string {
  const all = items.join(', ');
  return all.length <= 4 * max ? `${open}${all}${close}` : `${open}${items.length} items, ${hashOf(all)}${close}`;
}

/**
 * Describes a value. Equivalent values have the same text. Documented differences are ignored: a
 * `Uint8Array` arrives as a `Buffer`, a hole as `undefined`, and an object without a prototype as a plain one.
 */
export function textOf(value: unknown): string {
  if (typeof value === 'string') return textOfString(value);
  if (Object.is(value, -0)) return '-0';
  if (typeof value === 'bigint')
    return value < 2n ** 64n && value > -(2n ** 64n) ? `${value}n` : `bigint ${hashOf(String(value))}`;
  if (typeof value !== 'object' || value === null) return String(value);
  if (Array.isArray(value)) return textOfAll('[', Array.from(value, textOf), ']');
  if (value instanceof Uint8Array) return textOfBytes('bytes', value);
  if (ArrayBuffer.isView(value)) return textOfBytes(value.constructor.name, value);
  if (types.isAnyArrayBuffer(value)) return textOfBytes('ArrayBuffer', new Uint8Array(value));
  if (value instanceof Date) return `Date ${value.getTime()}`;
  if (value instanceof Error) return textOfException(value);
  if (value instanceof Set) return textOfAll('Set {', Array.from(value, textOf), '}');
  if (value instanceof Map)
    return textOfAll(
      'Map {',
      Array.from(value, ([key, of]) => `${textOf(key)} => ${textOf(of)}`),
      '}',
    );
  return textOfAll(
    '{',
    Object.entries(value).map(([key, of]) => `${textOfString(key)}: ${textOf(of)}`),
    '}',
  );
}
