import { describe, expect, it } from 'vitest';
import { argsOf, Bench, sources } from '../../test/bench.ts';
import type { QueueOptions } from '../actor/declaration.ts';

/** A runner has claimed what it can of two jobs, and has no executor. */
async function claimed(options: QueueOptions) {
  const bench = new Bench(options);
  for (const n of [1, 2]) await bench.add('a', n, { key: 'k' });
  const runner = bench.runner();
  const waiting = (await runner.say()).start.map(({ fence }) => fence);
  await runner.say({ waiting });
  return { bench, runner, waiting, ready: waiting.slice(0, 1) };
}

describe('A job that a node has claimed and not begun', () => {
  const rate = { max: 1, ms: 1_000 };

  it.each(sources)('counts as waiting, and does not crash with its node (%s)', async (source) => {
    const { bench, runner, waiting, ready } = await claimed({ crashes: 1 });
    expect((await runner.say({ waiting, ready })).begin).toEqual(ready);
    bench.restartFrom(source);
    expect(await bench.queue.stats()).toMatchObject({ running: 1, waiting: 1 });
    expect((await bench.runner('n2').say({ dead: ['n1'] })).start.map(argsOf)).toEqual([2]);
    expect(await bench.queue.stats()).toMatchObject({ failed: 1 });
  });

  it.each([{ rate }, { perKey: { rate } }])('counts for %j from when it begins', async (options) => {
    const { bench, runner, waiting, ready } = await claimed(options);
    await bench.clock.pass(3_000);
    expect(await runner.say({ waiting, ready })).toMatchObject({ begin: ready, start: [] });
    await bench.clock.pass(999);
    expect(await runner.take()).toEqual([]);
    await bench.clock.pass(1);
    expect(await runner.take()).toHaveLength(1);
  });

  it('loses its share of the rate to a node that is not busy', async () => {
    const { bench, runner, waiting, ready } = await claimed({ rate });
    await bench.clock.pass(1_000);
    expect(await bench.runner('n2').take()).toHaveLength(1);
    expect(await runner.say({ waiting, ready })).toMatchObject({ begin: [], kill: ready });
  });

  it('delays the end of pause() while it may begin without asking', async () => {
    const bench = new Bench();
    await bench.add('a', 1);
    await bench.runner().say();
    const pausedAt = bench.queue.pause().then(() => bench.clock.now());
    await bench.clock.settle();
    await bench.clock.pass(1_000);
    expect(await pausedAt).toBeGreaterThan(200);
  });

  it.each<[string, (bench: Bench) => Promise<unknown>]>([
    ['a pause', (bench) => bench.queue.pause()],
    ['a higher priority', (bench) => bench.add('a', 3, { priority: 200 })],
  ])('goes back for %s', async (_, change) => {
    const { bench, runner, waiting, ready } = await claimed({ perNode: 2 });
    await change(bench);
    const { begin, kill } = await runner.say({ waiting, ready });
    expect([begin, new Set(kill)]).toEqual([[], new Set(waiting)]);
  });
});
