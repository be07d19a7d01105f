import * as chaos from '@muster/testkit/chaos';
import { countAssertion } from './assertion-count.ts';

export { failureOf } from '@muster/testkit/chaos';

/** A wait is an assertion if a test asks for it, and not if the harness does, as for the start of a node. */
function countWait(): void {
  const [, _here, _wait, caller = ''] = new Error().stack?.split('\n') ?? [];
  if (/\.(?:e2e|long)\.ts\b/.test(caller)) countAssertion();
}

/** As in the test kit, but with the patience that busy machines need: there a node takes more than 10 s to start. */
export function until<T>(what: string, look: () => T | Promise<T>, ms = 30_000): ReturnType<typeof chaos.until<T>> {
  countWait();
  return chaos.until(what, look, ms);
}

export const throughout: typeof chaos.throughout = (...given) => (countWait(), chaos.throughout(...given));
export const within: typeof chaos.within = (...given) => (countWait(), chaos.within(...given));
