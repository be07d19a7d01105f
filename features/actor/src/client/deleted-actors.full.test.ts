import { collect } from '@muster/rigs/collect';
import { describe, expect, it } from 'vitest';
import { DiskScene } from '../../../../packages/coordinator/test/disk-scene.ts';
import { told } from '../../../../packages/coordinator/test/durable-scene.ts';
import type { CartContext } from '../../../../packages/coordinator/test/lives-scene.ts';
import { cartOf, LivesScene, places } from '../../../../packages/coordinator/test/lives-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';

async function keysOf(cluster: Cluster, kind = 'cart'): Promise<string[]> {
  const keys = await collect(cluster.actorKeys(kind));
  return keys.sort();
}

describe.each(places)('With logs on %s', (place) => {
  it('an actor that was only read leaves no log', async () => {
    const scene = new LivesScene(place);
    const cluster = await scene.start({ cart: cartOf({ idleMs: 100 }) });
    for (const key of ['ada', 'bob', 'cy']) await scene.outcome(cluster.actor('cart', key).call('items'));
    await scene.pass(200);
    expect(await scene.stored()).toEqual({});
    expect(await scene.outcome(cluster.actor('cart', 'ada').call('add', 'x'))).toEqual(['x']);
  });

  it('an actor that was only read leaves no log when its node closes', async () => {
    const scene = new LivesScene(place);
    const node = await scene.node('a', { cart: cartOf() });
    await scene.outcome((await scene.connect()).actor('cart', 'ada').call('items'));
    await scene.world.run(node.close());
    expect(await scene.stored()).toEqual({});
  });

  it.each(['running', 'sleeping'])('a %s actor is deleted, and begins anew', async (state) => {
    const scene = new LivesScene(place);
    const ada = (await scene.start({ cart: cartOf({ idleMs: 1_000 }) })).actor('cart', 'ada');
    await scene.outcome(ada.call('add', 'secret'));
    await scene.pass(state === 'sleeping' ? 2_000 : 0);
    expect(await scene.outcome(ada.delete())).toBeUndefined();
    expect(JSON.stringify(await scene.stored())).not.toContain('secret');
    await scene.pass(10);
    expect(await scene.stored()).toEqual({});
    expect(await scene.outcome(ada.delete())).toBeUndefined();
    expect(await scene.outcome(ada.call('add', 'new'))).toEqual(['new']);
    await scene.pass(60_000);
    expect(await scene.outcome(ada.call('items'))).toEqual(['new']);
  });

  it.each([0, 2_000])('a deletion keeps its place among messages, after a pause of %i ms', async (ms) => {
    const scene = new LivesScene(place);
    const ada = (await scene.start({ cart: cartOf({ idleMs: 1_000 }) })).actor('cart', 'ada');
    await scene.outcome(ada.call('add', 0));
    await scene.pass(ms);
    const all = [ada.delete(), ada.call('add', 1), ada.call('add', 2), ada.delete(), ada.call('add', 3)];
    expect(await scene.outcome(Promise.all(all))).toEqual([undefined, [1], [1, 2], undefined, [3]]);
    await scene.pass(60_000);
    expect(await scene.outcome(ada.call('items'))).toEqual([3]);
  });

  it('a handler deletes its actor, can still call out, and can record nothing more', async () => {
    const [scene, reasons] = [new LivesScene(place), [] as string[]];
    const leave = async (ctx: CartContext): Promise<unknown> => {
      ctx.record('last');
      ctx.delete();
      expect(() => ctx.record('late')).toThrow('The actor was deleted');
      return (ctx.cluster as unknown as Cluster).call('echo', 'gone');
    };
    const cart = cartOf({ terminate: (_: unknown, reason: string) => reasons.push(reason) }, { leave });
    const ada = (await scene.start({ cart, echo: async (text: string) => text })).actor('cart', 'ada');
    await scene.outcome(ada.call('add', 'x'));
    const { down } = ada.monitor();
    expect(await scene.outcome(Promise.all([ada.call('run', 'leave'), ada.call('items')]))).toEqual(['gone', []]);
    expect([reasons, await down]).toEqual([['deleted'], { reason: 'deleted' }]);
  });

  it('a job deletes an actor', async () => {
    const scene = new LivesScene(place);
    const drop = (key: string, { cluster }: CartContext) => (cluster as unknown as Cluster).actor('cart', key).delete();
    const cluster = await scene.start({
      cart: cartOf(),
      drop: async (key: string, ctx: CartContext) => drop(key, ctx),
    });
    await scene.outcome(cluster.actor('cart', 'ada').call('add', 'x'));
    expect(await scene.outcome(cluster.call('drop', 'ada'))).toBeUndefined();
    expect(await scene.outcome(cluster.actor('cart', 'ada').call('items'))).toEqual([]);
  });

  it('an actor that cannot start can be deleted', async () => {
    const scene = new LivesScene(place);
    let isBroken = false;
    const apply = (items: unknown[], item: unknown): void => {
      if (isBroken) throw new Error('unreadable');
      items.push(item);
    };
    const ada = (await scene.start({ cart: cartOf({ apply, idleMs: 100 }) })).actor('cart', 'ada');
    await scene.outcome(ada.call('add', 'x'));
    await scene.pass(200);
    isBroken = true;
    expect(await scene.outcome(ada.call('items'))).toMatch(/unreadable/);
    expect(await scene.outcome(ada.delete())).toBeUndefined();
    await scene.pass(6_000);
    expect(await scene.outcome(ada.call('items'))).toEqual([]);
  });

  it('a concurrent message that records after the deletion, or never ends, fails', async () => {
    const scene = new LivesScene(place);
    const late = async (ctx: CartContext): Promise<void> => {
      await new Promise<void>((resolve) => void scene.world.clock.after(500, resolve));
      ctx.record('late');
    };
    const endless = ({ signal }: CartContext) => new Promise((resolve) => signal.addEventListener('abort', resolve));
    const ada = (await scene.start({ cart: cartOf({}, { late, endless }) })).actor('cart', 'ada');
    for (const step of ['late', 'endless']) {
      await scene.outcome(ada.call('add', 'x'));
      const beside = ada.call('beside', step).catch(told);
      await scene.outcome(ada.delete());
      expect(await scene.outcome(beside)).toMatch(/^executor_lost: .*deleted/);
      expect(await scene.outcome(ada.call('items'))).toEqual([]);
    }
  });

  it('the list has all actors with a state, over several pages, and no others', async () => {
    const scene = new LivesScene(place);
    await scene.node('a', { cart: cartOf(), carts: cartOf() });
    const cluster = await scene.connect();
    const keys = ['a/b', '__proto__', '\ud800', '😀', ...Array.from({ length: 300 }, (_, n) => `${n}`)];
    for (let at = 0; at < keys.length; at += 200)
      await scene.outcome(
        Promise.all(keys.slice(at, at + 200).map((key) => cluster.actor('cart', key).call('add', 1))),
      );
    await scene.outcome(cluster.actor('cart', 'read').call('items'));
    await scene.outcome(cluster.actor('carts', 'other').call('add', 1));
    await scene.outcome(cluster.actor('cart', keys.pop() as string).delete());
    expect(await scene.outcome(keysOf(cluster))).toEqual(keys.sort());
  });

  it(`the list ${place === 'the nodes' ? 'fails' : 'is whole'} while a node is away`, async () => {
    const scene = new LivesScene(place);
    const cluster = await scene.start({ cart: cartOf() });
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
    for (const key of keys) await scene.outcome(cluster.actor('cart', key).call('add', 1));
    expect(await scene.outcome(keysOf(cluster))).toEqual(keys);
    await scene.outcome(scene.world.nodes.get('a')?.close() as Promise<void>);
    await scene.pass(1_000);
    const incomplete: unknown = expect.stringMatching(/^unavailable: .*incomplete, because of node a/);
    expect(await scene.outcome(keysOf(cluster))).toEqual(place === 'the nodes' ? incomplete : keys);
  });
});

describe('Two nodes that both run an actor', () => {
  async function twice() {
    const scene = new LivesScene('a shared store');
    const handle = async (id: string) =>
      (await scene.connect(await scene.node(id, { cart: cartOf() }))).actor('cart', 'ada');
    return { scene, one: await handle('a'), two: await handle('b') };
  }

  it('do not both write its first event', async () => {
    const { scene, one, two } = await twice();
    await scene.outcome(Promise.all([one.call('items'), two.call('items')]));
    const outcomes = await scene.outcome(Promise.allSettled([one.call('add', 1), two.call('add', 2)]));
    expect(outcomes).toMatchObject([{ value: [1] }, { status: 'rejected' }]);
    await scene.pass(100);
    expect(await scene.outcome(two.call('items'))).toEqual([1]);
  });

  it('do not answer with the initial state after the other one has written', async () => {
    const { scene, one, two } = await twice();
    await scene.outcome(Promise.all([one.call('items'), two.call('items')]));
    await scene.outcome(one.call('add', 1));
    expect(await scene.outcome(two.call('items'))).not.toEqual([]);
  });

  it('do not let the old life write into the log that follows a deletion, where its position fits', async () => {
    const { scene, one, two } = await twice();
    await scene.outcome(one.call('add', 'old'));
    await scene.outcome(two.delete());
    await scene.outcome(two.call('add', 'new'));
    expect(await scene.outcome(one.call('add', 'stale'))).toMatch(/^maintenance/);
    await scene.pass(100);
    expect(await scene.outcome(one.call('items'))).toEqual(['new']);
  });
});

it('The list fails while a node with logs is in no list of nodes, and has the logs of a node without the kind', async () => {
  const scene = await DiskScene.with('abc');
  const listed = async (ids: string) => scene.world.run(keysOf(await scene.listing(ids), 'account').catch(told));
  expect(await listed('ab')).toMatch(/^unavailable: .*incomplete, because of node c: c is not among/);
  await scene.stop('c');
  await scene.start('c', { other: async () => 0 });
  expect(await listed('abc')).toHaveLength(12);
});

it('A deletion that was cut short is finished by the next life', async () => {
  const scene = new LivesScene('a shared store');
  const ada = (await scene.start({ cart: cartOf({ idleMs: 100 }) })).actor('cart', 'ada');
  await scene.outcome(ada.call('add', 'secret'));
  await scene.pass(200);
  await scene.outcome(scene.shared.store.open('cart/ada').append([Uint8Array.of(20)]));
  expect(await scene.outcome(ada.call('items'))).toEqual([]);
  expect(await scene.stored()).toEqual({});
});

it('A deletion is not acknowledged if its log is lost', async () => {
  const scene = new LivesScene('a shared store');
  const ada = (await scene.start({ cart: cartOf() })).actor('cart', 'ada');
  await scene.outcome(ada.call('add', 'x'));
  scene.shared.hang();
  const deletion = ada.delete().catch(told);
  await scene.pass(100);
  scene.shared.resume('lost');
  expect(await scene.outcome(deletion)).toMatch(/^unavailable: .*may not be deleted/);
  expect(await scene.outcome(ada.call('items'))).toEqual(['x']);
});

it('A node removes the blank logs that its earlier process has left', async () => {
  const scene = new LivesScene('the nodes');
  const node = await scene.node('a', { cart: cartOf() });
  const before = await scene.connect();
  await scene.outcome(before.actor('cart', 'read').call('items'));
  await scene.outcome(before.actor('cart', 'written').call('add', 1));
  await scene.outcome(node.crash());
  await scene.node('a', { cart: cartOf() });
  await scene.outcome((await scene.connect()).actor('cart', 'written').call('items'));
  await scene.pass(16_000);
  expect(Object.keys(await scene.stored())).toEqual(['cart/written']);
});

it("Nodes that share a directory leave each other's blank logs alone, and remove their own", async () => {
  const scene = new LivesScene('one directory');
  const cluster = await scene.start({ cart: cartOf({ idleMs: 60_000 }) });
  const callAll = (handler: string, keys: readonly string[]) =>
    scene.outcome(Promise.all(keys.map((key) => cluster.actor('cart', key).call(handler, 1))));
  const [written, read] = [Array.from('abcdef'), Array.from('ghijkl')];
  await callAll('items', [...written, ...read]);
  await scene.pass(50_000);
  expect(await callAll('add', written)).toEqual(written.map(() => [1]));
  await scene.pass(60_000);
  expect(Object.keys(await scene.stored()).toSorted()).toEqual(written.map((key) => `cart/${key}`));
});

it.each([
  ['gives the same state', (items?: unknown[]) => items ?? [], false],
  ['gives another state', () => ['other'], true],
  ['throws', (items: unknown[]) => [...items], true],
])('A snapshot of undefined from which restore %s', async (_, restore, isKept) => {
  const scene = new LivesScene('a shared store');
  const cart = cartOf({
    apply: (items: unknown[], item: unknown) => void (item === 'clear' ? items.splice(0) : items.push(item)),
    snapshot: (items: unknown[]) => (items.length > 0 ? items : undefined),
    restore: (_key: string, items: unknown[]) => restore(items),
    idleMs: 100,
  });
  const ada = (await scene.start({ cart })).actor('cart', 'ada');
  for (const item of ['secret', 'clear']) await scene.outcome(ada.call('add', item));
  await scene.pass(200);
  expect(JSON.stringify(await scene.stored()).includes('secret')).toBe(isKept);
  expect(await scene.outcome(ada.call('items'))).toEqual([]);
});

it('Deleting and listing name what is wrong with the kind', async () => {
  const scene = new LivesScene('a shared store');
  const cluster = await scene.start({ plain: cartOf({ durable: false, apply: undefined }) });
  expect(await scene.outcome(cluster.actor('plain', 'a').delete())).toMatch(/^bad_options: .*"plain" is not durable/);
  expect(await scene.outcome(keysOf(cluster, 'plain'))).toMatch(/^bad_options: .*"plain" is not durable/);
  expect(await scene.outcome(keysOf(cluster, 'plane'))).toMatch(/^unknown_job: .*"plane"/);
});
