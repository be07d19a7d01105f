import { ClusterError, viewedMark } from '@muster/rexi';
import { Checkpoint } from './checkpoint.ts';
import { bytesOf, childrenOf, entriesOf, pathTo, refill, sortOf } from './state-objects.ts';
import { isObject } from './state-picture.ts';

// In a kind with `apply`, only events change the state. So handlers get a view of it: a proxy that refuses a change before it happens, and
// gives views of the parts. That costs by what a handler touches, however large the state is.
//
// Dates and binaries do not work behind a proxy. A handler gets the real ones, which are compared with copies afterwards.
// Fields that are not enumerable, and instances with private fields, are not checked.

/** Larger binaries are not checked, since each message would copy them. */
const maxLentBytes = 64 * 1024;
const targets: WeakMap<object, object> = new WeakMap();

type Collection = Map<unknown, unknown> & Set<unknown>;
type Method = (this: unknown, ...args: never[]) => unknown;

/** Keeps handlers from changing the state of one actor without an event. */
export class StateGuard {
  /** Gets the error for each such change. If it returns, the change happens. */
  refuse: (error: ClusterError) => void = (error) => {
    throw error;
  };

  readonly #state: unknown;
  readonly #views: WeakMap<object, object> = new WeakMap();
  readonly #lent: Set<object> = new Set();
  #lentBefore: Checkpoint | undefined;
  #traps: ProxyHandler<object> | undefined;

  constructor(state: unknown) {
    this.#state = state;
    letViewsBeCloned();
  }

  /** The state as handlers get it. */
  get view(): unknown {
    return this.#viewOf(this.#state);
  }

  /** Undoes and refuses the changes of dates and binaries. @throws ClusterError `bad_options` */
  check(): void {
    const changed = this.undo();
    if (changed !== undefined) this.#refuse(changed);
  }

  /** Only undoes them. Returns one that had changed. */
  undo(): object | undefined {
    return this.#lentBefore?.restore()[0];
  }

  /** Events have been applied, which may change dates and binaries too. */
  applied(): void {
    if (this.#lent.size > 0) this.#lentBefore = new Checkpoint(this.#lent);
  }

  /** A handler has ended. An open stream must not make the copies pile up. */
  release(): void {
    if (this.#lent.size > 0) this.#lent.clear();
    this.#lentBefore = undefined;
  }

  #viewOf(value: unknown): unknown {
    if (!isObject(value)) return value;
    const known = this.#views.get(value);
    if (known !== undefined) return known;
    const sort = sortOf(value);
    if (sort === 'date' || (sort === 'bytes' && bytesOf(value).length <= maxLentBytes)) return this.#lend(value);
    const isCollection = sort === 'map' || sort === 'set';
    // A proxy must give the very fields of a frozen object.
    if (!isCollection && (!['record', 'list', 'instance'].includes(sort) || Object.isFrozen(value))) return value;
    const view = new Proxy(value, isCollection ? this.#collectionTraps(value as Collection) : this.#fieldTraps);
    this.#views.set(value, view);
    targets.set(view, value);
    return view;
  }

  #lend(object: object): object {
    if (this.#lent.size < this.#lent.add(object).size) (this.#lentBefore ??= new Checkpoint()).add(object);
    return object;
  }

  get #fieldTraps(): ProxyHandler<object> {
    return (this.#traps ??= {
      get: (target, key, view) => {
        const value: unknown = Reflect.get(target, key, view);
        if (!isObject(value) || typeof key === 'symbol') return value;
        const { enumerable, writable } = Reflect.getOwnPropertyDescriptor(target, key) ?? {};
        return enumerable === true && writable === true ? this.#viewOf(value) : value;
      },
      set: (target, key, value) => {
        this.#allowField(target, key, value);
        return Reflect.set(target, key, targetOf(value));
      },
      defineProperty: (target, key, field) => {
        if ('value' in field && (field.enumerable ?? key in target)) this.#allowField(target, key, field.value);
        return Reflect.defineProperty(target, key, field);
      },
      deleteProperty: (target, key) => {
        if (Object.hasOwn(target, key)) this.#allowField(target, key, absent);
        return Reflect.deleteProperty(target, key);
      },
    });
  }

  #allowField(target: object, key: string | symbol, value: unknown): void {
    if (key === 'length' && Array.isArray(target)) {
      for (let at = value as number; at < target.length; at += 1)
        if (at in target) this.#allow(target, at, target[at], absent);
      return;
    }
    const field = Reflect.getOwnPropertyDescriptor(target, key);
    if (typeof key === 'symbol' || field?.enumerable === false) return;
    this.#allow(target, key, field === undefined ? absent : Reflect.get(target, key), value);
  }

  /** The methods of a Map or Set work only on the real one. */
  #collectionTraps(target: Collection): ProxyHandler<object> {
    const isMap = sortOf(target) === 'map';
    const valueAt = (key: unknown): unknown => (!target.has(key) ? absent : isMap ? target.get(key) : key);
    const allow = (key: unknown, value: unknown): void => {
      if (!isLive(key) || !isMap) this.#allow(target, isMap ? key : undefined, valueAt(key), value);
    };
    const viewOf = (value: unknown): unknown => this.#viewOf(value);
    const pairOf = ([key, value]: [unknown, unknown]): unknown[] => [viewOf(key), viewOf(value)];
    const methods: Readonly<Record<string, Method>> = {
      has: (key) => target.has(targetOf(key)),
      get: (key) => viewOf(target.get(targetOf(key))),
      keys: () => mapped(target.keys(), viewOf),
      values: () => mapped(target.values(), viewOf),
      entries: () => mapped(target.entries(), pairOf),
      forEach(run: (...all: unknown[]) => void, self: unknown) {
        for (const entry of target.entries()) run.call(self, ...pairOf(entry).toReversed(), this);
      },
      set(key, value) {
        allow(targetOf(key), value);
        target.set(targetOf(key), targetOf(value));
        return this;
      },
      add(value) {
        allow(targetOf(value), value);
        target.add(targetOf(value));
        return this;
      },
      delete(key) {
        allow(targetOf(key), absent);
        return target.delete(targetOf(key));
      },
      clear() {
        for (const key of target.keys()) allow(key, absent);
        target.clear();
      },
    };
    return {
      get(_, key, view) {
        if (key === viewedMark) return target;
        if (key === Symbol.iterator) return methods[isMap ? 'entries' : 'values'];
        const value: unknown = Reflect.get(target, key);
        if (typeof value !== 'function' || key in Object.prototype) return value;
        // The other methods of a Set, such as `union`, only read.
        return methods[key as string] ?? (isMap ? value : value.bind(new Set(view as Set<unknown>)));
      },
    };
  }

  #allow(target: object, key: unknown, before: unknown, after: unknown): void {
    if (Object.is(before, targetOf(after))) return;
    if (!isHarmless(before, targetOf(after))) this.#refuse(target, key);
    // The handler must find what it has put there, such as its own entry in a list of waiters.
    else if (isObject(after) && !targets.has(after) && isLive(after)) this.#views.set(after, after);
  }

  #refuse(target: object, key?: unknown): void {
    const owner = pathTo(this.#state, 'state', (object) => object === target) ?? 'a former part of the state';
    const path = typeof key === 'string' || typeof key === 'number' ? `${owner}.${key}` : owner;
    const text = `${path} cannot change without an event, since that would be lost when the actor restarts. Call ctx.record, and make the change in apply.`;
    this.refuse(new ClusterError('bad_options', text, { detail: path }));
  }
}

/** Stands for the value of a key that an object does not have. */
const absent = Symbol('absent');

function targetOf(value: unknown): unknown {
  return (isObject(value) ? targets.get(value) : undefined) ?? value;
}

function* mapped<T>(values: Iterable<T>, map: (value: T) => unknown): Generator {
  for (const value of values) yield map(value);
}

/** Listeners, timers and connections may come and go, since no event could hold them. */
function isHarmless(before: unknown, after: unknown): boolean {
  const both = [before, after];
  if (both.some(isLive)) return both.every((value) => value === absent || isVacant(value) || isLive(value));
  return isObject(before) === isObject(after) && both.every(isVacant);
}

function isVacant(value: unknown): boolean {
  if (!isObject(value)) return value === undefined || value === null;
  return ['list', 'map', 'set'].includes(sortOf(value)) && childrenOf(value)[Symbol.iterator]().next().done === true;
}

/** Whether it is a function or a live object, a record that has one, or a collection of those. */
function isLive(value: unknown): boolean {
  const isItself = (each: unknown): boolean =>
    typeof each === 'function' || (isObject(each) && sortOf(each) === 'live');
  const isEntry = (each: unknown): boolean =>
    isItself(each) || (isObject(each) && sortOf(each) === 'record' && Object.values(each).some(isItself));
  const [first] = isObject(value) && sortOf(value) !== 'record' ? childrenOf(value) : [];
  return isEntry(value) || isEntry(first);
}

/** The value with the real objects in place of views. It is copied as far as that needs. */
export function unviewed(value: unknown, seen?: Map<object, unknown>): unknown {
  if (!isObject(value)) return value;
  const known = targets.get(value) ?? seen?.get(value);
  if (known !== undefined) return known;
  const empty = emptyLike(value);
  if (empty === undefined) return value;
  const copies = (seen ?? new Map<object, unknown>()).set(value, value);
  const entries = entriesOf(value);
  const real = entries.map(([key, child]) => [targetOf(key), unviewed(child, copies)] as const);
  if (real.every(([key, child], at) => key === entries[at]?.[0] && Object.is(child, entries[at]?.[1]))) return value;
  refill(empty, real);
  copies.set(value, empty);
  return empty;
}

function emptyLike(object: object): object | undefined {
  const sort = sortOf(object);
  if (sort === 'record') return {};
  if (sort === 'list') return [];
  if (sort === 'map') return new Map();
  return sort === 'set' ? new Set() : undefined;
}

let canBeCloned = false;

/** `structuredClone` refuses every proxy, and is the usual way to copy a part of the state. */
function letViewsBeCloned(): void {
  if (canBeCloned) return;
  canBeCloned = true;
  const clone = structuredClone;
  globalThis.structuredClone = (value, options) => {
    try {
      return clone(value, options);
    } catch {
      return clone(unviewed(value) as typeof value, options);
    }
  };
}
