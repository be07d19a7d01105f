import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { backoffDelay, pause, retry } from './retry.ts';
import type { Clock, Entropy } from './seams.ts';

const backoff = { first: 20, max: 100 };
const always = (byte: number): Entropy => ({ bytes: (count) => new Uint8Array(count).fill(byte) });

/** A clock that jumps to each timer, and lists the delays. */
function jumpingClock(): Clock & { readonly delays: number[] } {
  const delays: number[] = [];
  return {
    delays,
    now: () => delays.reduce((sum, ms) => sum + ms, 0),
    soon: queueMicrotask,
    after(ms, fire) {
      delays.push(ms);
      queueMicrotask(fire);
      return { cancel: () => undefined };
    },
  };
}

const stoppedClock: Clock = { now: () => 0, soon: queueMicrotask, after: () => ({ cancel: () => undefined }) };

const fail = (attempt: number): never => {
  throw new Error(`attempt ${attempt}`);
};

describe('A backoff', () => {
  it('doubles from the first delay to the longest, and stays there', () => {
    expect([0, 1, 2, 3, 5_000].map((attempt) => backoffDelay(backoff, attempt))).toEqual([20, 40, 80, 100, 100]);
    expect(backoffDelay({ first: 0, max: 100 }, 5_000)).toBe(0);
  });

  it('is shortened by at most its jitter, and never made longer', () => {
    expect(backoffDelay(backoff, 9, always(0))).toBe(50);
    expect(backoffDelay({ ...backoff, jitter: 0.25 }, 9, always(0))).toBe(75);
    expect(backoffDelay(backoff, 9, always(255))).toBeGreaterThan(99);
    expect(backoffDelay(backoff, 9, always(255))).toBeLessThanOrEqual(100);
  });
});

describe('A pause', () => {
  it('ends when its signal is aborted, also if that has happened before', async () => {
    const stop = new AbortController();
    const paused = pause(1_000, { clock: stoppedClock, signal: stop.signal });
    stop.abort();
    await expect(paused).resolves.toBeUndefined();
    await expect(pause(1_000, { clock: stoppedClock, signal: stop.signal })).resolves.toBeUndefined();
  });

  it('leaves no listener on its signal', async () => {
    const { signal } = new AbortController();
    await pause(5, { clock: jumpingClock(), signal });
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });
});

describe('A retry', () => {
  it('returns the first result, after growing delays', async () => {
    const clock = jumpingClock();
    const work = (attempt: number): string => (attempt < 3 ? fail(attempt) : 'done');
    expect(await retry(work, { clock, backoff, isTemporary: () => true })).toBe('done');
    expect(clock.delays).toEqual([20, 40, 80]);
  });

  it('throws the first error that is not temporary', async () => {
    const options = { clock: jumpingClock(), backoff, isTemporary: (_: unknown, attempt: number) => attempt < 2 };
    await expect(retry(fail, options)).rejects.toThrow('attempt 2');
  });

  it('throws the last error at once if the next attempt would begin after the deadline', async () => {
    const clock = jumpingClock();
    await expect(retry(fail, { clock, backoff, isTemporary: () => true, deadline: 100 })).rejects.toThrow('attempt 2');
    expect(clock.now()).toBe(60);
  });

  it('throws the reason of a signal that is aborted during a pause', async () => {
    const stop = new AbortController();
    const retried = retry(fail, { clock: stoppedClock, backoff, isTemporary: () => true, signal: stop.signal });
    stop.abort(new Error('enough'));
    await expect(retried).rejects.toThrow('enough');
  });
});
