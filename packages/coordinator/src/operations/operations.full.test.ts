import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it, vi } from 'vitest';
import { jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import { JobTimes } from '../limits/hedging.ts';
import type { PartReply } from '../contract/results.ts';

const shards = [
  { id: 'a', nodes: ['w1', 'w2', 'w3'] },
  { id: 'b', nodes: ['w2', 'w3'] },
];

/** A job whose behaviour at each node is defined by its arguments. */
const each: Script = { steps: [] };
const eachAt = (id: string): Script => ({
  ...each,
  steps: ({ args }) => {
    const {
      wait = 0,
      value,
      fails = false,
    } = (args as Record<string, { wait?: number; value?: unknown; fails?: boolean }>)[id] ?? {};
    return [{ do: 'wait', ms: wait }, fails ? { do: 'fail', message: 'broken' } : { do: 'end', value }];
  },
});
const scripts = (id: string): Record<string, Script> => ({ ...jobsOf(id), each: eachAt(id) });

describe('A quorum', () => {
  it('returns the answer of the majority as soon as it is known, and cancels the rest', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const asked = { w1: { value: { rev: 2 } }, w2: { value: { rev: 2 } }, w3: { wait: 5_000, value: { rev: 1 } } };
    const began = world.clock.now();
    const result = await world.run(cluster.quorum('each', asked, { shard: 'a' }));
    expect(result).toMatchObject({ value: { rev: 2 }, agreed: 2, copies: 3, differing: [], missing: [] });
    expect(world.clock.now() - began).toBeLessThan(1_000);
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });

  it('reports differing answers once, and failed replicas', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const asked = { w1: { value: 1 }, w2: { wait: 50, value: 2 }, w3: { wait: 100, value: 2 } };
    const told: (readonly PartReply<unknown>[])[] = [];
    const onDiffering = (differing: readonly PartReply<unknown>[]): void => void told.push(differing);
    const result = await world.run(cluster.quorum('each', asked, { shard: 'a', onDiffering }));
    expect(result.value).toBe(2);
    expect(told).toEqual([[{ shard: 'a', node: 'w1', value: 1 }]]);
  });

  it('rejects a digest field that an answer lacks, because all answers would seem equal', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const asked = { w1: { value: { rev: 1 } }, w2: { value: { rev: 2 } }, w3: { value: { rev: 3 } } };
    await expect(
      world.run(cluster.quorum('each', asked, { shard: 'a', digest: 'rve' as never })),
    ).rejects.toMatchObject({
      code: 'bad_options',
      message: expect.stringContaining('an answer has no "rve"') as string,
    });
  });

  it('fails with all answers as soon as an agreement is impossible', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const asked = { w1: { value: 1 }, w2: { wait: 50, fails: true }, w3: { wait: 60_000, value: 1 } };
    const told: unknown[] = [];
    const began = world.clock.now();
    const request = cluster.quorum('each', asked, { shard: 'a', read: 3, onDiffering: (all) => told.push(all) });
    await expect(world.run(request)).rejects.toMatchObject({
      code: 'incomplete',
      name: 'QuorumError',
      replies: [{ node: 'w1', value: 1 }],
      parts: [{ error: { code: 'job_failed', node: 'w2' } }],
      message: expect.stringMatching(
        /^3 equal answers from 3 replicas are needed, but only 1 of the 1 answers agree.*w2: broken/,
      ) as string,
    });
    expect(world.clock.now() - began).toBeLessThan(1_000);
    expect(told).toEqual([]);
  });

  it('returns the most frequent answer with `partial`', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const asked = { w1: { value: 1 }, w2: { fails: true }, w3: { fails: true } };
    const result = await world.run(cluster.quorum('each', asked, { shard: 'a', partial: true }));
    expect(result).toMatchObject({ value: 1, agreed: 1, missing: [{ shard: 'a' }, { shard: 'a' }] });
  });

  it('fails with one replica down and two different answers, or with all replicas down', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    await world.nodes.get('w3')?.crash();
    const asked = { w1: { value: { rev: 1 } }, w2: { wait: 5, value: { rev: 2 } } };
    const ask = (partial: boolean): ReturnType<typeof cluster.quorum<{ rev: number }>> =>
      cluster.quorum<{ rev: number }>('each', asked, { shard: 'a', partial });
    await expect(world.run(ask(false))).rejects.toMatchObject({
      replies: [{ value: { rev: 1 } }, { value: { rev: 2 } }],
    });
    const { value, differing } = await world.run(ask(true));
    expect(Math.max(value.rev, ...differing.map((other) => other.value.rev))).toBe(2);
    for (const id of ['w1', 'w2']) await world.nodes.get(id)?.crash();
    await expect(world.run(ask(true))).rejects.toMatchObject({ name: 'QuorumError', replies: [] });
  });

  it('rejects a `read` above the number of replicas', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const request = cluster.quorum('each', {}, { shard: 'b', read: 3 });
    await expect(world.run(request)).rejects.toMatchObject({ code: 'bad_options', shard: 'b' });
  });

  it('fails if the callback throws', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const onDiffering = (): never => {
      throw new Error('mine');
    };
    const asked = { w1: { value: 1 }, w2: { wait: 5, value: 2 }, w3: { wait: 9, value: 2 } };
    const request = cluster.quorum('each', asked, { shard: 'a', onDiffering });
    await expect(world.run(request)).rejects.toMatchObject({ code: 'cancelled', cause: { message: 'mine' } });
  });
});

describe('A request to all parts', () => {
  it('returns one reply per part, in the order of the map', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const replies = await world.run(cluster.all('shard'));
    expect(replies.map(({ shard, value }) => [shard, value])).toEqual([
      ['a', 'a'],
      ['b', 'b'],
    ]);
  });

  it('fails with an error that lists the missing parts', async () => {
    const { world, cluster } = await up(undefined, { scripts });
    const request = cluster.all('each', { w1: { value: 1 }, w2: { fails: true }, w3: { wait: 60_000 } });
    await expect(world.run(request)).rejects.toMatchObject({
      code: 'incomplete',
      parts: [{ shard: 'w2', error: { code: 'job_failed' } }],
    });
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });

  it('returns an error for each missing part with `partial`', async () => {
    const { world, cluster } = await up(undefined, { scripts });
    const asked = { w1: { value: 1 }, w2: { fails: true }, w3: { value: 3 } };
    const outcomes = await world.run(cluster.all('each', asked, { partial: true }));
    expect(outcomes.map(({ shard, error }) => [shard, error?.code])).toEqual([
      ['w1', undefined],
      ['w2', 'job_failed'],
      ['w3', undefined],
    ]);
  });

  it('does not cancel parts that have replied', async () => {
    const { world, cluster } = await up(undefined, { scripts });
    const values = cluster.scatter('who', undefined, { limit: 1 });
    await world.clock.pass(100);
    expect(await world.run(values.toArray())).toHaveLength(1);
    expect(values.stats.cancelled).toBe(0);
  });

  it('cancels the remaining parts at its limit', async () => {
    const { world, cluster } = await up(undefined, { scripts });
    const asked = { w1: { value: 1 }, w2: { wait: 60_000 }, w3: { wait: 60_000 } };
    const replies = await world.run(cluster.all('each', asked, { limit: 1 }));
    expect(replies).toEqual([{ shard: 'w1', node: 'w1', value: 1 }]);
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });
});

describe('A broadcast', () => {
  it('counts the replies of all nodes', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const result = await world.run(cluster.broadcast('who'));
    expect(result).toMatchObject({ nodes: 3, replied: 3, missing: [] });
    expect(result.replies.map(({ value }) => String(value)).sort((a, b) => a.localeCompare(b))).toEqual([
      'w1',
      'w2',
      'w3',
    ]);
  });

  it('waits for all nodes even if one fails, and then reports it', async () => {
    const { world, cluster } = await up(undefined, { shards, scripts });
    const asked = { w1: { fails: true }, w2: { wait: 500, value: 2 }, w3: { wait: 900, value: 3 } };
    const began = world.clock.now();
    const request = cluster.broadcast('each', asked);
    await expect(world.run(request)).rejects.toMatchObject({ code: 'incomplete', parts: [{ shard: 'w1' }] });
    expect(world.clock.now() - began).toBeGreaterThanOrEqual(900);
    const result = await world.run(cluster.broadcast('each', asked, { partial: true }));
    expect(result).toMatchObject({ nodes: 3, replied: 2, missing: [{ shard: 'w1', error: { code: 'job_failed' } }] });
  });
});

describe('A hedged call', () => {
  const slow = { w1: { wait: 400, value: 'w1' }, w2: { wait: 10, value: 'w2' }, w3: { wait: 10, value: 'w3' } };
  const fast = { w1: { wait: 10 }, w2: { wait: 10 }, w3: { wait: 10 } };
  const toW1First = [{ id: 1, nodes: ['w1', 'w2'] }];

  it('asks a second replica after the 95th percentile, and cancels the slower attempt', async () => {
    const { world, cluster } = await up(undefined, { shards: toW1First, scripts });
    for (let i = 0; i < 40; i += 1) await world.run(cluster.call('each', fast, { shard: 1 }));
    const before = world.started.length;
    const values = [];
    for (let i = 0; i < 2; i += 1) {
      const began = world.clock.now();
      values.push(await world.run(cluster.hedged('each', slow, { shard: 1, share: 1 })));
      expect(world.clock.now() - began).toBeLessThan(100);
    }
    expect(values).toEqual(['w2', 'w2']);
    expect(world.started.length).toBeLessThanOrEqual(before + 4);
    await world.clock.pass(300);
    expect(world.jobs).toEqual([]);
  });

  it('hedges at most 5 % of the requests', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: toW1First, scripts });
    const both = { w1: { wait: 30 }, w2: { wait: 30 } };
    for (let i = 0; i < 100; i += 1) await world.run(cluster.hedged('each', both, { shard: 1, after: 1 }));
    expect(world.started.length).toBe(105);
  });

  it('hedges a call that is still slow as soon as the budget allows it', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: toW1First, scripts });
    const options = { shard: 1, after: 20, share: 0.5 };
    const one = cluster.hedged('each', { w1: { wait: 400 }, w2: { wait: 400 } }, options);
    await world.clock.pass(100);
    expect(world.started.length).toBe(1);
    await world.run(cluster.hedged('each', fast, options));
    await world.clock.pass(50);
    expect(world.started.length).toBe(3);
    await world.run(one);
  });

  it('checks the empty budget less and less often', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: toW1First, scripts });
    const both = { w1: { wait: 1_000 }, w2: { wait: 1_000 } };
    const spend = vi.spyOn(JobTimes.prototype, 'spend');
    await world.run(cluster.hedged('each', both, { shard: 1, after: 1, share: 0 }));
    expect(spend.mock.calls.length).toBeLessThan(12);
    spend.mockRestore();
  });

  it('hedges nothing until durations are known', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: toW1First, scripts });
    for (let i = 0; i < 19; i += 1) await world.run(cluster.hedged('each', slow, { shard: 1, share: 1 }));
    expect(world.started.length).toBe(19);
  });

  it('learns from normal calls as well', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards: toW1First, scripts });
    for (let i = 0; i < 20; i += 1) await world.run(cluster.call('each', fast, { shard: 1 }));
    const one = cluster.hedged('each', { w1: { wait: 9_000 }, w2: { wait: 300 } }, { shard: 1, share: 1 });
    await world.clock.pass(100);
    expect(world.started.length).toBe(22);
    await world.run(one);
  });
});
