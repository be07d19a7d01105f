import type { Clock } from '@muster/rexi';
import type { Owner } from '../job-contexts.ts';
import { currentOwner, outside } from '../job-contexts.ts';
import { framesOf, here } from './call-sites.ts';

// Holds back (mutes) the timers of an actor's cancelled concurrent handler. The handler shares its process with its
// actor, so it cannot be killed.
// Its async context also reaches into the clients that it calls, so the stack tells their timers from its own. Even its
// own work may hold a lock, or be a promise that others await. So a muted timer is only delayed, and still fires when a
// running job waits, but not for a timer of its own.

/** A job counts as waiting for others after this many ms. */
const patienceMs = 1_000;
const pollMs = 250;
/** Maximum number of held timers. Beyond it, the oldest are cancelled. */
const maxHeld = 1_000;

/** A job whose caller waits. */
interface Running {
  /** From when it may be waiting for others. Undefined: nobody has asked yet. */
  waitsFrom: number | undefined;
}

/** A timer that has come due. */
interface Due {
  /** Absent: it is a promise. */
  readonly timer?: NodeJS.Timeout;
  readonly resume: () => void;
}

/** Suppresses the timers of an actor's cancelled handler. */
export class MutedTimers {
  readonly #clock: Clock;
  readonly #running: () => readonly Running[];
  readonly #held: Map<object, Due & { readonly owner: Owner }> = new Map();

  constructor(clock: Clock, running: () => readonly Running[]) {
    this.#clock = clock;
    this.#running = running;
  }

  /** Returns whether the timer is held. */
  hold(owner: Owner, due: Due): boolean {
    if (this.#isAwaited) return false;
    if (this.#held.size === 0) this.#pollLater();
    this.#held.set(due.timer ?? due, { ...due, owner });
    // An interval goes on without its callback, and must not count as work that its actor has left.
    due.timer?.unref();
    return true;
  }

  get #isAwaited(): boolean {
    const now = this.#clock.now();
    return this.#running().some((job) => now - (job.waitsFrom ??= now) >= patienceMs);
  }

  #pollLater(): void {
    outside(() => this.#clock.after(pollMs, () => this.#poll()));
  }

  #poll(): void {
    const isAwaited = this.#isAwaited;
    for (const [key, { owner, timer, resume }] of this.#held) {
      if (owner.holder?.isOver === true || this.#held.size > maxHeld) clearInterval(timer);
      else if (isAwaited) resume();
      else continue;
      this.#held.delete(key);
    }
    if (this.#held.size > 0) this.#pollLater();
  }
}

/**
 * Called when a timer starts. Returns a function for when it is due, which says whether it is held. `isSleep`: it only resolves a promise.
 * Undefined: no concurrent handler starts it.
 */
export function watchMuting(isSleep: boolean, ms = 0): ((due: Due) => boolean) | undefined {
  const owner = currentOwner();
  if (typeof owner !== 'object' || owner.handler === undefined) return undefined;
  const { handler } = owner;
  const callSite = here();
  let isItsOwn: boolean | undefined;
  return (due) =>
    owner.mutes?.(ms, due.timer) === true &&
    (isItsOwn ??= isOwnTimer(framesOf(callSite), handler, isSleep)) &&
    (owner.host as { readonly mutedTimers: MutedTimers }).mutedTimers.hold(owner, due);
}

/**
 * Whether the handler itself started the timer. It is a client's if a package or a method started it, unless it is a
 * sleep that the handler awaits.
 */
export function isOwnTimer(frames: readonly string[], handler: string, isSleep: boolean): boolean {
  const names = frames.flatMap((frame) => /at (.+?) \(/.exec(frame)?.[1] ?? []);
  const at = names.findIndex((name) => name.split(/[ .\]]/).includes(handler));
  if (isSleep && (at === 0 || at === 1 || names[at]?.startsWith('async ') === true)) return true;
  const isMethod = (name: string, index: number): boolean => index !== at && /^new |^(?!Timeout).*\./.test(name);
  return !names.some(isMethod) && !frames.some((frame) => frame.includes('node_modules'));
}
