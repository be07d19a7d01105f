import { describe, expect, it } from 'vitest';
import type { FakeExecutor } from '../../test/pool-bench.ts';
import { PoolBench } from '../../test/pool-bench.ts';

const limits = { executors: 3, shared: 1 };

/** Idle users, each with its own executor, which end 10 ms after a request. */
async function crowded(): Promise<{ b: PoolBench; asked: number[] }> {
  const b = await PoolBench.open({ limits, spares: 0 });
  const asked: number[] = [];
  for (const user of [1, 2, 3]) {
    const executor: FakeExecutor = await b.run('shared', user, `actor ${user}`);
    const give = (): void => {
      asked.push(user);
      b.clock.after(10, () => {
        executor.finish(user);
        b.pool.release(executor);
        b.pool.retire(`actor ${user}`);
        withdraw();
      });
    };
    const withdraw = b.pool.offer(executor, give);
  }
  return { b, asked };
}

describe('An idle user of an executor', () => {
  it('gives it back when another job needs one, and only as many users do as needed', async () => {
    const { b, asked } = await crowded();
    await b.run('function', 4, 'a');
    expect(asked).toEqual([1]);
    await b.run('shared', 5, 'b');
    expect(asked).toEqual([1, 2]);
    await b.clock.pass(60_000);
    expect(asked).toHaveLength(2);
  });

  it('keeps it while there is room', async () => {
    const b = await PoolBench.open({ limits, spares: 0 });
    const idle = await b.run('shared', 1, 'actor 1');
    const asked: string[] = [];
    b.pool.offer(idle, () => asked.push('asked'));
    for (const task of [2, 3]) await b.run('function', task, 'a');
    expect(asked).toEqual([]);
  });

  it('may stay after all, and the job that waits is refused', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    const idle = await b.run('shared', 1, 'actor 1');
    const withdraw = b.pool.offer(idle, () => {
      withdraw();
      b.clock.after(10, () => b.pool.keep(idle));
    });
    const refused = b.acquire('function').catch((error: unknown) => error);
    await b.clock.pass(1_000);
    expect(await refused).toMatchObject({ code: 'overloaded' });
  });

  it('is not asked if it is busy again', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    const busy = await b.run('shared', 1, 'actor 1');
    b.pool.offer(busy, () => undefined)();
    await expect(b.run('function', 2, 'a')).rejects.toMatchObject({ code: 'overloaded' });
  });
});

it('Built-in actors share one executor, which leaves the last one to jobs and ends with them', async () => {
  const b = await PoolBench.open({ limits: { executors: 1, shared: 4 }, spares: 1 });
  const acquire = async () => b.pool.acquire({ kind: 'builtin', incarnation: 'actors runs', willOffer: () => false });
  const first = acquire();
  await b.clock.pass(1_000);
  const [one, two] = [await first, await acquire()];
  expect(two).toBe(one);
  expect(await b.run('function', 1, 'a')).not.toBe(one);
  for (const executor of [one, two]) b.pool.release(executor);
  await b.clock.pass(1_000);
  expect(b.pool.size).toBe(1);
});

it('A job is not refused while a built-in actor waits for its process', async () => {
  const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
  const all = Promise.allSettled([
    b.acquire('builtin', 'actor 1'),
    b.acquire('builtin', 'actor 2'),
    b.acquire('shared', 'a'),
  ]);
  await b.clock.pass(5_000);
  expect((await all).map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'fulfilled']);
});

describe('With more built-in actors than may run beside the maximum,', () => {
  /** Eight busy ones on a node with one executor. An idle one ends 10 ms after a request. */
  async function eight() {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    const asked: number[] = [];
    const start = async (n: number) => {
      const acquired = b.pool.acquire({ kind: 'builtin', incarnation: `actor ${n}`, willOffer: () => false });
      await b.clock.pass(1_000);
      const executor = await acquired;
      const rest = (): (() => void) => {
        const withdraw = b.pool.offer(executor, () => {
          asked.push(n);
          withdraw();
          b.clock.after(10, () => b.pool.release(executor));
        });
        return withdraw;
      };
      return { rest, end: () => b.pool.release(executor) };
    };
    const first = await start(1);
    for (let n = 2; n <= 8; n += 1) await start(n);
    return { b, asked, start, first };
  }

  it('busy ones leave the last executor to a job', async () => {
    const { b, start } = await eight();
    await start(9);
    await b.run('function', 1, 'a');
    expect(b.pool.size).toBe(10);
  });

  it('one more may be busy or starting for each executor, and a further process is refused', async () => {
    const { b, start } = await eight();
    const acquire = async (n: number) =>
      b.pool.acquire({ kind: 'builtin', incarnation: `actor ${n}`, willOffer: () => false });
    const refusal = { code: 'overloaded', message: expect.stringContaining('9 busy processes') as string };
    const ninth = start(9);
    await expect(acquire(10)).rejects.toMatchObject(refusal);
    const { rest } = await ninth;
    await expect(acquire(10)).rejects.toMatchObject(refusal);
    await acquire(1);
    rest();
    await start(10);
    expect(b.pool.size).toBe(9);
  });

  it('actors whose processes are spoiled again and again get no further one, until one has ended', async () => {
    const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
    const start = async (incarnation: string) => {
      const acquiring = async () => b.pool.acquire({ kind: 'builtin', incarnation, willOffer: () => false });
      const [executor] = await Promise.all([acquiring(), b.clock.pass(1_000)]);
      return executor;
    };
    const spoiled = [];
    for (let n = 0; n < 9; n += 1) {
      spoiled.push(await start('actors stuck'));
      b.pool.replace(spoiled[n]!, 'its handler does not end');
    }
    await expect(start('actors stuck')).rejects.toMatchObject({ code: 'overloaded' });
    await start('actors other');
    b.pool.release(spoiled[0]!);
    await b.clock.pass(1_000);
    await start('actors stuck');
    expect(b.pool.size).toBe(10);
  });

  it('one that starts gets the place of an idle one, which ends for a job', async () => {
    const { b, asked, start, first } = await eight();
    first.rest();
    await start(9);
    await b.run('function', 1, 'a');
    expect([asked, b.pool.size]).toEqual([[1], 9]);
  });

  it('one that becomes idle leaves its place to a busy one', async () => {
    const { b, asked, start, first } = await eight();
    await start(9);
    first.rest();
    await b.run('function', 1, 'a');
    expect(asked).toEqual([1]);
  });

  it('one that is busy again gets the place of an idle one', async () => {
    const { b, asked, start, first } = await eight();
    const wake = (await start(9)).rest();
    first.rest();
    wake();
    await b.run('function', 1, 'a');
    expect(asked).toEqual([1]);
  });

  it('one that ends leaves its place to another', async () => {
    const { b, asked, start, first } = await eight();
    await start(9);
    first.end();
    await b.clock.pass(1_000);
    await b.run('function', 1, 'a');
    expect([asked, b.pool.size]).toEqual([[], 9]);
  });
});
