import type { JobContext } from '@muster/worker/jobs';
import { expect, it } from 'vitest';
import { up } from '../../test/up.ts';

/** A cluster whose job has replied, and whose late work goes on until `finish` is called. */
async function scene() {
  const work: { signal?: AbortSignal; finish?: (value?: unknown) => void } = {};
  const checkout = async (_: undefined, { signal, waitUntil }: JobContext): Promise<string> => {
    waitUntil(new Promise((finish) => void Object.assign(work, { signal, finish })));
    return 'paid';
  };
  const { world, cluster } = await up(['w1'], { module: { checkout } });
  expect(await world.run(cluster.call('checkout', undefined, { timeout: 1_000 }))).toBe('paid');
  return { world, cluster, work };
}

it('Work of ctx.waitUntil outlasts the timeout of its call, and is stopped after 30 s', async () => {
  const { world, work } = await scene();
  await world.clock.pass(29_000);
  expect(work.signal?.aborted).toBe(false);
  await world.clock.pass(1_100);
  expect([work.signal?.aborted, world.jobs]).toEqual([true, []]);
});

it('A shutdown waits for the work of ctx.waitUntil', async () => {
  const { world, cluster, work } = await scene();
  const shutdown = cluster.shutdown();
  await world.clock.pass(1_000);
  work.finish?.();
  expect([await world.run(shutdown), work.signal?.aborted]).toEqual([true, false]);
});
