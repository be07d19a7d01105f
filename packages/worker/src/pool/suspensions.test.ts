import { describe, expect, it } from 'vitest';
import { PoolBench } from '../../test/pool-bench.ts';
import type { FakeExecutor } from '../../test/pool-bench.ts';
import type { Suspension } from '../contract/executor.ts';

const one = { limits: { executors: 1, shared: 1 }, spares: 0 };

describe('A job that waits for jobs that it requested', () => {
  it("lends them its executor's place, five levels deep, even if only one executor may run", async () => {
    const b = await PoolBench.open(one);
    const levels: { executor: FakeExecutor; wait?: Suspension | undefined }[] = [];
    for (let level = 1; level <= 5; level += 1) {
      const executor = await b.run('function', level, 'a');
      levels.push({ executor, wait: level < 5 ? b.pool.suspend(executor) : undefined });
    }
    expect(new Set(levels.map(({ executor }) => executor)).size).toBe(5);
    for (const [at, { executor, wait }] of [...levels.entries()].toReversed()) {
      if (wait !== undefined) await b.during(Promise.resolve(wait.resume()));
      b.finish(executor, at + 1);
      await b.clock.pass(1_000);
    }
    expect(b.alive.length).toBeLessThanOrEqual(1);
  });

  it('resumes before new jobs start, when there is room', async () => {
    const b = await PoolBench.open(one);
    const parent = await b.run('function', 1, 'a');
    const wait = b.pool.suspend(parent) as Suspension;
    const other = await b.run('function', 2, 'b');
    const order: string[] = [];
    const third = b.acquire('function', 'c').then((executor) => (order.push('third'), executor));
    const resumed = Promise.resolve(wait.resume()).then(() => order.push('parent'));
    await b.clock.pass(1_000);
    expect(order).toEqual([]);
    b.finish(other, 2);
    await b.during(resumed);
    await b.clock.pass(1_000);
    expect(order).toEqual(['parent']);
    b.finish(parent, 1);
    await b.during(third);
  });

  it('resumes at once if the place belongs to a job that may keep it, because that may wait for the parent', async () => {
    const b = await PoolBench.open(one);
    const parent = await b.run('function', 1, 'a');
    const wait = b.pool.suspend(parent) as Suspension;
    await b.run('shared', 2, 'b');
    await expect(b.during(Promise.resolve(wait.resume()), 10)).resolves.toBeUndefined();
  });

  it('resumes at once if the place belongs to an idle actor, which nobody would ask for it', async () => {
    const b = await PoolBench.open(one);
    const parent = await b.run('function', 1, 'a');
    const wait = b.pool.suspend(parent) as Suspension;
    b.pool.offer(await b.run('shared', 2, 'b'), () => undefined);
    expect(wait.resume()).toBeUndefined();
  });

  it('is refused with `overloaded` if too many jobs wait like this', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1, suspended: 2 }, spares: 0 });
    for (const task of [1, 2]) b.pool.suspend(await b.run('function', task, 'a'));
    const third = await b.run('function', 3, 'a');
    expect(() => b.pool.suspend(third)).toThrow(expect.objectContaining({ code: 'overloaded', detail: 'parents' }));
  });

  it('frees everything if it is killed while it waits', async () => {
    const b = await PoolBench.open(one);
    const parent = await b.run('function', 1, 'a');
    const wait = b.pool.suspend(parent) as Suspension;
    const child = await b.run('function', 2, 'a');
    const resumed = wait.resume();
    void parent.kill('its grace is over');
    wait.end();
    await b.during(Promise.resolve(resumed));
    b.pool.release(parent);
    b.finish(child, 2);
    const next = await b.run('function', 3, 'b');
    expect(next.lost).toEqual([]);
  });
});
