// Models how a value changes when it is sent to another process, for the plain JavaScript side of `muster-differ`.
import { ClusterError, ValueCodec, withConversion } from '@muster/rexi';
import { isObjectRef } from '@muster/store';
import { types } from 'node:util';
import { largestValue } from './values.ts';

const codec = new ValueCodec();
const cannotTravel = (what: string): ClusterError => new ClusterError('not_serializable', `${what} cannot travel.`);

/** Errors keep their built-in base class and all their own fields. */
function copyOfError(error: Error, copy: (value: unknown) => unknown): Error {
  const known = [Error, TypeError, RangeError, SyntaxError, ReferenceError, EvalError, URIError, AggregateError];
  const base = known.findLast((one) => error instanceof one) ?? Error;
  const own = Object.entries(error).map(([name, value]) => [name, copy(value)] as const);
  const made: Error = Object.assign(Object.create(base.prototype as object) as Error, Object.fromEntries(own));
  Object.defineProperty(made, 'message', { value: error.message, enumerable: false });
  if (error.name !== made.name) Object.defineProperty(made, 'name', { value: error.name, enumerable: false });
  for (const field of ['cause', 'errors'] as const)
    if (field in error) Object.defineProperty(made, field, { value: copy(error[field as 'cause']), enumerable: false });
  return made;
}

/**
 * Copies a value in the obvious way, as if it was sent to another process.
 * @throws ClusterError `not_serializable` for values that cannot travel according to the documentation.
 */
export function copyOf<T>(value: T, largest: number = largestValue): T {
  let bytes = 0;
  const count = (more: number): void => {
    bytes += more;
    if (bytes > largest) throw cannotTravel(`More than ${largest} bytes`);
  };
  const above = new Set<object>();
  const copy = (one: unknown): unknown => {
    if (typeof one === 'string') count(Buffer.byteLength(one));
    if (typeof one === 'function' || typeof one === 'symbol') throw cannotTravel(`A ${typeof one}`);
    if (typeof one !== 'object' || one === null || isObjectRef(one)) return one;
    if (above.has(one)) throw cannotTravel('A value that contains itself');
    above.add(one);
    const made = copyOfObject(one);
    above.delete(one);
    return made;
  };
  const copyOfObject = (one: object): unknown => {
    if (Array.isArray(one)) return Array.from(one, copy);
    if (one instanceof Map) return new Map(Array.from(one, ([key, of]) => [copy(key), copy(of)]));
    if (one instanceof Set) return new Set(Array.from(one, copy));
    if (one instanceof Error) return copyOfError(one, copy);
    if (ArrayBuffer.isView(one) || types.isArrayBuffer(one)) count(one.byteLength);
    if (ArrayBuffer.isView(one) || types.isArrayBuffer(one) || one instanceof Date) return structuredClone(one);
    const prototype: unknown = Object.getPrototypeOf(one);
    // There is no obvious way for these.
    if ((prototype !== null && prototype !== Object.prototype) || 'toJSON' in one)
      return codec.unpack(withConversion(true, () => codec.pack(one)));
    return Object.fromEntries(Object.entries(one).map(([key, of]) => [key, copy(of)]));
  };
  return copy(value) as T;
}

/** The same for the arguments or the result of a job, which may be larger. */
export function largeCopyOf<T>(value: T): T {
  return copyOf(value, 268_369_920);
}
