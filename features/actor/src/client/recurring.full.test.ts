import { describe, expect, it } from 'vitest';
import type { CartContext } from '../../../../packages/coordinator/test/lives-scene.ts';
import { cartOf, LivesScene, places } from '../../../../packages/coordinator/test/lives-scene.ts';

type Due = { readonly name: string; readonly at: number; readonly attempt: number };

/** Carts that note their reminders, and then do what `then` says. */
async function reminded(scene: LivesScene, options: object, then?: (due: Due, ctx: CartContext) => unknown) {
  const fired: Due[] = [];
  const onReminder = (_: unknown, due: Due, ctx: CartContext): unknown => (fired.push(due), then?.(due, ctx));
  const jobs = { cart: cartOf({ onReminder, ...options }, { cancel: (ctx) => ctx.cancelReminder('tick') }) };
  const cluster = await scene.start(jobs);
  const times = (): number[] => fired.map(({ at }) => at - (fired[0]?.at ?? 0));
  return { jobs, cluster, fired, times, ada: cluster.actor('cart', 'ada') };
}

describe.each(places)('With logs on %s', (place) => {
  it('a recurring reminder keeps its times through sleep and errors, leaves out those that have passed, and can be cancelled', async () => {
    const scene = new LivesScene(place);
    const { cluster, ada, fired, times } = await reminded(scene, { idleMs: 100 }, async (_, ctx) => {
      if (fired.length !== 2) ctx.record('billed');
      await ctx.saved();
      if (fired.length < 3) throw new Error('The mail server is busy.');
    });
    await scene.outcome(ada.call('remind', ['tick', { every: 10_000, first: 1_000 }]));
    await scene.pass(25_000);
    await scene.outcome(cluster.close());
    await scene.pass(30_000);
    const next = await scene.connect();
    await scene.pass(10_000);
    await scene.outcome(next.actor('cart', 'ada').call('run', 'cancel'));
    await scene.pass(60_000);
    expect(times()).toEqual([0, 10_000, 10_000, 20_000, 30_000, 60_000]);
    expect(fired.map(({ attempt }) => attempt)).toEqual([1, 1, 2, 1, 1, 1]);
  });

  it.each([
    ['events', {}],
    ['its state', { apply: undefined }],
  ])('reminders of init count once in the life of an actor that stores %s', async (_, options) => {
    const scene = new LivesScene(place);
    const init = (_key: string, ctx: Pick<CartContext, 'remind'>): unknown[] => {
      ctx.remind('welcome', 1_000);
      ctx.remind('tick', { every: 5_000 });
      return [];
    };
    const { ada, fired } = await reminded(scene, { ...options, init, idleMs: 100 });
    const names = (): string[] => fired.splice(0).map(({ name }) => name);
    for (let n = 0; n < 6; n += 1) await scene.outcome(ada.call('items')).then(() => scene.pass(2_000));
    expect(names()).toEqual(['welcome', 'tick', 'tick']);
    await scene.outcome(ada.call('run', 'cancel')).then(() => scene.pass(1_000));
    await scene.outcome(ada.call('items')).then(() => scene.pass(20_000));
    await scene.outcome(ada.delete()).then(() => scene.pass(20_000));
    expect(names()).toEqual([]);
    await scene.outcome(ada.call('items')).then(() => scene.pass(6_000));
    expect(names()).toEqual(['welcome', 'tick']);
  });
});

describe('A recurring reminder', () => {
  it.each([false, true])('can cancel itself (after an event: %s)', async (records) => {
    const scene = new LivesScene('a shared store');
    const { ada, fired } = await reminded(
      scene,
      {},
      (_, ctx) => (records && ctx.record(1), ctx.cancelReminder('tick')),
    );
    await scene.outcome(ada.call('remind', ['tick', { every: 1_000 }]));
    await scene.pass(10_000);
    expect(fired).toHaveLength(1);
  });

  it('is refused with a wrong interval or option', async () => {
    const scene = new LivesScene('a shared store');
    const { ada } = await reminded(scene, {});
    for (const when of [{}, { every: 0 }, { every: '1s' }, { every: NaN }, { every: 1, first: 'now' }])
      expect(await scene.outcome(ada.call('remind', ['tick', when]))).toMatch(/The time of a reminder must be/);
    expect(await scene.outcome(ada.call('remind', ['tick', { every: 1, frist: 1 }]))).toMatch(/frist/);
  });
});
