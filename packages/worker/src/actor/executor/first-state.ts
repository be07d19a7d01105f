import { orUndefined, pause } from '@muster/base';
import type { Clock } from '@muster/rexi';
import type { ActorOptions, InitContext } from '../define/actor.ts';
import { childrenOf, entriesOf, refill, sortOf } from './state-objects.ts';
import { isObject } from './state-picture.ts';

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
 * Runs `init`, and finds out whether it would give the same state after a restart. Only then may that state stay out of the log, so that
 * a name that was only read leaves nothing behind.
 */
export class FirstState {
  readonly #options: FirstStateOptions;
  #usesChance = false;
  #isAsync = false;
  #tookMs = 0;

  constructor(options: FirstStateOptions) {
    this.#options = options;
  }

  async make(): Promise<unknown> {
    const { kind, key, ctx, clock } = this.#options;
    const began = clock.now();
    const made = watchingChance(
      () => kind.init(key, ctx),
      () => (this.#usesChance = true),
    );
    this.#isAsync = made instanceof Promise;
    const state = await made;
    this.#tookMs = clock.now() - began;
    return state;
  }

  /** `stored`: the part of the state that would be saved. `pack` packs that part of a state. */
  async varies(
    stored: unknown,
    packed: Uint8Array,
    pack: ((state: unknown) => Uint8Array) | undefined,
  ): Promise<boolean> {
    const { kind, key } = this.#options;
    if (isBlank(stored, key)) return false;
    const found = findings.get(kind);
    if (this.#usesChance || found === 'varies') return true;
    if (found?.equals(packed) === true) return false;
    if (pack === undefined || this.#tookMs > maxRepeatedMs) return true;
    const again = await this.#makeAgain().then(
      (state) => orUndefined(() => pack(state)),
      () => undefined,
    );
    const isSame = again !== undefined && Buffer.compare(again, packed) === 0;
    findings.set(kind, isSame ? Buffer.from(packed) : 'varies');
    return !isSame;
  }

  /** Its timers and reminders have no effect. */
  async #makeAgain(): Promise<unknown> {
    const { kind, key, ctx, clock } = this.#options;
    // The clock is only watched up to the first `await`.
    if (this.#isAsync) await pause(2, { clock });
    const ignore = (): void => undefined;
    const inert = { after: () => ({ cancel: ignore }), remind: ignore };
    return kind.init(key, Object.assign(Object.create(ctx) as InitContext, inert));
  }
}

/** Most first states have only zeros, empty collections and the key, which chance is unlikely to have made. */
function isBlank(value: unknown, key: string): boolean {
  if (!isObject(value)) return !value || value === key;
  const children = [...childrenOf(value)];
  if (sortOf(value) === 'record') return children.every((child) => isBlank(child, key));
  return ['list', 'map', 'set'].includes(sortOf(value)) && children.length === 0;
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

/**
 * Puts the saved first state into the one that `init` has just made, whose timers may hold it. Fields that a later release has added to
 * `init` stay.
 */
export function adoptFirstState(state: unknown, saved: unknown): void {
  if (!isObject(state) || !isObject(saved) || sortOf(state) !== sortOf(saved)) return;
  addNewFields(saved, state);
  refill(state, entriesOf(saved));
}

function addNewFields(saved: unknown, made: unknown): void {
  if (!isRecord(saved) || !isRecord(made)) return;
  const names = Object.keys(made);
  // Records without a common field are dictionaries whose keys vary.
  if (Object.keys(saved).length > 0 && !names.some((name) => Object.hasOwn(saved, name))) return;
  for (const name of names)
    if (Object.hasOwn(saved, name)) addNewFields(saved[name], made[name]);
    else saved[name] = made[name];
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return isObject(value) && sortOf(value) === 'record';
}
