import { describe, expect, it } from 'vitest';
import { InProcess, jobsOf } from '../../../coordinator/test/in-process.ts';
import type { NodeInfo } from '../../../coordinator/src/members/node-info.ts';
import type { Cluster } from './cluster.ts';

/** A cluster whose second address leads to a known node, or to another node with the same id. */
async function doubled(
  second: (world: InProcess, first: string) => Promise<string>,
): Promise<{ world: InProcess; cluster: Cluster; told: string[]; addresses: string[] }> {
  const world = new InProcess();
  const first = (await world.node('w1', jobsOf('w1'))).address;
  const addresses = [first, await second(world, first)];
  const cluster = world.handle({ nodes: addresses });
  const told: string[] = [];
  cluster.on('trouble', ({ address, trouble }: NodeInfo) => told.push(`${address}: ${trouble?.message ?? ''}`));
  return { world, cluster, told, addresses };
}

const another = async (world: InProcess): Promise<string> => (await world.node('w1', jobsOf('the other'))).address;
const alias = async (world: InProcess, first: string): Promise<string> => {
  world.aliases.set('ws://spelt.otherwise:1', first);
  return 'ws://spelt.otherwise:1';
};

describe.each([
  ['two nodes with the same id', another, /Two nodes have the id "w1": .* and .*; give each node its own id/],
  ['one node at two addresses', alias, /are the same node, "w1"; list it once/],
])('%s', (_what, second, says) => {
  it('are detected: the first one stays, the second one is rejected and reported once', async () => {
    const { world, cluster, told, addresses } = await doubled(second);
    await world.run(cluster.whenUp(1));
    await world.clock.pass(20_000);
    const states = cluster.nodes().map(({ state }) => state);
    const refused = states.indexOf('dialling');
    expect(states.toSpliced(refused, 1)).toEqual(['up']);
    expect(cluster.nodes()[refused]).toMatchObject({ id: undefined, trouble: { code: 'bad_options' } });
    expect(told).toHaveLength(1);
    expect(told[0]).toMatch(says);
    for (const address of addresses) expect(told[0]).toContain(address);
    for (let calls = 0; calls < 5; calls += 1)
      expect(await world.run(cluster.call('who'))).toBe(refused === 0 && second === another ? 'the other' : 'w1');
    await world.run(cluster.close());
  });

  it('fail at once when the caller waits for both or asks the second one', async () => {
    const { world, cluster, addresses } = await doubled(second);
    await world.run(cluster.whenUp(1));
    const began = world.clock.now();
    const failed = await world.run(cluster.whenUp(2).catch((error: unknown) => error));
    expect(failed).toMatchObject({ code: 'bad_options', message: expect.stringMatching(says) as string });
    const refused = cluster.nodes().findIndex(({ state }) => state !== 'up');
    const call = cluster.call('who', undefined, { node: addresses[refused] ?? '' });
    expect(await world.run(call.catch((error: unknown) => error))).toMatchObject({
      message: expect.stringMatching(says) as string,
    });
    expect(world.clock.now() - began).toBeLessThan(1_000);
    await world.run(cluster.close());
  });
});

describe('A node', () => {
  it('may return with its name and a new incarnation', async () => {
    const world = new InProcess();
    const node = await world.node('w1', jobsOf('w1'));
    const cluster = await world.connect();
    await node.crash();
    await world.node('w1', jobsOf('again'), { listen: node.address });
    await world.clock.pass(1_000);
    expect(await world.run(cluster.call('who'))).toBe('again');
    await world.run(cluster.close());
  });
});
