import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it } from 'vitest';
import { jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';

const shards = [{ id: 1, nodes: ['w1', 'w2'] }];

/** Restarts a node at its address, `ms` after it crashed. */
async function restart({ world }: Awaited<ReturnType<typeof up>>, id: string, ms: number): Promise<void> {
  const node = world.nodes.get(id);
  await world.run(node?.crash() ?? Promise.resolve());
  await world.clock.pass(ms);
  await world.node(id, jobsOf(id), { listen: node?.address ?? '' });
}

describe('A request whose replicas are all away', () => {
  it('continues a call when a node is back within five seconds', async () => {
    const bench = await up(['w1']);
    const call = bench.cluster.call('slow', 500);
    await bench.world.clock.pass(100);
    await restart(bench, 'w1', 1_500);
    await bench.world.run(call);
    expect(bench.world.started).toHaveLength(2);
  });

  it('waits for the other replica if an executor dies meanwhile', async () => {
    const dies: Script = {
      steps: [
        { do: 'wait', ms: 50 },
        { do: 'fail', code: 'executor_lost' },
      ],
    };
    const bench = await up(['w1', 'w2'], {
      shards,
      scripts: (id) => ({ ...jobsOf(id), ...(id === 'w1' && { who: dies }) }),
    });
    const restarted = restart(bench, 'w2', 300);
    const answer = bench.cluster.call('who', undefined, { shard: 1 });
    await restarted;
    expect(await bench.world.run(answer)).toBe('w2');
  });

  it('ends a call in `down` after five seconds, or at its own deadline', async () => {
    const bench = await up(['w1']);
    const began = bench.world.clock.now();
    const calls = [{}, { timeout: 1_000 }].map(async (options) => {
      const code = await bench.world.failure(bench.cluster.call('slow', 60_000, options));
      return [code, Math.round((bench.world.clock.now() - began) / 1_000)];
    });
    await bench.world.clock.pass(50);
    await bench.world.nodes.get('w1')?.crash();
    expect(await Promise.all(calls)).toEqual([
      ['down', 6], // A broken link is missed for a second first.
      ['deadline', 1],
    ]);
  });

  it('waits twice five seconds if they were away before it began', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards });
    for (const node of world.nodes.values()) await world.run(node.crash());
    await world.clock.pass(2_000);
    const began = world.clock.now();
    const [outcome] = await world.run(cluster.all('who', undefined, { partial: true }));
    expect([outcome?.error?.code, Math.round((world.clock.now() - began) / 1_000)]).toEqual(['down', 10]);
  });
});
