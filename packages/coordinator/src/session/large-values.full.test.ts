import type { ObjectRef } from '@muster/store';
import { ObjectTable } from '@muster/store';
import type { JobContext } from '@muster/worker/jobs';
import { job } from '@muster/worker/jobs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { up } from '../../test/up.ts';

const large = Buffer.alloc(17_000_000);
const measure = vi.fn(async ({ length }: Buffer, { node }: JobContext) => [node, length]);
const module = {
  measure: job({ idempotent: true, run: measure }),
  make: async (size: number): Promise<Buffer> => large.subarray(0, size),
  read: async (ref: ObjectRef<Buffer>): Promise<number> => (await ref.get()).length,
};

describe('Large arguments that are under way', () => {
  const shards = [{ id: 0, nodes: ['w1', 'w2'] }];
  const slow = { module, shards, world: { latency: 10 } };

  it('go to another node if theirs is lost', async () => {
    const { world, cluster } = await up(['w1', 'w2'], slow);
    const answer = cluster.call('measure', large, { shard: 0 });
    await world.clock.pass(60);
    const first = String(cluster.requests()[0]).includes('w1') ? 'w1' : 'w2';
    void world.nodes.get(first)?.crash();
    expect(await world.run(answer)).toEqual([first === 'w1' ? 'w2' : 'w1', large.length]);
  });

  it.each(['cancels', 'is killed'])('keep no other call waiting, and start no job if their caller %s', async (end) => {
    const { world, cluster } = await up(['w1', 'w2'], slow);
    measure.mockClear();
    const caller = new AbortController();
    cluster.call('measure', large, { node: 'w1', signal: caller.signal }).catch(() => {});
    expect(await world.run(cluster.call('measure', Buffer.of(1), { node: 'w1' }))).toEqual(['w1', 1]);
    if (end === 'cancels') caller.abort();
    else world.killCoordinator();
    await world.clock.pass(10_000);
    expect(measure.mock.calls.length).toBe(1);
  });
});

it('A result by key is dropped if its call is cancelled while the reply waits behind a large one', async () => {
  const { world, cluster } = await up(['w1'], { module, world: { latency: 10 } });
  const [puts, drops] = [vi.spyOn(ObjectTable.prototype, 'put'), vi.spyOn(ObjectTable.prototype, 'drop')];
  onTestFinished(() => [puts, drops].forEach((spy) => spy.mockRestore()));
  const ahead = cluster.call('make', large.length);
  await world.clock.pass(5);
  const caller = new AbortController();
  cluster.call('make', 1, { result: 'key', signal: caller.signal }).catch(() => {});
  await world.clock.pass(5);
  caller.abort();
  await world.run(ahead);
  await world.clock.pass(1_000);
  expect([puts.mock.calls.length, drops.mock.calls.length]).toEqual([1, 1]);
});

describe('A value that a service has put', () => {
  it('is fetched once by each node, also if it is too large for the caches of executors', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { module });
    const reads = vi.spyOn(ObjectTable.prototype, 'read');
    onTestFinished(() => reads.mockRestore());
    const ref = await cluster.put(large);
    for (const node of ['w1', 'w2', 'w1', 'w2'])
      expect(await world.run(cluster.call('read', ref, { node }))).toBe(large.length);
    expect(reads).toHaveBeenCalledTimes(2);
  });
});
