// Detects and undoes direct changes to the parts of a durable actor's state that handlers have read, for `StateGuard`.
// A loan is the set of those objects, each with a shallow copy. `add` copies a part; `settle` compares and restores it,
// but allows changes of listeners and caches.

import { isHarmless, isLazyField, isVacant } from './transient-values.ts';
import type { Sort } from './state-objects.ts';
import { bytesOf, refill, sortOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

/** Larger binaries are not checked, since each message would copy them. */
const maxBytes = 64 * 1024;
/** A placeholder for a getter's value. Calling the getter could change something, or give a new object each time. */
const computed = Symbol('computed');
const cacheName = /cache|memoi/i;

/** Alternating keys and values for records, instances and Maps. Otherwise only values. */
type Content = readonly unknown[];

export interface Change {
  readonly object: object;
  readonly key?: unknown;
}

/**
 * Tracks the objects of a state that handlers hold directly, with a copy of their contents, so that `StateGuard` can
 * detect and undo changes.
 */
export class Loan {
  /** The number of values in it. */
  size = 0;
  readonly #contents: Map<object, Content> = new Map();
  /** The objects from `add`, in that order. */
  readonly #objects: object[] = [];
  /** Listeners and caches that handlers have put into the state. They outlast a loan. */
  readonly #unchecked: WeakSet<object>;
  /**
   * Objects that handlers have made themselves and put into a large object. Reading one there does not make it a part
   * of the state.
   */
  #foreign: Set<object> | undefined;

  constructor(unchecked: WeakSet<object>) {
    this.#unchecked = unchecked;
  }

  /**
   * Adds the part with all that it leads to. False: that is more than `capacity` values, or includes a large object.
   * Nothing is added then.
   */
  add(part: object, capacity: number, isLarge: (object: object) => boolean): boolean {
    const count = this.#objects.length;
    const size = this.#addTree(part, capacity, isLarge);
    if (size !== Infinity) {
      this.size += size;
      return true;
    }
    for (const object of this.#objects.splice(count)) this.#contents.delete(object);
    return false;
  }

  /** Returns the number of values that it has added, or Infinity if it has given up. */
  #addTree(part: object, capacity: number, isLarge: (object: object) => boolean): number {
    let found: object[] | undefined;
    let size = 0;
    for (let object: object | undefined = part; object !== undefined; object = found?.pop()) {
      if (this.#contents.has(object) || this.#unchecked.has(object) || this.#foreign?.has(object) === true) continue;
      const sort = sortOf(object);
      const content = isLarge(object) ? undefined : contentOf(object, sort, capacity - size);
      if (content === undefined) return Infinity;
      size += 1 + (sort === 'bytes' ? Math.min(bytesOf(object).length, maxBytes) / 256 : content.length);
      this.#contents.set(object, content);
      this.#objects.push(object);
      if (sort !== 'bytes') for (const value of content) if (isObject(value)) (found ??= []).push(value);
    }
    return size;
  }

  /** Adds a large object that is about to change, without its parts. `written`: the values that are written to it. */
  addAlone(object: object, written: readonly unknown[]): void {
    for (const value of written)
      if (isObject(value) && !this.#contents.has(value)) (this.#foreign ??= new Set()).add(value);
    if (!this.#contents.has(object)) this.#contents.set(object, wholeContentOf(object));
  }

  /**
   * Undoes all changes, except those of listeners and caches. `fault`: a change that the handler has not reverted
   * itself. Undefined: nothing has changed.
   */
  settle(): { readonly fault: Change | undefined } | undefined {
    const changed: object[] = [];
    this.#contents.forEach((before, object) => {
      if (!isUnchanged(object, before)) changed.push(object);
    });
    if (changed.length === 0) return undefined;
    const replaced = new Map<object, object>();
    const results = changed.map((object) => ({ object, result: this.#judge(object, replaced) }));
    for (const { object, result } of results)
      if (result !== 'kept') restore(object, this.#contents.get(object) as Content);
    const faults = results.map(({ result }) => result).filter((result) => typeof result === 'object');
    return { fault: faults.find(({ object }) => !replaced.has(object)) };
  }

  #judge(object: object, replaced: Map<object, object>): Change | 'kept' | 'equal' {
    const sort = sortOf(object);
    if (sort === 'date' || sort === 'bytes') return { object };
    const before = keyed(sort, this.#contents.get(object) as Content);
    const now = keyed(sort, wholeContentOf(object));
    let result: 'kept' | 'equal' = 'equal';
    for (const key of new Set([...before.keys(), ...now.keys()])) {
      const old = before.get(key);
      const value = now.get(key);
      const isInBoth = before.has(key) && now.has(key);
      if (isInBoth && Object.is(old, value)) continue;
      const sides = [before, now].filter((side) => side.has(key)).map((side) => side.get(key));
      if (isHarmless(key, sides) || (sort === 'instance' && isLazyField(object, String(key), old))) {
        if (isObject(value) && !isVacant(value)) this.#unchecked.add(value);
        result = 'kept';
      } else if (!isInBoth || !this.#isEqual(old, value, replaced))
        return { object, key: sort === 'set' ? undefined : key };
    }
    const hasOrder = result === 'equal' && (sort === 'map' || sort === 'set');
    return hasOrder && !isSame([...before.keys()], [...now.keys()]) ? { object } : result;
  }

  /** Code that takes a change back may put a copy in the place of an object. `replaced` gets such objects. */
  #isEqual(old: unknown, value: unknown, replaced: Map<object, object>): boolean {
    if (Object.is(old, value)) return true;
    if (!isObject(old) || !isObject(value) || Object.getPrototypeOf(old) !== Object.getPrototypeOf(value)) return false;
    if (replaced.get(old) === value) return true;
    const sort = sortOf(old);
    if (sort === 'bytes') return bytesOf(old).equals(bytesOf(value));
    if (sort === 'opaque' || sort === 'ref' || sort === 'live') return false;
    replaced.set(old, value);
    const before = this.#contents.get(old) ?? wholeContentOf(old);
    const now = wholeContentOf(value);
    if (before.length !== now.length) return false;
    if (sort !== 'record' && sort !== 'instance')
      return before.every((each, at) => this.#isEqual(each, now[at], replaced));
    // A copy may have its fields in another order.
    const fields = keyed(sort, now);
    return [...keyed(sort, before)].every(
      ([key, each]) => fields.has(key) && this.#isEqual(each, fields.get(key), replaced),
    );
  }
}

/** Undefined: it has more than `capacity` values. */
function contentOf(object: object, sort: Sort, capacity: number): Content | undefined {
  switch (sort) {
    case 'record':
    case 'instance':
      return fieldsOf(object, sort, capacity);
    case 'list':
      return (object as unknown[]).length > capacity ? undefined : [...(object as unknown[])];
    case 'map':
      return 2 * (object as Set<unknown>).size > capacity ? undefined : pairsOf(object as Map<unknown, unknown>);
    case 'set':
      return (object as Set<unknown>).size > capacity ? undefined : [...Set.prototype.values.call(object)];
    case 'date':
      return [(object as Date).getTime()];
    case 'bytes':
      return bytesOf(object).length > maxBytes ? [] : [Buffer.from(bytesOf(object))];
    default:
      return [];
  }
}

function wholeContentOf(object: object): Content {
  return contentOf(object, sortOf(object), Infinity) as Content;
}

function fieldsOf(object: object, sort: Sort, capacity: number): Content | undefined {
  const all = Object.keys(object);
  if (2 * all.length > capacity) return undefined;
  const names = sort === 'instance' ? all.filter((name) => !cacheName.test(name)) : all;
  // oxlint-disable-next-line unicorn/no-new-array -- a list that grows takes three times the memory, for each row of a scan
  const content = new Array<unknown>(2 * names.length);
  let at = 0;
  for (const name of names) {
    const field = Object.getOwnPropertyDescriptor(object, name);
    content[at++] = name;
    content[at++] = field?.get === undefined ? field?.value : computed;
  }
  return content;
}

function pairsOf(map: Map<unknown, unknown>): Content {
  const content: unknown[] = [];
  Map.prototype.forEach.call(map, (value, key) => content.push(key, value));
  return content;
}

/**
 * Compares an object with its copy. It runs for each object that a handler has read, so it avoids allocating for common
 * types.
 */
function isUnchanged(object: object, before: Content): boolean {
  const sort = sortOf(object);
  if (sort === 'bytes') return before.length === 0 || bytesOf(object).equals(before[0] as Buffer);
  if (sort === 'list') return isSame(before, object as unknown[]);
  if (sort === 'date') return Object.is(before[0], (object as Date).getTime());
  return (sort === 'record' && hasOnly(object, before)) || isSame(before, wholeContentOf(object));
}

/** False also for a record with getters. */
function hasOnly(record: object, fields: Content): boolean {
  let at = 0;
  for (const name in record) {
    const value = fields[at + 1];
    if (name !== fields[at] || value === computed || !Object.is(value, (record as Record<string, unknown>)[name]))
      return false;
    at += 2;
  }
  return at === fields.length;
}

function isSame(before: Content, now: Content): boolean {
  if (before.length !== now.length) return false;
  for (let at = 0; at < before.length; at += 1) if (!Object.is(before[at], now[at])) return false;
  return true;
}

function keyed(sort: Sort, content: Content): Map<unknown, unknown> {
  if (sort === 'list') return new Map(content.entries());
  if (sort === 'set') return new Map(content.map((value) => [value, value]));
  const entries = new Map<unknown, unknown>();
  for (let at = 0; at < content.length; at += 2) entries.set(content[at], content[at + 1]);
  return entries;
}

function restore(object: object, content: Content): void {
  const sort = sortOf(object);
  if (sort === 'date') (object as Date).setTime(content[0] as number);
  else if (sort === 'bytes') (content[0] as Buffer).copy(bytesOf(object));
  else {
    const caches = sort === 'instance' ? Object.entries(object).filter(([name]) => cacheName.test(name)) : [];
    refill(object, [...keyed(sort, content), ...caches]);
  }
}
