import { describe, expect, it } from 'vitest';
import { Restarts } from './restarts.ts';
import type { Entry } from './entries.ts';
import { unneeded } from './entries.ts';

const limits = { executors: 4, shared: 2 };

function spare(): Entry {
  const idle = { aborted: 0, leaving: false, suspended: 0, offered: false };
  return { state: { is: 'spare' }, spawnKey: '', acceptsJobs: true, verdict: undefined, idleSince: 0, ...idle };
}

it('A pool that shrinks keeps the executor that has run jobs, and ends a newer one that has run none', () => {
  const [warm, unused] = [
    { ...spare(), hasRunJobs: true, idleSince: 1 },
    { ...spare(), idleSince: 2 },
  ];
  expect(unneeded([warm, unused], () => 1, limits)).toEqual([unused]);
});

describe('restarts', () => {
  it('wait twice as long after each failure, up to ten seconds, and not after a success', () => {
    const restarts = new Restarts();
    let now = 1_000;
    const waits = Array.from({ length: 9 }, () => {
      now += restarts.wait(now);
      restarts.failed(new Error('broken'), now);
      return restarts.wait(now);
    });
    expect(waits).toEqual([100, 200, 400, 800, 1_600, 3_200, 6_400, 10_000, 10_000]);
    restarts.succeeded();
    expect([restarts.wait(now), restarts.cause]).toEqual([0, undefined]);
  });

  it('are hopeless after three consecutive failures; simultaneous ones count once', () => {
    const restarts = new Restarts();
    const failAt = (now: number): boolean => {
      restarts.failed(new Error('broken'), now);
      return restarts.hopeless;
    };
    expect([0, 0, 50, 99, 100, 150, 300].map(failAt)).toEqual([false, false, false, false, false, false, true]);
  });
});
