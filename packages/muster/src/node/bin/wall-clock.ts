// A wall clock with microseconds, for the timestamps in the output of `muster-worker`.

/** The time in ms since the epoch at which `performance.now()` was 0, according to the machine's current clock. */
let origin = performance.timeOrigin;

/** Allowed difference between the two clocks in ms, because `Date` has no fractions. */
const tolerance = 2;

/** ms since the epoch with microseconds. It follows the machine's clock when that is set. */
export function now(): number {
  const [date, elapsed] = [Date.now(), performance.now()];
  if (Math.abs(date - origin - elapsed) > tolerance) origin = date - elapsed;
  return origin + elapsed;
}
