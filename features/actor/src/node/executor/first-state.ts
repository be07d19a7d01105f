// Runs the `init` of a durable actor, and finds out whether its result is deterministic. If it is not, the first state
// must be saved in the log.

import { orUndefined, pause } from '@muster/base';
import type { Clock } from '@muster/rexi';
import type { ActorOptions, InitContext } from '../define/actor.ts';
import { classKey } from './class-data.ts';
import { childrenOf, sortOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

/** An `init` that takes longer, in ms, is not called again for a comparison: the start might time out. */
const maxRepeatedMs = 1_000;

/** By kind, for this process: that its `init` varies, or the last packed state that it has given twice. */
const findings: WeakMap<object, 'varies' | Buffer> = new WeakMap();

export interface FirstStateOptions {
  readonly kind: ActorOptions<unknown, unknown>;
  readonly key: string;
  readonly ctx: InitContext;
  readonly clock: Clock;
}

/**
 * Runs `init`, and finds out whether it would give the same state after a restart. Only then may that state stay out of
 * the log, so that an actor that was only read leaves no log.
 */
export class FirstState {
  hasTimers = false;
  readonly #options: FirstStateOptions;
  #usesChance = false;
  #isAsync = false;
  #tookMs = 0;
  #again: unknown;

  constructor(options: FirstStateOptions) {
    this.#options = options;
  }

  async make(): Promise<unknown> {
    const { kind, key, ctx, clock } = this.#options;
    const began = clock.now();
    const after: InitContext['after'] = (ms, run) => {
      this.hasTimers = true;
      return ctx.after(ms, run);
    };
    const watched = Object.defineProperties({}, Object.getOwnPropertyDescriptors(ctx)) as InitContext;
    const made = watchingChance(
      () => kind.init(key, Object.assign(watched, { after })),
      () => (this.#usesChance = true),
    );
    this.#isAsync = made instanceof Promise;
    const state = await made;
    this.#tookMs = clock.now() - began;
    return state;
  }

  /** An async `init` is never called twice: it may have effects, and what it has loaded may change at any time. */
  get isAsync(): boolean {
    return this.#isAsync;
  }

  isBlank(value: unknown): boolean {
    return isBlank(value, this.#options.key);
  }

  /** `stored`: the part of the state that would be saved. `pack` packs that part of a state. Undefined: `init` must not be called again. */
  varies(stored: unknown, packed: Uint8Array, pack: ((state: unknown) => Uint8Array) | undefined): boolean {
    const { kind } = this.#options;
    if (this.isBlank(stored)) return false;
    const found = findings.get(kind);
    if (this.#isAsync || this.#usesChance || found === 'varies') return true;
    if (found?.equals(packed) === true) return false;
    const second = pack && this.again();
    if (second === undefined) return true;
    const again = orUndefined(() => pack?.(second));
    const isSame = again !== undefined && Buffer.compare(again, packed) === 0;
    findings.set(kind, isSame ? Buffer.from(packed) : 'varies');
    return !isSame;
  }

  /**
   * The result of a second call, whose timers and reminders have no effect. Undefined: there is no such call, or it has
   * failed.
   */
  again(): unknown {
    if (this.#isAsync || this.#tookMs > maxRepeatedMs) return undefined;
    const { kind, key, ctx } = this.#options;
    const ignore = (): void => undefined;
    const inert = { after: () => ({ cancel: ignore }), remind: ignore };
    this.#again ??= orUndefined(() => kind.init(key, Object.assign(Object.create(ctx) as InitContext, inert)));
    return this.#again;
  }

  /** Lets the clock move on if `init` has read it, so that a second call shows where. */
  async tick(): Promise<void> {
    if (this.#usesChance) await pause(2, { clock: this.#options.clock });
  }
}

/** Most first states have only zeros, empty collections and the key, which are unlikely to be random. */
function isBlank(value: unknown, key: string): boolean {
  if (!isObject(value)) return !value || value === key;
  if (sortOf(value) === 'record')
    return Object.entries(value).every(([name, child]) => name === classKey || isBlank(child, key));
  return ['list', 'map', 'set'].includes(sortOf(value)) && [...childrenOf(value)].length === 0;
}

/* oxlint-disable no-restricted-properties -- it only watches who draws a number */
/** Calls `used` if `run` reads the clock or a random number, which two calls in a row may find the same. */
function watchingChance(run: () => unknown, used: () => void): unknown {
  const { Date: RealDate } = globalThis;
  const { random } = Math;
  let isWatching = true;
  const use = (): void => void (isWatching && used());
  globalThis.Date = new Proxy(RealDate, {
    get(target, name): unknown {
      if (name === 'now') use();
      return Reflect.get(target, name);
    },
    construct(target, args, subclass): object {
      if (args.length === 0) use();
      return Reflect.construct(target, args, subclass) as object;
    },
  });
  Math.random = () => {
    use();
    return random();
  };
  try {
    return run();
  } finally {
    isWatching = false;
    globalThis.Date = RealDate;
    Math.random = random;
  }
}
/* oxlint-enable no-restricted-properties */
