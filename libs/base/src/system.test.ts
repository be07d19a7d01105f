import { afterEach, describe, expect, it, vi } from 'vitest';
import type { Clock } from './seams.ts';
import { clockOf, holdProcess, systemClock, systemEntropy } from './system.ts';

const day = 24 * 60 * 60 * 1_000;

describe('The system clock', () => {
  afterEach(() => void vi.useRealTimers());

  /** A clock that the test controls. */
  function testClock(): Clock {
    vi.useFakeTimers();
    const { setTimeout, clearTimeout, setImmediate } = globalThis;
    return clockOf({ setTimeout, clearTimeout, setImmediate, now: () => performance.now(), date: () => Date.now() });
  }

  it.each([1, 24, 30, 365])("fires a timer of %d days on time, although Node's timers hold less than 25", (days) => {
    const clock = testClock();
    let fired = false;
    clock.after(days * day, () => (fired = true));
    vi.advanceTimersByTime(days * day - 1);
    expect(fired).toBe(false);
    vi.advanceTimersByTime(1);
    expect(fired).toBe(true);
  });

  it('can cancel a long timer at any time, and never fires an infinite one', () => {
    const clock = testClock();
    const fire = vi.fn();
    const long = clock.after(60 * day, fire);
    const endless = clock.after(Infinity, fire);
    vi.advanceTimersByTime(40 * day);
    long.cancel();
    vi.advanceTimersByTime(40 * day);
    expect([fire.mock.calls.length, vi.getTimerCount()]).toEqual([0, 1]);
    endless.cancel();
    expect(vi.getTimerCount()).toBe(0);
  });

  it('reports an error of the code that runs next as an uncaught one, not as a rejected promise', async () => {
    const listeners = process.listeners('uncaughtException');
    process.removeAllListeners('uncaughtException');
    const heard = new Promise((resolve) =>
      process.once('uncaughtException', (error, how) => resolve([error.message, how])),
    );
    systemClock.next?.(() => {
      throw new Error('a bug');
    });
    const outcome = await heard;
    for (const listener of listeners) process.on('uncaughtException', listener);
    expect(outcome).toEqual(['a bug', 'uncaughtException']);
  });

  it('continues while a test has replaced the global timers', async () => {
    const began = systemClock.now();
    vi.useFakeTimers();
    await new Promise<void>((resolve) => systemClock.after(1, resolve));
    await new Promise<void>((resolve) => systemClock.soon(resolve));
    expect(systemClock.now()).toBeGreaterThan(began);
    const release = holdProcess();
    expect(vi.getTimerCount()).toBe(0);
    release();
  });
});

describe("The system's entropy", () => {
  it('never returns the same bytes twice, for any size', () => {
    const sizes = Array.from({ length: 2_000 }, (_, i) => [8, 16, 32, 64, 65][i % 5] ?? 0);
    const given = sizes.map((size) => systemEntropy.bytes(size));
    expect(given.map(({ length }) => length)).toEqual(sizes);
    const words = given.flatMap((bytes) =>
      Array.from({ length: bytes.length >> 3 }, (_, i) =>
        Buffer.from(bytes.subarray(8 * i, 8 * i + 8)).toString('hex'),
      ),
    );
    expect(new Set(words).size).toBe(words.length);
  });
});
