import { once } from 'node:events';
import { actor } from '../../node/define/actor.ts';
import type { MemoryNode } from '../../../../../tools/testkit/src/scripted/memory-node.ts';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DurableScene, told } from '../../../../../packages/coordinator/test/durable-scene.ts';
import type { Cluster } from '../../../../../packages/muster/src/cluster/cluster.ts';
import { formerHomes, homeOf, settling } from './actor-place.ts';

const keys = Array.from('abcdefghijkl');

function accounts(scene: DurableScene, snapshotTakes = 500) {
  const account = actor({
    isolation: 'shared',
    init: () => ({ balance: 0 }),
    snapshot: (state) => scene.sleep(snapshotTakes).then(() => state),
    snapshotMs: 3_600_000,
    restore: (_key: string, state: { balance: number }) => state,
    handlers: { deposit: async (state) => (state.balance += 1) },
  });
  const deposit = async (cluster: Cluster) =>
    new Set(await scene.world.run(Promise.all(keys.map((key) => cluster.actor('account', key).call('deposit')))));
  return { start: async () => (await scene.start({ account })).node, deposit };
}

describe('A service that has never called an actor finds its latest state', () => {
  it('while its node drains', async () => {
    const scene = new DurableScene();
    const { start, deposit } = accounts(scene);
    const [a, b] = [await start(), await start()];
    const [one, two] = [await scene.connect(a, b), await scene.connect(a, b)];
    await deposit(one);
    void a.agent.drain(30_000);
    await scene.world.clock.pass(20);
    expect(await deposit(two)).toEqual(new Set([2]));
  });

  it.each([1_000, 2 * settling])('after a node has joined %i ms later', async (ms) => {
    const scene = new DurableScene();
    const { start, deposit } = accounts(scene);
    const a = await start();
    await deposit(await scene.connect(a));
    await scene.world.clock.pass(ms);
    const b = await start();
    await scene.world.clock.pass(2 * settling);
    expect(await deposit(await scene.connect(a, b))).toEqual(new Set([2]));
  });
});

it('A node that closes without a drain stores its last snapshots before a service starts the actors elsewhere', async () => {
  const scene = new DurableScene();
  const { start, deposit } = accounts(scene, 300);
  const [a, b] = [await start(), await start()];
  const cluster = await scene.connect(a, b);
  await deposit(cluster);
  void a.agent.close('the test closes it');
  await scene.world.clock.pass(20);
  const ask = (key: string) => () => cluster.actor('account', key).call('deposit');
  const balances = await scene.world.run(Promise.all(keys.map((key) => ask(key)().catch(ask(key)))));
  expect(new Set(balances)).toEqual(new Set([2]));
});

it('A service that calls right after it has connected finds actors on the nodes that answer later', async () => {
  const scene = new DurableScene();
  const { start, deposit } = accounts(scene);
  const [a, b] = [await start(), await start()];
  await deposit(await scene.connect(a, b));
  const { world } = scene;
  const dial = world.network.dial.bind(world.network);
  world.network.dial = (address, options) =>
    scene.sleep(address === b.address ? 200 : 0).then(() => dial(address, options));
  const cluster = await world.connect({ minNodes: 1 });
  onTestFinished(() => world.run(cluster.close()));
  expect(await deposit(cluster)).toEqual(new Set([2]));
});

it('A service that calls right after it has connected finds actors although the node that answers first has no actors', async () => {
  const scene = new DurableScene();
  const { start, deposit } = accounts(scene);
  await deposit(await scene.connect(await start(), await start()));
  const { world } = scene;
  const plain = await world.node('plain', {});
  const dial = world.network.dial.bind(world.network);
  world.network.dial = (address, options) =>
    scene.sleep(address === plain.address ? 0 : 100).then(() => dial(address, options));
  const cluster = await world.connect({ minNodes: 1 });
  onTestFinished(() => world.run(cluster.close()));
  expect(await deposit(cluster)).toEqual(new Set([2]));
});

it('A durable actor that lives beside its log goes on when a service asks its node to vacate', async () => {
  const scene = new DurableScene();
  let starts = 0;
  const account = actor({
    durable: true,
    init: () => ((starts += 1), {}),
    apply: () => undefined,
    handlers: { look: async () => 1 },
  });
  const { cluster, ada } = await scene.start({ account });
  await scene.outcome(ada.call('look'));
  await scene.outcome(ada.call('$vacate'));
  await scene.outcome(cluster.actor('account', 'ada').call('look'));
  expect(starts).toBe(1);
});

it.each(['drains', 'is joined by another', 'ends it for a reload'])(
  'A handler that waits for a concurrent one of its actor gets its answer while its node %s',
  async (event) => {
    const scene = new DurableScene();
    const account = actor({
      isolation: 'shared',
      init: (key) => ({ key }),
      snapshot: (state) => state,
      restore: (_key: string, state: { key: string }) => state,
      concurrent: ['name'],
      handlers: {
        name: async ({ key }) => key,
        pay: ({ key }, _args, ctx) =>
          scene.sleep(1_000).then(() => (ctx.cluster as unknown as Cluster).actor('account', key).call('name')),
      },
    });
    const { node } = await scene.start({ account });
    const other = event === 'drains' ? (await scene.start({ account })).node : undefined;
    const nodes = [node.address, other?.address ?? 'ws://w2:1'];
    const cluster = await scene.world.connect({ nodes, minNodes: 1 });
    onTestFinished(() => scene.world.run(cluster.close()));
    const paid = Promise.all(keys.map((key) => cluster.actor('account', key).call('pay')));
    await scene.world.clock.pass(50);
    if (event === 'drains') void node.agent.drain(30_000);
    else if (event === 'ends it for a reload') node.agent.jobs.actors.renew();
    else await scene.world.node('w2', {}, { module: { account }, snapshots: scene.snapshots, listen: 'ws://w2:1' });
    expect(await scene.world.run(paid, 10_000)).toEqual(keys);
  },
);

describe('Two actors that call each other, one through a concurrent handler,', () => {
  async function cross(event: (node: MemoryNode) => unknown): Promise<unknown[]> {
    const scene = new DurableScene();
    const later = (ms: number, ctx: { readonly cluster: unknown }, key: string, handler: string) =>
      scene.sleep(ms).then(() => (ctx.cluster as Cluster).actor('account', key).call(handler));
    const account = actor({
      init: () => ({}),
      snapshot: (state) => state,
      restore: (_key: string, state: object) => state,
      concurrent: ['balance'],
      throws: 'reply',
      handlers: {
        balance: async () => 'ok',
        receive: async () => 'ok',
        check: (_state, other: string, ctx) => later(500, ctx, other, 'balance'),
        pay: (_state, other: string, ctx) => later(1_000, ctx, other, 'receive'),
      },
    });
    const nodes = [(await scene.start({ account })).node, (await scene.start({ account })).node];
    const cluster = await scene.connect(...nodes);
    const calls = [
      cluster.actor('account', 'ada').call('check', 'bob'),
      cluster.actor('account', 'bob').call('pay', 'ada'),
    ];
    await scene.world.clock.pass(50);
    event(nodes.find(({ agent }) => agent.jobs.actors.all.some(({ key }) => key === 'bob')) as MemoryNode);
    return scene.world.run(Promise.all(calls.map((call) => call.catch(told))), 35_000);
  }

  it('finish while they stay', async () => {
    expect(await cross(() => undefined)).toEqual(['ok', 'ok']);
  });

  it('finish after 30 s at a reload', async () => {
    expect(await cross(({ agent }) => agent.jobs.actors.renew())).toEqual(['ok', 'ok']);
  });

  it('are told of their cycle at a move', async () => {
    expect(await cross(({ agent }) => agent.drain(30_000))).toContainEqual(
      expect.stringMatching(/Deadlock.* is moving/),
    );
  });
});

describe('An actor whose message would outlast a drain', () => {
  async function drained(handler: string, { snapshotMs = 4_000, stopMs = 5_000 } = {}) {
    const scene = new DurableScene();
    const account = actor({
      init: () => ({ balance: 0 }),
      snapshot: (state) => scene.sleep(snapshotMs).then(() => state),
      restore: (_key: string, state: { balance: number }) => state,
      stopMs,
      concurrent: ['look', 'deafLook'],
      handlers: {
        deposit: async (state) => (state.balance += 1),
        wait: (_state, _args, { signal }) => once(signal, 'abort'),
        look: (_state, _args, { signal }) => once(signal, 'abort'),
        deafLook: () => new Promise(() => undefined),
        deaf: () => scene.sleep(22_000),
        brief: () => scene.sleep(19_000).then(() => 'done'),
      },
    });
    const nodes = [(await scene.start({ account })).node, (await scene.start({ account })).node];
    const ada = (await scene.connect(...nodes)).actor('account', 'ada');
    await scene.outcome(ada.call('deposit'));
    const long = ada.call(handler).catch(told);
    await scene.world.clock.pass(50);
    void nodes.find(({ agent }) => agent.jobs.actors.all.length > 0)?.agent.drain(25_000);
    await scene.world.clock.pass(50);
    return scene.world.run(Promise.all([long, ada.call('deposit')]), 60_000);
  }

  const ended = expect.stringMatching(/maintenance.*must take its last snapshot/);

  it.each(['wait', 'look', 'deafLook'])('ends it in time for a slow last snapshot: %s', async (handler) => {
    expect(await drained(handler)).toEqual([ended, 2]);
  });

  it('lets a handler that ignores its signal finish until the drain is over', async () => {
    expect(await drained('deaf', { snapshotMs: 1_000, stopMs: 12_000 })).toEqual([ended, 2]);
  });

  it('lets one answer that ends more than stopMs before that', async () => {
    expect(await drained('brief')).toEqual(['done', 2]);
  });
});

describe('A node reports each last snapshot for which it can wait no longer, once', () => {
  /** The keys of actors are the times of their snapshots. */
  async function lostAt(end: (node: MemoryNode) => Promise<void>, times: readonly number[]): Promise<unknown[]> {
    const scene = new DurableScene();
    const account = actor({
      init: (key) => ({ ms: Number(key) }),
      snapshot: (state) => scene.sleep(state.ms).then(() => state),
      restore: (_key: string, state: { ms: number }) => state,
      terminate: () => scene.sleep(2_000),
      handlers: { look: async () => 1 },
    });
    const lost: unknown[] = [];
    const note = (event: string, facts: { actor?: unknown }) =>
      void (event === 'snapshot-lost' && lost.push(facts.actor));
    const node = await scene.world.node('w1', {}, { module: { account }, note });
    const cluster = await scene.connect(node);
    for (const ms of times) await scene.outcome(cluster.actor('account', String(ms)).call('look'));
    await scene.world.run(end(node).then(() => node.agent.close('the test is over')));
    return lost;
  }

  it('at its close, but none whose actor only terminates', async () => {
    expect(await lostAt(async () => undefined, [10, 3_000])).toEqual(['account/3000']);
  });

  it('a second after its drain, also if it is stored while the node closes', async () => {
    expect(await lostAt(({ agent }) => agent.drain(1_000), [1_900, 2_200, 4_000])).toEqual([
      'account/2200',
      'account/4000',
    ]);
  });
});

it('A stream that is opened during a reload waits for the next life, however long a message runs', async () => {
  const scene = new DurableScene();
  const account = actor({
    init: () => ({}),
    snapshot: (state) => state,
    restore: (_key: string, state: object) => state,
    concurrent: ['watch'],
    handlers: {
      wait: (_state, ms: number) => scene.sleep(ms),
      async *watch(_state, _args, { signal }) {
        yield await once(signal, 'abort');
      },
    },
  });
  const { ada, node } = await scene.start({ account });
  const first = ada.call('wait', 35_000);
  await scene.world.clock.pass(50);
  node.agent.jobs.actors.renew();
  void ada.stream('watch').toArray().catch(told);
  expect(await scene.world.run(Promise.all([first, ada.call('wait', 0)]), 36_000)).toHaveLength(2);
});

it.each([
  ['reloads', 'with'],
  ['is joined by another', 'with'],
  ['is joined by another', 'without'],
])(
  'A long poll ends after 30 s if the write that it waits for is held back, because its node %s, %s snapshots',
  async (event, snapshots) => {
    const scene = new DurableScene();
    const account = actor({
      isolation: 'shared',
      init: () => ({ balance: 0 }),
      ...(snapshots === 'with' && {
        snapshot: (state: object) => state,
        restore: (_key: string, state: { balance: number }) => state,
      }),
      concurrent: ['poll'],
      handlers: {
        deposit: async (state) => (state.balance += 1),
        async poll(state, _args, { signal }) {
          while (state.balance < 2 && !signal.aborted) await scene.sleep(500);
        },
      },
    });
    const { node } = await scene.start({ account });
    const cluster = await scene.world.connect({ nodes: [node.address, 'ws://w2:1'], minNodes: 1 });
    onTestFinished(() => scene.world.run(cluster.close()));
    const all = (handler: string) =>
      Promise.all(keys.map((key) => cluster.actor('account', key).call(handler).catch(told)));
    await scene.world.run(all('deposit'));
    const polls = all('poll');
    await scene.world.clock.pass(50);
    if (event === 'reloads') node.agent.jobs.actors.renew();
    else await scene.world.node('w2', {}, { module: { account }, snapshots: scene.snapshots, listen: 'ws://w2:1' });
    await scene.world.clock.pass(10_000);
    expect(new Set(await scene.world.run(all('deposit'), 32_000))).toEqual(
      new Set(snapshots === 'with' ? [2] : [1, 2]),
    );
    expect(await scene.world.run(polls)).toContainEqual(expect.stringMatching(/maintenance.*Send it again/));
  },
);

it('A long poll that comes during a reload waits for the next life, and so holds up no other message', async () => {
  const scene = new DurableScene();
  const account = actor({
    init: () => ({ balance: 0 }),
    snapshot: (state) => state,
    restore: (_key: string, state: { balance: number }) => state,
    concurrent: ['poll'],
    handlers: {
      deposit: (state) => scene.sleep(1_000).then(() => (state.balance += 1)),
      async poll(state) {
        while (state.balance < 2) await scene.sleep(100);
        return state.balance;
      },
    },
  });
  const { ada, node } = await scene.start({ account });
  const first = ada.call('deposit');
  await scene.world.clock.pass(50);
  node.agent.jobs.actors.renew();
  await scene.world.clock.pass(50);
  expect(await scene.world.run(Promise.all([first, ada.call('poll'), ada.call('deposit')]), 10_000)).toEqual([1, 2, 2]);
});

describe('The former homes of an actor', () => {
  const jobs = new Map([['account.deposit', false]]);
  const nodesAt = (time: 'bornAt' | 'upAt', gap: number) =>
    Array.from({ length: 12 }, (_, at) => ({ name: `n${at}`, address: '', state: 'up', jobs, [time]: at * gap }));

  it.each(['bornAt', 'upAt'] as const)('are those that it had while the nodes came, by their %s', (time) => {
    const nodes = nodesAt(time, 1_000);
    for (const key of keys) {
      const name = { kind: 'account', key };
      const [home = '', ...before] = new Set(nodes.map((_, at) => homeOf(name, nodes.slice(0, at + 1))).toReversed());
      expect(formerHomes(name, home, nodes)).toEqual(before);
    }
  });

  it('are none if the nodes came together', () => {
    expect(formerHomes({ kind: 'account', key: 'a' }, 'n11', nodesAt('bornAt', 10))).toEqual([]);
  });
});

it('A kind that no node has is sought on a node that can say so', () => {
  const jobs = new Map([['account.deposit', false]]);
  const nodes = ['up', 'dialling'].map((state) => ({ name: state, address: '', state, jobs }));
  expect(new Set(keys.map((key) => homeOf({ kind: 'acount', key }, nodes)))).toEqual(new Set(['up']));
});
