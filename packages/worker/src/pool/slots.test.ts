import { describe, expect, it } from 'vitest';
import { Restarts } from './restarts.ts';
import type { Choice, Entry, EntryState, ExecutorRequest } from './slots.ts';
import { choose as chooseBeside, unneeded } from './slots.ts';

const limits = { executors: 4, shared: 2 };
const exclusive: ExecutorRequest = { isolation: 'exclusive', incarnation: 'a', parks: true, spawnKey: '' };
const shared: ExecutorRequest = { isolation: 'shared', incarnation: 'a', parks: true, spawnKey: '' };

function entry(state: EntryState, acceptsJobs = true, spawnKey = ''): Entry {
  const idle = { aborted: 0, leaving: false, suspended: 0, offered: false };
  return { state, spawnKey, acceptsJobs, verdict: undefined, idleSince: 0, ...idle };
}
const spare = (): Entry => entry({ is: 'spare' });
const taken = (parks = true): Entry => entry({ is: 'exclusive', parks });
const sharing = (incarnation: string, tasks: number, retired = false): Entry =>
  entry({ is: 'shared', incarnation, tasks, retired });

function choose(
  entries: readonly Entry[],
  waiting: readonly ExecutorRequest[],
  request: ExecutorRequest,
  max: typeof limits,
): Choice<Entry> {
  return chooseBeside(entries, () => waiting, request, max);
}

it('A pool that shrinks keeps the executor that has run jobs, and ends a newer one that has run none', () => {
  const [warm, unused] = [
    { ...spare(), hasRunJobs: true, idleSince: 1 },
    { ...spare(), idleSince: 2 },
  ];
  expect(unneeded([warm, unused], () => 1, limits)).toEqual([unused]);
});

describe('choosing an executor', () => {
  it('takes a spare, waits for a starting one, and refuses beyond the limit', () => {
    const warm = spare();
    expect(choose([taken(), warm], [], exclusive, limits)).toEqual({ do: 'take', entry: warm });
    expect(choose([taken(), taken(), taken()], [], exclusive, limits)).toEqual({ do: 'wait' });
    expect(choose([taken(), taken(), taken()], [exclusive], exclusive, limits)).toEqual({ do: 'refuse' });
    expect(choose([taken(), taken(), taken(), taken()], [], exclusive, limits)).toEqual({ do: 'refuse' });
  });

  it('waits for a task that never parks, but not for one that may keep its executor', () => {
    const parked = [taken(), taken(), taken()];
    const idle = sharing('b', 0);
    expect(choose([...parked, taken(false)], [exclusive, exclusive], exclusive, limits)).toEqual({ do: 'wait' });
    expect(choose([...parked, taken(false)], [], shared, limits)).toEqual({ do: 'wait' });
    expect(choose([...parked, sharing('b', 1)], [], exclusive, limits)).toEqual({ do: 'refuse' });
    expect(choose(parked, [{ ...exclusive, parks: false }], exclusive, limits)).toEqual({ do: 'wait' });
    expect(choose([taken(), taken(), taken(false), idle], [], exclusive, limits)).toEqual({ do: 'evict', entry: idle });
  });

  it('ignores a spare that cannot be reused', () => {
    expect(choose([entry({ is: 'spare' }, false)], [], exclusive, limits)).toEqual({ do: 'wait' });
  });

  it('ends an idle shared executor when its place is needed, but none with tasks', () => {
    const idle = sharing('b', 0);
    expect(choose([taken(), taken(), taken(), idle], [], exclusive, limits)).toEqual({ do: 'evict', entry: idle });
    expect(choose([taken(), taken(), taken(), sharing('b', 1)], [], exclusive, limits)).toEqual({ do: 'refuse' });
  });

  it('shares only within one incarnation, the least loaded one first', () => {
    const least = sharing('a', 3);
    expect(choose([sharing('a', 5), least, sharing('b', 0)], [], shared, limits)).toEqual({ do: 'take', entry: least });
  });

  it('adds a spare if all shared ones are busy and more are allowed', () => {
    const warm = spare();
    const idle = sharing('a', 0);
    expect(choose([sharing('a', 1), warm], [], shared, limits)).toEqual({ do: 'take', entry: warm });
    expect(choose([sharing('a', 1), idle, warm], [], shared, limits)).toEqual({ do: 'take', entry: idle });
    const [busy, other] = [sharing('a', 2), sharing('a', 1)];
    expect(choose([busy, other, warm], [], shared, limits)).toEqual({ do: 'take', entry: other });
  });

  it('leaves a place beside the shared jobs of a queue, unless the node has only one', () => {
    const [busy, warm, queued] = [sharing('a', 1), spare(), { ...shared, leavesRoom: true }];
    expect(choose([busy, warm], [], queued, { executors: 2, shared: 8 })).toEqual({ do: 'take', entry: busy });
    expect(choose([busy, warm], [], queued, { executors: 3, shared: 8 })).toEqual({ do: 'take', entry: warm });
    expect(choose([warm], [], queued, { executors: 1, shared: 8 })).toEqual({ do: 'take', entry: warm });
  });

  it('puts no job next to an aborted one; it uses another executor, or waits', () => {
    const dying = { ...sharing('a', 1), aborted: 1 };
    const calm = sharing('a', 9);
    const warm = spare();
    expect(choose([dying, calm], [], shared, limits)).toEqual({ do: 'take', entry: calm });
    expect(choose([dying, warm], [], shared, { ...limits, shared: 1 })).toEqual({ do: 'take', entry: warm });
    expect(choose([dying], [], shared, limits)).toEqual({ do: 'wait' });
    // Even without room for another one: the aborted job will end, or the executor will.
    expect(choose([dying, taken(), taken(), taken()], [], shared, limits)).toEqual({ do: 'wait' });
    expect(choose([dying, taken(), taken(), taken()], [], { ...shared, incarnation: 'b' }, limits)).toEqual({
      do: 'refuse',
    });
  });

  it('waits for an executor whose jobs were all asked to end, whoever they belong to', () => {
    const left = { ...sharing('a', 2), aborted: 2, leaving: true };
    expect(choose([left, taken(), taken(), taken()], [], exclusive, limits)).toEqual({ do: 'wait' });
    expect(choose([left, taken(), taken(), taken()], [], { ...shared, incarnation: 'b' }, limits)).toEqual({
      do: 'wait',
    });
  });

  it('uses no more shared executors than allowed, however many exist because of aborted jobs', () => {
    const [busy, other, idle] = [sharing('a', 2), sharing('a', 1), sharing('a', 0)];
    expect(choose([busy, other, idle, spare()], [], shared, limits)).toEqual({ do: 'take', entry: other });
    expect(choose([busy, idle, spare()], [], shared, limits)).toEqual({ do: 'take', entry: idle });
  });

  it('gives a retired executor to nobody', () => {
    expect(choose([sharing('a', 1, true)], [], shared, limits)).toEqual({ do: 'wait' });
  });

  it('counts requests that wait for the same shared executor once', () => {
    expect(choose([taken(), taken(), taken()], [shared, shared], shared, limits)).toEqual({ do: 'wait' });
  });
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
