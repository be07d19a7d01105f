import { queue } from '@muster/queue';
import { actor } from '../../node/define/actor.ts';
import { FragileLogs } from '../../../../../tools/testkit/src/scripted/fragile-logs.ts';
import { NodeDisk } from '../../../../../tools/testkit/src/scripted/node-disk.ts';
import { describe, expect, it } from 'vitest';
import { account, all, DiskScene, keys, kindWith } from '../../../../../packages/coordinator/test/disk-scene.ts';
import { told } from '../../../../../packages/coordinator/test/durable-scene.ts';
import type { Cluster } from '../../../../../packages/muster/src/cluster/cluster.ts';
import { RosterAdmin } from './roster-admin.ts';

/** Some accounts have this balance, and the others are refused. */
function expectSome(outcomes: readonly unknown[], balance: number, refusal: RegExp): void {
  expect(new Set(outcomes.map((each) => (refusal.test(String(each)) ? 'refused' : each)))).toEqual(
    new Set([balance, 'refused']),
  );
}

function listOf({ world }: DiskScene, cluster: Cluster): Promise<unknown> {
  const list = async (found: string[] = []): Promise<string[]> => {
    for await (const key of cluster.actorKeys('account')) found.push(key);
    return found;
  };
  return world.run(list().catch(told));
}

describe('A durable actor whose node is missing from a source of node lists', () => {
  it('is unavailable also to a service that has never heard of the node, and goes on when that is listed again', async () => {
    const scene = await DiskScene.with('ab');
    const first = await scene.deposit(await scene.listing('a'));
    expectSome(first, 2, /^unavailable: .* it may be on b\..*muster actors give-up b/);
    expect(await scene.deposit(await scene.listing('ab'))).toEqual(first.map((each) => (each === 2 ? 3 : 2)));
  });

  it('is unavailable at a node that has joined later and has no log', async () => {
    const scene = await DiskScene.with('a');
    await scene.start('b');
    const cluster = await scene.listing('ab');
    await scene.world.run(cluster.actor('account', 'k0', { node: 'a' }).call('deposit', 0));
    await scene.world.clock.pass(100);
    expect(await scene.deposit(await scene.listing('b'))).toEqual(
      keys.map(() => expect.stringContaining('it may be on a') as unknown),
    );
  });

  it('is unavailable although the other nodes have restarted', async () => {
    const scene = await DiskScene.with('ab');
    await scene.stop('ab');
    await scene.start('a');
    expectSome(await scene.deposit(await scene.listing('a')), 2, /may be on b/);
  });

  it('is unavailable if the node comes back without its data, until it is given up', async () => {
    const scene = await DiskScene.with('ab');
    await scene.replace('b');
    const cluster = await scene.listing('ab');
    const first = await scene.deposit(cluster);
    expectSome(first, 2, /b has come back without its logs.*give-up b/);
    const asked = cluster.actor('account', 'new').call('deposit', 1);
    await expect(scene.world.run(asked)).rejects.toMatchObject({ detail: 'keeper' });
    await scene.operate('ab', (admin) => admin.giveUp(['b']));
    expect(await scene.deposit(cluster)).toEqual(first.map((each) => (each === 2 ? 3 : 1)));
    // Its new logs count like any others.
    expectSome(await scene.deposit(await scene.listing('a')), 4, /may be on b|^2$/);
    expect(await scene.operate('a', (admin) => admin.list())).toContainEqual(
      expect.objectContaining({ node: 'b', state: 'missing' }),
    );
  });

  it('begins anew once the service has missed the node for giveUpActorsAfter', async () => {
    const scene = await DiskScene.with('ab');
    const cluster = await scene.listing('a', { giveUpActorsAfter: 3_000 });
    const first = await scene.deposit(cluster);
    await scene.world.clock.pass(2_000);
    expectSome(await scene.deposit(cluster), 3, /may be on b/);
    await scene.world.clock.pass(1_000);
    expect(await scene.deposit(cluster)).toEqual(first.map((each) => (each === 2 ? 4 : 1)));
  });

  it('is not given up by giveUpActorsAfter while its node is listed but down', async () => {
    const scene = await DiskScene.with('ab');
    await scene.stop('b');
    expectSome(
      await scene.deposit(await scene.listing('ab', { giveUpActorsAfter: 0, minNodes: 1 })),
      2,
      /^unavailable/,
    );
  });

  it('does not hold up actors of a kind that the node never had', async () => {
    const scene = await DiskScene.with('a');
    await scene.start('b', { account, cart: account });
    await scene.expectBalances('ab', 2);
    expect(await scene.deposit(await scene.listing('b'), 'cart')).toEqual(all(1));
  });
});

describe('An array of nodes', () => {
  it('refuses the actors of a node that it leaves out, alive or dead, until the node is listed again', async () => {
    const scene = await DiskScene.with('ab');
    expectSome(await scene.deposit(await scene.array('a')), 2, /If b still runs, add it to the list/);
    await scene.stop('b');
    const between = await scene.deposit(await scene.array('a'));
    expectSome(between, 3, /^unavailable: .*muster actors give-up b/);
    await scene.start('b');
    expect(await scene.deposit(await scene.array('ab'))).toEqual(between.map((each) => (each === 3 ? 4 : 2)));
  });

  it('lets the actors of a node that it leaves out begin anew once an operator has given that up', async () => {
    const scene = await DiskScene.with('ab');
    await scene.stop('b');
    await scene.operate('a', (admin) => admin.giveUp(['b']));
    expect(new Set(await scene.deposit(await scene.array('a')))).toEqual(new Set([1, 2]));
  });

  it('refuses the actors of a node that has lost its data directory', async () => {
    const scene = await DiskScene.with('ab');
    await scene.replace('b');
    expectSome(await scene.deposit(await scene.array('ab')), 2, /b has come back without its logs.*give-up b/);
  });

  it('begins no queue, and even a runner begins no second one if its array lacks the node of the first', async () => {
    const scene = new DiskScene();
    await scene.start('ab', { uploads: queue() });
    const pause = async (ids: string, isRunner: boolean): Promise<unknown> => {
      const cluster = await scene.array(ids);
      if (isRunner) new RosterAdmin(cluster).allowNewQueues();
      return scene.world.run(cluster.queue('uploads', { timeout: 1_000 }).pause().catch(String));
    };
    expect(await pause('ab', false)).toMatch(/None of these nodes keeps the queue "uploads"/);
    expect(await pause('ab', true)).toBeUndefined();
    const alone = [await pause('a', true), await pause('b', true)];
    expect(alone).toContain(undefined);
    expect(alone.join()).toMatch(/is not among the nodes that this service has reached.* add it to the list/);
  });

  it('begins no run anew if it lacks a node that has runs, until that is given up', async () => {
    const scene = new DiskScene();
    const runs = actor({ ...account.options, handlers: { ...account.options.handlers, runs: () => [] } } as never);
    await scene.start('ab', { runs });
    await scene.deposit(await scene.array('ab'), 'runs');
    await scene.stop('b');
    expectSome(await scene.deposit(await scene.array('a'), 'runs'), 2, /^unavailable: .* add it to the list/);
    const asked = (await scene.array('a')).actor('runs', 'new').call('runs');
    await expect(scene.world.run(asked)).rejects.toMatchObject({ detail: 'keeper' });
    await scene.operate('a', (admin) => admin.giveUp(['b']));
    expect(new Set(await scene.deposit(await scene.array('a'), 'runs'))).toEqual(new Set([1, 3]));
  });

  it('tells which nodes each keep a log of one actor, and names none for actors that only share a kind', async () => {
    const scene = await DiskScene.with('a');
    await scene.start('b');
    const alone = await scene.array('b');
    for (const key of ['k0', 'other']) await scene.world.run(alone.actor('account', key).call('deposit', 1));
    const rivalsFor = (key: string): Promise<string[]> =>
      scene.operate('ab', async (admin) => (await admin.list(), admin.rivalsFor({ kind: 'account', key })));
    expect([await rivalsFor('k0'), await rivalsFor('k1'), await rivalsFor('other')]).toEqual([['a', 'b'], [], []]);
  });

  it('begins new actors while a node with other kinds is down', async () => {
    const scene = await DiskScene.with('a');
    await scene.start('b', { cart: account });
    const cluster = await scene.array('ab');
    await scene.deposit(cluster);
    await scene.stop('a');
    expect(await scene.deposit(cluster, 'cart')).toEqual(all(1));
  });
});

describe('A node that has drained', () => {
  it('is forgotten at once, and counts again when it has logs again', async () => {
    const scene = await DiskScene.with('ab');
    const cluster = await scene.listing('ab');
    await scene.drain('b');
    expect(await scene.world.run(cluster.actor('account', 'new').call('deposit', 1))).toBe(1);
    expect(await scene.world.run((await scene.listing('a')).actor('account', 'newer').call('deposit', 1))).toBe(1);
    await scene.expectBalances('a', 2);
    await scene.start('bc');
    await scene.listing('ab');
    await scene.drain('a');
    await scene.expectBalances('bc', 3);
    expect(await scene.deposit(await scene.listing('c'))).toEqual(
      keys.map(() => expect.stringContaining('may be on b') as unknown),
    );
  });

  it('gives each log to one node, although two services would carry it to different ones', async () => {
    const scene = await DiskScene.with('a');
    await scene.start('bc');
    await scene.expectBalances('abc', 2);
    const services = [await scene.listing('ab'), await scene.listing('ac')];
    await scene.drain('a');
    for (const service of services) await scene.world.run(service.close());
    const lists = await Promise.all(['b', 'c'].map(async (id) => scene.disk(id).logs.list?.('account/')));
    expect(lists.flat()).toHaveLength(keys.length);
  });

  it('has waited for a service that was busy', async () => {
    const scene = await DiskScene.with('ab');
    await scene.listing('ab');
    scene.world.process.stop();
    scene.world.clock.after(3_000, () => scene.world.process.continue());
    await scene.drain('b');
    expect(await scene.deposit(await scene.listing('a'))).toEqual(all(2));
  });

  it.each([1_500, 12_000])('has waited for a node that took %i ms to store a log', async (ms) => {
    const scene = new DiskScene();
    await scene.start('b');
    await scene.expectBalances('b', 1);
    const { logs } = scene.disk('a');
    const stalled = new Promise<void>((resolve) => void scene.world.clock.after(ms, resolve));
    const open = (name: string) => {
      const log = logs.open(name);
      const append: typeof log.append = (...entries) => stalled.then(() => log.append(...entries));
      return name.includes('account/') ? (Object.create(log, { append: { value: append } }) as typeof log) : log;
    };
    scene.disk('a').logs = Object.create(logs, { open: { value: open } }) as typeof logs;
    await scene.start('a');
    await scene.listing('ab');
    await scene.drain('b');
    expect(await scene.deposit(await scene.listing('a'))).toEqual(all(2));
  });

  it('has not waited long if no other node could take its logs', async () => {
    const scene = await DiskScene.with('a');
    await scene.listing('a');
    const since = scene.world.clock.now();
    await scene.drain('a');
    expect(scene.world.clock.now() - since).toBeLessThan(2_000);
  });

  it('is not forgotten if no service took its logs', async () => {
    const scene = await DiskScene.with('ab');
    await scene.drain('b');
    expectSome(await scene.deposit(await scene.listing('a')), 2, /may be on b/);
  });

  it('hands over logs of kinds that its jobs no longer have', async () => {
    const scene = await DiskScene.with('a');
    await scene.stop('a');
    await scene.start('a', { cart: account });
    await scene.start('b');
    await scene.listing('ab');
    await scene.drain('a');
    expect(await scene.deposit(await scene.listing('b'))).toEqual(all(2));
  });
});

describe.each(['listing', 'array'] as const)('With nodes in a %s,', (nodes) => {
  it('an actor leaves a node that was rolled back to jobs without its kind, and keeps its state', async () => {
    const scene = await DiskScene.with('a');
    await scene.stop('a');
    await scene.start('a', { ping: async () => 1 });
    await scene.start('b');
    expect(await scene.deposit(await scene[nodes]('ab'))).toEqual(all(2));
    await scene.stop('a');
    await scene.start('a');
    expect(await scene.deposit(await scene[nodes]('ab'))).toEqual(all(3));
  });

  it('a node that returns after it was given up serves none of its actors', async () => {
    const scene = await DiskScene.with('ab');
    await scene.stop('b');
    await scene.operate('a', (admin) => admin.giveUp(['b']));
    const service = await scene[nodes]('a');
    await scene.deposit(service);
    await scene.deposit(service);
    const before = await scene.deposit(service);
    await scene.start('b');
    expect(await scene.deposit(await scene[nodes]('ab'))).toEqual(before.map((each) => Number(each) + 1));
    expect(await scene.deposit(await scene[nodes]('b'))).toEqual(
      keys.map(() => expect.stringMatching(/^unavailable/) as unknown),
    );
  });

  it('a node refuses durable actors after its store has changed, until an operator accepts that', async () => {
    const scene = await DiskScene.with('a');
    await scene.stop('a');
    scene.disk('a').logs = NodeDisk.emptyLogs();
    await scene.start('a', { account, ping: async () => 1 });
    const cluster = await scene[nodes]('a');
    expect(await scene.deposit(cluster)).toEqual(
      keys.map(() => expect.stringMatching(/^unavailable.*muster actors accept a/) as unknown),
    );
    expect(await scene.world.run(cluster.call('ping'))).toBe(1);
    expect(await scene.operate('a', async (admin) => [await admin.accept('a'), await admin.accept('a')])).toEqual([
      true,
      false,
    ]);
    expect(await scene.deposit(cluster)).toEqual(all(1));
  });

  it('actors keep their state while one node after the other drains and returns with a shared store', async () => {
    const scene = await DiskScene.with('ab');
    const { store } = new FragileLogs();
    let balance = 1;
    for (const id of 'ab') {
      const service = await scene[nodes]('ab');
      await scene.drain(id);
      await scene.world.run(service.close());
      scene.disk(id).logs = store;
      await scene.start(id);
      await scene.expectBalances('ab', (balance += 1));
    }
    await scene.stop('ab');
    await scene.start('a');
    expect(await scene.deposit(await scene.listing('a'))).toEqual(all(4));
  });

  it('two services that know different nodes begin each actor once', async () => {
    const scene = new DiskScene();
    await scene.start('abc');
    const services = [await scene[nodes]('ab'), await scene[nodes]('abc'), await scene[nodes]('bac')];
    const calls = keys.map((key) =>
      Promise.all(
        services.map((each) =>
          each
            .actor('account', key)
            .call('deposit', 1)
            .catch(() => 0),
        ),
      ),
    );
    const balances = (await scene.world.run(Promise.all(calls))).map((some) => some.filter(Boolean));
    const once = balances.filter((some) => new Set(some).size === some.length && some.length > 0);
    expect(once).toHaveLength(keys.length);
  });
});

it('A shared store that has lost its data begins no actor anew until an operator accepts that', async () => {
  const scene = new DiskScene();
  const { store } = new FragileLogs();
  const names = new Set<string>();
  const open = (name: string) => (names.add(name), store.open(name));
  scene.disk('a').logs = Object.create(store, { open: { value: open } }) as typeof store;
  await scene.start('a', { account: kindWith({ idleMs: 100, restart: { withinMs: 2_000 } }) });
  const cluster = await scene.listing('a');
  await scene.deposit(cluster);
  await scene.world.clock.pass(1_000);
  for (const name of names) await store.remove(name);
  expect(await scene.deposit(cluster)).toEqual(
    keys.map(() => expect.stringMatching(/^unavailable.*muster actors accept a/) as unknown),
  );
  await scene.operate('a', (admin) => admin.accept('a'));
  // An actor that could not start rests for a while.
  await scene.world.clock.pass(2_000);
  expect(await scene.deposit(cluster)).toEqual(all(1));
});

it('A list of actors fails if their shared store has lost its data, although a new node has begun some there', async () => {
  const scene = new DiskScene();
  const { store } = new FragileLogs();
  for (const id of 'ab') scene.disk(id).logs = store;
  await scene.start('b');
  await scene.expectBalances('b', 1);
  for (const name of (await store.list?.('')) ?? []) await store.remove(name);
  await scene.start('a');
  await scene.world.run((await scene.array('a')).actor('account', 'new').call('deposit', 1));
  expect(await listOf(scene, await scene.array('ab'))).toMatch(/^unavailable.*incomplete.*lost its data/);
});

describe('A running actor whose log has left a shared store', () => {
  async function running() {
    const scene = new DiskScene();
    const { store } = new FragileLogs();
    for (const id of 'ab') scene.disk(id).logs = store;
    await scene.start('ab');
    const ada = (await scene.array('a')).actor('account', 'ada');
    const deposit = () => scene.world.run(ada.call('deposit', 1).catch(told));
    await deposit();
    return { scene, store, deposit };
  }

  it('does not begin anew until an operator accepts that', async () => {
    const { scene, store, deposit } = await running();
    await store.remove('account/ada');
    expect(await deposit()).toMatch(/^maintenance.*its log has 0 of 2 entries/);
    expect(await deposit()).toMatch(/^unavailable.*has vanished.*muster actors accept a/);
    expect(await scene.operate('a', (admin) => admin.accept('a'))).toBe(true);
    expect(await deposit()).toBe(1);
  });

  it('makes the list of its kind fail', async () => {
    const { scene, store, deposit } = await running();
    await store.remove('account/ada');
    await deposit();
    expect(await listOf(scene, await scene.array('ab'))).toMatch(/^unavailable.*incomplete.*has vanished/);
  });

  it('tells no waiting message that it moves', async () => {
    const { scene, store } = await running();
    await store.remove('account/ada');
    const ada = (await scene.array('a')).actor('account', 'ada');
    const calls = Promise.all([ada.call('saves').catch(told), ada.call('saves').catch(told)]);
    for (const end of await scene.world.run(calls)) expect(end).toMatch(/its log has 0 of 2 entries/);
  });

  it('begins anew if it was deleted on another node', async () => {
    const { scene, deposit } = await running();
    await scene.world.run((await scene.array('b')).actor('account', 'ada').delete());
    expect(await deposit()).toMatch(/^maintenance.*deleted meanwhile/);
    expect(await deposit()).toBe(1);
  });
});

it('A service that stays connected tells a returning node at once that it was given up', async () => {
  const scene = await DiskScene.with('ab');
  const cluster = await scene.listing('ab');
  await scene.deposit(cluster);
  await scene.stop('b');
  await scene.operate('a', (admin) => admin.giveUp(['b']));
  await scene.start('b');
  await scene.world.run(cluster.whenUp(2));
  const since = scene.world.clock.now();
  expect(new Set(await scene.deposit(cluster))).toEqual(new Set([1, 3]));
  expect(scene.world.clock.now() - since).toBeLessThan(1_000);
});

it('A node that runs on after it has left the list hands its logs over, and is forgotten', async () => {
  const scene = await DiskScene.with('ab');
  const nodes = (async function* () {
    yield ['ws://a.test:7101', 'ws://b.test:7101'];
    await new Promise<void>((resolve) => void scene.world.clock.after(1_000, resolve));
    yield ['ws://a.test:7101'];
  })();
  await scene.array('ab', { nodes });
  await scene.world.clock.pass(70_000);
  const later = await scene.listing('a');
  expect(await scene.deposit(later)).toEqual(all(2));
  expect(await scene.world.run(later.actor('account', 'new').call('deposit', 1))).toBe(1);
});

it('A link begins no actor on a node that lacks its log', async () => {
  const scene = await DiskScene.with('a');
  await scene.start('b');
  await scene.world.clock.pass(120_000);
  const cluster = await scene.listing('ab');
  for (const key of keys.slice(1)) cluster.actor('account', key).link(cluster.actor('account', 'k0'));
  await scene.world.clock.pass(1_000);
  expect(await scene.deposit(cluster)).toEqual(all(2));
});

it('The first messages of a session keep their order while the node waits for the roster', async () => {
  const scene = await DiskScene.with('a');
  await scene.start('b');
  const ada = (await scene.listing('ab')).actor('account', 'k0', { node: 'a' });
  const calls: Promise<unknown>[] = [];
  for (let n = 0; n < 20; n += 1) await (calls.push(ada.call('deposit', 1)), scene.world.clock.pass(1));
  expect(await scene.world.run(Promise.all(calls))).toEqual(calls.map((_, n) => n + 2));
});

it('An operator cannot give up a node that answers, nor one that nobody knows', async () => {
  const scene = await DiskScene.with('ab');
  const giveUp = (name: string) => scene.operate('ab', (admin) => admin.giveUp([name]).catch(told));
  expect(await giveUp('b')).toMatch(/^bad_options.*muster drain b/);
  expect(await giveUp('x')).toMatch(/^bad_options.*these do: a, b/);
  await scene.expectBalances('ab', 2);
});
