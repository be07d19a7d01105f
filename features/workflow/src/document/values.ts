/** Copies and measures the values of fields, and converts them to a form that JSON can hold. */
// oxlint-disable no-restricted-globals -- dates are values here, and no time is read
import { isObject } from '@muster/base';
import { largeLimits, shallowLimits, unfitField, type ValueLimits } from '@muster/rexi';
import { types } from 'node:util';
import { EngineError } from '../errors.ts';
import type { Fields } from './tree.ts';

export function isPlain(value: unknown): value is Fields {
  if (!isObject(value)) return false;
  const prototype = Object.getPrototypeOf(value) as object | null;
  // That is `Object.prototype` of any realm, as of a test in Jest.
  return prototype === null || (Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, 'isPrototypeOf'));
}

/** Inherited properties, such as `constructor`, are no fields. */
export function own<T>(record: Readonly<Record<string, T>> | undefined, key: string): T | undefined {
  return record !== undefined && Object.hasOwn(record, key) ? record[key] : undefined;
}

/** No message can carry the key `__proto__`, so owners know that field by another name. */
export function storedName(field: string): string {
  return field.endsWith('__proto__') && /^\0*__proto__$/.test(field) ? `\0${field}` : field;
}

export function givenName(field: string): string {
  return field.startsWith('\0') && /^\0+__proto__$/.test(field) ? field.slice(1) : field;
}

/** Stored fields with the names that users gave: mostly the same object. */
export function givenFields(fields: Fields): Fields {
  for (const field in fields)
    if (field[0] === '\0')
      return Object.fromEntries(Object.entries(fields).map(([name, value]) => [givenName(name), value]));
  return fields;
}

/** Whether a message can carry an object with this key. */
export function canBeKey(key: string): boolean {
  return unfitField(key, shallowLimits.keyBytes) === undefined;
}

/** The minimum size of values in a message. */
export interface Size {
  bytes: number;
  items: number;
  levels: number;
  /** A key that no message can carry. */
  badKey?: string;
}

/**
 * Measures a value, visiting each shared part only once. @throws EngineError `bad_options` if shared parts make a value
 * exceed the limits when it is written out
 */
export function checkShared(value: unknown, limits: ValueLimits = largeLimits): void {
  const weights = new Map<object, readonly [items: number, bytes: number]>();
  let [items, bytes] = [0, 0];
  const weigh = (part: unknown): void => {
    items += 1;
    if (typeof part === 'string') bytes += part.length;
    if (typeof part !== 'object' || part === null) return;
    const known = weights.get(part);
    if (known !== undefined) {
      [items, bytes] = [items + known[0], bytes + known[1]];
      if (items <= limits.items && bytes <= limits.bytes) return;
      throw new EngineError('bad_options', {
        detail: `a value may have ${limits.bytes} bytes and ${limits.items} items, and this one has more when its shared parts are written out`,
      });
    }
    const before = [items, bytes] as const;
    weights.set(part, [0, 0]); // It may contain itself.
    if (ArrayBuffer.isView(part) || part instanceof ArrayBuffer) bytes += part.byteLength;
    else for (const inner of types.isMap(part) || types.isSet(part) ? part : Object.values(part)) weigh(inner);
    weights.set(part, [items - before[0], bytes - before[1]]);
  };
  weigh(value);
}

/** A copy is checked for shared parts only once it has this many bytes, so that ordinary ones pay nothing. */
const uncheckedBytes = 2 ** 18;

/** Copies fields for the owner, and adds to `size`. `other` copies instances of other classes. @throws as `checkShared` */
export function storedFields(
  fields: Fields,
  size: Size,
  other: (value: object) => unknown,
  limits?: ValueLimits,
): Fields {
  let checkAt = size.bytes + uncheckedBytes;
  const open = new Map<object, unknown>();
  const filled = <T>(value: object, made: T, fill: (made: T) => void): T => {
    open.set(value, made);
    size.levels = Math.max(size.levels, open.size);
    fill(made);
    open.delete(value);
    return made;
  };
  const noted = (key: string): string => {
    if (!canBeKey(key)) size.badKey = key;
    return key;
  };
  const copy = (value: unknown): unknown => {
    size.items += 1;
    size.bytes += 1 + (typeof value === 'string' ? Buffer.byteLength(value) : 0);
    if (typeof value !== 'object' || value === null) return value;
    if (size.bytes > checkAt) {
      checkAt = Infinity;
      checkShared(fields, limits);
    }
    if (open.has(value)) {
      size.levels = Infinity;
      return open.get(value);
    }
    if (Array.isArray(value))
      return filled<unknown[]>(value, [], (made) => {
        for (const item of value) made.push(copy(item));
      });
    if (isPlain(value))
      return filled(value, {}, (made) => {
        for (const [key, item] of Object.entries(value)) put(made, noted(key), copy(item));
      });
    if (types.isMap(value))
      return filled(value, new Map(), (made) => value.forEach((item, key) => made.set(copy(key), copy(item))));
    if (types.isSet(value)) return filled(value, new Set(), (made) => value.forEach((item) => made.add(copy(item))));
    if (types.isDate(value)) return new Date(value);
    const bytes = bytesOf(value);
    if (bytes === undefined) return other(value);
    size.bytes += bytes.length;
    return binary(kindOf(value), bytes);
  };
  return Object.fromEntries(Object.entries(fields).map(([field, value]) => [noted(storedName(field)), copy(value)]));
}

/**
 * Copies an error, and keeps its class. Instances inside it are shared. `name` and `code` may be getters that work only
 * on the original.
 */
export function copiedError(error: Error): Error {
  const made = new Error(error.message);
  const size = { bytes: 0, items: 0, levels: 0 };
  for (const key of new Set(['name', 'code', ...Object.getOwnPropertyNames(error)])) {
    if (!(key in error)) continue;
    const { value } = storedFields({ value: Reflect.get(error, key) }, size, (other) => other);
    const enumerable = Object.prototype.propertyIsEnumerable.call(error, key);
    Object.defineProperty(made, key, { value, enumerable, writable: true, configurable: true });
  }
  return Object.setPrototypeOf(made, Object.getPrototypeOf(error) as object) as Error;
}

/** An assignment that also works for `__proto__`. */
export function put(record: object, key: string, value: unknown): void {
  if (key in record)
    Object.defineProperty(record, key, { value, enumerable: true, writable: true, configurable: true });
  else Reflect.set(record, key, value);
}

const views = new Map<string, new (buffer: ArrayBuffer) => unknown>(
  Object.entries({
    ...{ Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array },
    ...{ Float32Array, Float64Array, BigInt64Array, BigUint64Array },
  }),
);

function kindOf(value: object): string {
  return Buffer.isBuffer(value) ? 'Buffer' : String(Reflect.get(value, Symbol.toStringTag));
}

function bytesOf(value: object): Buffer | undefined {
  if (value instanceof ArrayBuffer) return Buffer.from(value);
  if (!ArrayBuffer.isView(value) || !views.has(value[Symbol.toStringTag as never])) return undefined;
  return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
}

/** A new binary of this kind. */
function binary(kind: string, bytes: Buffer): unknown {
  const { buffer } = new Uint8Array(bytes);
  if (kind === 'Buffer') return Buffer.from(buffer);
  if (kind === 'ArrayBuffer') return buffer;
  const View = views.get(kind);
  if (View === undefined) throw new TypeError(`"${kind}" is no kind of value`);
  return new View(buffer);
}

/** A value as JSON can hold it: all but strings, booleans, `null` and ordinary numbers become `[kind, content]`. */
export function tagged(value: unknown, other: (value: unknown) => unknown): unknown {
  const above = new Set<unknown>();
  const tag = (each: unknown): unknown => {
    if (each === null || typeof each === 'string' || typeof each === 'boolean') return each;
    if (Object.is(each, -0)) return ['number', '-0'];
    if (typeof each === 'number') return Number.isFinite(each) ? each : ['number', String(each)];
    if (typeof each === 'bigint') return ['bigint', String(each)];
    if (each === undefined) return ['undefined'];
    if (typeof each !== 'object' || above.has(each)) return other(each);
    above.add(each);
    const result = tagObject(each);
    above.delete(each);
    return result;
  };
  const tagObject = (each: object): unknown => {
    if (Array.isArray(each)) return ['Array', Array.from(each, tag)];
    if (isPlain(each)) return ['Object', Object.entries(each).map(([key, item]) => [key, tag(item)])];
    if (types.isMap(each)) return ['Map', Array.from(each, ([key, item]) => [tag(key), tag(item)])];
    if (types.isSet(each)) return ['Set', Array.from(each, tag)];
    if (types.isDate(each)) return ['Date', each.toJSON()];
    const bytes = bytesOf(each);
    return bytes === undefined ? other(each) : [kindOf(each), bytes.toString('base64')];
  };
  return tag(value);
}

/** The inverse of `tagged`. @throws for a value that `tagged` has not made */
export function untagged(value: unknown): unknown {
  if (!Array.isArray(value)) return value;
  const [kind, content] = value as [string, never];
  const items = (): unknown[] => (content as unknown[]).map(untagged);
  const pairs = () => (content as unknown[][]).map(([key, item]) => [untagged(key), untagged(item)] as const);
  if (kind === 'undefined') return undefined;
  if (kind === 'number') return Number(content);
  if (kind === 'bigint') return BigInt(content);
  if (kind === 'Array') return items();
  if (kind === 'Set') return new Set(items());
  if (kind === 'Object') return Object.fromEntries(pairs());
  if (kind === 'Map') return new Map(pairs());
  if (kind === 'Date') return new Date(String(content));
  return binary(kind, Buffer.from(content, 'base64'));
}
