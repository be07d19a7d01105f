// Lazy values: proxies that stand in for a stored object, which is fetched by `resolve` or on first use.

import { refuseUnknown } from '@muster/base';
import { inspect } from 'node:util';
import type { CallOptions } from '../connector.ts';
import { StoreError } from '../errors.ts';
import { isObjectRef, type ObjectRef } from '../object-ref.ts';
import { knownLazy } from './known.ts';

/** The type of the value, so that `typeof` and `Array.isArray` are correct before it was fetched. */
export type Shape = 'object' | 'array' | 'function';

/** Options of `lazy`. */
export interface LazyOptions {
  /** Default: `object`. */
  readonly shape?: Shape | undefined;
  /**
   * Fetches the value on first use and blocks the thread meanwhile. Without it, using the value before `resolve`
   * throws. If fetching needs the event loop of this thread, it never completes.
   */
  readonly block?: ((ref: ObjectRef) => unknown) | undefined;
}

interface State {
  readonly ref: ObjectRef;
  readonly block: LazyOptions['block'];
  value: object | undefined;
  /** Bound methods, so that each access returns the same function. */
  readonly bound: Map<unknown, unknown>;
}

/** The state of each proxy. A look-up here does not trigger a fetch. */
const states = new WeakMap<object, State>();

/** The prototype before the value was fetched. It belongs to no known class, so codecs call their hook. */
class Unresolved {}

/**
 * A placeholder for the value of a reference. Code can use it like the value. Inspecting it fetches nothing: `then` is
 * undefined, `toJSON` returns the key, and `isLazy` and codecs recognise it. After it was resolved, every access
 * reaches the value. Methods are bound to it, so Map, Date, Buffer and private fields work. The placeholder is never
 * equal to its value, and cannot replace a primitive. An access takes about 0.1 µs, so use `await resolve(x)` in hot
 * loops.
 *
 * Before it was resolved, an access throws StoreError `not_resolved`, unless it can block.
 *
 * Until it is resolved, `instanceof` is false, and it is sent to jobs as its key. It is never falsy. Native functions
 * such as `Buffer.concat` need the result of `resolve`.
 */
export function lazy<T>(ref: ObjectRef<T>, options: LazyOptions = {}): T {
  refuseUnknown(options, ['shape', 'block'], 'lazy');
  const { shape = 'object', block } = options;
  const state: State = { ref, block, value: undefined, bound: new Map() };
  const proxy = new Proxy(placeholder(shape, state), handler(state));
  states.set(proxy, state);
  knownLazy.set(proxy, state);
  return proxy as T;
}

/** Whether the value is from `lazy`. Fetches nothing. */
export function isLazy(value: unknown): value is object {
  return ((typeof value === 'object' && value !== null) || typeof value === 'function') && states.has(value);
}

/** The reference behind a value from `lazy`, e.g. to pass on its key. Undefined for other values. Fetches nothing. */
export function refOf<T>(value: T): ObjectRef<T> | undefined {
  return isLazy(value) ? (states.get(value)?.ref as ObjectRef<T>) : undefined;
}

/**
 * Returns the value of a placeholder or a reference; other values are returned unchanged. Afterwards the placeholder
 * uses this value.
 * @throws StoreError like `ref.get`; `not_lazy` for a primitive
 */
export async function resolve<T>(value: T | ObjectRef<T>, options: CallOptions = {}): Promise<T> {
  if (isObjectRef(value)) return value.get(options);
  const state = isLazy(value) ? states.get(value) : undefined;
  if (state === undefined) return value;
  return (state.value ?? keep(state, await state.ref.get(options))) as T;
}

/** Records the fetched value. The first one wins, so that all users see the same object. */
function keep(state: State, value: unknown): object {
  if ((typeof value !== 'object' || value === null) && typeof value !== 'function') {
    const detail = `its value is ${value === null ? 'null' : `a ${typeof value}`}`;
    throw new StoreError('not_lazy', { key: state.ref.key, detail });
  }
  return (state.value ??= value);
}

function valueOrFetch(state: State, what: string): object {
  if (state.value !== undefined) return state.value;
  if (state.block === undefined) throw new StoreError('not_resolved', { key: state.ref.key, detail: what });
  return keep(state, state.block(state.ref));
}

function placeholder(shape: Shape, state: State): object {
  // Unlike other functions, an arrow function has no fixed `prototype`.
  const object = shape === 'array' ? [] : shape === 'function' ? () => undefined : {};
  // For console.log, which bypasses the proxy. Configurable, so that it does not have to be reported as a property.
  Object.defineProperty(object, inspect.custom, {
    value: () => state.value ?? `lazy(${state.ref.key})`,
    configurable: true,
  });
  return object;
}

/** Properties that the runtime and its tools read, not the users of the value. */
const metadata: ReadonlySet<PropertyKey> = new Set<PropertyKey>(['then', 'toJSON', inspect.custom, Symbol.toStringTag]);

function handler(state: State): ProxyHandler<object> {
  const at = (what: string): object => valueOrFetch(state, what);
  return {
    get(_, name) {
      if (state.value === undefined && (metadata.has(name) || isBrand(name)))
        return name === 'toJSON' ? () => state.ref.key : undefined;
      return member(state, at(`of ${String(name)}`), name);
    },
    set: (_, name, value) => Reflect.set(at(`to set ${String(name)}`), name, value),
    has(_, name) {
      // The result of a job is asked for this, to tell a value from rows.
      if (state.value === undefined && name === Symbol.asyncIterator) return false;
      return Reflect.has(at(`of ${String(name)}`), name);
    },
    deleteProperty: (_, name) => Reflect.deleteProperty(at(`to delete ${String(name)}`), name),
    ownKeys: (target) => withFixed(target, Reflect.ownKeys(at('of its keys'))),
    getOwnPropertyDescriptor(target, name) {
      const descriptor = Reflect.getOwnPropertyDescriptor(at(`of ${String(name)}`), name);
      const fixed = Reflect.getOwnPropertyDescriptor(target, name)?.configurable === false;
      // A proxy may not report more restrictions than its target has, such as the length of a frozen array.
      return descriptor && { ...descriptor, ...(fixed ? { writable: true } : { configurable: true }) };
    },
    defineProperty: (_, name, descriptor) => Reflect.defineProperty(at(`to set ${String(name)}`), name, descriptor),
    getPrototypeOf: () => (state.value === undefined ? Unresolved.prototype : Reflect.getPrototypeOf(state.value)),
    setPrototypeOf: () => false,
    preventExtensions: () => false,
    apply: (_, self, args) => Reflect.apply(at('to call it') as () => unknown, self, args) as unknown,
  };
}

/** Global symbols are marks of packages, and do not need the value. */
function isBrand(name: PropertyKey): boolean {
  return typeof name === 'symbol' && Symbol.keyFor(name) !== undefined;
}

/** JSON and `concat` read these before they check for an array, which a proxy may not be for them. */
const asArray: ReadonlyMap<PropertyKey, (value: object) => unknown> = new Map<PropertyKey, (value: object) => unknown>([
  ['toJSON', (value) => () => value],
  [Symbol.isConcatSpreadable, Array.isArray],
]);

/** Getters and methods run on the value itself, because the proxy has no internal slots or private fields. */
function member(state: State, value: object, name: PropertyKey): unknown {
  const found: unknown = Reflect.get(value, name);
  if (found === undefined) return asArray.get(name)?.(value);
  if (typeof found !== 'function' || name === 'constructor') return found;
  // `await` would call such a method, and return something else than the placeholder.
  if (name === 'then') return undefined;
  const known = state.bound.get(found);
  if (known !== undefined) return known;
  const method = (found as (...args: unknown[]) => unknown).bind(value);
  state.bound.set(found, method);
  return method;
}

/** The keys of the value, plus required ones of the placeholder, such as an array's length. */
function withFixed(target: object, keys: (string | symbol)[]): (string | symbol)[] {
  const isFixed = (key: string | symbol): boolean =>
    Reflect.getOwnPropertyDescriptor(target, key)?.configurable === false && !keys.includes(key);
  return [...keys, ...Reflect.ownKeys(target).filter(isFixed)];
}
