import { ClusterError } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { InProcess, jobsOf } from '../../test/in-process.ts';
import { Lists } from '../../test/lists.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import type { ConnectOptions } from '../hub/connect-options.ts';

const minute = 60_000;

interface Scene {
  readonly world: InProcess;
  readonly lists: Lists;
  readonly cluster: Cluster;
  readonly addressOf: (...ids: readonly string[]) => string[];
}

/** A coordinator whose source has listed the first `listed` of three nodes. */
async function listed(count: number, options: Partial<ConnectOptions> = {}): Promise<Scene> {
  const world = new InProcess();
  for (const id of ['w1', 'w2', 'w3']) await world.node(id, jobsOf(id));
  const addressOf = (...ids: readonly string[]): string[] => ids.map((id) => world.nodes.get(id)?.address ?? '');
  const lists = new Lists(addressOf(...['w1', 'w2', 'w3'].slice(0, count)));
  const cluster = await world.connect({ nodes: lists.source, minNodes: count, ...options });
  return { world, lists, cluster, addressOf };
}

const activity = (cluster: Cluster): string[] =>
  cluster.nodes().map(({ name, state, listed }) => `${name} ${state}${listed ? '' : ' unlisted'}`);

describe('A coordinator with a source of node lists', () => {
  it('connects when enough nodes of the first list are up', async () => {
    const { cluster } = await listed(2);
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up']);
  });

  it('reports the problem of the source if no list arrives in time', async () => {
    const world = new InProcess();
    const lists = new Lists();
    const cluster = world.handle({ nodes: lists.source });
    lists.say(new ClusterError('unreachable', 'DNS has no list.'));
    await expect(world.run(cluster.whenUp(1))).rejects.toMatchObject({ code: 'unreachable', text: 'DNS has no list.' });
    expect(await world.failure(cluster.call('answer'))).toBe('unreachable');
    await world.run(cluster.whenUp(0));
  });

  it('reports the number of nodes if the lists contain too few', async () => {
    const { world, cluster } = await listed(2);
    await expect(world.run(cluster.whenUp(3))).rejects.toMatchObject({
      code: 'unreachable',
      text: 'Only 2 nodes are listed, but 3 must be up.',
    });
  });

  it('uses a node that joins at once', async () => {
    const { world, lists, cluster, addressOf } = await listed(2);
    lists.say(addressOf('w3', 'w1', 'w2'));
    await world.clock.pass(50);
    expect(await world.run(cluster.call('who', undefined, { node: 'w3' }))).toBe('w3');
  });

  it('stops using a node that is missing from all lists for a minute, lets its jobs end, and then ends the session', async () => {
    const { world, lists, cluster, addressOf } = await listed(3);
    const long = cluster.call('slow', 100_000, { node: 'w3' });
    lists.say(addressOf('w1', 'w2'));
    await world.clock.pass(minute - 2_000);
    expect(await world.run(cluster.call('who', undefined, { node: 'w3' }))).toBe('w3');
    await world.clock.pass(5_000);
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up', 'w3 draining unlisted']);
    expect(await world.failure(cluster.call('who', undefined, { node: 'w3' }))).toBe('maintenance');
    expect((await world.run(cluster.broadcast('who'))).nodes).toBe(2);
    expect(await world.run(long)).toBe('w3');
    await world.clock.pass(5_000);
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up']);
    expect(world.nodes.get('w3')?.agent.links).toMatchObject({ guardian: 1 });
    await world.clock.pass(10_000);
    expect(world.nodes.get('w3')?.agent.links).toEqual({});
  });

  it('keeps a missing node as long as it holds a value of this coordinator', async () => {
    const { world, lists, cluster, addressOf } = await listed(2);
    await world.node('w3', {}, { module: { keep: () => 'a value' } });
    lists.say(addressOf('w1', 'w2', 'w3'));
    await world.clock.pass(100);
    const kept = await world.run(cluster.call('keep', undefined, { node: 'w3', result: 'key' }));
    lists.say(addressOf('w1', 'w2'));
    await world.clock.pass(10 * minute);
    const ref = kept as { get(): Promise<unknown>; drop(): Promise<void> };
    expect(await world.run(ref.get())).toBe('a value');
    await world.run(ref.drop());
    await world.clock.pass(5_000);
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up']);
  });

  it('forgets no node while the source fails or is empty, reports that after 30 s, and continues when it works', async () => {
    const { world, lists, cluster } = await listed(2, { rest: false });
    const troubles: string[] = [];
    cluster.on('trouble', ({ name, trouble }) => troubles.push(`${name}: ${trouble?.text}`));
    lists.say([]);
    await world.clock.pass(20_000);
    lists.say(new Error('the network is down'));
    await world.clock.pass(9_000);
    expect(troubles).toEqual([]);
    await world.clock.pass(20 * minute);
    expect(troubles).toEqual(['nodes: There is no list of nodes: the network is down.']);
    expect(cluster.discovery?.age).toBeGreaterThan(20 * minute);
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up']);
    expect(lists.begun).toBe(2);
    lists.say(cluster.nodes().map(({ address }) => address));
    await world.clock.pass(10);
    expect(cluster.discovery).toEqual({ age: 0, trouble: undefined });
  });

  it('ignores an invalid list, and reports the reason', async () => {
    const { world, lists, cluster } = await listed(2);
    lists.say(['ws://w1']);
    await world.clock.pass(10);
    expect(cluster.discovery?.trouble?.text).toContain('"ws://w1" is not the address of a node');
    lists.say(['wss://w9.test:1']);
    await world.clock.pass(10);
    expect(cluster.discovery?.trouble?.text).toContain('needs certificates');
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up']);
  });

  it('reports an unlisted id as unreachable, because the next list may contain it', async () => {
    const { world, cluster } = await listed(3);
    const fixed = await world.connect();
    const ask = (handle: Cluster): Promise<string> =>
      world.failure(handle.call('who', undefined, { node: 'w9', timeout: 100 }));
    expect([await ask(cluster), await ask(fixed)]).toEqual(['unreachable', 'bad_options']);
  });

  it('ends jobs with `down` and keeps the member if its node returns at another address', async () => {
    const { world, lists, cluster, addressOf } = await listed(3);
    const lost = world.failure(cluster.call('hang', undefined, { node: 'w2', retry: { down: 0 } }));
    await world.clock.pass(100);
    await world.nodes.get('w2')?.crash();
    await world.node('w2', jobsOf('w2'));
    lists.say(addressOf('w1', 'w2', 'w3'));
    expect(await lost).toBe('down');
    await world.clock.pass(2_000);
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up', 'w3 up']);
    expect(cluster.nodes().map(({ address }) => address)).toEqual(addressOf('w1', 'w2', 'w3'));
    expect(await world.run(cluster.call('who', undefined, { node: 'w2' }))).toBe('w2');
  });

  it('continues a session whose process is found at another address', async () => {
    const { world, lists, cluster, addressOf } = await listed(3);
    const [first = '', old = '', last = ''] = addressOf('w1', 'w2', 'w3');
    world.aliases.set('ws://w2.test:2', old);
    const slow = cluster.call('slow', 4_000, { node: 'w2' });
    await world.clock.pass(100);
    world.cutOff.add(old);
    for (const link of world.links.coordinator) link.lose(0);
    lists.say([first, 'ws://w2.test:2', last]);
    expect(await world.run(slow)).toBe('w2');
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up', 'w3 up']);
  });

  it('excludes the second of two nodes with the same id', async () => {
    const { world, lists, cluster, addressOf } = await listed(2);
    const twin = await world.node('w2', jobsOf('twin'));
    lists.say([...addressOf('w1'), cluster.nodes()[1]?.address ?? '', twin.address]);
    await world.clock.pass(1_000);
    expect(activity(cluster)).toEqual(['w1 up', 'w2 up', `${twin.address} dialling`]);
    expect(cluster.nodes()[2]?.trouble?.text).toContain('Two nodes have the id "w2"');
  });

  it('finds another node at an address that was reused', async () => {
    const { world, cluster, addressOf } = await listed(2);
    await world.nodes.get('w2')?.crash();
    await world.node('w4', jobsOf('w4'), { listen: addressOf('w2')[0] ?? '' });
    await world.clock.pass(10_000);
    expect(activity(cluster)).toEqual(['w1 up', 'w4 up']);
    expect(await world.run(cluster.call('who', undefined, { node: 'w4' }))).toBe('w4');
  });

  it('leaves no job running at a forgotten node if the coordinator is killed a moment later', async () => {
    const { world, lists, cluster, addressOf } = await listed(3);
    void cluster.call('deaf', undefined, { node: 'w3', signal: AbortSignal.timeout(1e9) }).catch(() => undefined);
    await world.clock.pass(100);
    expect(world.jobs).not.toEqual([]);
    lists.say(addressOf('w1', 'w2'));
    world.cutCoordinatorOff();
    await world.clock.pass(2 * minute);
    expect(activity(cluster)).toEqual(['w1 dialling', 'w2 dialling']);
    world.killCoordinator();
    await world.clock.pass(8_000);
    expect(world.jobs).toEqual([]);
    expect(world.guardians.alive).toEqual([]);
  });
});

describe('A coordinator with a fixed list of nodes', () => {
  it('uses another node that has started at a listed address', async () => {
    const world = new InProcess();
    for (const id of ['w1', 'w2']) await world.node(id, jobsOf(id));
    const cluster = await world.connect();
    const { address = '' } = world.nodes.get('w2') ?? {};
    await world.nodes.get('w2')?.crash();
    await world.node('w4', jobsOf('w4'), { listen: address });
    await world.clock.pass(10_000);
    expect(activity(cluster)).toEqual(['w1 up', 'w4 up']);
    expect(await world.run(cluster.call('who', undefined, { node: 'w4' }))).toBe('w4');
  });

  it('uses a node that returns at another of its addresses, and any node at its previous address', async () => {
    const world = new InProcess();
    for (const id of ['w1', 'w2']) await world.node(id, jobsOf(id));
    const nodes = [...Array.from(world.nodes.values(), ({ address }) => address), 'ws://later.test:7101'];
    const cluster = await world.connect({ nodes });
    const lost = world.failure(cluster.call('hang', undefined, { node: 'w2', retry: { down: 0 } }));
    await world.clock.pass(100);
    await world.nodes.get('w2')?.crash();
    await world.node('w2', jobsOf('w2'), { listen: 'ws://later.test:7101' });
    expect(await lost).toBe('down');
    await world.clock.pass(10_000);
    expect(await world.run(cluster.call('who', undefined, { node: 'w2' }))).toBe('w2');
    await world.node('w5', jobsOf('w5'), { listen: nodes[1] ?? '' });
    await world.clock.pass(10_000);
    expect(activity(cluster)).toEqual(['w1 up', 'w5 up', 'w2 up']);
  });
});
