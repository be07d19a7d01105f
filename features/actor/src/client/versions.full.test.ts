import { actor } from '../node/define/actor.ts';
import { memorySnapshots } from '../node/agent/snapshots/snapshots.ts';
import { expect, it } from 'vitest';
import { cartOf, LivesScene } from '../../../../packages/coordinator/test/lives-scene.ts';

const kept = {
  snapshot: (items: unknown[]) => items,
  restore: (_: string, items: unknown[]) => items,
  snapshotMs: 100,
};
const migrateEvent = (item: string, from: number): string => `${item} of ${from}`;
const migrate = (items: string[], from: number): string[] => items.map((item) => migrateEvent(item, from));
const handlers = { add: async (items: unknown[], item: unknown) => (items.push(item), items) };

it.each<[string, (options: object) => object, object]>([
  ['events', cartOf, { migrateEvent }],
  ['a snapshot in the log', (options) => cartOf({ ...kept, ...options }), { migrate }],
  ['a plain snapshot', (options) => actor({ init: (): unknown[] => [], handlers, ...kept, ...options }), { migrate }],
])('Newer code migrates %s once, and older code refuses the state and leaves it', async (_, kindOf, migration) => {
  const scene = new LivesScene('a shared store');
  const snapshots = memorySnapshots();
  const add = async (options: object, item: string): Promise<unknown> => {
    const node = await scene.world.node(
      'a',
      {},
      { module: { cart: kindOf(options) }, logs: scene.shared.store, snapshots },
    );
    const cluster = await scene.connect(node);
    const items = await scene.outcome(cluster.actor('cart', 'ada').call('add', item));
    await scene.pass(500);
    await scene.outcome(cluster.close().then(() => node.close()));
    return items;
  };
  const newer = { version: 2, ...migration };
  await add({}, 'a');
  expect(await add({ version: 2, [Object.keys(migration).join()]: () => undefined }, 'x')).toContain('must return');
  expect(await add(newer, 'b')).toEqual(['a of 1', 'b']);
  expect(await add({}, 'x')).toMatch(/^unavailable: .*has version 2, and this code has version 1/);
  expect(await add(newer, 'c')).toEqual(['a of 1', 'b', 'c']);
});
