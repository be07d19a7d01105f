import { describe, expect, it } from 'vitest';
import { type FakeExecutor, PoolBench } from '../../test/pool-bench.ts';

const settings = { limits: { executors: 2, shared: 2 }, spares: 1 };

async function fullOfActors(): Promise<PoolBench> {
  const b = await PoolBench.open(settings);
  for (const task of [1, 2]) await b.run('actor', task, `actor ${task}`);
  return b;
}

describe('While actors that cannot be stopped hold all executors,', () => {
  it('calls share one more, which starts only when one comes', async () => {
    const b = await fullOfActors();
    await b.clock.pass(10_000);
    expect(b.pool.size).toBe(2);
    const first = await b.run('function', 3, 'a');
    const second = b.acquire('function', 'a');
    await b.clock.pass(1_000);
    b.finish(first, 3);
    expect(await b.during(second)).toBe(first);
    expect([b.all.length, b.alive.length]).toEqual([3, 3]);
  });

  it('no actor gets that one, whether it is in use or free', async () => {
    const b = await fullOfActors();
    const extra = await b.run('function', 3, 'a');
    await expect(b.acquire('actor', 'actor 4')).rejects.toMatchObject({ code: 'overloaded' });
    b.finish(extra, 3);
    await expect(b.acquire('actor', 'actor 5')).rejects.toMatchObject({ code: 'overloaded' });
    expect(extra.ending).toBe(false);
  });

  it('streams that never end share one more, and leave another one to calls', async () => {
    const b = await fullOfActors();
    const [feeds, first] = await b.during(Promise.all([b.acquire('shared', 'a'), b.acquire('function', 'a')]));
    b.finish(first, 0);
    expect(await b.run('shared', 3, 'a')).toBe(feeds);
    expect(await b.run('function', 4, 'a')).toBe(first);
    expect(b.pool.size).toBe(4);
  });

  it('a call may have children', async () => {
    const b = await fullOfActors();
    const parent = await b.run('function', 3, 'a');
    const wait = b.pool.suspend(parent);
    b.finish(await b.run('function', 4, 'a'), 4);
    await b.during(Promise.resolve(wait?.resume()));
    b.finish(parent, 3);
    await b.run('function', 5, 'a');
    expect(b.pool.size).toBe(3);
  });

  it('an extra process of actors starts, even beside a stream that never ends', async () => {
    const b = await fullOfActors();
    await b.run('shared', 3, 'a');
    const extra = await b.run('builtin', 4, 'actors cart');
    expect(await b.run('builtin', 5, 'actors cart')).toBe(extra);
  });
});

it('Calls get one more executor if actors and a stream hold all', async () => {
  const b = await PoolBench.open(settings);
  await b.run('actor', 1, 'actor 1');
  await b.run('shared', 2, 'a');
  await b.run('function', 3, 'a');
  expect(b.pool.size).toBe(3);
});

it('A call is not refused for actors that still wait for their executors', async () => {
  const b = await PoolBench.open({ ...settings, spares: 0 });
  const all = [b.acquire('actor', 'actor 1'), b.acquire('actor', 'actor 2'), b.acquire('shared', 'a')];
  expect(new Set(await b.during(Promise.all(all))).size).toBe(3);
});

describe('On a node whose executor goes from one idle actor to the next,', () => {
  /** Three actors always wait. Each is idle at once, and ends on request. */
  async function busy(): Promise<{ b: PoolBench; starts: () => number }> {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    let [tasks, starts] = [0, 0];
    const live = async (): Promise<void> => {
      const task = (tasks += 1);
      const request = { willOffer: () => true, waitsForOffers: true };
      const executor = await b.acquire('actor', `actor ${task}`, request).catch(() => undefined);
      if (executor === undefined) return;
      starts += 1;
      executor.put(task);
      const withdraw = b.pool.offer(executor, () =>
        b.clock.soon(() => {
          withdraw();
          b.finish(executor, task);
          void live();
        }),
      );
    };
    for (let count = 0; count < 3; count += 1) void live();
    await b.clock.pass(1_000);
    return { b, starts: () => starts };
  }

  it.each(['function', 'shared'] as const)('a waiting call is overtaken once at most (%s)', async (kind) => {
    const { b, starts } = await busy();
    const before = starts();
    const overtaken = b.acquire(kind, 'a').then((executor) => {
      b.pool.release(executor);
      return starts() - before;
    });
    expect(await b.during(overtaken, 5_000)).toBeLessThanOrEqual(1);
  });

  it('actors still start while many long calls wait', async () => {
    const { b, starts } = await busy();
    const before = starts();
    const finishLater = (executor: FakeExecutor): void => {
      executor.put(0);
      b.clock.after(600, () => b.finish(executor, 0));
    };
    for (let count = 0; count < 50; count += 1) void b.acquire('function', 'a').then(finishLater);
    await b.clock.pass(5_000);
    expect(starts() - before).toBeGreaterThanOrEqual(3);
  });
});

it('No actor joins an executor whose actors were asked to give it back', async () => {
  const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
  const leaving = await b.run('actor', 1, 'actors cart', { willOffer: () => true });
  b.pool.offer(leaving, () => void b.clock.after(100, () => b.finish(leaving, 1)));
  void b.acquire('function', 'a');
  await b.clock.pass(50);
  expect(await b.run('actor', 2, 'actors cart', { willOffer: () => true })).not.toBe(leaving);
});
