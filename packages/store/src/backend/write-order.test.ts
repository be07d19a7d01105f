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

describe('Writes to one object that overlap', () => {
  /** Each question and each write takes 10 ms. */
  function slow(): {
    clock: ReturnType<typeof virtualClock>;
    sent: string[];
    write: (kind: 'evict' | 'set', name: string, signal?: AbortSignal) => Promise<unknown>;
  } {
    const clock = virtualClock();
    const answer = (): Promise<void> => new Promise((resolve) => clock.after(10, resolve));
    const order = new WriteOrder({ clock, timeout: 10_000, reach: answer });
    const sent: string[] = [];
    const write = (kind: 'evict' | 'set', name: string, signal = newCall()): Promise<unknown> =>
      order.run(kind, 'a', signal, () => (sent.push(name), answer()));
    return { clock, sent, write };
  }

  it('leave in the order of their calls', async () => {
    const { clock, sent, write } = slow();
    void write('set', 'first').then(() => write('set', 'second'));
    await clock.pass(5);
    void write('evict', 'eviction');
    await clock.pass(1_000);
    expect(sent).toEqual(['first', 'eviction', 'second']);
  });

  it('go on without one whose question for the server stays unanswered, once its caller has left', async () => {
    const clock = virtualClock();
    const questions = [unanswered()];
    const order = new WriteOrder({ clock, timeout: 10_000, reach: async () => questions.pop() });
    const leaving = new AbortController();
    void order.run('evict', 'a', newCall(), unanswered);
    order.run('set', 'a', leaving.signal, async () => {}).catch(() => {});
    const next = order.run('set', 'a', newCall(), async () => 'sent');
    await clock.pass(1_000);
    leaving.abort();
    await clock.pass(20_000);
    expect(await Promise.race([next, Promise.resolve('held')])).toBe('sent');
  });

  it('go on without one whose caller has left', async () => {
    const { clock, sent, write } = slow();
    const leaving = new AbortController();
    const calls = [write('set', 'first'), write('evict', 'eviction'), write('evict', 'left', leaving.signal)];
    const outcomes = Promise.allSettled([...calls, write('set', 'second')]);
    leaving.abort();
    await clock.pass(1_000);
    expect((await outcomes).map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected', 'fulfilled']);
    expect(sent).toEqual(['first', 'eviction', 'second']);
  });
});
