import type { ActorContext, MessageContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import { DurableScene, told } from '../../../../packages/coordinator/test/durable-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';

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
      node: async (_: Account, __: undefined, ctx: Context) => ctx.node,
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

  it.each([
    ['before', 3_600_000],
    ['after', 100],
  ])('sends its callers to that node %s a snapshot has trimmed the log', async (_, snapshotMs) => {
    const [scene, { jobs }] = [new DurableScene(), bank({ snapshotMs })];
    const lives = [await scene.start(jobs), await scene.start(jobs)] as const;
    const both = await scene.connect(...lives.map(({ node }) => node));
    const ada = both.actor('account', 'ada');
    await scene.outcome(ada.call('deposit', 100));
    await scene.world.clock.pass(1_000);
    const [other, name] = (await scene.outcome(ada.call('node'))) === 'w1' ? [lives[1], 'w2'] : [lives[0], 'w1'];
    await scene.outcome(other.ada.call('deposit', 1));
    await scene.world.clock.pass(1_000);
    expect(await scene.outcome(ada.call('deposit', 10))).toBe(111);
    expect(await scene.outcome(ada.call('node'))).toBe(name);
  });

  it('sends its callers to that node if the actor was deleted there, and has written as much again', async () => {
    const [scene, { jobs }] = [new DurableScene(), bank()];
    const lives = [await scene.start(jobs), await scene.start(jobs)] as const;
    const ada = (await scene.connect(...lives.map(({ node }) => node))).actor('account', 'ada');
    await scene.outcome(ada.call('deposit', 100));
    const [other, name] = (await scene.outcome(ada.call('node'))) === 'w1' ? [lives[1], 'w2'] : [lives[0], 'w1'];
    await scene.outcome(other.ada.delete());
    for (const amount of [1, 2]) await scene.outcome(other.ada.call('deposit', amount));
    expect(await scene.outcome(ada.call('deposit', 10))).toBe(13);
    expect(await scene.outcome(ada.call('node'))).toBe(name);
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
  const { ada } = await scene.start(bank({ throws: 'crash' }).jobs);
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
    const { ada } = await scene.start(bank({ throws: 'crash', restart: { maxRestarts: 1_000 } }).jobs);
    for (let life = 0; life < 100; life += 1) await scene.outcome(ada.call('fail', 1));
    expect(await scene.outcome(ada.call('read'))).toMatchObject({ balance: -100 });
    expect((await scene.logs.kinds('account/ada')).length).toBeLessThan(40);
  });
});
