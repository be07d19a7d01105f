import { describe, expect, it } from 'vitest';
import { PoolBench } from '../../test/pool-bench.ts';
import { capacity } from './capacity.ts';

describe('a pool', () => {
  it('gives a killed executor to nobody from the moment of the kill', async () => {
    const b = await PoolBench.open();
    const executor = await b.run('shared', 1);
    void executor.kill('grace of its job');
    const next = await b.run('shared', 2);
    expect(next).not.toBe(executor);
    expect(next.lost).toEqual([]);
    expect(b.warnings).toEqual([]);
  });

  it('gives a dying executor to nobody, even before its process has ended', async () => {
    const b = await PoolBench.open();
    b.habits.dies = 200;
    const executor = await b.run('shared', 1);
    void executor.die();
    expect(await b.run('shared', 2)).not.toBe(executor);
  });

  it('starts no replacement for an executor whose job ended before that could matter', async () => {
    const b = await PoolBench.open();
    const short = await b.run('function', 1);
    await b.clock.pass(5);
    b.finish(short, 1);
    await b.clock.pass(100);
    expect(b.all).toHaveLength(1);
    await b.run('function', 2);
    await b.clock.pass(100);
    expect(b.all).toHaveLength(2);
  });

  it('starts its first spares only after the time for a first call, unless a job waits', async () => {
    const [idle, asked] = [await PoolBench.open({ spares: 2 }, 100), await PoolBench.open({ spares: 2 }, 0)];
    expect(idle.all).toHaveLength(1);
    await idle.clock.pass(200);
    expect(idle.all).toHaveLength(2);
    await asked.acquire('function');
    const waiting = asked.acquire('function');
    await asked.clock.pass(1);
    expect(asked.pool.size).toBeGreaterThan(1);
    await asked.during(waiting);
  });

  it('does not count a kill as a failed start', async () => {
    const b = await PoolBench.open({ spares: 0 });
    for (let task = 1; task < 10; task += 1) {
      const executor = await b.run(task % 2 === 0 ? 'shared' : 'function', task);
      void executor.kill('grace of its job');
      b.pool.release(executor);
    }
    expect(b.warnings).toEqual([]);
    // Without waiting for the consequences.
    const since = b.clock.now();
    await b.run('function', 10);
    expect(b.clock.now() - since).toBeLessThan(150);
  });

  it('waits for a new executor, or for the end of the abort, instead of sharing one in which a job may have to be killed', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    const executor = await b.run('shared', 1);
    executor.abort(1);
    const heeded = b.acquire('shared');
    b.finish(executor, 1);
    expect(await b.during(heeded, 10)).toBe(executor);
    executor.put(2);
    executor.abort(2);
    const ignored = b.acquire('shared');
    await b.clock.pass(250);
    void executor.kill('grace of its job');
    expect(await b.during(ignored)).not.toBe(executor);
    expect(b.all).toHaveLength(2);
  });

  it('starts a few executors at a time, so that the first ones can complete all waiting short jobs', async () => {
    const b = await PoolBench.open({ limits: { executors: 1_000, shared: 2 }, spares: 0 });
    await b.run('generator', 0); // It never ends.
    const jobs = Array.from({ length: 3 * capacity.starts }, async (_, at) => {
      const executor = await b.run('function', at + 1, 'a');
      b.finish(executor, at + 1);
    });
    await b.during(Promise.all(jobs));
    expect(b.all.length).toBeLessThanOrEqual(1 + 2 * capacity.starts);
  });

  it('starts all needed executors at once if the jobs module only waits for something', async () => {
    const b = await PoolBench.open({ limits: { executors: 1_000, shared: 2 }, spares: 0 });
    b.habits.loads = 5_000;
    const jobs = Array.from({ length: 3 * capacity.starts }, () => b.acquire('function'));
    await b.clock.pass(900);
    expect(b.all.length).toBeLessThanOrEqual(1 + capacity.starts);
    await b.clock.pass(1_500);
    expect(b.all.length).toBeGreaterThanOrEqual(3 * capacity.starts);
    await b.during(Promise.all(jobs), 10_000);
  });

  it('starts no more executors while others still use the processor, however slow the machine is', async () => {
    const b = await PoolBench.open({ limits: { executors: 1_000, shared: 2 }, spares: 0 });
    Object.assign(b.habits, { loads: 5_000, computes: true });
    const jobs = Array.from({ length: 3 * capacity.starts }, () => b.acquire('function'));
    await b.clock.pass(4_900);
    expect(b.all.length).toBeLessThanOrEqual(1 + capacity.starts);
    await b.during(Promise.all(jobs), 20_000);
  });

  it('withdraws a request when its signal is aborted, and can serve another one', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    b.habits.loads = 1_000;
    void b.alive[0]?.kill('away with it');
    await expect(
      b.acquire('function', 'a', { getSignal: () => AbortSignal.abort(new Error('at once')) }),
    ).rejects.toThrow('at once');
    const request = new AbortController();
    const given = b.acquire('generator', 'a', { getSignal: () => request.signal });
    given.catch(() => undefined);
    await expect(b.acquire('function')).rejects.toMatchObject({ code: 'overloaded' });
    request.abort(new Error('killed'));
    await expect(given).rejects.toThrow('killed');
    expect(await b.run('function', 2)).toMatchObject({ ending: false });
  });

  it('lets a burst wait in order for tasks that never park, and refuses requests that could only wait for one that parks', async () => {
    const b = await PoolBench.open({ limits: { executors: 2, shared: 2 } });
    const stream = await b.run('shared', 1);
    const first = await b.run('function', 2, 'a');
    const second = b.acquire('function', 'b');
    const third = b.acquire('generator', 'a');
    const fourth = b.acquire('function', 'b');
    fourth.catch(() => undefined);
    b.finish(first, 2);
    const again = await b.during(second);
    again.put(3);
    b.finish(again, 3);
    (await b.during(third)).put(4);
    await expect(b.during(fourth)).rejects.toMatchObject({ code: 'overloaded', detail: 'executors' });
    expect(stream.ending).toBe(false);
  });

  it.each(['function', 'shared'] as const)(
    'has a spare again at once if the %s executor was not used',
    async (kind) => {
      const b = await PoolBench.open({ limits: { executors: 1, shared: 1 } });
      const executor = await b.acquire(kind);
      b.pool.release(executor);
      expect(await b.acquire('function', 'b')).toBe(executor);
      await b.clock.pass(5_000);
      expect(executor.ending).toBe(false);
    },
  );

  it('ends executors beyond its spares after 5 s without use', async () => {
    const b = await PoolBench.open({ limits: { executors: 20, shared: 2 }, spares: 2 });
    const executors = [];
    for (let task = 0; task < 18; task += 1) executors.push(await b.run('function', task));
    executors.forEach((executor, task) => b.finish(executor, task));
    expect(b.alive.length).toBeGreaterThanOrEqual(18);
    await b.clock.pass(4_000);
    expect(b.alive.length).toBeGreaterThanOrEqual(18);
    await b.clock.pass(2_000);
    expect(b.alive).toHaveLength(2);
    await b.clock.pass(100_000);
    expect(b.alive).toHaveLength(2);
    expect(b.all.length).toBeLessThan(24);
  });

  it('spares an unneeded executor until the timers of its jobs have fired, but for a minute at most', async () => {
    const b = await PoolBench.open({ limits: { executors: 20, shared: 2 }, spares: 0 });
    const executors = [await b.run('function', 0), await b.run('function', 1)] as const;
    executors.forEach((executor, task) => ((executor.hasUnfinished = true), b.finish(executor, task)));
    await b.clock.pass(20_000);
    expect(executors.map(({ ending }) => ending)).toEqual([false, false]);
    executors[0].hasUnfinished = false;
    await b.clock.pass(6_000);
    expect(executors.map(({ ending }) => ending)).toEqual([true, false]);
    await b.clock.pass(35_000);
    expect(executors[1].ending).toBe(true);
  });

  it.each([
    { how: 'for as long as those ask', used: 10, after: 29_000, ending: [false, false] },
    { how: 'only while memory is not short', used: 80, after: 5_500, ending: [true, false] },
  ])('keeps executors with values of ctx.local $how', async ({ used, after, ending }) => {
    const memory = { limit: 100 * 2 ** 20, nodes: 1, used: () => 0, of: () => 2 ** 20 };
    const b = await PoolBench.open({ spares: 0, memory });
    const executors = [await b.run('function', 0), await b.run('function', 1)];
    for (const [task, executor] of executors.entries()) {
      executor.warmMs = 30_000;
      b.finish(executor, task);
    }
    memory.used = () => used * 2 ** 20;
    await b.clock.pass(after);
    expect(executors.map((executor) => executor.ending)).toEqual(ending);
    await b.clock.pass(2_000);
    expect(b.alive).toEqual([]);
  });

  it('ends an executor with a value of ctx.local for a job that needs its place', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    const warm = await b.run('function', 0);
    warm.warmMs = 30_000;
    b.finish(warm, 0);
    void b.pool.acquire({ kind: 'function', incarnation: 'other', spawnLimits: { heap: 2 ** 26 } });
    await b.clock.pass(1_000);
    expect(warm.ending).toBe(true);
  });

  it('ends idle shared executors beyond the maximum per incarnation', async () => {
    const b = await PoolBench.open({ limits: { executors: 8, shared: 1 }, spares: 1 });
    const held = [];
    for (let task = 0; task < 4; task += 1) {
      const executor = await b.run('shared', task);
      executor.abort(task);
      held.push(executor);
      await b.clock.pass(200);
    }
    expect(new Set(held).size).toBe(4);
    held.forEach((executor, task) => b.finish(executor, task));
    await b.clock.pass(31_000);
    expect(b.alive).toHaveLength(2);
  });

  it('gives an executor a full second to settle after each job', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 } });
    const executor = await b.run('function', 1);
    b.finish(executor, 1);
    await b.clock.pass(950);
    expect(await b.run('function', 2)).toBe(executor);
    executor.finish(2);
    b.pool.release(executor);
    await b.clock.pass(100);
    executor.listener.fit('clean', '');
    expect(executor.ending).toBe(false);
    await b.run('function', 3);
    executor.finish(3);
    b.pool.release(executor);
    await b.clock.pass(1_000);
    expect(executor.ending).toBe(true);
  });

  it('replaces an executor if its job left processes behind', async () => {
    const b = await PoolBench.open();
    const executor = await b.run('function', 1);
    executor.company = true;
    executor.finish(1);
    b.pool.release(executor);
    executor.listener.fit('forked', '');
    expect(executor.ending).toBe(true);
  });

  it('refuses waiting requests in time if the reaper does not answer', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, loadTimeout: 2_000 });
    b.habits.watched = Infinity;
    void b.alive[0]?.kill('away with it');
    const since = b.clock.now();
    await expect(b.during(b.acquire('function'))).rejects.toMatchObject({
      code: 'unavailable',
      message: expect.stringContaining('the reaper did not answer within 2 s') as string,
    });
    expect(b.clock.now() - since).toBeLessThan(3 * 2_000 + 1_000);
  });

  it('tries again after a process could not be started', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 } });
    b.habits.launches = -10;
    void b.alive[0]?.kill('away with it');
    const given = b.acquire('function');
    await b.clock.pass(150);
    b.habits.launches = 10;
    expect((await b.during(given)).ending).toBe(false);
    expect(b.warnings[0]).toContain('An executor cannot be started.');
  });

  it('warns that the jobs module is still loading, and gives up with a reason', async () => {
    const b = new PoolBench();
    b.habits.loads = Infinity;
    const opened = b.pool.open();
    opened.catch(() => undefined);
    await b.clock.pass(4_000);
    expect(b.warnings).toEqual([]);
    await b.clock.pass(2_000);
    expect(b.warnings).toEqual(['The jobs module jobs.mjs is still loading after 5 s; the limit is 30 s.']);
    await expect(b.during(opened)).rejects.toMatchObject({
      code: 'unavailable',
      message: expect.stringContaining(
        'the jobs module jobs.mjs was not loaded (does it await something that never happens?) within 30 s',
      ) as string,
    });
    await b.during(b.pool.close());
  });
});
