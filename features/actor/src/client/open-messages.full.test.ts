import type { MessageContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import type { MemoryNode } from '../../../../tools/testkit/src/scripted/memory-node.ts';
import { describe, expect, it } from 'vitest';
import type { PlainActor } from './typed-actor.ts';
import { all, DiskScene, keys } from '../../../../packages/coordinator/test/disk-scene.ts';
import { DurableScene, told } from '../../../../packages/coordinator/test/durable-scene.ts';
import type { InProcess } from '../../../../packages/coordinator/test/in-process.ts';
import { LivesScene, places } from '../../../../packages/coordinator/test/lives-scene.ts';

type State = { balance: number };
type Context = MessageContext<number>;

function moduleOf({ clock }: InProcess, options: object = {}): object {
  const sleep = (ms: number) => new Promise<void>((resolve) => void clock.after(ms, resolve));
  const aborted = ({ signal }: Context) => new Promise((resolve) => signal.addEventListener('abort', resolve));
  const handlers = {
    deposit: async (state: State, amount: number, ctx: Context) => (ctx.record(amount), state.balance),
    slow: async (state: State, ms: number, ctx: Context) => (ctx.record(1), await sleep(ms), state.balance),
    add: async (state: State, amount: number) => (state.balance += amount),
    poll: () => new Promise(() => undefined),
    async *watch(state: State, _: unknown, ctx: Context) {
      yield state.balance;
      await aborted(ctx);
    },
    async *deaf(state: State) {
      yield state.balance;
      await new Promise(() => undefined);
    },
    async *pages(_: State, count: number) {
      for (let page = 0; page < count; page += 1) yield await sleep(1_000).then(() => page);
    },
    async *farewell(_: State, __: unknown, ctx: Context) {
      ctx.delete();
      yield await sleep(2_000).then(() => 'gone');
    },
  };
  const apply = (state: State, amount: number): void => void (state.balance += amount);
  const concurrent = ['watch', 'deaf', 'farewell'];
  const kind = { durable: true, init: () => ({ balance: 0 }), apply, handlers, concurrent, ...options };
  return { account: actor(kind as never) };
}

/** All accounts are on node b and have 1. Node a is empty. */
async function beforeDrain(options?: object) {
  const scene = new DiskScene();
  const module = moduleOf(scene.world, options);
  await scene.start('b', module);
  await scene.expectBalances('b', 1);
  await scene.start('a', module);
  const cluster = await scene.listing('ab');
  await scene.deposit(cluster);
  const drain = async (ms: number): Promise<number> => {
    const { world } = scene;
    const since = world.clock.now();
    await world.run((world.nodes.get('b') as MemoryNode).agent.drain(ms));
    const took = world.clock.now() - since;
    await scene.stop('b');
    return took;
  };
  return { scene, cluster, drain };
}

describe('A node that drains hands over the logs of actors', () => {
  it.each([
    ['watch', 2_000],
    ['deaf', 2_000],
  ])('that have the open stream %s', async (handler, ms) => {
    const { scene, cluster, drain } = await beforeDrain();
    const streams = keys.map((key) => cluster.actor('account', key).stream(handler).toArray().catch(told));
    await scene.world.clock.pass(100);
    const took = await drain(30_000);
    expect(await scene.deposit(await scene.listing('a'))).toEqual(all(3));
    for (const end of await Promise.all(streams)) expect(end).toMatch(/^maintenance: .*Open it again/);
    expect(took).toBeLessThan(ms);
  });

  it.each([4_000, 30_000, 100_000])('whose calls outlast a drain of %i ms, and repeats none of them', async (ms) => {
    const { scene, cluster, drain } = await beforeDrain();
    const calls = keys.map((key) => cluster.actor('account', key).call('slow', 1e6, { timeout: 1e6 }).catch(told));
    await scene.world.clock.pass(100);
    await drain(ms);
    expect(await scene.deposit(await scene.listing('a'))).toEqual(all(4));
    for (const end of await Promise.all(calls)) expect(end).toMatch(/^maintenance: /);
  });

  it('whose handlers may finish without their callers', async () => {
    const { scene, cluster, drain } = await beforeDrain({ finishMs: 600_000 });
    await scene.world.run(cluster.actor('account', 'k0').call('slow', 1e6, { timeout: 100 }).catch(told));
    await drain(30_000);
    expect(await scene.deposit(await scene.listing('a'))).toEqual([4, ...all(3).slice(1)]);
  });

  it('after a long call and a stream that is not concurrent have ended by themselves', async () => {
    const { scene, cluster, drain } = await beforeDrain();
    const call = cluster.actor('account', 'k0').call('slow', 70_000, { timeout: 1e6 });
    const pages = cluster.actor('account', 'k1').stream('pages', 8).toArray();
    await scene.world.clock.pass(100);
    await drain(100_000);
    expect([await call, (await pages).length]).toEqual([3, 8]);
    expect(await scene.deposit(await scene.listing('a'))).toEqual([4, ...all(3).slice(1)]);
  });
});

it('A drain does not wait for a listed node that has drained before', async () => {
  const scene = await DiskScene.with('abc');
  const { clock } = scene.world;
  const cluster = await scene.array('abc');
  await scene.drain('a');
  await clock.pass(300);
  const since = clock.now();
  await scene.drain('b');
  expect(clock.now() - since).toBeLessThan(1_000);
  expect(await scene.deposit(cluster)).toEqual(all(2));
});

it('A call has all the time of a drain if no other node can take its actor', async () => {
  const { scene, cluster } = await beforeDrain();
  await scene.stop('a');
  await scene.world.clock.pass(100);
  const call = cluster.actor('account', 'k0', { node: 'b' }).call('slow', 25_000, { timeout: 1e6 });
  await scene.world.clock.pass(100);
  void (scene.world.nodes.get('b') as MemoryNode).agent.drain(30_000);
  expect(await scene.world.run(call)).toBe(3);
});

describe.each(places)('With logs in %s, an open stream', (place) => {
  async function watched() {
    const scene = new LivesScene(place);
    const ada = (await scene.start(moduleOf(scene.world))).actor('account', 'ada');
    await scene.outcome(ada.call('deposit', 1));
    const stream = ada.stream('watch').toArray().catch(told);
    await scene.pass(100);
    const nodes = [...scene.world.nodes.values()];
    const { agent } = nodes.find((node) => node.agent.jobs.actors.all.length > 0) as MemoryNode;
    const soon = (call: Promise<unknown>) =>
      scene.outcome(
        Promise.race([call, new Promise((resolve) => scene.world.clock.after(2_000, () => resolve('late')))]),
      );
    return { scene, ada, stream, agent, soon };
  }

  it('holds up neither a deletion nor the next message', async () => {
    const { ada, stream, soon } = await watched();
    expect(await soon(ada.delete())).toBeUndefined();
    expect(await soon(ada.call('deposit', 5))).toBe(5);
    expect(await stream).toMatch(/^executor_lost: .*deleted/);
  });

  it('goes on after it has deleted its own actor', async () => {
    const { scene, ada } = await watched();
    expect(await scene.outcome(ada.stream('farewell').toArray())).toEqual(['gone']);
  });

  it('does not hold up messages while its node drains', async () => {
    const { scene, ada, stream, agent, soon } = await watched();
    void agent.drain(30_000);
    await scene.pass(10);
    expect(await soon(ada.call('deposit', 5))).toBe(6);
    expect(await stream).toMatch(/^maintenance: /);
  });

  it('does not hold up messages after a reload', async () => {
    const { scene, ada, stream, agent, soon } = await watched();
    agent.jobs.actors.renew();
    expect(await Promise.race([stream, scene.pass(10_000).then(() => 'open')])).toBe('open');
    expect(await soon(ada.call('deposit', 5))).toBe(6);
    expect(await stream).toMatch(/^maintenance: /);
  });
});

describe('An actor with snapshots keeps its state', () => {
  async function opened(open: (ada: PlainActor) => Promise<unknown>) {
    const scene = new DurableScene();
    const module = moduleOf(scene.world, {
      durable: false,
      apply: undefined,
      snapshot: (state: State) => state,
      restore: (_key: string, state: State) => state,
      concurrent: ['watch', 'deaf', 'poll'],
    });
    const { ada, node } = await scene.start(module);
    await scene.outcome(ada.call('add', 1));
    const end = open(ada).catch(told);
    await scene.world.clock.pass(100);
    const drain = () => scene.world.run(node.agent.drain(30_000).then(() => node.close()));
    const next = async () => scene.outcome((await scene.start(module)).ada.call('add', 1));
    return { scene, ada, node, end, drain, next };
  }

  it.each(['watch', 'deaf'])('if the stream %s is open while its node drains', async (handler) => {
    const { end, drain, next } = await opened((ada) => ada.stream(handler).toArray());
    await drain();
    expect([await next(), await end]).toEqual([2, expect.stringMatching(/^maintenance: .*Open it again/)]);
  });

  it('if a concurrent call outlasts the drain', async () => {
    const { end, drain, next } = await opened((ada) => ada.call('poll', undefined, { timeout: 1e6 }));
    await drain();
    expect([await next(), await end]).toEqual([2, expect.stringMatching(/^maintenance: /)]);
  });

  it.each(['watch', 'deaf'])('and takes messages after a reload, although the stream %s is open', async (handler) => {
    const { scene, ada, node } = await opened((ada) => ada.stream(handler).toArray());
    node.agent.jobs.actors.renew();
    expect(await scene.outcome(ada.call('add', 1, { timeout: 3_000 }))).toBe(2);
  });
});
