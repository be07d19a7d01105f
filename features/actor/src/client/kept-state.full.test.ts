import { once } from 'node:events';
import type { ActorContext, MessageContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import { NodeDisk } from '../../../../tools/testkit/src/scripted/node-disk.ts';
import { describe, expect, it } from 'vitest';
import { DurableScene, told } from '../../../../packages/coordinator/test/durable-scene.ts';

interface Account {
  balance: number;
  extra?: unknown;
}

const kept = {
  init: (): Account => ({ balance: 0 }),
  snapshot: (state: Account): unknown => state,
  restore: (_key: string, state: Account) => state,
};
const handlers = {
  deposit: async (state: Account, amount: number) => (state.balance += amount),
  spoil: async (state: Account) => void (state.extra = () => undefined),
  fail: () => Promise.reject(new Error('on purpose')),
  mend: async (state: Account) => void delete state.extra,
};
const plain = (options: object = {}) => ({ account: actor({ ...kept, handlers, ...options }) });
const durable = {
  account: actor({
    ...kept,
    durable: true,
    apply: (state, amount: number) => void (state.balance += amount),
    handlers: {
      deposit: async (state: Account, amount: number, ctx: MessageContext<number>) => (
        ctx.record(amount),
        state.balance
      ),
    },
  }),
};

/** One message on a node of its own. */
async function deposit(scene: DurableScene, jobs: object, amount: number): Promise<unknown> {
  const { ada, node } = await scene.start(jobs);
  const balance = await scene.outcome(ada.call('deposit', amount));
  await scene.world.run(node.agent.jobs.actors.close());
  return balance;
}

describe('An actor with snapshots whose kind is made durable', () => {
  it('refuses to start, however often that is tried, and keeps its snapshot', async () => {
    const scene = new DurableScene();
    const seen = [];
    for (const jobs of [plain(), durable, plain(), durable, plain()]) seen.push(await deposit(scene, jobs, 1));
    const refused = expect.stringMatching(/^unavailable.*snapshot from before its kind was durable/);
    expect(seen).toEqual([1, refused, 2, refused, 3]);
  });

  it('continues from its log if that has events already', async () => {
    const scene = new DurableScene();
    await deposit(scene, durable, 5);
    await scene.snapshots.of('account/ada').write(Uint8Array.of(1));
    expect(await deposit(scene, durable, 5)).toBe(10);
  });

  it.each([
    ['fails', () => Promise.reject(new Error('nobody listens'))],
    ['hangs', () => new Promise<never>(() => undefined)],
  ])('starts if the store of snapshots %s', async (_, read) => {
    const scene = new DurableScene();
    scene.snapshots = { ...scene.snapshots, of: () => ({ read, write: read }) };
    expect(await deposit(scene, durable, 5)).toBe(5);
  });
});

describe('New durable actors, which look for an earlier snapshot,', () => {
  /** `read` is that of the store of snapshots. Returns the actors that have begun without its answer. */
  async function unchecked(count: number, read: (scene: DurableScene) => Promise<unknown>): Promise<unknown[]> {
    const scene = new DurableScene();
    const actors: unknown[] = [];
    const snapshot = { read: () => read(scene).then(() => undefined), write: () => Promise.resolve() };
    const node = await scene.world.node(
      'w1',
      {},
      {
        module: durable,
        logs: scene.logs.store,
        snapshots: { ...scene.snapshots, of: () => snapshot },
        note: (event, facts) => void (event === 'actor-unchecked' && actors.push(facts['actor'])),
      },
    );
    const cluster = await scene.connect(node);
    const calls = Array.from({ length: count }, (_, key) => cluster.actor('account', `${key}`).call('deposit', 1));
    expect(await scene.outcome(Promise.all(calls))).toEqual(calls.map(() => 1));
    return actors;
  }

  it('wait for a store that answers one after the other, however long their burst takes', async () => {
    let line = Promise.resolve();
    expect(await unchecked(30, (scene) => (line = line.then(() => scene.sleep(200))))).toEqual([]);
  });

  it('begin with a warning if their store answers no more', async () => {
    let reads = 0;
    const read = (scene: DurableScene) => ((reads += 1) === 1 ? scene.sleep(200) : new Promise(() => undefined));
    expect(await unchecked(3, read)).toHaveLength(2);
  });
});

it('A handle closes without an error if a node of its durable actors turns out to be up meanwhile', async () => {
  const scene = new DurableScene();
  const { world } = scene;
  const { logs, memory } = new NodeDisk();
  const cluster = await scene.connect(await world.node('w1', {}, { module: durable, logs, memory }));
  await scene.outcome(cluster.actor('account', 'ada').call('deposit', 1));
  const states: string[] = [];
  cluster.on('node', ({ state }) => {
    states.push(state);
    if (state === 'suspect') void cluster.close();
  });
  world.process.stop();
  await world.clock.pass(3_000);
  world.process.continue();
  await world.clock.pass(1_000);
  expect(states.slice(0, 2)).toEqual(['suspect', 'up']);
});

it('A durable actor whose kind goes back to snapshots refuses to start, and loses nothing', async () => {
  const scene = new DurableScene();
  const seen = [];
  for (const jobs of [durable, plain(), durable]) seen.push(await deposit(scene, jobs, 1));
  expect(seen).toEqual([1, expect.stringMatching(/^unavailable.*Its state is in a log/), 2]);
});

describe('An idle actor', () => {
  async function start(options: object = {}) {
    const scene = new DurableScene();
    const { ada, node } = await scene.start(plain({ idleMs: 100, ...options }));
    const call = (handler: string, amount?: number) => scene.outcome(ada.call(handler, amount));
    await call('deposit', 5);
    return { scene, ada, node, call, actors: () => node.agent.jobs.actors.all.length };
  }

  it('stays while its snapshot fails, tells the next caller why, and ends when it is mended', async () => {
    const { scene, call, actors } = await start();
    await call('spoil');
    await scene.world.clock.pass(1_000);
    expect(await call('deposit', 5)).toMatch(/^not_serializable.*its snapshot fails: .*extra/);
    await scene.world.clock.pass(1_000);
    expect(await call('deposit', 5)).toBe(10);
    await call('mend');
    await scene.world.clock.pass(1_000);
    expect([actors(), await call('deposit', 5)]).toEqual([0, 15]);
  });

  it.each([400, 60_000])('stays if its snapshot fails, also while a timer runs for %i ms', async (ms) => {
    const init = (_key: string, ctx: ActorContext): Account => (
      ctx.after(50, () => scene.sleep(ms)),
      { balance: 0, extra: () => undefined }
    );
    const { scene, call } = await start({ init });
    await scene.world.clock.pass(70_000);
    expect([await call('deposit', 5), await call('deposit', 5)]).toEqual([expect.stringMatching(/extra/), 10]);
  });

  it('ends at once although a timer waits for its signal', async () => {
    const init = (_key: string, ctx: ActorContext): Account => (
      ctx.after(50, () => once(ctx.signal, 'abort')),
      { balance: 0 }
    );
    const { scene, call, actors } = await start({ init });
    await scene.world.clock.pass(300);
    expect([actors(), await call('deposit', 5)]).toEqual([0, 10]);
  });

  it('has the state of its trial if the last snapshot fails', async () => {
    const init = (_key: string, ctx: ActorContext): Account => {
      const state: Account = { balance: 0 };
      ctx.signal.addEventListener('abort', () => (state.extra = () => undefined));
      return state;
    };
    const { scene, call, actors } = await start({ init });
    await scene.world.clock.pass(1_000);
    expect([actors(), await call('deposit', 5)]).toEqual([0, 10]);
  });

  it.each([200, 2_400, 60_000])('loses nothing with a slow snapshot beside timers of %i ms', async (ms) => {
    const init = (_key: string, ctx: ActorContext): Account => {
      const poll = (): void => void ctx.after(50, () => scene.sleep(ms).then(poll));
      poll();
      return { balance: 0 };
    };
    const { scene, call } = await start({ init, snapshot: (state: Account) => scene.sleep(3_000).then(() => state) });
    await scene.world.clock.pass(30_000);
    // One message may be refused to say why it stays.
    await call('mend');
    expect(await call('deposit', 5)).toBe(10);
  });

  it('has all of stopMs for its last snapshot if its node closes during the trial', async () => {
    const { scene, node } = await start({ snapshot: (state: Account) => scene.sleep(3_000).then(() => state) });
    await scene.world.clock.pass(200);
    await scene.world.run(node.agent.jobs.actors.close());
    expect(await deposit(scene, plain(), 5)).toBe(10);
  });

  it('takes the snapshot of a trial as its last one if there is no time for another', async () => {
    let taken = 0;
    const snapshot = (state: Account) => ((taken += 1), scene.sleep(3_500).then(() => state));
    const { scene, node } = await start({ snapshot });
    await scene.world.clock.pass(200);
    await scene.world.run(node.agent.jobs.actors.close());
    expect([taken, await deposit(scene, plain(), 5)]).toEqual([1, 10]);
  });

  it('stays if its snapshot takes longer than stopMs', async () => {
    const { scene, call } = await start({ snapshot: () => new Promise(() => undefined) });
    await scene.world.clock.pass(20_000);
    expect([await call('deposit', 5), await call('deposit', 5)]).toEqual([expect.stringMatching(/stopMs/), 10]);
  });

  it('takes a message that comes during the test of its snapshot to its next life', async () => {
    const { scene, call } = await start({ snapshot: (state: Account) => scene.sleep(1_000).then(() => state) });
    await scene.world.clock.pass(500);
    expect(await call('deposit', 5)).toBe(10);
  });
});

/** A node whose store of snapshots refuses writes until `comeBack` is called. */
async function withStoreAway(options: object = {}) {
  const scene = new DurableScene();
  const store = scene.snapshots;
  let isAway = true;
  const of = (name: string) => ({
    read: () => store.of(name).read(),
    write: (bytes: Uint8Array | undefined) =>
      isAway ? Promise.reject(new Error('away')) : store.of(name).write(bytes),
  });
  scene.snapshots = { ...store, of };
  const started = await scene.start(plain({ idleMs: 100, ...options }));
  return { scene, store, comeBack: () => void (isAway = false), ...started };
}

it('The last snapshot of an idle actor waits on its node for as long as the store is away', async () => {
  const { scene, ada, node, comeBack } = await withStoreAway();
  for (const balance of [5, 10]) {
    expect(await scene.outcome(ada.call('deposit', 5))).toBe(balance);
    await scene.world.clock.pass(60_000);
  }
  comeBack();
  await scene.world.clock.pass(5_000);
  expect([node.agent.jobs.actors.all.length, await deposit(scene, plain(), 5)]).toEqual([0, 15]);
});

it('A snapshot that waits for its store is given up when its actor moves, so that it replaces no later one', async () => {
  const { scene, node, comeBack } = await withStoreAway();
  const cluster = await scene.connect(node, (await scene.start(plain())).node);
  const at = (id: string) => scene.outcome(cluster.actor('account', 'ada', { node: id }).call('deposit', 5));
  await at('w1');
  await scene.world.clock.pass(60_000);
  await at('w2');
  comeBack();
  await scene.world.clock.pass(5_000);
  expect([node.agent.jobs.actors.all.length, await scene.snapshots.of('account/ada').read()]).toEqual([0, undefined]);
});

it('A link to an actor that is already ending belongs to its next life', async () => {
  const scene = new DurableScene();
  const { cluster, ada, node } = await scene.start(plain({ idleMs: 100, terminate: () => scene.sleep(1_000) }));
  await scene.outcome(ada.call('deposit', 5));
  await scene.world.clock.pass(500);
  const downs: unknown[] = [];
  void ada.link(cluster.actor('account', 'bob')).down.then((down) => downs.push(down));
  await scene.world.clock.pass(10_000);
  expect([downs, node.agent.jobs.actors.all.map(({ key }) => key).toSorted()]).toEqual([[], ['ada', 'bob']]);
  expect(await scene.outcome(ada.call('deposit', 5))).toBe(10);
});

it('The next life of an actor is told if the other actor of such a link crashes before it has begun', async () => {
  const scene = new DurableScene();
  const exits: string[] = [];
  const trapExit = (_: Account, { key, reason }: { key: string; reason: string }) =>
    void exits.push(`${key} ${reason}`);
  const { cluster, ada } = await scene.start(
    plain({ throws: 'crash', idleMs: 100, terminate: () => scene.sleep(1_000), trapExit }),
  );
  await scene.outcome(ada.call('deposit', 5));
  await scene.world.clock.pass(500);
  const bob = cluster.actor('account', 'bob');
  ada.link(bob);
  await scene.world.clock.pass(100);
  await scene.outcome(bob.call('fail'));
  await scene.world.clock.pass(5_000);
  expect(exits).toEqual(['bob crashed']);
});

it('A link starts an actor whose last snapshot waits for its store', async () => {
  const { scene, cluster, ada, node } = await withStoreAway();
  await scene.outcome(ada.call('deposit', 5));
  await scene.world.clock.pass(60_000);
  const downs: unknown[] = [];
  void ada.link(cluster.actor('account', 'bob')).down.then((down) => downs.push(down));
  await scene.world.clock.pass(10_000);
  expect([downs, node.agent.jobs.actors.all.map(({ phase }) => phase)]).toEqual([[], ['ready', 'ready']]);
  expect(await scene.outcome(ada.call('deposit', 5))).toBe(10);
});

it('A snapshot does not come back while its removal waits for the store', async () => {
  const { scene, ada, node, store } = await withStoreAway({ snapshot: () => undefined });
  await deposit(Object.assign(new DurableScene(), { snapshots: store }), plain(), 5);
  expect(await scene.outcome(ada.call('deposit', 1))).toBe(6);
  await scene.world.clock.pass(60_000);
  expect([node.agent.jobs.actors.all.length, await scene.outcome(ada.call('deposit', 1))]).toEqual([1, 1]);
});

it('A node that closes tries once more to store a snapshot that waits', async () => {
  const { scene, ada, node, comeBack } = await withStoreAway();
  await scene.outcome(ada.call('deposit', 5));
  await scene.world.clock.pass(60_000);
  comeBack();
  await scene.world.run(node.agent.jobs.actors.close());
  expect(await scene.snapshots.of('account/ada').read()).toBeDefined();
});

it('A cancelled message that waits behind a timer ends at once, and never runs', async () => {
  const scene = new DurableScene();
  const init = (_key: string, ctx: ActorContext): Account => (
    ctx.after(100, () => scene.sleep(60_000)),
    { balance: 0 }
  );
  const { ada, node } = await scene.start(plain({ init }));
  await scene.outcome(ada.call('deposit', 1));
  await scene.world.clock.pass(100);
  void ada.call('deposit', 1, { timeout: 50 }).catch(told);
  await scene.world.clock.pass(100);
  expect([node.jobs, await scene.outcome(ada.call('deposit', 1))]).toEqual([[], 2]);
});
