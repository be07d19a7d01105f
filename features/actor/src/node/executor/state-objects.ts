/** Classifies the objects in an actor's state, and reads and replaces their contents. */
import { EventEmitter } from 'node:events';
import { inspect, isDeepStrictEqual, types } from 'node:util';
import { isObjectRef } from '@muster/store';
import { isObject } from './state-fingerprint.ts';

/**
 * The type of an object. `instance`: of a class whose data is in public fields. `opaque`: of any other class. `live`:
 * listeners, timers and connections, which are not meant to last.
 */
export type Sort = 'record' | 'list' | 'map' | 'set' | 'date' | 'bytes' | 'ref' | 'instance' | 'opaque' | 'live';

/** In the text of a class: it is built in, or has private fields, also after a compiler has rewritten them. */
const hiddenFields = /\[native code]|#[\w$]|[pP]rivate|\.get\(this\)/;
const builtIn: Readonly<Record<string, Sort>> = { Array: 'list', Map: 'map', Set: 'set', Date: 'date' };
const sorts: WeakMap<object, Sort> = new WeakMap();

export function sortOf(object: object): Sort {
  const prototype = Object.getPrototypeOf(object) as object | null;
  if (prototype === Object.prototype || prototype === null) return 'record';
  if (prototype === Array.prototype) return 'list';
  const known = sorts.get(prototype);
  if (known !== undefined) return known;
  const sort = sortOfInstance(object, prototype);
  sorts.set(prototype, sort);
  return sort;
}

function sortOfInstance(object: object, prototype: object): Sort {
  if (ArrayBuffer.isView(object) || object instanceof ArrayBuffer) return 'bytes';
  if (isObjectRef(object)) return 'ref';
  const live = [EventEmitter, EventTarget, Promise, AbortController];
  if (live.some((type) => object instanceof type) || 'unref' in prototype) return 'live';
  const classes = classesOf(prototype);
  // Built-in classes are known by their names, since they may be those of another realm.
  if (classes.length === 0) return 'record';
  const [own, ...inherited] = classes.map(String);
  const name = /^function (\w+)\(\) \{ \[native code]/.exec(own ?? '')?.[1];
  if (name !== undefined) return builtIn[name] ?? 'opaque';
  return [own, ...inherited].some((text) => hiddenFields.test(text ?? '')) ? 'opaque' : 'instance';
}

/** All but `Object`. A prototype that was written by hand may name none. */
function classesOf(prototype: object): unknown[] {
  const parent = Object.getPrototypeOf(prototype) as object | null;
  return parent === null
    ? []
    : [Object.hasOwn(prototype, 'constructor') ? prototype.constructor : '', ...classesOf(parent)];
}

/** The properties that were set on a Map, Set, array, Date or binary, as by `map[key] = value`. No stored form has them. */
export function strayKeysOf(object: object, sort: Sort = sortOf(object)): readonly string[] {
  if (sort === 'list') return namedKeysOf(object as unknown[]);
  if (sort === 'bytes' && types.isTypedArray(object))
    // The comparison skips the indexes too.
    return isDeepStrictEqual(object, object.subarray()) ? none : Object.keys(object).slice(object.length);
  return sort === 'map' || sort === 'set' || sort === 'date' || sort === 'bytes' ? Object.keys(object) : none;
}

/** `Object.keys` makes a string of each index. From this length on, that costs more than `inspect`, which skips them. */
const longList = 100;
const withoutElements = { maxArrayLength: 0, depth: 0, showHidden: false, customInspect: false, colors: false };

function namedKeysOf(list: readonly unknown[]): readonly string[] {
  if (list.length >= longList && inspect(list, withoutElements) === `[ ... ${list.length} more items ]`) return none;
  const keys = Object.keys(list);
  // The indexes come first.
  const isIndex = (key: string): boolean => String(Number(key) >>> 0) === key && Number(key) < list.length;
  return keys.slice(keys.findLastIndex(isIndex) + 1);
}

const none: readonly never[] = [];

/**
 * The values directly in an object, in an order that packing keeps. It bypasses the methods that guard a large Map or
 * Set.
 */
export function childrenOf(object: object, sort: Sort = sortOf(object)): Iterable<unknown> {
  if (sort === 'record' || sort === 'instance') return Object.values(object);
  if (sort === 'list') return object as unknown[];
  if (sort === 'set') return Set.prototype.values.call(object);
  return sort === 'map' ? Map.prototype.values.call(object) : none;
}

/** Like `childrenOf`, with keys. The keys of a Set are positions. */
export function entriesOf(object: object): [key: unknown, value: unknown][] {
  const sort = sortOf(object);
  if (sort === 'record' || sort === 'instance') return Object.entries(object);
  return sort === 'map' ? [...Map.prototype.entries.call(object)] : [...[...childrenOf(object, sort)].entries()];
}

export function emptyLike(object: object): object | undefined {
  const sort = sortOf(object);
  if (sort === 'record') return {};
  if (sort === 'list') return [];
  if (sort === 'map') return new Map();
  return sort === 'set' ? new Set() : undefined;
}

/** Replaces all that a record, list, Map or Set contains. */
export function refill(object: object, entries: readonly (readonly [key: unknown, value: unknown])[]): void {
  const sort = sortOf(object);
  if (sort === 'map' || sort === 'set') {
    (object as Set<unknown>).clear();
    for (const [key, value] of entries)
      if (sort === 'map') (object as Map<unknown, unknown>).set(key, value);
      else (object as Set<unknown>).add(value);
    return;
  }
  const fields = Object.getOwnPropertyDescriptors(object);
  if (sort === 'list') Reflect.set(object, 'length', 0);
  else for (const key of Object.keys(object)) Reflect.deleteProperty(object, key);
  for (const [key, value] of entries) {
    const name = String(key);
    const getter = Object.hasOwn(fields, name) && fields[name]?.get !== undefined ? fields[name] : undefined;
    const field = getter ?? { value, writable: true, enumerable: true, configurable: true };
    // The fields of a sealed object can only be set.
    if (!Reflect.defineProperty(object, name, field)) Reflect.set(object, name, value);
  }
}

export function bytesOf(object: object): Buffer {
  if (ArrayBuffer.isView(object)) return Buffer.from(object.buffer, object.byteOffset, object.byteLength);
  return Buffer.from(object as ArrayBuffer);
}

/** The shortest path to such an object, for an error. Undefined: there is none. */
export function pathTo(root: unknown, name: string, is: (object: object) => boolean): string | undefined {
  const paths = new Map<object, string>(isObject(root) ? [[root, name]] : []);
  for (const [object, path] of paths) {
    if (is(object)) return path;
    for (const [key, child] of entriesOf(object))
      if (isObject(child) && !paths.has(child)) paths.set(child, `${path}.${String(key)}`);
  }
  return undefined;
}
