import { actor } from '../../../../features/actor/src/node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import type { InProcess } from '../../../coordinator/test/in-process.ts';
import { up } from '../../../coordinator/test/up.ts';
import type { Cluster } from './cluster.ts';
import { checkConnect } from '../../../coordinator/src/hub/connect-options.ts';

let clock: InProcess['clock'];
const sleep = (ms: number): Promise<number> => new Promise((resolve) => void clock.after(ms, () => resolve(ms)));
const jobs = {
  sleep,
  async *late(ms: number): AsyncGenerator<number> {
    yield await sleep(ms);
  },
  parent: (ms: number, ctx: object): Promise<unknown> => (ctx as { cluster: Cluster }).cluster.call('sleep', ms),
  box: actor({ init: () => ({}), idleMs: 5_000, handlers: { sleep: (_: object, ms: number) => sleep(ms) } }),
};

async function scene() {
  const bench = await up(['w1'], { module: jobs, timeout: 1_000 });
  ({ clock } = bench.world);
  return bench;
}

describe('The default timeout of a cluster handle', () => {
  it.each<[string, (cluster: Cluster) => Promise<unknown>]>([
    ['a call', (cluster) => cluster.call('sleep', 2_000)],
    ['a stream', (cluster) => cluster.stream('late', 2_000).toArray()],
    ['a gather', (cluster) => cluster.all('sleep', 2_000)],
    ['a message to an actor', (cluster) => cluster.actor('box', 'a').call('sleep', 2_000)],
  ])('ends %s', async (_, ask) => {
    const { world, cluster } = await scene();
    expect(await world.failure(ask(cluster))).toBe('deadline');
  });

  it.each([3_000, Infinity])('gives way to a timeout of %d, also in the requests of that job', async (timeout) => {
    const { world, cluster } = await scene();
    expect(await world.run(cluster.call('parent', 2_000, { timeout }))).toBe(2_000);
  });

  it('ends neither monitors nor links', async () => {
    const { world, cluster } = await scene();
    const [a, b] = [cluster.actor('box', 'a'), cluster.actor('box', 'b')];
    const link = a.link(b);
    await world.run(a.call('sleep', 1));
    const monitor = a.monitor();
    await world.clock.pass(3_000);
    await world.run(link.close());
    expect(await world.run(Promise.all([link.down, monitor.down]))).toMatchObject([
      { reason: 'unlinked' },
      { reason: 'idle' },
    ]);
  });

  it.each([0, -1, '5', Number.NaN])('cannot be %s', (timeout) => {
    expect(() => checkConnect({ nodes: [], secret: '', timeout: timeout as number })).toThrow(
      /timeout must be a positive/,
    );
  });
});
