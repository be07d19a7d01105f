import { count, max, own, sum, top } from '@muster/rexi/reduction';
import { rounds } from '@muster/rexi/testing';
import type { JobContext } from '@muster/worker/jobs';
import { partials } from '@muster/worker/jobs';
import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import type { GroupStreamOptions } from '../contract/options.ts';
import type { Group } from '../contract/results.ts';
import type { RequestPlan } from '../explain/request-plan.ts';

const ids = ['w1', 'w2', 'w3'];
const shards = ids.map((node, id) => ({ id, nodes: [node, ids[(id + 1) % 3] as string] }));
/** Long names, so that few groups need several reducers. */
const nameOf = (n: number, width: number): string => `${n}`.padStart(5, '0').padEnd(width);
const many = 2_000;

async function cluster3() {
  const runs: unknown[] = [];
  const data = { offset: 0, width: 300 };
  const numbers = (length: number): number[] => Array.from({ length }, (_, n) => n);
  const module: object = {
    async *sales({ customers }: { customers: number }, ctx: JobContext) {
      const shard = ctx.shard?.id as number;
      runs.push(shard);
      yield* partials(
        ctx,
        numbers(customers).filter((n) => n % 3 !== shard),
        {
          by: (n) => [n % 7, nameOf(n + data.offset, data.width)],
          of: { rows: count(), total: sum((n: number) => `${n % 50}.${shard}0`), last: max((n: number) => BigInt(n)) },
        },
      );
    },
    async *keys({ keys }: { keys: never[] }, ctx: JobContext) {
      const best = top(1, () => ctx.shard?.id);
      for await (const part of partials(ctx, keys, { by: (key) => key, of: { rows: count(), best } }))
        if (part.key[0] !== 'left out') yield part;
    },
    /** The first shard has numbers where the others have bigints. */
    async *mixed({ customers }: { customers: number }, ctx: JobContext) {
      const form = ctx.shard?.id === 0 ? Number : BigInt;
      yield* partials(ctx, numbers(customers - 10 * (ctx.shard?.id as number)), {
        by: (n) => [form(n - 50), nameOf(n, data.width)],
        of: { rows: count() },
        dialect: { keys: ['codepoint', 'codepoint'], nulls: { asc: 'last', desc: 'last' }, forms: { id: form.name } },
      });
    },
    async *custom(_: unknown, ctx: JobContext) {
      yield* partials(ctx, [1], { of: { mine: own(() => 0, Math.max) } });
    },
    async wait(_: unknown, { signal }: JobContext) {
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    },
    async *late(_: unknown, ctx: JobContext) {
      if (ctx.shard?.id === 1) await new Promise<void>((resolve) => world.clock.after(4_000, resolve));
      yield* partials(ctx, [1], { of: { rows: count() } });
    },
    async *plain() {
      yield 1;
    },
    async *nested(args: unknown, ctx: JobContext) {
      yield* (ctx.cluster as unknown as Cluster).groups('sales', args, { orderBy: [] });
    },
  };
  const { world, cluster } = await up(ids, { module, shards, world: { constants: { windowBytes: 65_536 } } });
  // An executor loads its part of `groups` at the first request, which takes real time.
  await world.run(cluster.groups('keys', { keys: [] }).toArray(), Infinity);
  const objects = (names = ids): number =>
    names.reduce((all, id) => all + (world.nodes.get(id)?.objects.table.stats().objects ?? 0), 0);
  const ask = (options: GroupStreamOptions, customers = many) => cluster.groups('sales', { customers }, options);
  const reduce = (options: GroupStreamOptions, customers = many) =>
    world.run(cluster.reduce('sales', { customers }, options));
  return { world, cluster, runs, data, objects, ask, reduce };
}

const textsOf = (groups: readonly Group[]): string[] =>
  groups.map(({ key, value }) => [...key, ...Object.values(value)].join().replace(/ +/, ''));

describe('groups', () => {
  it.each<GroupStreamOptions>([
    { orderBy: [] },
    { orderBy: [{ field: 'total', direction: 'desc' }], where: [['last', '>=', 100n]] },
    { orderBy: ['total', { field: 0, direction: 'desc' }], limit: 300 },
    { limit: 5 },
    { limit: 0 },
    { groupLevel: 1, orderBy: ['last'] },
    { groupLevel: 0 },
    { where: [['rows', '>', 2]] },
  ])('returns what reduce returns, and leaves no object, with %o', async (options) => {
    const { world, ask, reduce, objects, data } = await cluster3();
    const customers = rounds(400);
    data.width *= many / customers; // The bytes decide the number of reducers.
    const groups = await world.run(ask(options, customers).toArray());
    expect(textsOf(groups)).toEqual(textsOf(await reduce(options, customers)));
    data.width = 0; // Now they fit into the service.
    expect(textsOf(await world.run(ask(options, customers).toArray()))).toEqual(textsOf(groups));
    await world.clock.pass(10);
    expect(objects()).toBe(0);
  });

  it('asks the nodes to combine only what does not fit into the service, and explains all steps in one plan', async () => {
    const { world, ask } = await cluster3();
    const plans: RequestPlan[] = [];
    for (const customers of [200, many])
      await world.run(ask({ explain: (plan) => void plans.push(plan) }, customers).toArray());
    expect(
      plans.map(({ outcome, rows, parts, combining }) => [outcome, rows, parts.length, combining?.parts.length]),
    ).toEqual([
      ['done', 200, 3, 0],
      ['done', many, 3, 3],
    ]);
    expect(String(plans[1])).toMatch(/for combining and reading\n[^]*\n {2}combining {2}w/);
  });

  it.each(['groups', 'scatter'] as const)('shows in the plan of %s which shard was slow', async (verb) => {
    const { world, cluster } = await cluster3();
    const rows = cluster[verb]('late', undefined, { explain: true });
    await world.run<unknown>(rows.toArray());
    const copies = rows.plan?.parts.map(({ copies: [copy] }) => copy) ?? [];
    for (const time of ['firstRow', 'awaited'] as const)
      expect(copies.map((copy) => Number(copy?.[time]) >= 4_000)).toEqual([false, true, false]);
  });

  it('tells keys of all types apart, and sees what a job does with its partial groups', async () => {
    const { world, cluster } = await cluster3();
    const parts = [1, 1n, '1', '[1]', '["1"]', 0, -0, 0.5, 2n ** 70n, null, new Date(1), Buffer.of(1), { a: 1 }, [1]];
    const keys = [...parts.map((part) => [part]), [], [1, 1], ['left out']];
    const groups = await world.run(cluster.groups('keys', { keys }, { orderBy: [] }).toArray());
    expect(groups).toHaveLength(keys.length - 2);
    expect(groups).toEqual(await world.run(cluster.reduce('keys', { keys })));
  });

  it.each([
    [200, { orderBy: [] }],
    [many, { orderBy: [] }],
    [many, {}],
  ])('joins %i keys that a database gives as numbers and as bigints, with %o', async (customers, options) => {
    const { world, cluster } = await cluster3();
    const groups = await world.run(cluster.groups('mixed', { customers }, options).toArray());
    if (!('orderBy' in options)) groups.sort((a, b) => Number(a.key[0]) - Number(b.key[0]));
    const shardsWith = (n: number): number => Math.min(3, Math.ceil((customers - n) / 10));
    expect(groups.map(({ key, value }) => [key[0], value['rows']])).toEqual(
      Array.from({ length: customers }, (_, n) => [n - 50, shardsWith(n)]),
    );
  });

  it('has no groups if no shard has a row', async () => {
    const { world, ask } = await cluster3();
    expect(await world.run(ask({}, 0).toArray())).toEqual([]);
  });

  it('can be asked for by a job', async () => {
    const { world, cluster, reduce } = await cluster3();
    expect(await world.run(cluster.stream('nested', { customers: 9 }).toArray())).toEqual(await reduce({}, 9));
  });

  it.each([
    ['custom', {}, /cannot combine "mine"/],
    ['plain', {}, /needs the rows of partials/],
    ['sales', { orderBy: ['typo'] }, /no measure "typo"/],
  ])('says why it cannot answer %s with %o', async (job, options, message) => {
    const { world, cluster, objects } = await cluster3();
    const error = await world.run(cluster.groups(job, { customers: 9 }, options).toArray()).catch((e: unknown) => e);
    expect(error).toMatchObject({ code: 'bad_options', message: expect.stringMatching(message) });
    await world.clock.pass(10);
    expect(objects()).toBe(0);
  });

  it('leaves no object at whatever moment it is cancelled', async () => {
    const { world, cluster } = await up(ids, {
      shards,
      world: { latency: 1 },
      module: {
        async *one(_: unknown, ctx: JobContext) {
          yield* partials(ctx, [1], { of: { rows: count() } });
        },
      },
    });
    await world.run(cluster.groups('one').toArray(), Infinity);
    for (let ms = 0; ms < 30; ms += 1) {
      const cancelling = new AbortController();
      cluster.groups('one', undefined, { signal: cancelling.signal });
      await world.clock.pass(ms);
      cancelling.abort();
      await world.clock.pass(50);
      expect(world.everyNode.map(({ objects }) => objects.table.stats().objects)).toEqual([0, 0, 0]);
    }
  });

  it('ends with its timeout although nobody reads', async () => {
    const { world, ask, objects } = await cluster3();
    const groups = ask({ timeout: 1_000 }, 9);
    await world.clock.pass(900);
    expect(objects()).toBe(3);
    await world.clock.pass(200);
    expect(objects()).toBe(0);
    expect(await world.failure(groups.toArray())).toBe('deadline');
  });

  it('leaves no object when its service is killed', async () => {
    const { world, ask, objects } = await cluster3();
    await world.run(ask({}).next());
    expect(objects()).toBeGreaterThan(0);
    world.killCoordinator();
    await world.clock.pass(1_000);
    expect(objects()).toBe(0);
  });
});

describe('groups, when a node is lost', () => {
  /** With a small window, reducers are far from their end after the first page. */
  async function begun(options: GroupStreamOptions) {
    const all = await cluster3();
    const groups = all.ask(options, many);
    const first = (await all.world.run(groups.next())).value as Group;
    all.runs.length = 0;
    return { ...all, rest: async () => textsOf([first, ...(await groups.toArray())]) };
  }

  it.each<GroupStreamOptions>([{}, { orderBy: ['total'] }])(
    'runs only its shards again, and returns each group once, with %o',
    async (options) => {
      const { world, reduce, rest, runs, objects } = await begun(options);
      await world.nodes.get('w1')?.crash();
      const groups = await world.run(rest());
      expect(runs).toHaveLength(1);
      await world.clock.pass(10);
      expect(objects(['w2', 'w3'])).toBe(0);
      const expected = textsOf(await reduce(options));
      expect(options.orderBy ? groups : groups.toSorted()).toEqual(options.orderBy ? expected : expected.toSorted());
    },
  );

  it('fails if the shard now has other groups, which would come twice or never', async () => {
    const { world, rest, data } = await begun({ orderBy: [1] });
    data.offset = 1;
    await world.nodes.get('w1')?.crash();
    await expect(world.run(rest())).rejects.toThrow(/gave other groups/);
  });

  it('runs a shard again if the only node with groups drains, and so cannot combine them', async () => {
    const { world, cluster, ask, objects, reduce } = await cluster3();
    const options = { over: [0], orderBy: [] };
    const expected = await reduce(options, 2 * many);
    const groups = ask(options, 2 * many);
    await world.clock.pass(100);
    const node = ids.find((id) => objects([id]) > 0) as string;
    cluster.call('wait', undefined, { node }).catch(() => undefined);
    await world.clock.pass(100);
    void world.nodes.get(node)?.agent.drain(30_000);
    await world.clock.pass(100);
    expect(await world.run(groups.toArray())).toEqual(expected);
  });

  it('runs a shard again if the service cannot fetch its few groups', async () => {
    const { world, ask, objects, reduce } = await cluster3();
    const expected = await reduce({}, 200);
    const groups = ask({ orderBy: [] }, 200);
    await world.clock.pass(100);
    await world.nodes.get(ids.find((id) => objects([id]) > 0) as string)?.crash();
    expect(await world.run(groups.toArray())).toEqual(expected);
  });

  it('fails if a shard has no other replica', async () => {
    const { world, rest } = await begun({});
    await Promise.all(['w1', 'w2'].map(async (id) => world.nodes.get(id)?.crash()));
    expect(await world.failure(rest())).toBe('incomplete');
  });
});
