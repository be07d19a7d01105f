import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import type { Clock } from './seams.ts';
import { systemClock } from './system.ts';
import { isDoneWithin, untilAborted, within } from './wait.ts';

const never = new Promise<never>(() => {});

/** Limits whose time is up when the test says so. */
function setup() {
  const timers = new Set<() => void>();
  const after: Clock['after'] = (_, fire) => (timers.add(fire), { cancel: () => void timers.delete(fire) });
  const { signal } = new AbortController();
  return {
    limits: { ms: 1, clock: { ...systemClock, after }, signal },
    expire: () => [...timers].forEach((fire) => (timers.delete(fire), fire())),
    leftovers: () => timers.size + getEventListeners(signal, 'abort').length,
  };
}

describe('A wait with limits', () => {
  it('has the outcome of work that ends in time, and leaves no timer or listener', async () => {
    const { limits, leftovers } = setup();
    expect(await within(Promise.resolve(7), limits)).toBe(7);
    expect(await isDoneWithin(Promise.resolve(), limits)).toBe(true);
    await expect(within(Promise.reject(new Error('broken')), limits)).rejects.toThrow('broken');
    expect(leftovers()).toBe(0);
  });

  it('ends when its time is up and is not renewed', async () => {
    const { limits, expire, leftovers } = setup();
    let asked = 0;
    const isDone = isDoneWithin(never, { ...limits, renews: () => (asked += 1) === 1 });
    expire();
    expire();
    expect([await isDone, asked, leftovers()]).toEqual([false, 2, 0]);
  });

  it('says which signal has ended it, and leaves the others', async () => {
    const [{ limits, leftovers }, other] = [setup(), new AbortController()];
    const ended = within(never, { ...limits, signal: [limits.signal, undefined, other.signal] }, (signal) => signal);
    other.abort();
    expect(await ended).toBe(other.signal);
    expect(leftovers()).toBe(0);
  });

  it('ends at once if its signal is aborted already, and ignores the failure of the work', async () => {
    await expect(untilAborted(Promise.reject(new Error('late')), AbortSignal.abort('stop'))).rejects.toBe('stop');
  });
});
