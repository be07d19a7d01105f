import type { ObjectRef } from '@muster/store';
import type { JobContext } from '@muster/worker/jobs';
import { describe, expect, it } from 'vitest';
import type { InProcess } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';

async function pauseService({ process, clock }: InProcess): Promise<void> {
  process.stop();
  await clock.pass(2_500);
  process.continue();
}

async function resetLink({ links, clock }: InProcess): Promise<void> {
  for (const link of links.coordinator) link.abort('reset');
  await clock.settle();
}

/** A suspect node that holds a result, and has ten seconds of work after that reply. */
async function suspectAfter(disturb: (world: InProcess) => Promise<void>) {
  const late = { isDone: false };
  const make = async (_: unknown, ctx: JobContext): Promise<string> => {
    const work = new Promise<void>((resolve) => void world.clock.after(10_000, resolve));
    ctx.waitUntil(work.then(() => (late.isDone = true)));
    return 'kept';
  };
  const shards = [{ id: 0, nodes: ['w1'] }];
  const { world, cluster } = await up(['w1'], { module: { make }, shards, world: { latency: 100 } });
  const ref = (await world.run(cluster.call('make', undefined, { result: 'key' }))) as ObjectRef;
  await disturb(world);
  expect(cluster.nodes()).toMatchObject([{ state: 'suspect' }]);
  return { world, cluster, ref, late, shards };
}

describe.each([
  ['a pause of the service', pauseService],
  ['a reset of the link', resetLink],
])('Right after %s,', (_, disturb) => {
  it('a result can be read by its key', async () => {
    const { world, ref } = await suspectAfter(disturb);
    expect(await world.run(Promise.all([ref.exists(), ref.get()]))).toEqual([true, 'kept']);
  });

  it('a result can be dropped', async () => {
    const { world, cluster, ref } = await suspectAfter(disturb);
    await world.run(ref.drop());
    expect(await world.run(cluster.ref(ref.key).exists())).toBe(false);
  });

  it('a node answers a question about itself', async () => {
    const { world, cluster } = await suspectAfter(disturb);
    expect(await world.run(cluster.request('w1', 'jobs'))).toMatchObject([{ late: true }]);
  });

  it('the shard map can be followed', async () => {
    const { world, cluster, shards } = await suspectAfter(disturb);
    expect(await world.run(cluster.followShards())).toMatchObject({ shards });
  });

  it('a shutdown waits for work after a reply', async () => {
    const { world, cluster, late } = await suspectAfter(disturb);
    expect([await world.run(cluster.shutdown()), late.isDone]).toEqual([true, true]);
  });

  it('reads and questions fail if the node has died', async () => {
    const { world, cluster, ref } = await suspectAfter(disturb);
    void world.nodes.get('w1')?.crash();
    const outcomes = await world.run(Promise.allSettled([ref.get(), cluster.request('w1', 'jobs')]));
    expect(outcomes).toMatchObject([{ reason: { code: 'lost' } }, { reason: { code: 'down' } }]);
  });
});
