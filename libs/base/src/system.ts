/* oxlint-disable no-restricted-globals, no-restricted-imports -- this module owns the clock and the randomness of the process */
// The real clock and randomness of the process, which implement the interfaces of seams.ts.
import type * as Crypto from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { Clock, Entropy } from './seams.ts';

/** The functions that a clock needs. */
export interface SystemTimers {
  readonly setTimeout: (fire: () => void, ms: number) => NodeJS.Timeout;
  readonly clearTimeout: (timer: NodeJS.Timeout) => void;
  readonly setImmediate: (run: () => void) => void;
  readonly now: () => number;
  /** Milliseconds since 1970. */
  readonly date: () => number;
}

/**
 * The timers at the time when this module was loaded. If a test replaces the global ones later, heartbeats and timeouts
 * of a cluster continue.
 */
const { setTimeout, clearTimeout, setImmediate, setInterval, queueMicrotask } = globalThis;
const now = performance.now.bind(performance);
const date = Date.now.bind(Date);

/** Its `then` costs a fraction of `queueMicrotask`, which creates an async resource. */
const settled = Promise.resolve();

/**
 * Runs a callback, and throws its error as an uncaught exception, like a timer. Some services only log rejected
 * promises, and would go on after half a frame.
 */
function runUncaught(run: () => void): void {
  try {
    run();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

/** The longest timer that Node supports, in ms. It fires longer ones after 1 ms. */
const longest = 2 ** 31 - 1;

/** Creates a clock whose timers do not keep the process alive. */
export function clockOf(timers: SystemTimers): Clock {
  return {
    now: timers.now,
    after(ms, fire) {
      let timer: NodeJS.Timeout;
      const wait = (left: number): void => {
        timer = timers.setTimeout(() => (left > longest ? wait(left - longest) : fire()), Math.min(left, longest));
        timer.unref();
      };
      wait(ms);
      return { cancel: () => timers.clearTimeout(timer) };
    },
    soon: (run) => timers.setImmediate(run),
    next: (run) => void settled.then(() => runUncaught(run)),
    // The wall clock advances while the machine sleeps. It may also be set.
    slept: () => timers.date() - timers.now(),
  };
}

/** The machine's monotonic clock. */
export const systemClock: Clock = clockOf({ setTimeout, clearTimeout, setImmediate, now, date });

/** Milliseconds since 1970, for times that people read or that other machines must understand. It can jump. */
export function wallClock(): number {
  return Date.now();
}

/** One timer for all holds, since a timer for each call would cost more than the rest of the call. */
let alive: NodeJS.Timeout | undefined;
let holds = 0;

/** Keeps the process alive until the returned function is called. The clock's timers do not. */
export function holdProcess(): () => void {
  alive ??= setInterval(() => undefined, 2 ** 30);
  holds += 1;
  if (holds === 1) alive.ref();
  let isHeld = true;
  return () => {
    if (isHeld) holds -= 1;
    isHeld = false;
    if (holds === 0) alive?.unref();
  };
}

/** Loaded at its first use: most executors need none. */
const crypto = (): typeof Crypto => process.getBuiltinModule('node:crypto');

/** A supply of random bytes, because 16 bytes cost as much as thousands. */
const stock = new Uint8Array(4_096);
let given = stock.length;

/** The kernel's randomness. Used bytes are wiped from the supply. */
export const systemEntropy: Entropy = {
  bytes(count) {
    if (count > 64) return crypto().randomBytes(count);
    if (given + count > stock.length) {
      crypto().randomFillSync(stock);
      given = 0;
    }
    const bytes = stock.slice(given, given + count);
    stock.fill(0, given, given + count);
    given += count;
    return bytes;
  },
};
