import type { MessageContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import { entryKinds } from '../node/agent/journal/journal-entry.ts';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DurableScene, told } from '../../../../packages/coordinator/test/durable-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';
import type { PlainActor } from './typed-actor.ts';

interface Account {
  balance: number;
}

type Context = MessageContext<number>;

async function bank(options: object = {}) {
  const scene = new DurableScene();
  const seen = { runs: 0, lives: 0 };
  const deposit = async (state: Account, amount: number, ctx: Context) => (
    (seen.runs += 1),
    ctx.record(amount),
    state.balance
  );
  const slow = async (state: Account, amount: number, ctx: Context) => {
    await deposit(state, amount, ctx);
    await scene.sleep(1_000);
    return state.balance;
  };
  const account = actor({
    durable: true,
    init: (): Account => ((seen.lives += 1), { balance: 0 }),
    apply: (state, amount: number) => void (state.balance += amount),
    snapshot: (state) => state,
    restore: (_key, state: Account) => state,
    concurrent: ['beside', 'read'],
    handlers: {
      deposit,
      slow,
      beside: slow,
      erase: async (_: Account, amount: number, ctx: Context) => (ctx.record(amount), ctx.delete()),
      read: async ({ balance }: Account) => balance,
      large: async (_: Account, bytes: number, ctx: Context) => (ctx.record(1), new Uint8Array(bytes)),
      slowAndLarge: (state: Account, bytes: number, ctx: Context) => slow(state, 1, ctx).then(() => 'x'.repeat(bytes)),
      async mail(state: Account, amount: number, ctx: Context) {
        await deposit(state, amount, ctx);
        await ctx.saved();
        await scene.sleep(1_000);
      },
      async fail(_: Account, amount: number, ctx: Context) {
        seen.runs += 1;
        if (amount !== 0) ctx.record(amount);
        throw Object.assign(new RangeError('too much'), { amount });
      },
      async obey(_: Account, amount: number, ctx: Context) {
        await scene.sleep(1_000);
        if (!ctx.signal.aborted) ctx.record(amount);
      },
      async *rows() {
        yield 1;
      },
    },
    ...options,
  });
  const plain = actor({ init: () => 0, handlers: { deposit: async () => 0 } });
  const forward = (idempotencyKey: string, ctx: Context) =>
    (ctx.cluster as unknown as Cluster).actor('account', 'ada').call('deposit', 1, { idempotencyKey });
  const jobs = { account, plain, forward: async (key: string, ctx: Context) => forward(key, ctx) };
  const { ada, cluster, node } = await scene.start(jobs);
  const callOf = (to: PlainActor) => (handler: string, amount?: number, idempotencyKey?: string, timeout?: number) =>
    scene.outcome(to.call(handler, amount, { idempotencyKey, ...(timeout !== undefined && { timeout }) }));
  /** The actor begins a life on another node. */
  const elsewhere = async () => callOf((await scene.start(jobs)).ada);
  return { scene, seen, ada, cluster, node, call: callOf(ada), elsewhere };
}

describe('A message with an idempotency key', () => {
  it('counts once and gets its first reply again, also in a later life', async () => {
    const { call, elsewhere, seen } = await bank();
    const first = [await call('deposit', 5, 'a'), await call('deposit', 1), await call('deposit', 5, 'a')];
    const later = await elsewhere();
    expect([...first, await later('deposit', 5, 'a'), await later('read'), seen.runs]).toEqual([5, 6, 5, 5, 6, 2]);
  });

  it('is another message with another key or handler', async () => {
    const { call } = await bank();
    const keys = ['a', 'A', '__proto__', '\ud800', '\ud801', '\ufeffa', 'x'.repeat(256)];
    for (const key of [...keys, ...keys]) await call('deposit', 1, key);
    expect(await call('slow', 1, 'a')).toBe(keys.length + 1);
  });

  it('is remembered when snapshots have replaced its entry', async () => {
    const { scene, call, elsewhere } = await bank({ idleMs: 100 });
    for (const key of ['a', 'b', 'c']) {
      await call('deposit', 1, key);
      await scene.world.clock.pass(1_000);
    }
    expect((await scene.logs.kinds('account/ada'))[0]).toBe(entryKinds.snapshotBegin);
    const later = await elsewhere();
    expect([await later('deposit', 1, 'a'), await later('deposit', 1, 'c'), await later('read')]).toEqual([1, 3, 3]);
  });

  it('is remembered, and its actor starts, if a snapshot has replaced only the first pieces of its entry', async () => {
    const { scene, call, elsewhere, seen } = await bank({ snapshotMs: 500 });
    await call('slowAndLarge', 1_100_000, 'a');
    await scene.world.clock.pass(2_000);
    const kinds = await scene.logs.kinds('account/ada');
    expect(kinds.slice(0, 3)).toEqual([entryKinds.eventsPiece, entryKinds.keyed, entryKinds.snapshotBegin]);
    const later = await elsewhere();
    expect(await later('read')).toBe(1);
    expect([await later('slowAndLarge', 0, 'a'), seen.runs]).toEqual(['x'.repeat(1_100_000), 1]);
  });

  it('is forgotten after a day, and the next snapshot removes its entry', async () => {
    const { scene, call, elsewhere } = await bank({ snapshotMs: 1_000 });
    await call('deposit', 1, 'a');
    const tomorrow = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 25 * 3_600_000);
    onTestFinished(() => tomorrow.mockRestore());
    const later = await elsewhere();
    await later('deposit', 1);
    await scene.world.clock.pass(2_000);
    expect(await scene.logs.kinds('account/ada')).not.toContain(entryKinds.keyed);
    expect(await later('deposit', 1, 'a')).toBe(3);
  });

  it('leaves nothing if its life ends between its events and its reply, and runs again', async () => {
    const { scene, ada, call, node, elsewhere } = await bank();
    await call('deposit', 10);
    void ada.call('slow', 5, { idempotencyKey: 'a' }).catch(told);
    await scene.world.clock.pass(500);
    await node.crash();
    const later = await elsewhere();
    expect([await later('read'), await later('slow', 5, 'a')]).toEqual([10, 15]);
  });

  it.each([
    ['it has waited for the log', 'mail', false],
    ['another message has read its change', 'beside', true],
  ])('is reported as interrupted, and not run again, if %s before its life ended', async (_, handler, reads) => {
    const { scene, ada, call, node, elsewhere, seen } = await bank();
    void ada.call(handler, 5, { idempotencyKey: 'a' }).catch(told);
    await scene.world.clock.pass(500);
    if (reads) expect(await call('read')).toBe(5);
    await node.crash();
    const later = await elsewhere();
    expect(await later(handler, 5, 'a')).toMatch(/^job_failed.*interrupted before its reply/);
    expect([await later('read'), seen.lives]).toEqual([5, 2]);
  });

  it.each(['saved', 'lost'] as const)(
    'counts once if the append that its repetition waits for is %s',
    async (outcome) => {
      const { scene, ada, call } = await bank();
      await call('deposit', 10);
      scene.logs.hang();
      const answers: unknown[] = [];
      for (let n = 0; n < 2; n += 1)
        void ada
          .call('deposit', 5, { idempotencyKey: 'a', retry: { executor_lost: 3 } })
          .catch(told)
          .then((answer) => answers.push(answer));
      await scene.world.clock.pass(500);
      expect(answers).toEqual([]);
      scene.logs.resume(outcome);
      await scene.world.clock.pass(5_000);
      expect([answers, await call('read')]).toEqual([[15, 15], 15]);
    },
  );

  it('waits for the first one if both are concurrent, unless its caller leaves', async () => {
    const { scene, ada, seen } = await bank();
    const calls = [60_000, 100, 60_000].map((timeout) =>
      ada.call('beside', 5, { idempotencyKey: 'a', timeout }).catch(told),
    );
    expect(await scene.outcome(Promise.all(calls))).toEqual([5, expect.stringMatching(/^deadline/), 5]);
    expect(seen).toEqual({ runs: 1, lives: 1 });
  });

  it('keeps the order of events beside other messages', async () => {
    const apply = (state: Account, digit: number): void => void (state.balance = 10 * state.balance + digit);
    const { scene, ada, elsewhere } = await bank({ apply });
    const calls = ['a', 'b', undefined, 'c'].map((idempotencyKey, at) =>
      ada.call('beside', at + 1, { idempotencyKey }),
    );
    await scene.outcome(Promise.all(calls));
    expect(await (await elsewhere())('read')).toBe(1_234);
  });

  it('gets the reply that came too late for its first caller', async () => {
    const { call, seen } = await bank({ finishMs: 5_000 });
    expect(await call('slow', 5, 'a', 100)).toMatch(/^deadline/);
    expect([await call('slow', 5, 'a'), seen.runs]).toEqual([5, 1]);
  });

  it('runs again if its handler gave up for a caller that had left', async () => {
    const { call } = await bank();
    await call('obey', 5, 'a', 100);
    await call('obey', 5, 'a');
    expect(await call('read')).toBe(5);
  });

  it('gets its error again if it had recorded events, and does not crash the actor again', async () => {
    const { scene, ada, call, seen } = await bank({ throws: 'crash' });
    await call('fail', 5, 'a');
    const again = await scene.world.run(ada.call('fail', 5, { idempotencyKey: 'a' }).catch((error: unknown) => error));
    expect(again).toMatchObject({ code: 'job_failed', cause: { name: 'RangeError', message: 'too much', amount: 5 } });
    expect([await call('read'), seen]).toEqual([5, { runs: 1, lives: 2 }]);
  });

  it('runs again after an error without events', async () => {
    const { call, seen } = await bank({ throws: 'reply' });
    for (let n = 0; n < 2; n += 1) await call('fail', 0, 'a');
    expect(seen.runs).toBe(2);
  });

  it('does not count again when larger replies have displaced its own', async () => {
    const { scene, call, elsewhere } = await bank({ idleMs: 1_000 });
    for (const key of ['a', 'b', 'c']) await call('large', 6_000_000, key);
    await scene.world.clock.pass(5_000);
    const later = await elsewhere();
    expect(await later('large', 1, 'a')).toMatch(/^job_failed.*its reply is not kept/);
    expect([((await later('large', 1, 'b')) as Uint8Array).length, await later('read')]).toEqual([6_000_000, 3]);
  });

  it('is forgotten with its actor', async () => {
    const { scene, ada, call } = await bank();
    await call('deposit', 5, 'a');
    await scene.outcome(ada.delete());
    expect(await call('deposit', 1, 'a')).toBe(1);
    await call('erase', 1, 'b');
    expect([await scene.logs.kinds('account/ada'), await call('deposit', 2, 'a')]).toEqual([[], 2]);
  });

  it('may come from a job', async () => {
    const { scene, cluster } = await bank();
    for (let n = 0; n < 2; n += 1) expect(await scene.outcome(cluster.call('forward', 'a'))).toBe(1);
  });

  it('is refused where the key could not count', async () => {
    const { scene, ada, cluster, call } = await bank();
    const key = { idempotencyKey: 'a' };
    expect(await scene.outcome(cluster.actor('plain', 'p').call('deposit', 1, key))).toMatch(
      /^bad_options.*durable actor/,
    );
    expect(() => ada.stream('rows', undefined, key as never)).toThrow(/idempotencyKey/);
    for (const wrong of ['', 'x'.repeat(257), 7])
      expect(await call('deposit', 1, wrong as string)).toMatch(/^bad_options.*1 to 256 bytes/);
  });
});

it('An actor whose callers use no keys writes no entry that earlier builds refuse', async () => {
  const { scene, call } = await bank({ idleMs: 100 });
  await call('deposit', 1);
  await scene.world.clock.pass(1_000);
  await call('deposit', 1);
  expect(Math.max(...(await scene.logs.kinds('account/ada')))).toBeLessThanOrEqual(entryKinds.trimmed);
});
