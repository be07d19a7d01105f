import { pause } from '@muster/base';
import { collect } from '@muster/rigs/collect';
import { explain } from '../node/agent/archive/log-archive.ts';
import { describe, expect, it, vi } from 'vitest';
import type { CartContext, Place } from '../../../../packages/coordinator/test/lives-scene.ts';
import { cartOf, LivesScene, places } from '../../../../packages/coordinator/test/lives-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';

type Steps = NonNullable<Parameters<typeof cartOf>[1]>;
const snapshots = {
  snapshot: (items: unknown[]) => items,
  restore: (_: string, items: unknown[]) => items,
  snapshotMs: 100,
};
const cart = (key: string) => ({ kind: 'cart', key });

/** `act` runs a function as a handler of the cart `ada`. */
async function senders(place: Place, options: object = {}) {
  const scene = new LivesScene(place);
  const steps: Steps = { gated: () => Promise.reject(new Error('not today')) };
  const jobs = { cart: cartOf({ sends: true, ...options }, steps) };
  let cluster = await scene.start(jobs);
  return {
    scene,
    steps,
    cluster: () => cluster,
    items: (key: string) => scene.outcome(cluster.actor('cart', key).call('items')),
    act(step: (ctx: CartContext) => unknown, call: object = {}) {
      steps['act'] = step;
      return scene.outcome(cluster.actor('cart', 'ada').call('run', 'act', call));
    },
    async restart(module: object = jobs, meanwhile?: () => void) {
      for (const node of scene.world.nodes.values()) await scene.outcome(node.crash());
      meanwhile?.();
      await scene.outcome(cluster.close());
      cluster = await scene.start(module);
    },
  };
}

describe.each(places)('With logs on %s, messages of ctx.send', (place) => {
  it.each([100, 'never'])('arrive once and in order, with idleMs %s', async (idleMs) => {
    const { scene, act, items } = await senders(place, { idleMs });
    await scene.connect();
    const all = Array.from({ length: 300 }, (_, n) => n);
    await act((ctx) => all.forEach((n) => ctx.send(cart('b/ob'), 'add', n)));
    for (const _ of [1, 2]) await act((ctx) => ctx.send(cart('ada'), 'add', 1n), { idempotencyKey: 'once' });
    await scene.pass(4_000);
    expect([await items('b/ob'), await items('ada')]).toEqual([all, [1n]]);
    expect(JSON.stringify(await scene.stored('/due/'))).not.toContain('ada');
  });

  it('wait for no poll, not even behind a receiver that hangs', async () => {
    const { scene, act, items, steps } = await senders(place);
    const { clock } = scene.world;
    const times: number[] = [];
    steps['hang'] = ({ signal }) => pause(600_000, { clock, signal });
    steps['hop'] = (ctx) =>
      times.push(clock.now()) <= 20 && ctx.send(cart(times.length % 2 ? 'bob' : 'ada'), 'run', 'hop');
    await items('bob');
    await scene.pass(1_000);
    await act((ctx) => (ctx.send(cart('dead'), 'run', 'hang'), ctx.send(cart('ada'), 'run', 'hop')));
    await scene.pass(3_000);
    expect(times).toHaveLength(21);
    expect(Math.max(...times.slice(1).map((at, n) => at - (times[n] as number)))).toBeLessThan(100);
  });

  it('reach many receivers without a replay for each while their sender sleeps', async () => {
    const { scene, act, items } = await senders(place, { idleMs: 1 });
    await act((ctx) => Array.from({ length: 20 }, (_, n) => ctx.send(cart(`${n}`), 'add', n)));
    await scene.pass(3_000);
    expect(await items('19')).toEqual([19]);
    const entries = (await scene.stored())['cart/ada']?.filter((text) => text.includes('"node"'));
    expect(entries?.length).toBeOneOf([2, 3, 4]);
  });

  it('pass receivers that fail or hang', async () => {
    const { scene, act, items, steps } = await senders(place);
    steps['hang'] = ({ signal }) => pause(600_000, { clock: scene.world.clock, signal });
    await act((ctx) => {
      for (let n = 0; n < 20; n += 1) ctx.send(cart(`dead ${n}`), 'run', n % 2 ? 'hang' : 'gated');
      ctx.send(cart('bob'), 'add', 1);
    });
    await scene.pass(3_000);
    expect(await items('bob')).toEqual([1]);
  });

  it('wait through snapshots, the time of expiry, a drain and crashes', async () => {
    const { scene, act, items, steps, restart } = await senders(place, { ...snapshots, expireMs: 10_000 });
    await act((ctx) => (ctx.record('sent'), ctx.send(cart('bob'), 'run', 'gated'), ctx.send(cart('bob'), 'add', 2)));
    await scene.pass(12_000);
    expect(await items('bob')).toEqual([]);
    const home = [...scene.world.nodes.values()].find(({ agent }) =>
      agent.jobs.actors.all.some(({ key }) => key === 'ada'),
    );
    expect(home).toBeDefined();
    await scene.outcome(Promise.resolve(home?.agent.drain(10_000)));
    const arrived = new Promise((resolve) => (steps['gated'] = (ctx) => resolve(ctx.record(1))));
    await restart();
    await scene.outcome(arrived);
    await scene.pass(100);
    expect(await items('bob')).toEqual([1, 2]);
  });

  it.each(['itself', 'a caller'])('outlive a sender that is deleted by %s, and then leave nothing', async (by) => {
    const { scene, act, items, steps, cluster } = await senders(place, { idleMs: 100 });
    await act((ctx) => (ctx.record('secret'), ctx.send(cart('bob'), 'run', 'gated'), by === 'itself' && ctx.delete()));
    await scene.pass(1_000);
    if (by !== 'itself') await scene.outcome(cluster().actor('cart', 'ada').delete());
    expect(JSON.stringify(await scene.stored())).not.toContain('secret');
    expect(await items('ada')).toEqual([]);
    steps['gated'] = (ctx) => ctx.record(1);
    await scene.pass(10_000);
    expect(await scene.outcome(collect(cluster().actorKeys('cart')))).toEqual(['bob']);
    await act((ctx) => ctx.send(cart('bob'), 'add', 2));
    await scene.pass(1_000);
    expect(await items('bob')).toEqual([1, 2]);
  });
});

describe('A message of ctx.send', () => {
  it('counts once although its receipt is lost, and its sender is away for longer than keys are kept', async () => {
    const { scene, act, items, steps, restart } = await senders('a shared store', snapshots);
    steps['gated'] = (ctx) => (ctx.record(1), scene.shared.hang('cart/ada'));
    await act((ctx) => ctx.send(cart('bob'), 'run', 'gated'));
    await scene.pass(1_000);
    steps['gated'] = (ctx) => ctx.record('again');
    using _ = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 3 * 86_400_000);
    await restart(undefined, () => scene.shared.resume('lost'));
    await act((ctx) => ctx.send(cart('bob'), 'add', 2));
    await scene.pass(10_000);
    expect(await items('bob')).toEqual([1, 2]);
  });

  it('counts once at a receiver that deletes itself while the sender starts', async () => {
    const wait = (ms: number): Promise<unknown> => pause(ms, { clock: scene.world.clock });
    const init = (): Promise<unknown> => wait(500).then(() => []);
    const { scene, act, steps, cluster } = await senders('a shared store', { idleMs: 1, init });
    steps['close'] = vi.fn<Steps[string]>(async (ctx) => {
      void cluster().actor('cart', 'ada').call('items');
      await wait(100);
      ctx.delete();
    });
    await act((ctx) => ctx.send(cart('bob'), 'run', 'close'));
    await scene.pass(10_000);
    expect(steps['close']).toHaveBeenCalledOnce();
  });

  it('is not saved, nor are its events, before the index names its sender', async () => {
    const { scene, act, items, restart } = await senders('a shared store', { onReminder: () => undefined });
    await act((ctx) => ctx.record('before'));
    scene.shared.hang('/due/');
    await act((ctx) => (ctx.record(-1), ctx.remind('a', 1e6), ctx.send(cart('bob'), 'add', 1)), { timeout: 500 });
    await restart(undefined, () => scene.shared.resume('lost'));
    await scene.pass(10_000);
    expect([await items('bob'), await items('ada')]).toEqual([[], ['before']]);
  });

  it('takes its events with it if it is invalid', async () => {
    const { act, items } = await senders('a shared store');
    expect(await act((ctx) => (ctx.record(-1), ctx.send(cart(''), 'add', 1)))).toContain('The key in ctx.send');
    expect(await items('ada')).toEqual([]);
  });

  it.each([
    ['record pause send', /Neither is saved/, [], []],
    ['send pause record', /Neither is saved/, [], []],
    ['record save send', /Both are saved.*record an event beside each/, [-1], [1]],
    ['record save send record pause record', /^done/, [-1, -1, -1], [1]],
  ])('is not parted from its events by: %s', async (words, outcome, ada, bob) => {
    const { scene, act, items } = await senders('a shared store');
    const transfer = async (ctx: CartContext): Promise<string> => {
      for (const word of words.split(' '))
        if (word === 'record') ctx.record(-1);
        else if (word === 'send') ctx.send(cart('bob'), 'add', 1);
        else await (word === 'save' ? ctx.saved() : Promise.resolve());
      return 'done';
    };
    expect(await act(transfer)).toMatch(outcome);
    await scene.pass(2_000);
    expect([await items('ada'), await items('bob')]).toEqual([ada, bob]);
  });

  it('arrives although the caller of its sender has left', async () => {
    const { scene, act, items } = await senders('a shared store');
    const later = (): Promise<unknown> => pause(200, { clock: scene.world.clock });
    await act((ctx) => later().then(() => (ctx.record(-1), ctx.send(cart('bob'), 'add', 1))), { timeout: 100 });
    await scene.pass(1_000);
    expect([await items('ada'), await items('bob')]).toEqual([[-1], [1]]);
  });

  it('is shown with its error while it cannot be delivered', async () => {
    const scene = new LivesScene('a shared store');
    const module = { cart: cartOf({ sends: true }, { act: (ctx) => ctx.send(cart('bob'), 'typo', 1) }) };
    const note = vi.fn<() => void>();
    await scene.world.node('a', {}, { module, logs: scene.shared.store, note });
    await scene.outcome((await scene.connect()).actor('cart', 'ada').call('run', 'act'));
    await scene.pass(5_000);
    expect(note).toHaveBeenCalledWith('message-waits', expect.objectContaining({ actor: 'cart/ada', to: 'cart/bob' }));
    const entries = await collect(scene.shared.store.open('cart/ada').read());
    expect([...explain(entries.map(({ value }) => value))].slice(-2)).toMatchObject([
      { is: 'waiting message', value: { to: 'cart/bob', handler: 'typo', args: 1 } },
      { is: 'failed delivery', value: { why: expect.stringContaining('typo') as string } },
    ]);
  });
});

describe('After its caller has left, a handler with finishMs', () => {
  const bob = (ctx: CartContext) => (ctx.cluster as unknown as Cluster).actor('cart', 'bob');

  it.each([0, 500])('finishes the calls that it begins after %i ms', async (ms) => {
    const { scene, act, items, steps } = await senders('a shared store', { finishMs: 10_000, sends: false });
    const { clock } = scene.world;
    steps['slow'] = (ctx) => pause(1_000, { clock, signal: ctx.signal }).then(() => ctx.record(1));
    const transfer = async (ctx: CartContext): Promise<void> => {
      await pause(ms, { clock });
      await bob(ctx).call('run', 'slow');
      ctx.record(await bob(ctx).call('add', 2));
    };
    expect(await act(transfer, { timeout: 200 })).toMatch(/^deadline/);
    expect(await items('ada')).toEqual([[1, 2]]);
  });

  it.each(['its time is over', 'the service closes'])('loses its calls when %s, and does not crash', async (when) => {
    const { scene, act, steps, cluster } = await senders('a shared store', { finishMs: 10_000, sends: false });
    const ends: string[] = [];
    steps['hang'] = ({ signal }) =>
      pause(600_000, { clock: scene.world.clock, signal }).finally(() => ends.push('bob'));
    await act(
      (ctx) =>
        bob(ctx)
          .call('run', 'hang')
          .catch(() => ends.push('ada')),
      { timeout: 200 },
    );
    await scene.pass(1_000);
    expect(ends).toEqual([]);
    if (when === 'the service closes') await scene.outcome(cluster().close());
    await scene.pass(when === 'the service closes' ? 100 : 9_200);
    expect(ends.toSorted()).toEqual(['ada', 'bob']);
  });
});
