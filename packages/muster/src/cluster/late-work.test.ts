import type { JobContext } from '@muster/worker/jobs';
import { expect, it, vi } from 'vitest';
import { up } from '../../../coordinator/test/up.ts';
import { coordinatorOf } from '../../../coordinator/src/children/direct-cast.ts';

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

it('A cancelled job gets no time for the work of ctx.waitUntil, although it returns', async () => {
  const checkout = (_: undefined, { signal, waitUntil }: JobContext): Promise<void> => {
    waitUntil(new Promise(() => {}));
    return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
  };
  const { world, cluster } = await up(['w1'], { module: { checkout } });
  const caller = new AbortController();
  cluster.call('checkout', undefined, { signal: caller.signal }).catch(() => {});
  await world.clock.pass(100);
  expect(world.jobs).toHaveLength(1);
  caller.abort();
  await world.clock.pass(50);
  expect(world.jobs).toEqual([]);
});

it('A shutdown turns to the background jobs in time, although a request never ends', async () => {
  const { world, cluster } = await up(['w1'], { module: { hang: () => new Promise(() => {}) } });
  const finishing = vi.fn(async () => {});
  Object.assign(coordinatorOf.get(cluster)?.nodeOwner ?? {}, { finishing });
  cluster.call('hang').catch(() => {});
  expect(await world.run(cluster.shutdown())).toBe(false);
  expect(finishing).toHaveBeenNthCalledWith(1, 5_000);
});
