import type { ActorContext, MessageContext } from '@muster/worker/jobs';
import { actor } from '@muster/worker/jobs';
import { entryKinds } from '@muster/worker/testing';
import { describe, expect, it } from 'vitest';
import { DurableScene, told } from '../../test/durable-scene.ts';
import type { Cluster } from '../api/cluster.ts';

interface Account {
  balance: number;
  applied: number;
}

type Context = MessageContext<number>;

/** An account, and the effects that it has had outside. */
function bank(options: object = {}) {
  const effects: unknown[] = [];
  const pay = (ctx: Context, amount: number) => (ctx.cluster as unknown as Cluster).call('payOut', amount);
  let own: ActorContext;
  const account = actor({
    durable: true,
    init: (_key, ctx): Account => ((own = ctx), { balance: 0, applied: 0 }),
    apply: (state, amount: number) => void ((state.balance += amount), (state.applied += 1)),
    snapshot: ({ balance }) => balance,
    restore: (_key, balance: number) => ({ balance, applied: 0 }),
    handlers: {
      deposit: async (state: Account, amount: number, ctx: Context) => (ctx.record(amount), state.balance),
      read: async (state: Account) => state,
      withdraw: (_: Account, amount: number, ctx: Context) => (ctx.record(-amount), pay(ctx, amount)),
      payAll: ({ balance }: Account, _: undefined, ctx: Context) => pay(ctx, balance),
      async payFirst(_: Account, amount: number, ctx: Context) {
        await pay(ctx, amount);
        await new Promise((resolve) => effects.push(resolve));
        ctx.record(-amount);
      },
      async mail(_: Account, amount: number, ctx: Context) {
        ctx.record(-amount);
        await ctx.saved();
        effects.push(amount);
      },
      async mailLater(_: Account, amount: number) {
        own.after(1, async () => (own.record(-amount), await own.saved(), effects.push(amount)));
      },
      async fail(_: Account, amount: number, ctx: Context) {
        ctx.record(-amount);
        throw new Error('after the record');
      },
    },
    ...options,
  });
  return { effects, jobs: { account, payOut: async (amount: number) => void effects.push(amount) } };
}

describe.each(['withdraw', 'mail', 'mailLater'])('The effect of the handler "%s"', (handler) => {
  it.each([
    ['happens when its event is saved', 'saved', [30], 70],
    ['never happens if its event is lost', 'lost', [], 100],
  ] as const)('%s', async (_, outcome, expected, balance) => {
    const [scene, { jobs, effects }] = [new DurableScene(), bank()];
    const { ada } = await scene.start(jobs);
    await scene.outcome(ada.call('deposit', 100));
    scene.logs.hang();
    const call = ada.call(handler, 30).catch(told);
    await scene.world.clock.pass(1_000);
    expect(effects).toEqual([]);
    scene.logs.resume(outcome);
    await scene.outcome(call);
    expect(await scene.outcome(ada.call('read'))).toMatchObject({ balance });
    expect(effects).toEqual(expected);
  });
});

describe('A life whose log another node has taken', () => {
  it('does not call out on its old state, although it records nothing', async () => {
    const [scene, { jobs, effects }] = [new DurableScene(), bank()];
    const [old, next] = [await scene.start(jobs), await scene.start(jobs)];
    await scene.outcome(old.ada.call('deposit', 100));
    await scene.outcome(next.ada.call('deposit', -100));
    await scene.outcome(old.ada.call('payAll'));
    expect(effects).not.toContain(100);
  });

  it('does not let a message be repeated that has called out', async () => {
    const [scene, { jobs, effects }] = [new DurableScene(), bank()];
    const [old, next] = [await scene.start(jobs), await scene.start(jobs)];
    await scene.outcome(old.ada.call('deposit', 100));
    const call = old.ada.call('payFirst', 30).catch(told);
    await scene.world.clock.pass(100);
    await scene.outcome(next.ada.call('deposit', 1));
    (effects[1] as () => void)();
    expect(await scene.outcome(call)).toMatch(/^executor_lost/);
  });
});

it('A monitor hears of a crash only when the events before it are saved', async () => {
  const scene = new DurableScene();
  const { ada } = await scene.start(bank().jobs);
  await scene.outcome(ada.call('deposit', 100));
  const heard: string[] = [];
  void ada.monitor().down.then(({ reason }) => heard.push(reason));
  await scene.world.clock.pass(100);
  scene.logs.hang();
  void ada.call('fail', 1).catch(told);
  await scene.world.clock.pass(100);
  expect(heard).toEqual([]);
  scene.logs.resume('saved');
  await scene.world.clock.pass(100);
  expect(heard).toEqual(['crashed']);
});

describe('The log of an actor whose lives are shorter than snapshotMs', () => {
  it('gets shorter when the actor is idle', async () => {
    const scene = new DurableScene();
    const { ada } = await scene.start(bank({ idleMs: 100 }).jobs);
    for (let life = 0; life < 5; life += 1) {
      await scene.outcome(ada.call('deposit', 1));
      await scene.world.clock.pass(200);
    }
    expect(await scene.outcome(ada.call('read'))).toEqual({ balance: 5, applied: 0 });
  });

  it('gets shorter although each life crashes', async () => {
    const scene = new DurableScene();
    const { ada } = await scene.start(bank({ restart: { maxRestarts: 1_000 } }).jobs);
    for (let life = 0; life < 100; life += 1) await scene.outcome(ada.call('fail', 1));
    expect(await scene.outcome(ada.call('read'))).toMatchObject({ balance: -100 });
    expect((await scene.logs.kinds('account/ada')).length).toBeLessThan(40);
  });
});

describe('apply', () => {
  type Any = Record<string, never> & never[];
  const send = async (init: () => unknown, apply: (state: never, event: never) => unknown) => {
    const scene = new DurableScene();
    const handlers = { add: async (_: unknown, event: unknown, ctx: MessageContext<unknown>) => ctx.record(event) };
    const { ada } = await scene.start({ account: actor({ durable: true, init, apply, handlers } as never) });
    const outcome = await scene.outcome(ada.call('add', 1));
    return [outcome, (await scene.logs.kinds('account/ada')).includes(entryKinds.events)];
  };
  const object = () => ({ n: 0, list: [] });

  it.each<[string, () => unknown, (state: Any, event: never) => unknown, RegExp]>([
    ['returns a new object', object, (state) => ({ ...(state as object), n: 1 }), /returned a new state/],
    ['returns a new dictionary', () => ({}), () => ({ a: 1 }), /returned a new state/],
    ['returns a new number', () => 0, () => 1, /returned a new state/],
    ['returns a new array', () => [], (state, event) => [...state, event], /returned a new state/],
    ['returns a new Map', () => new Map(), () => new Map([[1, 1]]), /returned a new state/],
    ['awaits something', object, async (state) => (state['n'] = (await Promise.resolve(1)) as never), /must not await/],
    ['is async and throws', object, () => Promise.reject(new Error('boom')), /boom/],
  ])('is reported if it %s, and the event is not saved', async (_, init, apply, text) => {
    expect(await send(init, apply)).toEqual([expect.stringMatching(text), false]);
  });

  it.each<[string, () => unknown, (state: Any, event: never) => unknown]>([
    ['the value of an assignment', object, (state, event) => (state['n'] = event)],
    ['the state', object, (state) => Object.assign(state, { n: 1 })],
    ['a copy of the changed state', object, (state) => ({ ...(Object.assign(state, { n: 1 }) as object) })],
    ['a new part that looks like the state', object, (state) => (state['list'] = object() as never)],
    ['the items that it has removed', () => [1, 2], (state) => state.splice(0)],
    ['a promise that is settled', object, async (state, event) => void (state['n'] = event)],
  ])('may return %s', async (_, init, apply) => {
    expect(await send(init, apply)).toEqual([undefined, true]);
  });
});

describe('An actor with snapshots that is made durable', () => {
  const handlers = { deposit: async (state: Account, amount: number) => (state.balance += amount) };
  const plain = bank({ durable: false, apply: undefined, handlers }).jobs;

  async function deposit(scene: DurableScene, jobs: object, amount: number): Promise<unknown> {
    const { ada, node } = await scene.start(jobs);
    const balance = await scene.outcome(ada.call('deposit', amount));
    await scene.world.run(node.agent.jobs.actors.close());
    return balance;
  }

  it('continues from its snapshot, in each later life', async () => {
    const scene = new DurableScene();
    await deposit(scene, plain, 100);
    expect([await deposit(scene, bank().jobs, 10), await deposit(scene, bank().jobs, 1)]).toEqual([110, 111]);
    expect(await scene.snapshots.of('account/ada').read()).toBeUndefined();
  });

  it('does not start without restore, and keeps the snapshot', async () => {
    const scene = new DurableScene();
    await deposit(scene, plain, 100);
    const forgetful = bank({ snapshot: undefined, restore: undefined }).jobs;
    expect(await deposit(scene, forgetful, 10)).toMatch(/^unavailable.*from before it was durable/);
    expect(await deposit(scene, plain, 1)).toBe(101);
  });

  it('does not start if it is rolled back, and loses nothing', async () => {
    const scene = new DurableScene();
    await deposit(scene, plain, 100);
    await deposit(scene, bank().jobs, 10);
    expect(await deposit(scene, plain, 5)).toMatch(/^unavailable.*Make the kind durable again/);
    expect(await deposit(scene, bank().jobs, 1)).toBe(111);
  });
});
