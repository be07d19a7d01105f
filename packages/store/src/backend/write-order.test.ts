import { describe, expect, it } from 'vitest';
import { BackendError } from '@muster/backends';
import { virtualClock } from '@muster/rexi/testing';
import { WriteOrder } from './write-order.ts';

const newCall = (): AbortSignal => new AbortController().signal;
const unanswered = (): Promise<never> => new Promise(() => {});
const failed = (): Promise<never> => Promise.reject(new BackendError('timeout', 'no answer'));

/** How long a write waits that comes `outage` ms after an eviction of the object `a`. */
async function waitOf({
  kind = 'set' as 'evict' | 'set',
  id = 'a',
  outage = 0,
  eviction = unanswered,
  silences = 1,
}): Promise<number> {
  const clock = virtualClock();
  let count = 0;
  const order = new WriteOrder({ clock, timeout: 10_000, reach: async () => {}, silences: () => count });
  order.run('evict', 'a', newCall(), eviction).catch(() => {});
  await clock.pass(outage);
  count = silences;
  const began = clock.now();
  const sent = order.run(kind, id, newCall(), async () => clock.now() - began);
  await clock.pass(200_000);
  return (await sent) as number;
}

describe('After an eviction without an answer', () => {
  it.each([
    [1_000, 10_000],
    [30_000, 30_000],
    [500_000, 120_000],
  ])('and an outage of %i ms, a set waits for %i ms', async (outage, wait) => {
    expect(await waitOf({ outage })).toBe(wait);
  });

  it('neither other objects wait, nor another eviction', async () => {
    expect([await waitOf({ id: 'b' }), await waitOf({ kind: 'evict' })]).toEqual([0, 0]);
  });

  it('a set waits for one that has failed only if a silent connection was replaced since', async () => {
    expect([await waitOf({ eviction: failed }), await waitOf({ eviction: failed, silences: 0 })]).toEqual([10_000, 0]);
  });
});
