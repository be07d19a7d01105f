// The cache behind `ctx.local`, in which jobs keep values such as connections or models for later jobs.

import type { Clock } from '@muster/base';
import { aFunction, anInteger, checkOptions, within } from '@muster/base';
import type { LocalOptions } from '../job/context.ts';
import type { Holder } from './job-contexts.ts';
import { asLoaded, outside } from './job-contexts.ts';

const rules = { valid: aFunction, close: aFunction, warmMs: anInteger(0, 2 ** 31) };
const none = {};

/** How long `close` may take, in ms. That of a pool waits for ever for a connection that a job has not released. */
const closeMs = 5_000;

/** How long an idle process stays for a value, in ms, so that the next burst of jobs need not load it again. */
const defaultWarmMs = 30_000;

type Keeping = <T>(load: () => Promise<T>, value: Holder) => Promise<T>;

/** A job. */
interface User extends Holder {
  readonly state?: 'open' | 'aborting' | 'ended';
}

/** A value with everything that its load has opened. */
interface Local extends Holder {
  readonly key: string;
  isOver: boolean;
  isLoaded: boolean;
  readonly value: Promise<unknown>;
  readonly loader: User;
  readonly close: ((value: never) => unknown) | undefined;
  readonly warmMs: number;
  /** Running jobs that have got it. */
  readonly users: Set<Holder>;
  state: 'current' | 'dropped' | 'closed';
}

/**
 * Implements `ctx.local`: caches values that jobs have loaded for later jobs. Each key is loaded once at a time, and
 * failed loads are not kept. A dropped value is closed when the other jobs that have got it have ended.
 */
export class Locals {
  readonly #clock: Clock;
  readonly #keeping: Keeping;
  readonly #warm: ((ms: number) => void) | undefined;
  readonly #all: Map<string, Local> = new Map();
  readonly #used: Map<Holder, Set<Local>> = new Map();

  /** Each `close` that is running. */
  readonly #closing: Map<Local, Promise<void>> = new Map();

  /** `keeping` runs each load, so that its open resources may stay. Default: no check. `warm` gets the longest `warmMs` of the values. */
  constructor(clock: Clock, keeping: Keeping = (load) => load(), warm?: (ms: number) => void) {
    this.#warm = warm;
    this.#clock = clock;
    this.#keeping = keeping;
  }

  /** Whether a `close` is running. That work is no leftover. */
  get isClosing(): boolean {
    return this.#closing.size > 0;
  }

  /**
   * Returns the cached value of `key`, or loads it. A value that this call has loaded is not validated, so a call never
   * loads twice.
   */
  async get<T>(user: User, key: string, load: () => T | Promise<T>, options: LocalOptions<T> = none): Promise<T> {
    if (options !== none) checkOptions(options, rules, { of: 'ctx.local' });
    for (let known = this.#all.get(key); known !== undefined; known = this.#all.get(key)) {
      // A failed load may have used the signal or the requests of its job, whose end says nothing about this one.
      const isLoaded = await this.#use(user, known).then(
        () => true,
        () => false,
      );
      if (!isLoaded && (known.loader.state ?? 'open') !== 'open') continue;
      const value = (await known.value) as T;
      if (options.valid === undefined || (await isValid(value, options.valid))) return value;
      await this.#drop(user, known);
    }
    return (await this.#use(user, this.#load(user, key, load, options))) as T;
  }

  async drop(user: Holder, key: string): Promise<void> {
    const known = this.#all.get(key);
    if (known !== undefined) await this.#drop(user, known);
  }

  /** A job has ended. */
  ended(user: Holder): void {
    const used = this.#used.size === 0 ? undefined : this.#used.get(user);
    if (used === undefined) return;
    this.#used.delete(user);
    for (const local of used) void this.#leave(user, local);
  }

  #load<T>(loader: User, key: string, load: () => T | Promise<T>, options: LocalOptions<T>): Local {
    const { close, warmMs = defaultWarmMs } = options;
    const holder = { title: `the value "${key}" of ctx.local`, isKept: true, isOver: false, loader };
    const start = (): Promise<T> => this.#keeping(() => asLoaded(holder, async () => load()), holder);
    // The value before may still hold a lock or a port.
    const closing = [...this.#closing].filter(([other]) => other.key === key).map(([, closed]) => closed);
    const value = closing.length === 0 ? start() : Promise.all(closing).then(start);
    const local: Local = Object.assign(holder, {
      key,
      isLoaded: false,
      value,
      close,
      warmMs,
      users: new Set<Holder>(),
      state: 'current' as const,
    });
    this.#all.set(key, local);
    this.#changed();
    value.then(
      () => (local.isLoaded = true),
      () => {
        this.#forget(local);
        local.isOver = true;
      },
    );
    return local;
  }

  #forget(local: Local): void {
    if (this.#all.get(local.key) !== local) return;
    this.#all.delete(local.key);
    this.#changed();
  }

  #changed(): void {
    this.#warm?.([...this.#all.values()].reduce((most, { warmMs }) => Math.max(most, warmMs), 0));
  }

  #use(user: Holder, local: Local): Promise<unknown> {
    if (!user.isOver) {
      local.users.add(user);
      this.#used.set(user, (this.#used.get(user) ?? new Set()).add(local));
    }
    return local.value;
  }

  #drop(user: Holder, local: Local): Promise<void> {
    this.#forget(local);
    this.#used.get(user)?.delete(local);
    if (local.state === 'current') local.state = 'dropped';
    return this.#leave(user, local);
  }

  async #leave(user: Holder, local: Local): Promise<void> {
    local.users.delete(user);
    if (local.state !== 'dropped' || local.users.size > 0) return;
    local.state = 'closed';
    const close = (): Promise<void> => {
      local.isOver = false;
      const closed = this.#close(local);
      this.#closing.set(local, closed);
      return closed;
    };
    if (local.isLoaded) return close();
    // A load may never end. So nobody waits for it, and what it still does is a leftover.
    local.isOver = true;
    local.value.then(close, () => undefined);
  }

  async #close(local: Local): Promise<void> {
    try {
      const value = await local.value;
      await this.#bounded(asLoaded(local, () => local.close?.(value as never)));
    } catch {
      // A broken connection often cannot be closed. Anything that stays open is a leftover from now on.
    }
    local.isOver = true;
    this.#closing.delete(local);
  }

  #bounded(closing: unknown): Promise<unknown> {
    const closed = Promise.resolve(closing);
    return outside(() => within(closed, { ms: closeMs, clock: this.#clock }));
  }
}

/** Runs the user's validity check. An error, as of a broken connection, counts as invalid. */
async function isValid<T>(value: T, valid: (value: T) => boolean | Promise<boolean>): Promise<boolean> {
  try {
    return await valid(value);
  } catch {
    return false;
  }
}
