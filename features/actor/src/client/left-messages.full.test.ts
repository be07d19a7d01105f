import { pause } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { CartContext } from '../../../../packages/coordinator/test/lives-scene.ts';
import { cartOf, LivesScene } from '../../../../packages/coordinator/test/lives-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';

type Step = (ctx: CartContext) => unknown;

const cart = (ctx: Pick<JobContext, 'cluster'>, key: string) => (ctx.cluster as unknown as Cluster).actor('cart', key);

/** `act` runs a function as a handler of the cart `ada`. */
async function carts() {
  const scene = new LivesScene('a shared store');
  const sleep = (ms: number): Promise<void> => pause(ms, { clock: scene.world.clock });
  const steps: Record<string, Step> = { busy: () => sleep(2_000) };
  const job = async (_: unknown, ctx: CartContext): Promise<unknown> => steps['act']?.(ctx);
  const cluster = await scene.start({ cart: cartOf({}, steps), job });
  const reader = await scene.connect();
  return {
    scene,
    steps,
    sleep,
    cluster,
    items: (key: string) => scene.outcome(reader.actor('cart', key).call('items')),
    occupy: (key: string) => void reader.actor('cart', key).call('run', 'busy'),
    act(step: Step, options: object = {}) {
      steps['act'] = step;
      return scene.outcome(cluster.actor('cart', 'ada').call('run', 'act', options));
    },
  };
}

describe('A handler whose caller has left', () => {
  it('learns of that from its signal, and goes on with its requests and its store for 30 s', async () => {
    const { scene, act, items, sleep, occupy } = await carts();
    occupy('bob');
    const transfer: Step = async (ctx) => {
      await cart(ctx, 'bob').call('add', 1);
      await sleep(27_000);
      const ref = await ctx.store.put(2);
      await cart(ctx, 'bob').call('add', await ref.get());
      ctx.record(ctx.signal.aborted);
    };
    expect(await act(transfer, { timeout: 200 })).toMatch(/^deadline/);
    await scene.pass(30_000);
    expect([await items('ada'), await items('bob')]).toEqual([[true], [1, 2]]);
  });

  it.each(['close', 'shutdown'] as const)('runs to its end before the %s of its service', async (verb) => {
    const { scene, cluster, act, items, sleep } = await carts();
    await act((ctx) => sleep(3_000).then(() => cart(ctx, 'bob').call('add', 1)), { timeout: 200 });
    await scene.outcome(cluster[verb]());
    expect(await items('bob')).toEqual([1]);
  });

  it('is not surely dead before its end', async () => {
    const { scene, cluster, steps, sleep } = await carts();
    const ended = vi.fn<() => void>();
    steps['slow'] = () => sleep(3_000).then(ended);
    const call = cluster.actor('cart', 'ada').call('run', 'slow', { timeout: 200 });
    const { ref } = (await scene.world.run(call.catch((error: unknown) => error))) as { ref: string };
    await scene.world.run(cluster.whenSurelyDead(ref));
    expect(ended).toHaveBeenCalledOnce();
  });
});

describe('A message that is not awaited', () => {
  const tell: Step = (ctx) => [1, 2, 3].forEach((item) => void cart(ctx, 'bob').call('add', item));

  it.each(['a handler', 'a handler that throws', 'a handler whose caller has left', 'a job'])(
    'is delivered in order after the end of %s',
    async (sender) => {
      const { scene, cluster, steps, act, items, sleep, occupy } = await carts();
      occupy('bob');
      steps['act'] = async (ctx) => {
        await sleep(300);
        tell(ctx);
        if (sender.endsWith('throws')) throw new Error('Sold out.');
      };
      if (sender === 'a job') await scene.outcome(cluster.call('job'));
      else await act(steps['act'], sender.endsWith('left') ? { timeout: 200 } : {});
      await scene.pass(3_000);
      expect(await items('bob')).toEqual([1, 2, 3]);
    },
  );

  it('is delivered before its service closes', async () => {
    const { scene, cluster, act, items, occupy } = await carts();
    occupy('bob');
    await act(tell);
    await scene.outcome(cluster.close());
    expect(await items('bob')).toEqual([1, 2, 3]);
  });

  it('ends with its sender if it has a signal', async () => {
    const { scene, act, items, occupy } = await carts();
    occupy('bob');
    await act((ctx) => void cart(ctx, 'bob').call('add', 1, { signal: ctx.signal }));
    await scene.pass(3_000);
    expect(await items('bob')).toEqual([]);
  });

  it('causes one warning if it fails', async () => {
    const { scene, act, steps, sleep } = await carts();
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    onTestFinished(() => warned.mockRestore());
    steps['refuse'] = () => sleep(100).then(() => Promise.reject(new Error('Sold out.')));
    for (let round = 0; round < 2; round += 1) await act((ctx) => void cart(ctx, 'bob').call('run', 'refuse'));
    await scene.pass(1_000);
    expect(warned.mock.calls.map(([text]) => text)).toEqual([expect.stringMatching(/"cart.run".*Sold out/s)]);
  });
});
