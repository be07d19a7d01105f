import { createHash } from 'node:crypto';
import { actor } from '../../node/define/actor.ts';
import { expect, it } from 'vitest';
import { DurableScene } from '../../../../../packages/coordinator/test/durable-scene.ts';
import type { Cluster } from '../../../../../packages/muster/src/cluster/cluster.ts';
import { settling } from './actor-place.ts';

const keys = Array.from('abcdef');

/** As with `--snapshots-in-logs`: every node can start an actor from them. */
function sharedSnapshots(): DurableScene['snapshots'] {
  const all = new Map<string, Uint8Array | undefined>();
  const idOf = (name: string): string => createHash('sha256').update(name).digest('hex');
  const nothing = async (): Promise<void> => undefined;
  return {
    of: (name) => ({ read: async () => all.get(idOf(name)), write: async (bytes) => void all.set(idOf(name), bytes) }),
    copies: {
      ...{ store: async () => 'logs', ids: async () => [], mayHaveLeft: () => false, put: nothing, mark: nothing },
      get: async (id, bytes = all.get(id)) => bytes && { bytes, at: 1, state: 'shared' },
    },
    close: nothing,
  };
}

async function threeServices() {
  const scene = new DurableScene();
  const { world } = scene;
  scene.snapshots = sharedSnapshots();
  const counter = actor({
    isolation: 'shared',
    init: () => ({ count: 0 }),
    snapshot: (state) => state,
    restore: (_key: string, state: { count: number }) => state,
    handlers: { add: async (state) => (state.count += 1) },
  });
  const start = (id: string) => world.node(id, {}, { module: { counter }, snapshots: scene.snapshots });
  const [a, b] = [await start('a'), await start('b')];
  const services = [await scene.connect(a, b), await scene.connect(a, b), await scene.connect(a, b)];
  const answers = new Map(keys.map((key) => [key, [] as unknown[]]));
  const visit = async (service: Cluster, key: string, until: number): Promise<void> => {
    for (; world.clock.now() < until; await scene.sleep(150))
      answers.get(key)?.push(await service.actor('counter', key).call('add'));
  };
  const load = (ms: number) =>
    Promise.all(services.flatMap((service) => keys.map((key) => visit(service, key, world.clock.now() + ms))));
  const repeated = () => [...answers.values()].flatMap((counts) => counts.filter((n, at) => counts.indexOf(n) < at));
  return { world, a, start, load, repeated };
}

it.each([300, 1_500, 2_600])(
  'Three services that reach a node at different moments after a restart of %i ms share each actor',
  async (awayMs) => {
    const { world, a, start, load, repeated } = await threeServices();
    const loaded = load(awayMs + 4_000);
    await world.clock.pass(300);
    await world.run(a.agent.drain(5_000).then(() => a.agent.close('it restarts')));
    await world.clock.pass(awayMs);
    await start('a');
    await world.run(loaded);
    expect(repeated()).toEqual([]);
  },
);

it('Three services that each give a new node its actors at their own moment share each actor', async () => {
  const { world, a, start, load, repeated } = await threeServices();
  await world.clock.pass(settling);
  await world.run(a.agent.drain(5_000).then(() => a.agent.close('it restarts')));
  await start('a');
  await world.clock.pass(settling - 1_500);
  await world.run(load(4_000));
  expect(repeated()).toEqual([]);
});
