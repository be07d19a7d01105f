import { ClusterError } from '@muster/rexi';
import type { Change } from './loan.ts';
import { Loan } from './loan.ts';
import { emptyLike, entriesOf, pathTo, refill, sortOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

// Detects and undoes changes that handlers make to the state without an event, in a kind with `apply`. A small part of
// the state, or a small state, is passed to handlers as it is ("lent"), and compared with a copy afterwards. A large
// container gets a view, which lends the parts that are read, and copies the container before it changes. So the cost
// depends on how much a handler touches, not on the size of the state.
//
// The view of a record, list or instance is a proxy. A Map or Set is its own view, since built-in code knows no proxy for one.

/** A part with more keys and values is large. */
const maxSmall = 1_000;
/**
 * Each `ctx.record` compares and copies the loan again. That may cost this many values in all, and `creditPerValue` for
 * each that is lent.
 */
const firstCredit = 100_000;
const creditPerValue = 4;
/**
 * Without credit, only this many parts stay in the loan: those that were read last. A loop would be quadratic
 * otherwise.
 */
const recentParts = 8;

const targets: WeakMap<object, object> = new WeakMap();

/** Detects and undoes changes that an actor's handlers make to its state without an event. */
export class StateGuard {
  readonly #state: unknown;
  /** An object that was large once keeps its view, so that it is measured only once. */
  readonly #views: WeakMap<object, object> = new WeakMap();
  readonly #unchecked: WeakSet<object> = new WeakSet();
  #loan: Loan = new Loan(this.#unchecked);
  /** The parts that were read from views, in that order. */
  #parts: object[] = [];
  #credit = firstCredit;
  #handlers = 0;
  #isApplying = false;
  /** The last change that any of the running handlers may have made. */
  #sharedFault: ClusterError | undefined;

  constructor(state: unknown) {
    this.#state = state;
  }

  /** The state as handlers get it, after `begin`. */
  get view(): unknown {
    return this.#viewOf(this.#state);
  }

  /** A handler begins. Call the result once at its end: it returns the error for a change, which is undone by then. */
  begin(isConcurrent: boolean): () => ClusterError | undefined {
    if (this.#handlers > 0) this.#sharedFault = this.#settle() ?? this.#sharedFault;
    const known = this.#sharedFault;
    this.#handlers += 1;
    return () => {
      const fault = this.#settle();
      if (isConcurrent) this.#sharedFault = fault ?? this.#sharedFault;
      this.#handlers -= 1;
      if (this.#handlers === 0) {
        this.#parts = [];
        this.#credit = firstCredit;
      }
      this.#renew();
      return fault ?? (this.#sharedFault === known ? undefined : this.#sharedFault);
    };
  }

  /** Runs a handler. @throws ClusterError `bad_options` if it has changed the state; its own errors */
  async watch(isConcurrent: boolean, run: () => unknown): Promise<unknown> {
    const end = this.begin(isConcurrent);
    let result: unknown;
    let fault: ClusterError | undefined;
    try {
      result = await run();
    } finally {
      fault = end();
    }
    if (fault !== undefined) throw fault;
    return result;
  }

  /** Lets `apply` change the state. @throws ClusterError `bad_options` if a handler has changed it before */
  allow(apply: () => void): void {
    const fault = this.#settle();
    if (fault !== undefined) throw fault;
    this.#isApplying = true;
    try {
      apply();
    } finally {
      this.#isApplying = false;
      this.#renew();
    }
  }

  #settle(): ClusterError | undefined {
    const outcome = this.#loan.settle();
    if (outcome === undefined) return undefined;
    this.#renew();
    return outcome.fault && this.#errorFor(outcome.fault);
  }

  /** Takes new copies of the parts that handlers may still hold. */
  #renew(): void {
    const isPaid = this.#credit >= this.#loan.size;
    if (isPaid) this.#credit -= this.#loan.size;
    const parts = new Set(isPaid ? this.#parts : this.#parts.slice(-recentParts));
    const capacity = isPaid ? Math.max(this.#credit, maxSmall) : maxSmall;
    this.#loan = new Loan(this.#unchecked);
    this.#parts = [...parts].filter((part) => this.#loan.add(part, capacity, this.#isLarge));
  }

  readonly #isLarge = (object: object): boolean => this.#views.has(object);

  get #isWatching(): boolean {
    return this.#handlers > 0 && !this.#isApplying;
  }

  #viewOf(value: unknown): unknown {
    if (!isObject(value) || !this.#isWatching) return value;
    const known = this.#views.get(value);
    if (known !== undefined) return known;
    const { size } = this.#loan;
    if (!this.#loan.add(value, maxSmall, this.#isLarge)) return this.#newView(value);
    this.#credit += creditPerValue * (this.#loan.size - size);
    if (this.#parts.at(-1) !== value) this.#parts.push(value);
    return value;
  }

  #newView(target: object): object {
    const sort = sortOf(target);
    const isCollection = sort === 'map' || sort === 'set';
    if (isCollection) this.#guardMethods(target, sort);
    // A proxy must give the very fields of a frozen object.
    const view = isCollection || Object.isFrozen(target) ? target : new Proxy(target, this.#traps());
    this.#views.set(target, view);
    if (view !== target) targets.set(view, target);
    letViewsBeCloned();
    return view;
  }

  #beforeChange(target: object, ...written: unknown[]): void {
    if (this.#isWatching) this.#loan.addAlone(target, written);
  }

  #traps(): ProxyHandler<object> {
    return {
      get: (target, key, view) => {
        const value: unknown = Reflect.get(target, key, view);
        if (!isObject(value) || typeof key === 'symbol') return value;
        // A small row is lent as it is, whatever its field allows.
        if (Array.isArray(target) && this.#viewOf(value) === value) return value;
        const { enumerable, writable } = Reflect.getOwnPropertyDescriptor(target, key) ?? {};
        return enumerable === true && writable === true ? this.#viewOf(value) : value;
      },
      set: (target, key, value) => {
        this.#beforeChange(target, value);
        return Reflect.set(target, key, targetOf(value));
      },
      defineProperty: (target, key, field) => {
        this.#beforeChange(target);
        return Reflect.defineProperty(target, key, field);
      },
      deleteProperty: (target, key) => {
        this.#beforeChange(target);
        return Reflect.deleteProperty(target, key);
      },
    };
  }

  /** Gives a Map or Set methods of its own, which are not enumerable. */
  #guardMethods(target: object, sort: 'map' | 'set'): void {
    const builtIn = Object.getPrototypeOf(target) as Record<string, (...all: unknown[]) => unknown>;
    const call = (name: string, ...args: unknown[]): unknown => builtIn[name]?.apply(target, args.map(targetOf));
    const viewOf = (value: unknown): unknown => this.#viewOf(value);
    const entries = () => mapped(call('entries') as Iterable<unknown[]>, (entry) => entry.map(viewOf));
    const values = () => mapped(call('values') as Iterable<unknown>, viewOf);
    const methods: Record<string | symbol, unknown> = {
      has: (key: unknown) => call('has', key),
      get: (key: unknown) => viewOf(call('get', key)),
      keys: () => mapped(call('keys') as Iterable<unknown>, viewOf),
      values,
      entries,
      [Symbol.iterator]: sort === 'map' ? entries : values,
      forEach(run: (...all: unknown[]) => void, self: unknown) {
        for (const [key, value] of entries()) run.call(self, value, key, target);
      },
    };
    for (const name of ['set', 'add', 'delete', 'clear'])
      methods[name] = (...args: unknown[]) => {
        this.#beforeChange(target, ...args);
        return call(name, ...args);
      };
    for (const name of Reflect.ownKeys(methods))
      if (name in builtIn)
        Reflect.defineProperty(target, name, { value: methods[name], writable: true, configurable: true });
  }

  #errorFor({ object, key }: Change): ClusterError {
    const owner = pathTo(this.#state, 'state', (each) => each === object) ?? 'a former part of the state';
    const path = typeof key === 'string' || typeof key === 'number' ? `${owner}.${key}` : owner;
    const text = `${path} cannot change without an event, since that would be lost when the actor restarts. Call ctx.record, and make the change in apply.`;
    return new ClusterError('bad_options', text, { detail: path });
  }
}

function targetOf(value: unknown): unknown {
  return (isObject(value) ? targets.get(value) : undefined) ?? value;
}

function* mapped<T, U>(values: Iterable<T>, map: (value: T) => U): Generator<U> {
  for (const value of values) yield map(value);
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
