import { describe, expect, it } from 'vitest';
import { PoolBench } from '../../test/pool-bench.ts';
import { changedMeanwhile } from '../imprint/imprint.ts';
import { capacity } from './capacity.ts';

const names = ({ pool }: PoolBench): string[] => [...pool.jobs.keys()];

describe('a pool that reloads its jobs module', () => {
  it('uses executors with the new version, and ends the others after their running jobs', async () => {
    const b = await PoolBench.open({ spares: 2 });
    const [busy, shared] = [await b.run('function', 1), await b.run('shared', 2)];
    const before = new Set(b.all);
    b.habits.jobs = ['added'];
    await b.during(b.pool.reload());
    expect(names(b)).toEqual(['added']);
    await b.clock.pass(1_000);
    expect(b.alive.filter((one) => before.has(one))).toEqual([busy, shared]);
    expect([before.has(await b.run('function', 3)), before.has(await b.run('shared', 4))]).toEqual([false, false]);
    for (const one of [busy, shared]) {
      one.finish([...one.tasks][0] ?? 0);
      b.pool.release(one);
    }
    busy.listener.fit('clean', '');
    await b.clock.pass(1_000);
    expect(b.alive.filter((one) => before.has(one))).toEqual([]);
    expect([busy.lost, shared.lost, b.warnings]).toEqual([[], [], []]);
  });

  it('stays unchanged if the module cannot be loaded, and gives the reason', async () => {
    const b = await PoolBench.open({ spares: 2 });
    const before = b.alive;
    b.habits.loads = -50;
    const failed = await b.during(b.pool.reload().catch((error: Error) => error.message));
    expect(failed).toMatch(/The jobs module jobs\.mjs cannot be loaded: it throws/);
    await b.clock.pass(1_000);
    expect(b.alive).toEqual(before);
    expect(before).toContain(await b.run('function', 1));
    expect(b.pool.trouble).toBeUndefined();
    b.habits.loads = 90;
    b.habits.jobs = ['mended'];
    await b.during(b.pool.reload());
    expect(names(b)).toEqual(['mended']);
  });

  it('replaces without a warning a spare whose files were saved while it loaded them', async () => {
    const b = await PoolBench.open({ spares: 1 });
    const before = new Set(b.all);
    b.habits.loads = Infinity;
    for (const one of b.alive) void one.die();
    await b.clock.pass(1_000);
    const warnings = [...b.warnings];
    b.habits.loads = 90;
    const loading = b.alive.filter((one) => !before.has(one));
    for (const one of loading) one.listener.broken(changedMeanwhile, '');
    await b.clock.pass(1_000);
    expect([loading.length, b.alive.length, b.warnings]).toEqual([1, 1, warnings]);
  });

  it('gives up if the module is never loaded, or if no process can be started', async () => {
    const b = await PoolBench.open();
    b.habits.loads = Infinity;
    const never = await b.during(
      b.pool.reload().catch((error: Error) => error.message),
      60_000,
    );
    expect(never).toMatch(/was not loaded .* within 30 s/);
    b.habits.launches = -1;
    const none = await b.during(b.pool.reload().catch((error: Error) => error.message));
    expect(none).toMatch(/An executor cannot be started\. The system says: .*spawn EAGAIN/);
  });

  it('exceeds the maximum by one until an executor is free, and waiting jobs get a new one', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    const busy = await b.run('function', 1, 'a');
    const waiting = b.acquire('function', 'a');
    await b.during(b.pool.reload());
    expect(b.alive.length).toBeLessThanOrEqual(2);
    expect(await b.during(waiting)).not.toBe(busy);
  });

  it('replaces executors that were started meanwhile with the old version', async () => {
    const b = await PoolBench.open({ spares: 2 });
    b.habits.jobs = ['added'];
    const reloaded = b.pool.reload();
    const busy = await Promise.all([b.acquire('function'), b.acquire('function')]);
    await b.clock.pass(30);
    await b.during(reloaded);
    await b.clock.pass(1_000);
    expect(b.alive.filter((one) => !busy.includes(one)).map(({ jobs }) => jobs)).toEqual([['added'], ['added']]);
  });

  it('uses the old version for executors that start before', async () => {
    const b = await PoolBench.open({ spares: 2 });
    b.habits.jobs = ['changed'];
    for (const one of b.alive) void one.die();
    await b.clock.pass(1_000);
    expect(b.alive.map(({ jobs }) => jobs)).toEqual([[], []]);
  });

  it('does not wait for executors that are still loading the old version, which may never end', async () => {
    const b = await PoolBench.open({ limits: { executors: 64, shared: 2 }, spares: 0 });
    Object.assign(b.habits, { loads: Infinity, computes: true });
    const waiting = Array.from({ length: 2 * capacity.starts }, () => b.acquire('function'));
    await b.clock.pass(100);
    b.habits.loads = 90;
    await b.during(b.pool.reload());
    expect(await b.during(Promise.all(waiting), 5_000)).toHaveLength(waiting.length);
  });

  it('reloads again for a request during a reload, because the files may have changed since', async () => {
    const b = await PoolBench.open();
    b.habits.jobs = ['first'];
    const first = b.pool.reload();
    await b.clock.pass(50);
    b.habits.jobs = ['second'];
    await b.during(Promise.all([first, b.pool.reload(), b.pool.reload()]));
    expect(names(b)).toEqual(['second']);
  });
});
