import { describe, expect, it } from 'vitest';
import { InProcess, jobsOf } from '../../test/in-process.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import type { ConnectOptions } from '../hub/connect-options.ts';

const minute = 60_000;
/** Shorter than the default, to save heartbeats. */
const rest = 4_000;

interface Scene {
  readonly world: InProcess;
  readonly cluster: Cluster;
  /** The state of each node, and who is linked to it. */
  readonly seen: () => string[];
}

/** A coordinator of so many nodes, and perhaps one that stores objects. */
async function connected(count: number, options: Partial<ConnectOptions> = {}, keeps = false): Promise<Scene> {
  const world = new InProcess();
  for (let n = 1; n <= count; n += 1) await world.node(`w${n}`, jobsOf(`w${n}`));
  if (keeps) await world.node('keeper', {}, { module: { keep: () => 'a value' } });
  const cluster = await world.connect(options);
  const seen = (): string[] =>
    cluster.nodes().map(({ name, state }) => {
      const links = Object.entries(world.nodes.get(name)?.agent.links ?? {});
      return [name, state, ...links.flatMap(([role, number]) => (number > 0 ? [role] : []))].join(' ');
    });
  return { world, cluster, seen };
}

const both = 'coordinator guardian';

describe('A session that nobody has used for a while', () => {
  it('ends after ten minutes, and so does the link of the guardian', async () => {
    const { world, cluster, seen } = await connected(1);
    const states: string[] = [];
    cluster.on('node', ({ name, state }) => states.push(`${name} ${state}`));
    await world.clock.pass(9 * minute);
    expect(seen()).toEqual([`w1 up ${both}`]);
    await world.clock.pass(5 * minute);
    expect(seen()).toEqual(['w1 resting']);
    expect(states).toEqual(['w1 resting']);
  });

  it('is opened again by a request that may use the node', async () => {
    const { world, cluster, seen } = await connected(3, {
      rest,
      shards: [
        { id: 0, nodes: ['w1', 'w2'] },
        { id: 1, nodes: ['w3'] },
      ],
    });
    await world.clock.pass(15_000);
    expect(await world.run(cluster.call('who', undefined, { shard: 1 }))).toBe('w3');
    expect(seen()).toEqual(['w1 resting', 'w2 resting', `w3 up ${both}`]);
    expect(await world.run(cluster.broadcast('who'))).toMatchObject({ nodes: 3 });
    await world.clock.pass(15_000);
    expect(await world.run(cluster.request('w2', 'ping'))).toBeDefined();
    expect(seen()).toEqual(['w1 resting', `w2 up ${both}`, 'w3 resting']);
  });

  it('stays while it has a job, a stored object or an actor, and with `rest: false`', async () => {
    const { world, cluster } = await connected(2, { rest }, true);
    const long = cluster.call('slow', 20_000, { node: 'w1' });
    const kept = await world.run(cluster.call('keep', undefined, { node: 'keeper', result: 'key' }));
    const never = await world.connect({ rest: false });
    const actors = await world.node('actors', { 'counter.add': { steps: [{ do: 'end', value: 1 }] } });
    const others = await world.connect({ nodes: [actors.address], minNodes: 1, rest });
    await world.clock.pass(15_000);
    expect(cluster.nodes().map(({ state }) => state)).toEqual(['up', 'resting', 'up']);
    expect([...others.nodes(), ...never.nodes()].map(({ state }) => state)).toEqual(['up', 'up', 'up', 'up']);
    expect(await world.run(long)).toBe('w1');
    await world.run((kept as { drop(): Promise<void> }).drop());
    await world.clock.pass(15_000);
    expect(cluster.nodes().map(({ state }) => state)).toEqual(['resting', 'resting', 'resting']);
  });

  it('is no reason to find a stored object lost', async () => {
    const { world, cluster } = await connected(0, { rest }, true);
    const other = await world.connect({ rest: false });
    const kept = await world.run(other.call('keep', undefined, { result: 'key' }));
    const { key } = kept as { readonly key: string };
    await world.clock.pass(15_000);
    expect(cluster.nodes().map(({ state }) => state)).toEqual(['resting']);
    expect(await world.run(cluster.ref(key).get())).toBe('a value');
  });
});

describe('A coordinator that returns to a node', () => {
  it.each([0, 3_000, 10_000])('leaves no job there when it is killed after %i ms', async (ms) => {
    const { world, cluster } = await connected(1, { rest: 1_000 });
    for (let round = 0; round < 3; round += 1) {
      await world.clock.pass(2_000);
      expect(cluster.nodes().map(({ state }) => state)).toEqual(['resting']);
      expect(await world.run(cluster.call('who'))).toBe('w1');
    }
    void cluster.call('hang').catch(() => undefined);
    await world.clock.pass(10 + ms);
    expect(world.jobs).not.toEqual([]);
    world.killCoordinator();
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });
});
