import { collect } from '@muster/rigs/collect';
import { explain } from '../node/agent/archive/log-archive.ts';
import type { HandlerContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import { LivesScene } from '../../../../packages/coordinator/test/lives-scene.ts';

type Context = HandlerContext<unknown>;
type Step = (add: (item: unknown) => void, ctx: Context) => unknown;

const bob = { kind: 'cart', key: 'bob' };
const forever = new Promise<never>(() => undefined);

function busy(): never {
  throw new Error('The mail server is busy.');
}

/** Carts on one node. The reminder `mail` and the handler `mail` run the next of these steps, and the last one from then on. */
async function started(hasEvents: boolean, steps: Step[], options: object = {}) {
  const scene = new LivesScene('a shared store');
  const notes: string[] = [];
  const runs: string[] = [];
  const adding = (items: unknown[], ctx: Context) => (item: unknown) =>
    hasEvents ? ctx.record(item) : items.push(item);
  const mail = async (items: unknown[], name: string, ctx: Context): Promise<unknown> =>
    steps[Math.min(runs.push(name), steps.length) - 1]?.(adding(items, ctx), ctx);
  const cart = actor({
    durable: true,
    sends: true,
    init: (): unknown[] => [],
    ...(hasEvents && { apply: (items: unknown[], item: unknown) => void items.push(item) }),
    handlers: {
      mail,
      add: async (items: unknown[], item: unknown, ctx: Context) => void adding(items, ctx)(item),
      items: async (items: unknown[]) => items,
      remind: async (_: unknown[], when: never, ctx: Context) => ctx.remind('mail', when),
      async post(_: unknown[], _args: unknown, ctx: Context) {
        ctx.send(bob, 'mail', 'mail');
        ctx.send(bob, 'add', 'later');
      },
    },
    onReminder: (items, { name }, ctx) => mail(items, name, ctx),
    ...options,
  });
  const note = (event: string, facts: object): void => void notes.push(`${event} ${JSON.stringify(facts)}`);
  const start = () => scene.world.node('a', {}, { module: { cart }, note, logs: scene.shared.store });
  let node = await start();
  let cluster = await scene.connect();
  const call = (key: string, handler: string, args?: unknown) =>
    scene.outcome(cluster.actor('cart', key).call(handler, args));
  return {
    scene,
    runs,
    call,
    noted: (event: string) => notes.filter((line) => line.startsWith(event)),
    resolve: (what: string) => call('ada', '$wake', { failed: { do: what } }),
    async failed() {
      const entries = await collect(scene.shared.store.open('cart/ada').read());
      return [...explain(entries.map(({ value }) => value))].flatMap(({ is, value }) =>
        is === 'failed' ? [value] : [],
      );
    },
    async restart() {
      await scene.outcome(node.crash());
      node = await start();
      cluster = await scene.connect();
    },
  };
}

const succeeds: Step = (add) => add('sent');

const fails: Step = async (add) => {
  add('sending');
  await Promise.resolve();
  busy();
};

const savesAndFails: Step = async (add, ctx) => {
  add('sending');
  await ctx.saved();
  busy();
};

const savesAndHangs: Step = async (add, ctx) => {
  add('sending');
  await ctx.saved();
  await forever;
};

describe.each([
  ['its state', false],
  ['events', true],
])('In an actor that stores %s', (_, hasEvents) => {
  it('a reminder that fails is undone with what it has sent and set, and runs again without a crash', async () => {
    const failsAfterMore: Step = (add, ctx) => {
      add('sending');
      ctx.send(bob, 'add', 1);
      ctx.remind('other', 1);
      busy();
    };
    const { scene, call, runs, noted, restart } = await started(hasEvents, [fails, failsAfterMore, succeeds]);
    await call('ada', 'remind', 100);
    await scene.pass(10_000);
    expect([await call('ada', 'items'), await call('bob', 'items')]).toEqual([['sent'], []]);
    expect([runs, noted('actor-crashed'), noted('message-failed')]).toEqual([['mail', 'mail', 'mail'], [], []]);
    await restart();
    expect(await call('ada', 'items')).toEqual(['sent']);
  });

  it.each<[string, (ctx: Context) => void, unknown[]]>([
    ['cancels itself', (ctx) => ctx.cancelReminder('mail'), ['old']],
    ['deletes its actor', (ctx) => ctx.delete(), []],
  ])('a recurring reminder that %s and then fails runs again, until it succeeds', async (_what, end, left) => {
    const ends: Step = (_add, ctx) => end(ctx);
    const endsAndFails: Step = async (_add, ctx) => {
      end(ctx);
      await ctx.saved();
      busy();
    };
    const { scene, call, runs } = await started(hasEvents, [endsAndFails, ends]);
    await call('ada', 'add', 'old');
    await call('ada', 'remind', { every: 3_000 });
    await scene.pass(15_000);
    expect([runs, await call('ada', 'items')]).toEqual([['mail', 'mail'], left]);
  });

  it('a reminder that deletes its actor and fails after it has saved is kept as failed', async () => {
    const deletes: Step = (add, ctx) => {
      ctx.delete();
      return savesAndFails(add, ctx);
    };
    const { scene, call, failed } = await started(hasEvents, [deletes]);
    await call('ada', 'remind', 100);
    await scene.pass(3_000);
    expect([(await failed()).length > 0, await call('ada', 'items')]).toEqual([true, ['sending']]);
  });

  it('a sent message that fails is undone, and runs again before later ones', async () => {
    const { scene, call, restart } = await started(hasEvents, [fails, fails, succeeds]);
    await call('ada', 'post');
    await scene.pass(10_000);
    expect(await call('bob', 'items')).toEqual(['sent', 'later']);
    await restart();
    expect(await call('bob', 'items')).toEqual(['sent', 'later']);
  });

  it('a reminder that fails after it has saved is kept through snapshots and its expiry, until it is repeated', async () => {
    const snapshots = hasEvents && {
      snapshot: (items: unknown) => items,
      restore: (_: string, items: unknown) => items,
    };
    const options = { ...snapshots, snapshotMs: 500, expireMs: 3_000 };
    const { scene, call, failed, noted, resolve, restart } = await started(
      hasEvents,
      [savesAndFails, succeeds],
      options,
    );
    await call('ada', 'remind', 100);
    await scene.pass(5_000);
    await restart();
    await scene.pass(5_000);
    expect(await failed()).toMatchObject([{ reminder: 'mail', why: 'The mail server is busy.' }]);
    expect(noted('message-failed')).toEqual([expect.stringMatching(/cart\/ada.*mail.*busy/)]);
    expect(await resolve('repeat')).toMatchObject({ resolved: 1 });
    await scene.pass(1_000);
    expect([await call('ada', 'items'), await failed()]).toEqual([['sending', 'sent'], []]);
  });

  it('a sent message that fails after it has saved is kept by its sender, and later ones pass it', async () => {
    const { scene, call, failed, noted, resolve } = await started(hasEvents, [savesAndFails, succeeds]);
    await call('ada', 'post');
    await scene.pass(5_000);
    expect(await call('bob', 'items')).toEqual(['sending', 'later']);
    expect(await failed()).toMatchObject([{ to: 'cart/bob', handler: 'mail', message: 'mail' }]);
    expect(noted('message-failed')).toEqual([expect.stringMatching(/cart\/ada.*cart\/bob.*busy/)]);
    await resolve('repeat');
    await scene.pass(1_000);
    expect([await call('bob', 'items'), await failed()]).toEqual([['sending', 'later', 'sent'], []]);
  });

  it.each(['remind', 'post'])('a crash after a save keeps the message of %s as failed', async (handler) => {
    const { scene, call, failed, runs, restart } = await started(hasEvents, [savesAndHangs]);
    await call('ada', handler, 100);
    await scene.pass(1_000);
    expect([runs, await failed()]).toEqual([['mail'], []]);
    await restart();
    await scene.pass(20_000);
    expect([runs, await failed()]).toMatchObject([['mail'], [{ why: expect.stringContaining('has not returned') }]]);
  });

  it.each(['remind', 'post'])('nothing is kept of %s if its handler saves and then returns', async (handler) => {
    const saves: Step = (add, ctx) => (add('sent'), ctx.saved());
    const { scene, call, failed, runs, restart } = await started(hasEvents, [saves]);
    await call('ada', handler, 100);
    await scene.pass(1_000);
    await restart();
    await call('ada', 'items');
    await scene.pass(10_000);
    expect([runs, await failed()]).toEqual([['mail'], []]);
  });
});

it('A recurring reminder keeps its times beside a failed run, also when that is repeated', async () => {
  const { scene, call, runs, resolve } = await started(false, [savesAndFails, succeeds]);
  await call('ada', 'remind', { every: 10_000 });
  await scene.pass(25_000);
  expect(runs).toEqual(['mail', 'mail']);
  await resolve('repeat');
  await scene.pass(10_000);
  expect(runs).toEqual(['mail', 'mail', 'mail', 'mail']);
});

it('A failed message outlives the deletion of its sender, whose log goes when it is discarded', async () => {
  const { scene, call, failed, resolve, runs } = await started(false, [savesAndFails]);
  await call('ada', 'post');
  await scene.pass(2_000);
  await call('ada', '$delete');
  await scene.pass(2_000);
  expect(await failed()).toHaveLength(1);
  await resolve('discard');
  await scene.pass(2_000);
  expect([await scene.shared.store.list?.('cart/'), runs]).toEqual([['cart/bob'], ['mail']]);
});

it('A reminder that fails in a large state is undone by a restart, and runs again', async () => {
  const { scene, call, failed, runs } = await started(true, [
    fails,
    fails,
    fails,
    fails,
    fails,
    fails,
    (add) => add('sent'),
  ]);
  await call('ada', 'add', Array.from({ length: 20_000 }, Number));
  await call('ada', 'remind', 100);
  await scene.pass(300_000);
  const items = (await call('ada', 'items')) as unknown[];
  expect([runs.length, await failed(), items.slice(1)]).toEqual([7, [], ['sent']]);
});
