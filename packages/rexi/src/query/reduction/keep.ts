// A deep copy of plain data, for values that a measure or merge keeps after the job has moved on to its next row.
import { types } from 'node:util';

/** Maximum depth of the copy. Deeper values cannot be sent anyway. */
const maxDepth = 128;

type Other = (value: object) => object;

/**
 * Copies plain data and bytes that must survive the next rows, because the job may reuse its objects. Anything else, e.g. a
 * reference to a stored object, stays the same, unless `other` copies it.
 */
export function plainCopy<Value>(value: Value, other?: Other): Value {
  return typeof value === 'object' ? (copyOf(value, 0, new Map(), other) as Value) : value;
}

/**
 * `copies`: the copy of each object seen so far. Without it, a value that contains itself twice would take for ever.
 */
function copyOf(value: unknown, depth: number, copies: Map<object, unknown>, other?: Other): unknown {
  if (typeof value !== 'object' || value === null || depth > maxDepth) return value;
  if (copies.has(value)) return copies.get(value);
  copies.set(value, value);
  const copy = levelOf(value, (item) => copyOf(item, depth + 1, copies, other), other);
  copies.set(value, copy);
  return copy;
}

function levelOf(value: object, copy: (item: unknown) => unknown, other?: Other): unknown {
  const prototype: unknown = Object.getPrototypeOf(value);
  // A lazy list is an array too, but its prototype is not one, and inspecting it would fetch it.
  if (Array.isArray(value) && Array.isArray(prototype)) return value.map(copy);
  if (types.isDate(value)) return structuredClone(value);
  if (types.isMap(value)) return new Map([...value].map(([key, item]) => [copy(key), copy(item)]));
  if (types.isSet(value)) return new Set([...value].map(copy));
  if (prototype !== Object.prototype && prototype !== null) return (other ?? bytesCopy)(value);
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, copy(item)]));
}

function bytesCopy(value: object): object {
  // The `slice` of a Buffer shares its bytes.
  if (Buffer.isBuffer(value)) return Uint8Array.prototype.slice.call(value);
  if (types.isTypedArray(value)) return value.slice();
  return types.isArrayBuffer(value) ? value.slice(0) : value;
}
