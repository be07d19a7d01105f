import { until as untilLate } from '@muster/testkit/chaos';

export { failureOf, throughout, within } from '@muster/testkit/chaos';

/** As in the test kit, but with the patience that busy machines need: there a node takes more than 10 s to start. */
export function until<T>(what: string, look: () => T | Promise<T>, ms = 30_000): ReturnType<typeof untilLate<T>> {
  return untilLate(what, look, ms);
}
