import { setImmediate as turn } from 'node:timers/promises';
import type { Clock, Timer } from '../seams.ts';

/** A clock that only a test moves. Timers fire in the order of their times, and simultaneous ones in the order in which they were set. */
export interface VirtualClock extends Clock {
  /** Number of timers that have neither fired nor been cancelled. */
  readonly waiting: number;
  /** Runs all `soon` callbacks, including those that they add. No time passes. */
  runSoon(): void;
  /** Lets `ms` milliseconds pass. Fires the due timers in order, with `runSoon` before, between and after them. */
  advance(ms: number): void;
  /** Like `runSoon`, but for code that awaits promises: resolves when neither has anything left to do. */
  settle(): Promise<void>;
  /** Like `advance`, but for code that awaits promises: settles before, between and after the timers. */
  pass(ms: number): Promise<void>;
}

interface Alarm {
  readonly at: number;
  readonly fire: () => void;
}

/** If more callbacks than this run without time passing, the code under test has an endless loop. */
const endless = 1_000_000;

/** Creates a virtual clock that starts at `start` ms. Default: 0. */
export function virtualClock(start: number = 0): VirtualClock {
  let now = start;
  let ready: (() => void)[] = [];
  /** Sorted by time. Simultaneous ones are in the order in which they were set. */
  const alarms: Alarm[] = [];

  function after(ms: number, fire: () => void): Timer {
    const alarm = { at: now + Math.max(0, ms), fire };
    alarms.splice(firstLater(alarms, alarm.at), 0, alarm);
    return { cancel: () => remove(alarms, alarm) };
  }

  function runSoon(): void {
    for (let done = 0; ready.length > 0;) {
      const batch = ready;
      ready = [];
      for (const run of batch) run();
      done += batch.length;
      if (done > endless) throw new Error(`The code under test calls soon() without end (${endless} times).`);
    }
  }

  /** Moves to the next timer that is due by `until`, and fires it. */
  function step(until: number): boolean {
    const next = alarms[0];
    if (next === undefined || next.at > until) return false;
    alarms.shift();
    now = Math.max(now, next.at);
    next.fire();
    return true;
  }

  function advance(ms: number): void {
    const until = now + ms;
    do runSoon();
    while (step(until));
    now = until;
    runSoon();
  }

  /** A tick of the real event loop runs all microtasks, however long the chain of promises is. */
  async function settle(): Promise<void> {
    do {
      runSoon();
      await turn();
    } while (ready.length > 0);
  }

  async function pass(ms: number): Promise<void> {
    const until = now + ms;
    do await settle();
    while (step(until));
    now = until;
    await settle();
  }

  const soon = (run: () => void): void => void ready.push(run);
  return {
    now: () => now,
    after,
    soon,
    runSoon,
    advance,
    settle,
    pass,
    get waiting() {
      return alarms.length;
    },
  };
}

/** The index of the first timer that is due after `at`. */
function firstLater(alarms: readonly Alarm[], at: number): number {
  let low = 0;
  let high = alarms.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((alarms[middle] as Alarm).at <= at) low = middle + 1;
    else high = middle;
  }
  return low;
}

function remove(alarms: Alarm[], alarm: Alarm): void {
  const index = alarms.indexOf(alarm);
  if (index >= 0) alarms.splice(index, 1);
}
