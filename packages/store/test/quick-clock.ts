import { systemClock, type Clock } from '@muster/base';

/** Timers of this time in ms and above fire five times as early. */
const long = 10_000;

/**
 * The system clock for connectors under test, on which long pauses are short. So an object that a failed put has left is
 * removed for the last time after two seconds instead of ten.
 */
export const quickClock: Clock = {
  ...systemClock,
  after: (ms, fire) => systemClock.after(ms >= long ? ms / 5 : ms, fire),
};
