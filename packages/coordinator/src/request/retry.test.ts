import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it } from 'vitest';
import { jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';

/** A job that fails this many times, counted over all nodes of a test. */
function failing(times: number): () => Record<string, Script> {
  let runs = 0;
  const fails: Script = {
    idempotent: true,
    steps: () => [(runs += 1) > times ? { do: 'end', value: runs } : { do: 'fail', code: 'protocol_error' }],
  };
  return () => ({ fails, once: { ...fails, idempotent: false } });
}

describe('A retry', () => {
  it('starts after every replica was tried, as often as its code allows', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { scripts: failing(3) });
    expect(await world.run(cluster.call('fails', undefined, { retry: { protocol_error: 1 } }))).toBe(4);
  });

  it('does not start for another code, or more often', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { scripts: failing(4) });
    expect(await world.failure(cluster.call('fails', undefined, { retry: { overloaded: 5 } }))).toBe('protocol_error');
    expect(world.started).toHaveLength(2);
  });

  it('with the limit 0 disables other replicas as well', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { scripts: failing(1) });
    expect(await world.failure(cluster.call('fails', undefined, { retry: { protocol_error: 0 } }))).toBe(
      'protocol_error',
    );
    expect(world.started).toHaveLength(1);
  });

  it('repeats a job that is not idempotent exactly as often as it says', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { scripts: failing(2) });
    const request = cluster.call('once', undefined, { retry: { protocol_error: 1 } });
    expect(await world.failure(request)).toBe('protocol_error');
    expect(world.started).toHaveLength(2);
  });
});

describe('An exclusive request', () => {
  const shards = [{ id: 1, nodes: ['w1', 'w2'] }];

  it('casts the next attempt only when the first one cannot run any more', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards });
    const running = cluster.call('slow', 20_000, { shard: 1, exclusive: true });
    await world.clock.pass(100);
    const lostAt = world.clock.now();
    void [...world.nodes.values()].find(({ jobs }) => jobs.length > 0)?.crash();
    await world.clock.pass(5_000);
    expect(world.started).toHaveLength(1);
    await world.clock.pass(6_000);
    expect(world.started).toHaveLength(2);
    await world.run(running);
    expect(world.clock.now() - lostAt).toBeGreaterThan(20_000);
  });

  it('differs from a normal one, which casts as soon as the first attempt is lost', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards });
    const running = cluster.call('slow', 20_000, { shard: 1 });
    await world.clock.pass(100);
    void [...world.nodes.values()].find(({ jobs }) => jobs.length > 0)?.crash();
    await world.clock.pass(2_000);
    expect(world.started).toHaveLength(2);
    await world.run(running);
  });

  it('waits until the end of a silent attempt is confirmed', async () => {
    const deaf: Script = { steps: [{ do: 'hang' }], stops: Infinity };
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts: (id) => ({ ...jobsOf(id), deaf }) });
    const request = cluster.call('deaf', undefined, { shard: 1, exclusive: true, messageTimeout: 1_000 });
    const failed = world.failure(request);
    let most = 0;
    for (let i = 0; i < 400; i += 1) {
      await world.clock.pass(10);
      most = Math.max(most, [...world.nodes.values()].filter(({ executors }) => executors.running.length > 0).length);
    }
    expect(await failed).toBe('timeout message');
    expect(world.started).toHaveLength(2);
    expect(most).toBe(1);
  });
});
