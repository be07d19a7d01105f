import * as chaos from '@muster/testkit/chaos';
import { countWait } from './assertion-count.ts';

export { failureOf } from '@muster/testkit/chaos';

/** As in the test kit, but with the patience that busy machines need: there a node takes more than 10 s to start. */
export function until<T>(what: string, look: () => T | Promise<T>, ms = 30_000): ReturnType<typeof chaos.until<T>> {
  countWait();
  return chaos.until(what, look, ms);
}

export const throughout: typeof chaos.throughout = (...given) => (countWait(), chaos.throughout(...given));
export const within: typeof chaos.within = (...given) => (countWait(), chaos.within(...given));
