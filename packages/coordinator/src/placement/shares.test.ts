import { describe, expect, it } from 'vitest';
import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import { InProcess, jobsOf } from '../../test/in-process.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';

/** Two nodes. The first also has another job of the same name. */
async function pair(first: Script, second: Script): Promise<{ world: InProcess; cluster: Cluster }> {
  const world = new InProcess();
  await world.node('w1', { ...jobsOf('w1'), work: { idempotent: true, ...first } });
  await world.node('w2', { ...jobsOf('w2'), work: { idempotent: true, ...second } });
  return { world, cluster: await world.connect() };
}

const takes = (ms: number): Script => ({
  steps: [
    { do: 'wait', ms },
    { do: 'end', value: ms },
  ],
});

async function answers(world: InProcess, cluster: Cluster, calls: number): Promise<unknown[]> {
  const values: unknown[] = [];
  for (let i = 0; i < calls; i += 1) values.push(await world.run(cluster.call('work', `${world.started.length}`)));
  return values;
}

describe('The share of requests that a node gets', () => {
  it('is smaller if it is slow, but never zero for long', async () => {
    const { world, cluster } = await pair(takes(200), takes(10));
    const values = await answers(world, cluster, 200);
    expect(values.filter((ms) => ms === 200).length).toBeLessThan(20);
    const [slow, quick] = cluster.nodes().map(({ pace }) => pace);
    expect((slow ?? 0) / (quick ?? 0)).toBeGreaterThan(4);
    await world.clock.pass(30_000);
    expect(await answers(world, cluster, 4)).toContain(200);
    await world.run(cluster.close());
  });

  it('does not grow by hedged attempts that were cancelled early', async () => {
    const { world, cluster } = await pair(takes(200), takes(20));
    for (let i = 0; i < 50; i += 1) await world.run(cluster.hedged('work', i, { after: 15, share: 1 }));
    const [slow, quick] = cluster.nodes().map(({ pace }) => pace);
    expect((slow ?? 0) / (quick ?? 0)).toBeGreaterThan(1.5);
    await world.run(cluster.close());
  });

  it('is zero while its circuit is open, and one request after 1 s', async () => {
    const { world, cluster } = await pair({ steps: [{ do: 'die' }] }, takes(10));
    await answers(world, cluster, 10);
    expect(cluster.nodes().map(({ circuit }) => circuit)).toEqual(['open', 'closed']);
    const before = world.started.length;
    await answers(world, cluster, 5);
    expect(world.started.length - before).toBe(5);
    await world.clock.pass(1_000);
    expect(cluster.nodes().map(({ circuit }) => circuit)).toEqual(['half-open', 'closed']);
    await answers(world, cluster, 6);
    expect(world.started.length - before).toBe(12);
    expect(cluster.nodes().map(({ circuit }) => circuit)).toEqual(['open', 'closed']);
    await world.run(cluster.close());
  });
});
