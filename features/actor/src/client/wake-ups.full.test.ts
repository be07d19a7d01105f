import { describe, expect, it, vi } from 'vitest';
import { told } from '../../../../packages/coordinator/test/durable-scene.ts';
import type { CartContext, Place } from '../../../../packages/coordinator/test/lives-scene.ts';
import { cartOf, LivesScene, places } from '../../../../packages/coordinator/test/lives-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';

interface Due {
  readonly name: string;
  readonly message: unknown;
  readonly at: number;
  readonly attempt: number;
}

type Steps = Parameters<typeof cartOf>[1];

/** Carts that add the message of each reminder, unless a test has its own handler. */
async function reminded(place: Place, options: object = {}, steps: Steps = {}) {
  const scene = new LivesScene(place);
  const fired: number[] = [];
  const onReminder = (_: unknown, { message }: Due, ctx: CartContext): void => {
    fired.push(scene.world.clock.now());
    ctx.record(message);
  };
  const jobs = { cart: cartOf({ onReminder, ...options }, steps), echo: async (value: unknown) => value };
  const cluster = await scene.start(jobs);
  return { scene, cluster, jobs, fired, ada: cluster.actor('cart', 'ada') };
}

const snapshots = { snapshot: (items: unknown[]) => items, restore: (_: string, items: unknown[]) => items };

describe.each(places)('With logs on %s, a reminder', (place) => {
  it.each(['running', 'sleeping'])('reaches a %s actor once, and on time', async (state) => {
    const { scene, ada, fired } = await reminded(place, { idleMs: state === 'running' ? 'never' : 100 });
    await scene.connect();
    const set = scene.world.clock.now();
    await scene.outcome(ada.call('remind', ['a', 5_000, { on: new Date(7), n: 1n }]));
    await scene.pass(15_000);
    expect(fired.map((at) => Math.floor((at - set) / 100))).toEqual([50]);
    expect(await scene.outcome(ada.call('items'))).toEqual([{ on: new Date(7), n: 1n }]);
    expect(JSON.stringify(await scene.stored('/due/'))).not.toContain('ada');
  });

  it('that is due before the next poll does not wait for it', async () => {
    const { scene, ada, fired } = await reminded(place);
    const delays: number[] = [];
    for (let round = 0; round < 5; round += 1) {
      await scene.pass(1_100);
      await scene.outcome(ada.call('remind', ['a', 50, round]));
      const set = scene.world.clock.now();
      await scene.pass(1_000);
      delays.push((fired[round] as number) - set);
    }
    expect(Math.max(...delays)).toBeLessThan(100);
  });

  it('is replaced or cancelled by its name, and others come in the order of their times', async () => {
    const { scene, ada } = await reminded(place, {}, { cancel: (ctx) => ctx.cancelReminder('c') });
    const past = new Date(0);
    for (const all of [
      ['a', 9_000, 1],
      ['b', 3_000, 2],
      ['c', 2_000, 3],
      ['a', 2_500, 4],
      ['__proto__', past, 5],
    ])
      await scene.outcome(ada.call('remind', all));
    await scene.outcome(ada.call('run', 'cancel'));
    await scene.pass(20_000);
    expect(await scene.outcome(ada.call('items'))).toEqual([5, 4, 2]);
  });

  it('survives snapshots, the death of all nodes, and a time without services', async () => {
    const { scene, cluster, ada, jobs, fired } = await reminded(place, { ...snapshots, snapshotMs: 100 });
    await scene.outcome(ada.call('remind', ['a', 5_000, 'rung']));
    for (const item of [1, 2]) await scene.outcome(ada.call('add', item)).then(() => scene.pass(200));
    await scene.outcome(cluster.close());
    for (const [id, node] of [...scene.world.nodes]) await scene.outcome(node.crash()).then(() => scene.node(id, jobs));
    await scene.pass(60_000);
    const next = await scene.connect();
    await scene.pass(1_000);
    expect(fired).toHaveLength(1);
    expect(await scene.outcome(next.actor('cart', 'ada').call('items'))).toEqual([1, 2, 'rung']);
  });

  it('follows its actor from a node that drains', async () => {
    const { scene, cluster, fired } = await reminded(place);
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
    for (const key of keys) await scene.outcome(cluster.actor('cart', key).call('remind', ['a', 20_000, key]));
    const node = scene.world.nodes.get('a');
    await scene.outcome(Promise.resolve(node?.agent.drain(10_000)).then(() => node?.close()));
    await scene.pass(30_000);
    expect(fired).toHaveLength(keys.length);
  });

  it('comes again, later each time, until its handler has saved', async () => {
    const attempts: number[] = [];
    const onReminder = async (_: unknown, { attempt }: Due, ctx: CartContext): Promise<void> => {
      attempts.push(attempt);
      if (attempt === 3) ctx.record(await (ctx.cluster as unknown as Cluster).call('echo', 'asked'));
      await ctx.saved();
      throw new Error('fails before and after its event');
    };
    const { scene, ada } = await reminded(place, { onReminder, throws: 'crash' });
    await scene.outcome(ada.call('remind', ['a', 0]));
    await scene.pass(2_800);
    expect(attempts).toEqual([1, 2]);
    await scene.pass(60_000);
    expect([attempts, await scene.outcome(ada.call('items'))]).toEqual([[1, 2, 3], ['asked']]);
  });

  it('can set itself again, and neither its log nor the index grows', async () => {
    let rounds = 0;
    const onReminder = (_: unknown, { name }: Due, ctx: CartContext): void => {
      if ((rounds += 1) < 250) ctx.remind(name, 100);
    };
    const { scene, ada } = await reminded(place, { onReminder, ...snapshots, snapshotMs: 1_000 });
    await scene.outcome(ada.call('remind', ['tick', 100]));
    await scene.pass(24_000);
    const lengths = Object.values(await scene.stored('')).map(({ length }) => length);
    expect(Math.max(...lengths)).toBeLessThan(150);
    await scene.pass(5_000);
    expect(rounds).toBe(250);
  });

  it.each(['returns', 'saves'])('that sets itself again is repeated until its handler %s', async (how) => {
    const attempts: number[] = [];
    const onReminder = async (_: unknown, { name, attempt }: Due, ctx: CartContext): Promise<void> => {
      ctx.remind(name, 60_000);
      attempts.push(attempt);
      await ctx.saved();
      if (attempt === 1) throw new Error('not now');
      if (how === 'returns') return;
      ctx.record('done');
      await ctx.saved();
      throw new Error('too late to matter');
    };
    const { scene, ada } = await reminded(place, { onReminder, idleMs: 100 });
    await scene.outcome(ada.call('remind', ['daily', 100]));
    await scene.pass(50_000);
    expect(attempts).toEqual([1, 2]);
    await scene.pass(20_000);
    expect(attempts).toEqual([1, 2, 1, 2]);
  });

  it('reaches each of many actors', async () => {
    const { scene, cluster, fired } = await reminded(place, { idleMs: 100 });
    const all = Array.from({ length: 100 }, (_, n) => cluster.actor('cart', `${n}`).call('remind', ['a', 2_000]));
    await scene.outcome(Promise.all(all));
    await scene.pass(3_000);
    expect(fired).toHaveLength(100);
  });

  it('is not kept waiting by many actors whose reminders are always due', async () => {
    const rounds = new Map<unknown, number>();
    const onReminder = async (_: unknown, { name, message }: Due, ctx: CartContext): Promise<void> => {
      rounds.set(message, (rounds.get(message) ?? 0) + 1);
      ctx.remind(name, 100, message);
      await new Promise<void>((resolve) => void scene.world.clock.after(1_000, resolve));
    };
    const { scene, cluster } = await reminded(place, { onReminder });
    const keys = Array.from({ length: 220 }, (_, n) => `${n}`);
    await scene.outcome(Promise.all(keys.map((key) => cluster.actor('cart', key).call('remind', ['a', 1_000, key]))));
    await scene.pass(10_000);
    expect(keys.filter((key) => (rounds.get(key) ?? 0) < 2)).toEqual([]);
  }, 60_000);

  it('goes with its deleted actor', async () => {
    const { scene, ada, fired } = await reminded(place);
    await scene.outcome(ada.call('remind', ['a', 5_000]));
    await scene.outcome(ada.delete());
    await scene.outcome(ada.call('add', 1));
    await scene.pass(20_000);
    expect(fired).toEqual([]);
  });
});

describe.each(places)('With logs on %s, an actor with expireMs', (place) => {
  it.each(['running', 'sleeping'])('is deleted without a message while it is %s', async (state) => {
    const { scene, ada } = await reminded(place, { expireMs: 8_000, idleMs: state === 'running' ? 'never' : 100 });
    await scene.outcome(ada.call('add', 'x'));
    await scene.pass(7_900);
    expect(Object.keys(await scene.stored())).toEqual(['cart/ada']);
    await scene.pass(2_000);
    expect(JSON.stringify([await scene.stored(), await scene.stored('/due/')])).not.toContain('ada');
    expect(await scene.outcome(ada.call('items'))).toEqual([]);
  });

  it('stays while it is read, while a message runs, and while it has a reminder', async () => {
    const long = () => new Promise<void>((resolve) => void scene.world.clock.after(30_000, resolve));
    const { scene, ada } = await reminded(place, { expireMs: 8_000, idleMs: 100, ...snapshots }, { long });
    await scene.outcome(ada.call('add', 'x'));
    for (let n = 0; n < 5; n += 1) await scene.pass(7_900).then(() => scene.outcome(ada.call('items')));
    await scene.outcome(ada.call('run', 'long'));
    await scene.outcome(ada.call('remind', ['a', 30_000, 'y']));
    await scene.pass(37_000);
    expect(await scene.outcome(ada.call('items'))).toEqual(['x', 'y']);
    await scene.pass(10_000);
    expect(await scene.stored()).toEqual({});
  });

  it('counts from no use before a time in which its kind had no expiry', async () => {
    const { scene, ada, jobs } = await reminded(place, { expireMs: 8_000 });
    const restart = async (module: object): Promise<void> => {
      for (const node of [...scene.world.nodes.values()]) await scene.outcome(node.close());
      for (const id of ['a', 'b']) await scene.node(id, module);
      await scene.pass(4_000);
    };
    await scene.outcome(ada.call('add', 'x'));
    await restart({ cart: cartOf() });
    await scene.pass(10_000);
    await scene.outcome((await scene.connect()).actor('cart', 'ada').call('items'));
    await restart(jobs);
    const next = await scene.connect();
    await scene.pass(2_000);
    expect(await scene.outcome(next.actor('cart', 'ada').call('items'))).toEqual(['x']);
    await scene.pass(15_000);
    expect(await scene.stored()).toEqual({});
  });

  it('expires in time after a later life has cancelled a distant reminder', async () => {
    const cancel = (ctx: CartContext): void => ctx.cancelReminder('a');
    const { scene, ada } = await reminded(place, { expireMs: 8_000, idleMs: 100 }, { cancel });
    await scene.outcome(ada.call('add', 'x'));
    await scene.outcome(ada.call('remind', ['a', 1e9]));
    await scene.pass(500);
    await scene.outcome(ada.call('run', 'cancel'));
    await scene.pass(10_000);
    expect(await scene.stored()).toEqual({});
  });

  it('writes nothing if it is only read', async () => {
    const { scene, ada } = await reminded(place, { expireMs: 8_000, idleMs: 100 });
    await scene.outcome(ada.call('items'));
    await scene.pass(200);
    expect([await scene.stored(), await scene.stored('/due/')]).toEqual([{}, {}]);
  });
});

it('A reminder is not acknowledged before the index has it, and fires if only the log has it', async () => {
  const { scene, ada, fired } = await reminded('a shared store');
  await scene.outcome(ada.call('add', 1));
  scene.shared.hang('/due/');
  const answered = vi.fn();
  const call = ada.call('remind', ['a', 1_000]).catch(told).finally(answered);
  await scene.pass(500);
  expect(answered).not.toHaveBeenCalled();
  scene.shared.resume('lost');
  expect(await scene.outcome(call)).toMatch(/^executor_lost/);
  await scene.pass(5_000);
  expect(fired).toHaveLength(1);
});

it('A reminder whose events are lost with its log comes again, and counts once', async () => {
  const onReminder = async (_: unknown, { attempt }: Due, ctx: CartContext): Promise<void> => {
    await ctx.saved();
    if (attempt === 1) scene.shared.hang();
    ctx.record(attempt);
  };
  const { scene, ada } = await reminded('a shared store', { onReminder });
  await scene.outcome(ada.call('remind', ['a', 1_000]));
  await scene.pass(1_500);
  scene.shared.resume('lost');
  await scene.pass(20_000);
  expect(await scene.outcome(ada.call('items'))).toEqual([2]);
});

it.each([
  [2_000, ['before', 'after']],
  [60_000, ['before']],
])('close() gives a running reminder 10 s, and begins no other: a handler of %i ms', async (ms, items) => {
  const onReminder = async (_: unknown, __: Due, ctx: CartContext): Promise<void> => {
    ctx.record('before');
    await new Promise<void>((resolve) => void scene.world.clock.after(ms, resolve));
    ctx.record(await (ctx.cluster as unknown as Cluster).call('echo', 'after'));
  };
  const { scene, cluster, ada } = await reminded('a shared store', { onReminder, finishMs: 100_000 });
  for (const name of 'ab') await scene.outcome(ada.call('remind', [name, 1_000]));
  await scene.pass(1_500);
  const since = scene.world.clock.now();
  await scene.outcome(Promise.all([cluster.close(), cluster.close()]));
  expect(scene.world.clock.now() - since).toBeLessThan(Math.min(ms, 11_000));
  await scene.pass(70_000);
  const script = await scene.world.connect({ reminders: false });
  await scene.pass(5_000);
  expect(await scene.outcome(script.actor('cart', 'ada').call('items'))).toEqual(items);
  await scene.outcome(script.close());
});

it('Another node wakes the actors of a node that is lost', async () => {
  const { scene, cluster, fired } = await reminded('a shared store');
  for (const key of 'abcdef') await scene.outcome(cluster.actor('cart', key).call('remind', ['a', 5_000]));
  await scene.outcome(Promise.resolve(scene.world.nodes.get('a')?.crash()));
  await scene.pass(30_000);
  expect(fired).toHaveLength(6);
});

it('A service that was declared dead goes on to deliver reminders', async () => {
  const { scene, cluster, ada, fired } = await reminded('a shared store');
  const fenced = vi.fn();
  cluster.on('fenced', fenced);
  await scene.outcome(ada.call('remind', ['a', 100_000]));
  scene.world.process.stop();
  await scene.pass(90_000);
  scene.world.process.continue();
  await scene.pass(30_000);
  expect([fenced.mock.calls.length, fired.length]).toEqual([1, 1]);
});

it.each([
  [['', 1], /^job_failed: .*name of a reminder .*got ""/],
  [['a', Number.NaN], /^job_failed: .*valid Date; got NaN/],
  [['a', '5s'], /^job_failed: .*valid Date; got "5s"/],
  [['a', 1_800_000_000_000], /^job_failed: .*looks like a point in time/],
  [['a', 1, new Uint8Array(70_000)], /^job_failed: .*at most 65536 bytes/],
])('ctx.remind refuses wrong arguments (%#)', async (all, error) => {
  const { scene, ada } = await reminded('a shared store');
  expect(await scene.outcome(ada.call('remind', all))).toMatch(error);
});

it('ctx.remind fails for a kind without onReminder, and beyond the room for reminders', async () => {
  const plain = await reminded('a shared store', { onReminder: undefined });
  expect(await plain.scene.outcome(plain.ada.call('remind', ['a', 1]))).toMatch(/needs "onReminder"/);
  const many = (ctx: CartContext): void => {
    for (let n = 0; n <= 10_000; n += 1) ctx.remind(`${n}`, 1e9);
  };
  const { scene, ada } = await reminded('a shared store', {}, { many });
  expect(await scene.outcome(ada.call('run', 'many'))).toMatch(/^overloaded: .*"10000" was not set/);
});

it.each([
  ['runs again if it has recorded nothing', [], /^fine$/],
  ['fails again if it has recorded events', ['x'], /^overloaded: .*"more" was not set/],
])('A message with an idempotency key whose reminder had no room %s', async (_, events, outcome) => {
  const steps = {
    fill: (ctx: CartContext) => Array.from({ length: 256 }, (_, n) => ctx.remind(`${n}`, 1e9, new Uint8Array(65_500))),
    more: (ctx: CartContext) => (
      ctx.remind('more', 1e9, new Uint8Array(65_500)),
      events.map((each) => ctx.record(each))
    ),
    free: (ctx: CartContext) => ctx.cancelReminder('0'),
  };
  const { scene, ada } = await reminded('a shared store', { idleMs: 100 }, steps);
  const more = () => scene.outcome(ada.call('run', 'more', { idempotencyKey: 'k' }).then(() => 'fine'));
  await scene.outcome(ada.call('run', 'fill'));
  for (let n = 0; n < 2; n += 1) expect(await more()).toMatch(/^overloaded: .*"more" was not set/);
  await scene.outcome(ada.call('run', 'free'));
  await scene.pass(1_000);
  expect(await more()).toMatch(outcome);
  expect(await scene.outcome(ada.call('items'))).toEqual(events);
});

it.each([
  [{ durable: false, apply: undefined, expireMs: 1 }, 'expireMs requires "durable: true"'],
  [{ durable: false, apply: undefined, onReminder: () => 0 }, 'onReminder requires "durable: true"'],
  [{ expireMs: 0 }, 'expireMs must be milliseconds, 1 or more; got 0'],
])('A kind with wrong options for waking is refused (%#)', async (options, text) => {
  await expect(new LivesScene('the nodes').node('a', { cart: cartOf(options) })).rejects.toThrow(text);
});
