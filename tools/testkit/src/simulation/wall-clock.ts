/* oxlint-disable no-restricted-globals -- this module replaces the wall clock by a simulated one */
// Replaces the global `Date` during a simulation, so that code sees the wall clock of its simulated machine.

interface ClockOwner {
  /** What the wall clock of its machine shows, in ms. */
  readonly wallClock: number;
}

/** The process whose code ran last. Its microtasks belong to it too. */
const last: { process: ClockOwner | undefined } = { process: undefined };

/** From here on, `Date` shows the wall clock of this process. */
export function readsWallClock(process: ClockOwner): void {
  last.process = process;
}

const real = Date;
let simulations = 0;

/**
 * Makes `Date` show the wall clock of the simulated machine whose code runs, until the returned function is called. Protocol
 * code must not read it. If it does, a jump of the clock shows that.
 */
export function simulateWallClock(): () => void {
  if ((simulations += 1) === 1) globalThis.Date = simulated;
  return () => {
    if ((simulations -= 1) > 0) return;
    globalThis.Date = real;
    last.process = undefined;
  };
}

function now(): number {
  return last.process?.wallClock ?? real.now();
}

/** Only the current time is simulated. The dates are real objects. */
const simulated = new Proxy(real, {
  construct: (target, args: readonly unknown[]) =>
    Reflect.construct(target, args.length === 0 ? [now()] : args) as Date,
  apply: () => new real(now()).toString(),
  get: (target, name) => (name === 'now' ? now : (Reflect.get(target, name) as unknown)),
});
