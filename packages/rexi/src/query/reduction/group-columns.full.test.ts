import assert from 'node:assert';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ValueCodec } from '../../value/value-codec.ts';
import { Groups } from './combined.ts';
import type { Numeric } from './decimal.ts';
import { GroupTable } from './groups.ts';
import type { GroupKey } from './keys.ts';
import { textOf } from './keys.ts';
import type { Measure } from './measures.ts';
import { average, count, distinct, max, min, quantiles, resultOf, stats, sum, variance } from './measures.ts';
import type { Finished, Selection } from './selection.ts';
import { orderOf } from './selection.ts';
import { addSlice, groupsIn, hashOf, Slicer } from './shuffle.ts';

type Row = readonly [key: GroupKey, value: Numeric | null];
type Measures = Record<string, Measure<Row, unknown>>;

const codec = new ValueCodec();
const by = ([key]: Row): GroupKey => key;
const value = ([, one]: Row): Numeric | null => one;

/** The plain way: all rows of a group pass the measure, without columns and without parts. */
function plainly(rows: readonly Row[], of: Measures): Finished[] {
  return [...new Map(rows.map(([key]) => [textOf(key), key]))].map(([text, key]) => {
    const own = rows.filter((row) => textOf(row[0]) === text);
    const results = Object.entries(of).map(([name, { is, add }]) => [
      name,
      resultOf({ is, state: own.reduce(add, undefined) }),
    ]);
    return { key, value: Object.fromEntries(results) as Finished['value'] };
  });
}

it('Columns give what the plain way gives, over a long life of one codec with changing types, measures and ways to travel', () => {
  const keys: ((n: number) => GroupKey)[] = [
    (n) => [n],
    (n) => [n / 2 + 2 ** 31],
    (n) => [2n ** 63n - 6n + BigInt(n)],
    (n) => [`[${n}]`],
    (n) => [[], [null], [true], [[n]], [new Date(n)], [n, 'a']][n % 6] as GroupKey,
  ];
  const values: fc.Arbitrary<Numeric | null>[] = [
    fc.integer({ min: -3, max: 3 }),
    fc.maxSafeInteger(),
    fc.integer().map((n) => n / 10),
    fc.bigInt(-(2n ** 54n), 2n ** 54n),
    fc.integer().map((n) => (n / 100).toFixed(2)),
    fc.constantFrom('999999999999999', '-0.000', '1e3', '.5', '12345678901234567.89'),
    fc.constant(null),
  ];
  const cases = fc
    .tuple(fc.subarray(keys, { minLength: 1, maxLength: 2 }), fc.subarray(values, { minLength: 1, maxLength: 2 }))
    .chain(([someKeys, someValues]) => {
      const key = fc.tuple(fc.constantFrom(...someKeys), fc.nat(8)).map(([keyOf, n]) => keyOf(n));
      const rows = fc.array(fc.tuple(key, fc.oneof(...someValues)), { maxLength: 30, size: 'max' });
      return fc.array(fc.tuple(fc.constantFrom('rows', 'blocks', 'slices', 'other order'), rows), {
        minLength: 2,
        maxLength: 4,
      });
    });
  let round = 0;
  const property = fc.property(cases, fc.nat(20), fc.constantFrom('asc', 'desc'), (parts, limit, direction) => {
    const field = `total${(round += 1)}`;
    const of: Measures = {
      [field]: sum(value),
      orNull: sum(value, { empty: null }),
      known: count(value),
      least: min(value, { compare: 'number' }),
      mean: average(value),
      spread: variance(value),
      different: distinct(value),
    };
    const groups = new Groups('job', {}, { orderBy: [{ field, direction }], limit });
    for (const [way, rows] of parts) {
      const table = new GroupTable({
        by,
        of: way === 'other order' ? Object.fromEntries(Object.entries(of).toReversed()) : of,
      });
      for (const row of rows) table.add(row);
      const columns = table.takeColumns();
      if (way === 'slices') {
        const slicer = new Slicer(codec);
        Array.from(slicer.addColumns(columns, columns.indexes()));
        for (const slice of slicer.take().flat()) addSlice(groups, slice, codec);
        continue;
      }
      const sent =
        way === 'rows' ? table.partsOf(columns) : Array.from(columns.blocks(columns.indexes()), (block) => ({ block }));
      for (const row of sent) groups.add(codec.unpack(codec.pack(row)));
    }
    const expected = plainly(
      parts.flatMap(([, rows]) => rows),
      of,
    ).sort(orderOf([{ field, direction, compare: 'number' }]));
    assert.deepStrictEqual(groups.value, expected.slice(0, limit));
    // A reducer continues behind another one by this order.
    const unordered = new Groups('job', {});
    for (const row of groups.rows) unordered.add(row);
    assert.deepStrictEqual([...unordered.portions(3, true)].flat(), expected.sort(orderOf([])));
    const { columns } = unordered;
    for (const [, block] of columns?.finishedBlocks(columns.indexesByKey()) ?? [])
      assert.deepStrictEqual(groupsIn(codec.pack(block), codec), expected);
  });
  fc.assert(property, { numRuns: 700 });
}, 120_000);

it('Keys with the same hash stay different groups', () => {
  const keys = Array.from({ length: 600 }, (_, n) => [BigInt(n) << 52n]);
  expect(new Set(keys.map(hashOf)).size).toBe(1);
  const table = new GroupTable({ by, of: { rows: count() } });
  for (const key of [...keys, ...keys]) table.add([key, null]);
  expect(table.take().map(({ key, of }) => [key, of.rows.state])).toEqual(keys.map((key) => [key, 2]));
});

describe('As in SQL,', () => {
  /** A group for each list, whose values come from a part each. */
  function measured(it: Measure<Row, unknown>, lists: Row[1][][], selection?: Selection): Finished[] {
    const [table, groups] = [new GroupTable({ by, of: { it } }), new Groups('job', {}, selection)];
    for (const row of lists.flatMap((list, key) => list.map((one): Row => [[key], one]))) {
      table.add(row);
      groups.add(codec.unpack(codec.pack(table.take()[0])));
    }
    return groups.value;
  }

  it.each<[string, Measure<Row, unknown>, Row[1][], unknown]>([
    ['the count of a column leaves out null', count(value), [0, null, ''], 2],
    ['a sum of no values can be null', sum(value, { empty: null }), [null, null], null],
    ['a sum of values that cancel is not null', sum(value, { empty: null }), [1, null, -1], 0],
    ['texts can have the order of their bytes', max(value, { compare: 'codepoint' }), ['\uFFFD', '😀'], '😀'],
    ['equal values have no variance', variance(value), [0.1, 0.1, 0.1], 0],
    ['the variance of one value is unknown', variance(value), [1, null], undefined],
    ['large numbers keep a small variance', variance(value), [1e15 + 0.25, 1e15 + 0.75, 1e15 + 1.25], 0.25],
    ['64-bit integers keep a small variance', variance(value), [2n ** 62n, 2n ** 62n + 1n], 0.5],
    ['decimals keep a small variance', variance(value), ['1234567890123456789.1', '1234567890123456789.30'], 0.02],
  ])('%s', (_, measure, list, result) => {
    expect(measured(measure, [list])[0]?.value).toEqual({ it: result });
  });

  it('groups are chosen by one figure, and never by all of stats', () => {
    const lists = [
      [1, 2, 3],
      [0, 9],
    ];
    const first = (measure: Measure<Row, unknown>, field: string): unknown =>
      measured(measure, lists, { orderBy: [{ field, direction: 'desc' }] })[0]?.key[0];
    expect(['it.count', 'it.max'].map((field) => first(stats(value), field))).toEqual([0, 1]);
    expect(['it.0', 'it.1'].map((field) => first(quantiles([0, 1], value), field))).toEqual([0, 1]);
    expect(measured(stats(value), lists, { where: [['it.variance', '=', 40.5]] })).toMatchObject([{ key: [1] }]);
    expect(() => first(stats(value), 'it')).toThrow(/name one of it.count, .*it.max/);
    expect(() => first(stats(value), 'it.mean')).toThrow(/name one of it.count, .*it.max/);
    expect(() => first(quantiles([0, 1], value), 'it.2')).toThrow(/name one of it.0, it.1/);
  });

  it('the name of a column is not taken for all rows', () => {
    expect(() => count('email' as never)).toThrow(/takes nothing, or a function/);
  });
});
