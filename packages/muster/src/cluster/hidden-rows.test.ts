import { describe, expect, it } from 'vitest';
import { up } from '../../../coordinator/test/up.ts';

/** As decorators for logging and metrics do: the function does not show that it gives rows. */
const wrapped = <Args extends unknown[], Result>(run: (...args: Args) => Result) => {
  return (...args: Args): Result => run(...args);
};

const module = {
  count: wrapped(async function* ({ most }: { most: number }) {
    for (let n = 0; n < most; n++) yield { n };
  }),
  add: wrapped(async ({ a, b }: { a: number; b: number }) => a + b),
};
const three = [{ n: 0 }, { n: 1 }, { n: 2 }];

describe('A generator behind a wrapper', () => {
  it.each(['stream', 'unordered', 'scatter'] as const)('gives its rows to %s', async (verb) => {
    const { world, cluster } = await up(['w1'], { module });
    const ask = (): Promise<unknown[]> => cluster[verb]('count', { most: 3 }).toArray();
    expect(await world.run(ask())).toEqual(three);
    expect(await world.run(ask())).toEqual(three);
  });

  it('merges its rows, and folds them into one value', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { module });
    const merged = cluster.merge<{ n: number }>('count', { most: 3 }, { by: 'n', over: 'nodes' }).toArray();
    expect(await world.run(merged)).toEqual(three.flatMap((row) => [row, row]));
    const options = { over: 'nodes', initial: 0, reduce: (sum: number, { n }: { n: number }) => sum + n } as const;
    expect(await world.run(cluster.reduce('count', { most: 3 }, options))).toBe(6);
  });

  it('gets the arguments as they were when it was scattered, and has one timeout', async () => {
    const { world, cluster } = await up(['w1'], { module });
    const args = { most: 3 };
    const rows = cluster.scatter('count', args);
    args.most = 1;
    expect(await world.run(rows.toArray())).toEqual(three);
    const late = cluster.scatter('count', args, { timeout: 500 });
    await world.clock.pass(1_000);
    await expect(world.run(late.toArray())).rejects.toMatchObject({ code: 'deadline' });
  });

  it('is explained once, as a request that has succeeded', async () => {
    const { world, cluster } = await up(['w1'], { module });
    const outcomes: unknown[] = [];
    await world.run(
      cluster.scatter('count', { most: 3 }, { explain: (plan) => outcomes.push(plan.outcome) }).toArray(),
    );
    expect(outcomes).toEqual(['done']);
  });

  it('is no value, and says how it can be asked', async () => {
    const { world, cluster } = await up(['w1'], { module });
    const failure = await world.run(cluster.call('count', { most: 3 }).catch((error: unknown) => error));
    expect(failure).toMatchObject({
      code: 'job_failed',
      message: expect.stringMatching(/use stream, or declare/) as string,
    });
  });
});

describe('A function behind a wrapper', () => {
  it('is called, and scattered, for its value', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { module });
    expect(await world.run(cluster.call('add', { a: 1, b: 2 }))).toBe(3);
    expect(await world.run(cluster.scatter('add', { a: 1, b: 2 }, { over: 'nodes' }).toArray())).toEqual([3, 3]);
  });
});
