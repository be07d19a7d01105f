import type { HandlerContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import { explain } from '../node/agent/archive/log-archive.ts';
import { keepsShortLog } from '../short-log.ts';
import { describe, expect, it } from 'vitest';
import { cartOf, LivesScene } from '../../../../packages/coordinator/test/lives-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';

type State = Record<string, unknown> & { count: number };
type Step = (state: State, ctx: HandlerContext<unknown>) => unknown;

/** A counter without events on one node. `run` lets a function of the test be its handler. */
async function started(options: object = {}) {
  const scene = new LivesScene('a shared store');
  const steps: Step[] = [];
  const moduleOf = (more: object) => {
    const step = async (state: State, at: number, ctx: HandlerContext<unknown>) => steps[at]?.(state, ctx);
    const handlers = {
      step,
      beside: step,
      read: async (state: State) => state,
      add: async (state: State, by: number) => (state.count += by),
      async *counting(state: State) {
        yield (state.count += 1);
        await new Promise(() => undefined);
      },
    };
    const given = { durable: true, init: (): State => ({ count: 0 }), handlers, concurrent: ['beside' as const] };
    return { cart: actor({ ...given, ...more }), echo: async () => 1 };
  };
  let node = await scene.node('a', moduleOf(options));
  let cluster = (await scene.connect()) as unknown as Cluster<ReturnType<typeof moduleOf>>;
  const ada = () => cluster.actors.cart('ada');
  return {
    scene,
    ada,
    actors: () => cluster.actors,
    read: () => scene.outcome(ada().read()),
    send: (step: Step, given = {}, handler: 'step' | 'beside' = 'step') => ada()[handler](steps.push(step) - 1, given),
    run: (step: Step, given = {}) => scene.outcome(ada().step(steps.push(step) - 1, given)),
    /** Kills the node, and starts another one with these options, or with this module. */
    async restart(more: object = options) {
      await scene.outcome(node.crash());
      node = await scene.node('a', 'cart' in more ? more : moduleOf(more));
      cluster = (await scene.connect()) as unknown as typeof cluster;
    },
    async log() {
      const entries: Uint8Array[] = [];
      for await (const { value } of scene.shared.store.open('cart/ada').read()) entries.push(value);
      return entries;
    },
  };
}

const forever = new Promise<never>(() => undefined);

describe('A durable actor without apply', () => {
  it('saves no debit whose credit cannot be sent', async () => {
    const { scene, run, send, read, restart } = await started({ sends: true });
    await run((state) => (state.count = 100));
    const transfer = send((state, ctx) => {
      state.count -= 30;
      ctx.send({ kind: 'cart', key: 42 as never }, 'add', 30);
    });
    expect(await scene.outcome(transfer.catch(() => 'failed'))).toBe('failed');
    await restart();
    expect(await read()).toEqual({ count: 100 });
  });

  it('keeps each acknowledged change through crashes and snapshots, as a plain object would', async () => {
    const { scene, run, read, restart, log } = await started({ snapshotMs: 500 });
    const model: State = { count: 0 };
    for (let n = 0; n < 120; n += 1) {
      const change = (state: State): void => {
        const lines = (state['lines'] ??= []) as unknown[];
        if (lines.push({ n, text: `Line ${n} of this room.`, at: new Date(n) }) > 20) lines.shift();
        ((state['seen'] ??= new Map()) as Map<number, bigint>).set(n % 7, BigInt(n));
        if (n % 5 === 0) delete state[`field${n % 3}`];
        else state[`field${n % 3}`] = new Set([n]);
      };
      change(model);
      await run(change);
      if (n % 25 === 9) await scene.pass(600);
      if (n % 17 === 0) await restart();
    }
    await restart();
    expect(await read()).toEqual(model);
    const entries = await log();
    expect(entries.length).toBeLessThan(40);
    expect([...explain(entries)].findLast(({ is }) => is === 'state')?.value).toEqual(model);
  });

  it('writes nothing for a message that only reads, and little for a small change of a large state', async () => {
    const { scene, run, read, ada, log } = await started();
    await read();
    expect(await scene.stored()).toEqual({});
    await run((state) => void (state['lines'] = Array.from({ length: 5_000 }, (_, n) => `This is line ${n}.`)));
    const before = (await log()).length;
    await read();
    await scene.outcome(ada().add(1));
    expect((await log()).slice(before).map(({ length }) => length < 200)).toEqual([true]);
  });

  it('saves what init has returned with the reminder that init has set', async () => {
    let starts = 0;
    const init = (_key: string, ctx: Pick<HandlerContext<unknown>, 'remind'>): State => {
      ctx.remind('end', 3_600_000);
      return { count: (starts += 1) };
    };
    const { read, restart } = await started({ init, onReminder: async () => undefined });
    expect(await read()).toEqual({ count: 1 });
    await restart();
    expect(await read()).toEqual({ count: 1 });
  });

  it('answers with the error of a handler, keeps what that has changed, and shares its process', async () => {
    const { scene, run, read, restart, actors } = await started();
    const fail: Step = (state) => {
      state.count += 1;
      throw new Error('No.');
    };
    for (let n = 0; n < 5; n += 1) expect(await run(fail)).toMatch(/^job_failed: No\./);
    await restart();
    expect(await read()).toEqual({ count: 5 });
    const many = Array.from({ length: 200 }, (_, n) => actors().cart(`key ${n}`).add(1));
    expect(await scene.outcome(Promise.all(many))).toEqual(many.map(() => 1));
  });

  it('fails the message that makes its state unserializable, and continues with the saved state', async () => {
    const { scene, run, read, ada } = await started();
    await scene.outcome(ada().add(1));
    const failed = await run((state) => void Object.assign(state, { count: 2, callback: () => 1 }));
    expect(failed).toMatch(/^not_serializable: .*state\.callback/);
    await scene.pass(1_000);
    expect(await read()).toEqual({ count: 1 });
  });

  it.each<[string, Step, number]>([
    ['not while it merely awaits', () => undefined, 0],
    ['at ctx.saved', (_, ctx) => ctx.saved(), 1],
    ['before a request', (_, ctx) => (ctx.cluster as unknown as Cluster).call('echo'), 1],
    ['before a published message', (_, ctx) => ctx.publish(1), 1],
  ])('saves the change of a handler that has not ended %s', async (_, step, count) => {
    const { scene, send, read, restart } = await started();
    send(async (state, ctx) => ((state.count += 1), await step(state, ctx), forever)).catch(() => undefined);
    await scene.pass(500);
    await restart();
    expect(await read()).toEqual({ count });
  });

  it('saves before a row, and after a timer', async () => {
    const init = (_: string, ctx: { after(ms: number, run: () => void): void }): State => {
      const state = { count: 0 };
      ctx.after(100, () => (state.count += 10));
      return state;
    };
    const { scene, ada, read, restart } = await started({ init });
    await read();
    await scene.pass(200);
    await restart({});
    expect(await scene.outcome(ada().counting.stream().next())).toEqual({ done: false, value: 11 });
    await restart({});
    expect(await read()).toEqual({ count: 11 });
  });

  it('applies a message with an idempotency key once, even if a reader has shown half of it', async () => {
    const { scene, send, run, read, restart } = await started();
    const add: Step = (state) => (state.count += 1);
    await run(add, { idempotencyKey: 'whole' });
    send((state, ctx) => (add(state, ctx), forever), { idempotencyKey: 'half' }).catch(() => undefined);
    expect(await scene.outcome(send(({ count }) => count, {}, 'beside'))).toBe(2);
    await restart();
    expect(await run(add, { idempotencyKey: 'whole' })).toBe(1);
    expect(await run(add, { idempotencyKey: 'half' })).toMatch(/interrupted/);
    expect(await read()).toEqual({ count: 2 });
  });

  it('saves a sent message with the change beside it, in either order', async () => {
    const { scene, run, send, read, restart, actors } = await started({ sends: true });
    const bob = { kind: 'cart', key: 'bob' };
    await run((state, ctx) => ((state.count -= 1), ctx.send(bob, 'add', 1)));
    send((state, ctx) => (ctx.send(bob, 'add', 2), (state.count -= 2), forever)).catch(() => undefined);
    await scene.outcome(send(() => undefined, {}, 'beside'));
    await restart();
    await scene.pass(20_000);
    expect([await read(), await scene.outcome(actors().cart('bob').read())]).toEqual([{ count: -3 }, { count: 3 }]);
  });

  it('migrates its state, stores what snapshot chooses, and begins anew after its deletion', async () => {
    const { scene, run, read, restart, ada } = await started();
    await scene.outcome(ada().add(2));
    await restart({
      version: 2,
      migrate: ({ count }: State) => count * 100,
      snapshot: ({ count }: State) => count,
      restore: (key: string, count: number) => ({ count, key }),
    });
    expect(await scene.outcome(ada().add(1))).toBe(201);
    await restart();
    expect(await read()).toMatch(/has version 2, and this code has version 1/);
    await restart({
      version: 2,
      snapshot: ({ count }: State) => count,
      restore: (_: string, count: number) => ({ count }),
    });
    expect(await read()).toEqual({ count: 201 });
    await run((state, ctx) => (ctx.delete(), (state.count += 1)));
    expect(await read()).toEqual({ count: 0 });
  });

  it('never mixes its state with events', async () => {
    const { scene, run, read, restart, ada, actors } = await started();
    expect(await run((_, ctx) => ctx.record(1))).toMatch(/needs "apply" for ctx.record/);
    await scene.outcome(ada().add(1));
    await restart({ apply: () => undefined });
    expect(await read()).toMatch(/has its state and no events, so its kind cannot have "apply"/);
    await restart({ cart: cartOf() });
    await scene.outcome(actors().cart('bob').add(1));
    await restart();
    expect(await scene.outcome(actors().cart('bob').read())).toMatch(/has events, so its kind needs "apply"/);
    expect(await read()).toEqual({ count: 1 });
  });
});

describe('cluster.actors', () => {
  it('is also in jobs, whose handlers know their keys, and calls nothing when it is awaited or printed', async () => {
    const { scene, run, ada, actors } = await started();
    type Actors = ReturnType<typeof actors>;
    const inner = (ctx: HandlerContext<unknown>): Actors => (ctx.cluster as unknown as { actors: Actors }).actors;
    expect(await run(async (_, ctx) => [ctx.key, await inner(ctx).cart('bob').add(2)])).toEqual(['ada', 2]);
    const { length } = scene.world.started;
    expect(JSON.stringify([await Promise.resolve(ada()), await Promise.resolve(actors())])).toBe('[{},{}]');
    await scene.pass(100);
    expect(scene.world.started).toHaveLength(length);
    expect(() => actors().cart('')).toThrow('The key of an actor must be a string');
  });
});

describe('A named property of an array in a snapshot', () => {
  type List = number[] & { total?: number };
  const totalled = (list: List): List => Object.assign(list, { total: list.reduce((sum, one) => sum + one, 0) });
  const push = (list: List, number: number): number => {
    list.push(number);
    return totalled(list).total ?? 0;
  };
  const deriving = {
    init: () => totalled([]),
    snapshot: (list: List) => list,
    restore: (_key: string, saved: List) => totalled(saved),
    snapshotMs: 500,
  };
  const withEvents = { ...deriving, apply: (list: List, number: number) => void push(list, number) };
  const add: Step = (state) => push(state as never, 3);
  const record: Step = (_, ctx) => ctx.record(3);
  const total: Step = (state) => state['total'];

  it.each([
    ['at once', deriving.restore],
    ['later', async (key: string, saved: List) => deriving.restore(key, saved)],
  ])('is no loss if `restore` derives it %s', async (_, restore) => {
    const { run, restart } = await started({ ...deriving, restore });
    await run(add);
    await restart();
    expect([await run(total), await run(add)]).toEqual([3, 6]);
  });

  it('fails its message if `restore` does not bring it back', async () => {
    const { scene, send } = await started({ ...deriving, init: () => [], restore: (_: string, saved: List) => saved });
    expect(await scene.outcome(send(add).catch(String))).toContain('state.total cannot be saved');
  });

  it('is refused if only `migrate` makes it, and the stored state waits for code that keeps it', async () => {
    const { run, restart } = await started({ init: () => [] });
    await run((state) => (state as unknown as List).push(3));
    await restart({ init: () => [], version: 2, migrate: totalled });
    expect(await run(total)).toContain('state.total cannot be saved');
    await restart({ ...deriving, version: 2, migrate: totalled });
    expect([await run(total), await run(add)]).toEqual([3, 6]);
  });

  it.each([
    ['replaces the events if `restore` derives it', withEvents, true],
    ['keeps the events otherwise', { ...withEvents, restore: (_: string, saved: List) => saved }, false],
  ])('%s', async (_, options, isTrimmed) => {
    const { scene, run, restart, log } = await started(options);
    for (let count = 0; count < 20; count += 1) await run(record);
    await scene.pass(2_000);
    expect((await log()).length < 20).toBe(isTrimmed);
    await restart();
    expect(await run(total)).toBe(60);
  });
});

it('A built-in kind that keeps short logs takes a snapshot only of a longer one', async () => {
  const { scene, run, log } = await started({
    [keepsShortLog]: true,
    apply: (state: State) => void (state.count += 1),
    snapshot: (state: State) => state,
    restore: (_: string, saved: State) => saved,
    snapshotMs: 500,
  });
  const recordAndWait = async (count: number): Promise<number> => {
    for (let at = 0; at < count; at += 1) await run((_, ctx) => ctx.record(1));
    await scene.pass(2_000);
    return (await log()).length;
  };
  expect(await recordAndWait(20)).toBeGreaterThan(20);
  expect(await recordAndWait(20)).toBeLessThan(20);
});
