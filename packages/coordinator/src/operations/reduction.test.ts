import { Groups, ValueCodec } from '@muster/rexi';
import type { Grouping, GroupPart } from '@muster/rexi/reduction';
import { count, distinct, GroupTable, max, min, own, resultOf, stats, sum, top } from '@muster/rexi/reduction';
import fc from 'fast-check';
import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it } from 'vitest';
import { jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import { GroupBuffer } from './reduction.ts';

interface City {
  readonly id: number;
  readonly land: string;
  readonly region: string | null;
  readonly people: number;
}

const all = {
  by: ({ land, region }: City) => [land, region] as const,
  of: {
    cities: count(),
    people: sum(({ people }: City) => people),
    least: min(({ people }: City) => people),
    last: max(({ id }: City) => id),
    spread: stats(({ people }: City) => people),
    sizes: distinct(({ people }: City) => people),
    largest: top(2, ({ people, id }: City) => [people, id]),
    ids: own(
      () => [] as number[],
      (ids, { id }: City) => [...ids, id],
    ),
  },
};

const combine = { ids: (a: unknown, b: unknown) => [...(a as number[]), ...(b as number[])].sort((x, y) => x - y) };
const codec = new ValueCodec();

/** The partial groups that a node sends for its rows. */
function partsOf<Row>(rows: readonly Row[], grouping: Grouping<Row, never, unknown>, level?: number): unknown[] {
  const table = new GroupTable(grouping, level);
  for (const row of rows) table.add(row);
  return table.take().map((part) => codec.unpack(codec.pack(part)));
}

/** A simple model with all rows in one place. */
function folded(cities: readonly City[], level: number): unknown[] {
  const keys = [...new Set(cities.map(({ land, region }) => JSON.stringify([land, region].slice(0, level))))];
  const groups = keys.map((text) => {
    const key = JSON.parse(text) as unknown[];
    const group = cities.filter(({ land, region }) => JSON.stringify([land, region].slice(0, level)) === text);
    const people = group.map((city) => city.people);
    const total = people.reduce((a, b) => a + b, 0);
    const ids = group.map(({ id }) => id).sort((a, b) => a - b);
    const value = {
      cities: group.length,
      people: total,
      least: Math.min(...people),
      last: ids.at(-1),
      spread: {
        count: group.length,
        sum: total,
        ...(people.length > 1 && { variance: expect.any(Number) as number }),
        sumOfSquares: people.reduce((a, b) => a + b * b, 0),
        min: Math.min(...people),
        max: Math.max(...people),
      },
      sizes: resultOf({ is: 'distinct', state: group.reduce(all.of.sizes.add, undefined) }),
      largest: group.toSorted((a, b) => b.people - a.people || b.id - a.id).slice(0, 2),
      ids,
    };
    return { key, value };
  });
  const rank = (key: unknown[]): string => key.map((part) => (part === null ? '0' : `1${String(part)}`)).join('/');
  return groups.sort((a, b) => (rank(a.key) < rank(b.key) ? -1 : 1));
}

describe('A reduction', () => {
  it('equals a fold over all rows, for any distribution, order and group level', () => {
    const city = fc.record({
      land: fc.constantFrom('CH', 'JP', 'PE'),
      region: fc.constantFrom('n', 's', null),
      people: fc.integer({ min: -50, max: 50 }),
      part: fc.nat({ max: 4 }),
      turn: fc.nat(),
    });
    fc.assert(
      fc.property(fc.array(city, { maxLength: 60 }), fc.constantFrom(0, 1, 2), (drawn, level) => {
        const cities = drawn.map(({ land, region, people }, id) => ({ id, land, region, people }));
        const nodes = [0, 1, 2, 3, 4].map((part) => cities.filter(({ id }) => drawn[id]?.part === part));
        const parts = nodes.flatMap((rows) => partsOf(rows, all as never, level));
        const groups = new Groups('cities', { combine });
        for (const part of parts.sort((a, b) => turnOf(a) - turnOf(b))) groups.add(part);
        expect(groups.value).toEqual(folded(cities, level));

        function turnOf(part: unknown): number {
          const [first = 0] = ((part as GroupPart).of['ids']?.state ?? []) as number[];
          return drawn[first]?.turn ?? 0;
        }
      }),
    );
  });

  const parts = partsOf([{ id: 1, land: 'CH', region: null, people: 7 }], all as never);

  it.each([
    ['rows that are not from partials()', {}, [{ n: 1 }], 'bad_options', /needs the rows of partials\(\)/],
    ['a custom measure without combiner', {}, parts, 'bad_options', /combine\.ids is missing/],
    [
      'a combiner for a built-in measure',
      { combine: { ...combine, people: combine.ids } },
      parts,
      'bad_options',
      /people is not needed/,
    ],
    ['more groups than maxGroups', { combine, maxGroups: 1 }, [...parts, ...other()], 'limit', /more than 1 groups/],
    [
      'two measures with the same name',
      { combine },
      [...parts, ...other('CH')],
      'bad_options',
      /as nothing at another/,
    ],
    [
      'a measure that only a later answer has',
      { combine },
      [...other('CH'), ...parts],
      'bad_options',
      /as nothing at another/,
    ],
  ])('rejects %s', (_what, options, rows, code, message) => {
    const groups = new Groups('cities', options);
    expect(() => rows.forEach((row) => groups.add(row))).toThrow(
      expect.objectContaining({ code, job: 'cities', message: expect.stringMatching(message) }),
    );
  });

  function other(land = 'JP'): unknown[] {
    return partsOf([land], { by: (one: string) => [one, null], of: { ids: all.of.ids } } as never);
  }
});

describe('The buffer for groups of incomplete parts', () => {
  const [one, other] = [{}, {}];
  const groupsOf = (...lands: string[]): unknown[] =>
    partsOf(lands, { by: (land: string) => [land], of: { n: count() } } as never);
  const held = (): GroupBuffer => new GroupBuffer(() => new Groups('cities', {}), 3);

  it('returns one row per group when the part is complete, and nothing of a lost attempt', () => {
    const groups = held();
    expect(groups.hold(one, groupsOf('CH', 'JP'))).toEqual([]);
    groups.forget(one);
    for (const land of ['CH', 'CH', 'PE']) expect(groups.hold(one, groupsOf(land))).toEqual([]);
    expect(groups.complete(one)).toEqual(groupsOf('CH', 'CH', 'PE'));
    expect(groups.complete(one)).toEqual([]);
  });

  it('returns groups early if there are too many', () => {
    const groups = held();
    expect(groups.hold(one, groupsOf('CH', 'JP'))).toEqual([]);
    expect(groups.hold(other, groupsOf('CH', 'PE'))).toEqual(groupsOf('CH', 'PE'));
    expect(groups.hold(other, groupsOf('CH'))).toEqual(groupsOf('CH'));
    expect(groups.complete(other)).toEqual([]);
    expect(groups.hold(one, groupsOf('PE'))).toEqual([]);
    expect(groups.complete(one)).toHaveLength(3);
  });
});

describe('reduce', () => {
  const cities = [
    ['CH', 'n', 5],
    ['CH', 's', 1],
    ['JP', 'n', 2],
  ] as const;
  const grouping = {
    by: ([land, region]: (typeof cities)[number]) => [land, region],
    of: { people: sum(([, , people]: (typeof cities)[number]) => people) },
  };
  const population = {
    stream: true,
    steps: ({ shard }: { shard: unknown }) => {
      const { groupLevel } = (shard ?? {}) as { groupLevel?: number };
      return [{ do: 'rows', rows: partsOf(cities, grouping as never, groupLevel) } as const];
    },
  };

  const broken = { stream: true, steps: [{ do: 'fail', message: 'boom' } as const] };

  it('groups at the nodes by the requested key elements, and combines the results', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { scripts: (id) => ({ ...jobsOf(id), population }) });
    const plans: number[] = [];
    const explain = ({ rows }: { rows: number }): void => void plans.push(rows);
    expect(await world.run(cluster.reduce('population', undefined, { groupLevel: 1, explain }))).toEqual([
      { key: ['CH'], value: { people: 12 } },
      { key: ['JP'], value: { people: 4 } },
    ]);
    expect(await world.run(cluster.reduce('population', undefined, { explain }))).toHaveLength(3);
    expect(plans).toEqual([4, 6]);
  });

  /** Sends the groups of its shard one by one, and dies after the number that its node is given. */
  const mortal = (id: string): Script => ({
    stream: true,
    isolation: 'exclusive',
    steps: ({ shard, args }) => {
      const { id: name } = shard as { id: number };
      const { of, lives } = args as { of: (typeof cities)[number][][]; lives: Record<string, number[]> };
      const rows = partsOf(of[name] ?? [], grouping as never);
      const sent = lives[id]?.[name] ?? Infinity;
      if (sent >= rows.length) return [{ do: 'rows', rows }];
      return [{ do: 'rows', rows: rows.slice(0, sent) }, { do: 'wait', ms: 20 }, { do: 'die' }];
    },
  });
  const shards = [0, 1, 2].map((id) => ({ id, nodes: ['w1', 'w2', 'w3'] }));

  it('counts every shard once, wherever attempts die, and equals a fold over the rows', async () => {
    const { world, cluster } = await up(['w1', 'w2', 'w3'], {
      shards,
      scripts: (id) => ({ ...jobsOf(id), mortal: mortal(id) }),
    });
    const city = fc.tuple(fc.constantFrom('CH', 'JP', 'PE'), fc.constantFrom('n', 's'), fc.nat(9));
    const lives = fc.array(fc.constantFrom(0, 1, 2, 3, Infinity), { minLength: 3, maxLength: 3 });
    const drawn = fc.record({
      of: fc.array(fc.array(city, { maxLength: 8 }), { minLength: 3, maxLength: 3 }),
      lives: fc.record({ w1: lives, w2: lives }),
    });
    await fc.assert(
      fc.asyncProperty(drawn, async (args) => {
        const all = args.of.flat();
        const groups = await world.run(cluster.reduce('mortal', args));
        const people = groups.map(({ key, value }) => [...key, value['people']]);
        const keys = [...new Set(all.map(([land, region]) => `${land} ${region}`))].sort();
        const of = (key: string): number =>
          all.reduce((sum, [land, region, n]) => (`${land} ${region}` === key ? sum + n : sum), 0);
        expect(people).toEqual(keys.map((key) => [...key.split(' '), of(key)]));
      }),
      { numRuns: 25 },
    );
  });

  it('fails despite `partial` if a shard is lost after some of its groups were counted', async () => {
    const { world, cluster } = await up(['w1', 'w2', 'w3'], {
      shards,
      scripts: (id) => ({ ...jobsOf(id), mortal: mortal(id) }),
    });
    const lives = { w1: [2, 2], w2: [2, 2], w3: [2, 2] };
    const args = { of: [cities, cities], lives };
    // The buffer has room for three of the four groups that the two shards send.
    const few = world.run(cluster.reduce('mortal', args, { partial: true, maxGroups: 3 }));
    await expect(few).rejects.toMatchObject({
      code: 'incomplete',
      parts: [{ error: { message: expect.stringContaining('allow more with maxGroups') as string } }],
    });
    await expect(few).rejects.not.toThrow(/resumable/); // A job with partials cannot be that.
    const enough = await world.run(cluster.reduce('mortal', args, { partial: true }));
    expect(enough).toMatchObject({ value: [], missing: [{ shard: 0 }, { shard: 1 }] });
  });

  it('lists missing parts with `partial`', async () => {
    const { world, cluster } = await up(['w1', 'w2'], {
      scripts: (id) => ({ ...jobsOf(id), population: id === 'w1' ? population : broken }),
    });
    const whole = cluster.reduce('population', undefined, { groupLevel: 0 });
    expect(await world.failure(whole)).toBe('incomplete');
    const some = await world.run(cluster.reduce('population', undefined, { groupLevel: 0, partial: true }));
    expect(some.value).toEqual([{ key: [], value: { people: 8 } }]);
    expect(some.missing).toMatchObject([{ shard: 'w2', error: { code: 'job_failed' } }]);
    const rows = { initial: 0, reduce: (n: number) => n + 1, partial: true } as const;
    expect(await world.run(cluster.reduce('population', undefined, rows))).toMatchObject({
      value: 3,
      missing: [{ shard: 'w2' }],
    });
  });
});
