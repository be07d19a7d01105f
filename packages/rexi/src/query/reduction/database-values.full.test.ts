// fast-check prints the seed of a property that fails.
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ValueCodec } from '../../value/value-codec.ts';
import type { GroupPart } from './group-columns.ts';
import { Groups } from './combined.ts';
import { GroupTable } from './groups.ts';
import { textOf } from './keys.ts';
import type { Measure, Partial } from './measures.ts';
import {
  average,
  combinerOf,
  count,
  distinct,
  frequent,
  max,
  min,
  quantiles,
  resultOf,
  stats,
  sum,
  top,
} from './measures.ts';
import { compareNumeric, compareStrictly, hashedTextOf, isSameValue, textOfValue } from './order.ts';
import type { Selection } from './selection.ts';

const codec = new ValueCodec();
const same = <Value>(value: Value): Value => value;

function sent<Row, Result>(rows: Iterable<Row>, measure: Measure<Row, Result>): Partial[] {
  const table = new GroupTable<Row, [], { readonly it: Result }>({ of: { it: measure } });
  for (const row of rows) table.add(row);
  return table.take().map(({ of }) => codec.unpack(codec.pack(of.it)) as Partial);
}

function over<Row, Result>(parts: readonly Iterable<Row>[], measure: Measure<Row, Result>): Result {
  const partials = parts.flatMap((rows) => sent(rows, measure));
  return resultOf(partials.reduce((a, b) => ({ is: a.is, state: combinerOf(a.is)?.(a.state, b.state) }))) as Result;
}

const inParts = <Row>(row: fc.Arbitrary<Row>, maxLength = 8): fc.Arbitrary<Row[][]> =>
  fc.array(fc.array(row, { minLength: 1, maxLength, size: 'max' }), { minLength: 1, maxLength: 4 });
const order = (a: bigint, b: bigint): number => Number(a > b) - Number(a < b);
const cents = fc.oneof(
  fc.bigInt(-2_000n, 2_000n),
  fc.bigInt(10n ** 25n, 10n ** 25n + 300n),
  fc.bigInt(-(10n ** 25n) - 300n, -(10n ** 25n)),
);
const price = (n: bigint): string =>
  (n < 0n ? '-' : '') +
  String(n < 0n ? -n : n)
    .padStart(3, '0')
    .replace(/..$/, '.$&');

describe('The order and the equality of values', () => {
  const values = [
    ...[null, undefined, false, true, 0, -0, 0n, 1, 1n, Infinity, Number.NaN, '', '1', '1n', 'null', 'date 0'],
    ...[new Date(0), new Date(Number.NaN), Buffer.of(1), Uint8Array.of(1), Buffer.of(1, 0), Int8Array.of(1)],
    ...[Uint8Array.of(1).buffer, { a: 1, b: 2 }, { b: 2, a: 1 }, { a: 1n, b: 2 }, {}, new Set([1, 2]), new Set([2, 1])],
    ...[new Map([['a', 1]]), new Map([['a', 2]]), new Error('a'), new Error('b')],
  ];
  const one = fc.constantFrom<unknown>(...values);
  const value = fc.oneof(one, fc.array(one, { maxLength: 2 }), fc.record({ a: one }));

  it('agree with each other and with the keys of groups', () => {
    const all = [...values, ...values.map((each) => [each]), ...values.map((a) => ({ a }))];
    const wrong = all.flatMap((a) =>
      all.filter((b) => {
        const isEqual = textOfValue(a) === textOfValue(b);
        return (
          isSameValue(a, b) !== isEqual || Math.sign(compareStrictly(a, b)) + Math.sign(compareStrictly(b, a)) !== 0
        );
      }),
    );
    expect(wrong).toEqual([]);
  });

  it('sort any values in one way, whatever their first order', () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(value), { maxLength: 12 }), (rows) => {
        const sorted = (list: unknown[]): string[] => list.toSorted(compareStrictly).map(textOfValue);
        expect(sorted(rows.toReversed())).toEqual(sorted(rows));
      }),
    );
  });

  it('compare numeric texts with all their digits', () => {
    const forms = fc.constantFrom(
      price,
      (n: bigint) => `${n}e-2`,
      (n: bigint) => `${price(n)}00`,
      (n: bigint) => (n % 100n === 0n ? n / 100n : price(n)),
    );
    fc.assert(
      fc.property(cents, cents, forms, forms, (a, b, f, g) => Math.sign(compareNumeric(f(a), g(b))) === order(a, b)),
      { numRuns: 1_000 },
    );
    const equal = [
      [0.1, '0.10'],
      [2 ** 70, 2n ** 70n],
      ['-0', 0],
      ['0x10', 16],
      [' 5 ', 5],
      ['Infinity', Infinity],
    ];
    expect(equal.filter(([a, b]) => compareNumeric(a, b) !== 0)).toEqual([]);
    expect(compareNumeric('1e999999999', 'Infinity')).toBe(-1);
  });

  it('are the same if they have the same bytes, as a Buffer or a Uint8Array', () => {
    const [buffer, bytes] = [Buffer.of(1, 2), Uint8Array.of(1, 2)];
    expect([isSameValue(buffer, bytes), textOf([bytes]), textOfValue({ bytes })]).toEqual([
      true,
      textOf([buffer]),
      textOfValue({ bytes: buffer }),
    ]);
    expect(
      over(
        [
          [buffer, { id: buffer }],
          [bytes, { id: bytes }],
        ],
        distinct(same<object>),
      ),
    ).toBe(2);
  });

  it('keep the keys and hashed texts of released nodes', () => {
    const key = ['a"', 1.5, -0, 1e21, true, null];
    expect([textOf(key), textOfValue(key)]).toEqual([JSON.stringify(key), JSON.stringify(key)]);
    expect([1n, new Date(5), Number.NaN, [undefined, 'a'], Buffer.of(1), { b: 1, a: 2 }].map(hashedTextOf)).toEqual([
      '1n',
      'date 5',
      'NaN',
      '[null,"a"]',
      '{"type":"Buffer","data":[1]}',
      '{"b":1,"a":2}',
    ]);
    expect(over([[new Set([1]), new Set([2]), { a: 1n }, { a: 2n }]], distinct(same<object>))).toBe(4);
  });
});

describe('For any distribution of rows, a measure equals plain JavaScript', () => {
  it('for bigints and decimal texts', () => {
    fc.assert(
      fc.property(inParts(cents), (parts) => {
        const all = parts.flat().sort(order);
        const total = all.reduce((a, b) => a + b);
        const numeric = { compare: 'number' } as const;
        expect(over(parts, sum(same<bigint>))).toBe(total);
        expect(over(parts, sum(price))).toBe(price(total));
        expect(over(parts, min(price, numeric))).toBe(price(all[0]!));
        expect(over(parts, max(price, numeric))).toBe(price(all.at(-1)!));
        expect(over(parts, top(3, price, numeric))).toEqual(all.toReversed().slice(0, 3));
        expect(over(parts, stats(same<bigint>))).toEqual({
          count: all.length,
          sum: total,
          ...(all.length > 1 && { variance: expect.any(Number) as number }),
          sumOfSquares: all.reduce((a, b) => a + b * b, 0n),
          min: all[0],
          max: all.at(-1),
        });
        const mean = Number(total) / 100 / all.length;
        expect(Math.abs(over(parts, average(price))! - mean)).toBeLessThanOrEqual(Math.abs(mean) * 1e-15);
      }),
    );
  });

  it('for quantiles, within 1 % and in any order', () => {
    const shares = [0, 0.1, 0.5, 0.75, 0.99, 1];
    const number = fc.oneof(
      fc.integer(),
      fc.double({ noNaN: true }).map((n) => (Math.abs(n) < 1e-300 ? 0 : n)),
    );
    fc.assert(
      fc.property(inParts(number, 40), (parts) => {
        const all = parts.flat().sort((a, b) => a - b);
        const found = over(parts, quantiles(shares, same<number>))!;
        expect(over([all], quantiles(shares, same<number>))).toEqual(found);
        return shares.every((share, at) => {
          const exact = all.find((_, rank) => (rank + 1) / all.length >= share)!;
          return found[at] === exact || Math.abs(found[at]! - exact) <= 0.01 * Math.abs(exact);
        });
      }),
    );
  });

  it('for quantiles whose share of the rows is a whole number, however the product is rounded', () => {
    for (let percent = 1; percent < 100; percent += 1) {
      const rows = Array.from({ length: 100 }, (_, n) => (n < percent ? 0 : 5_000));
      expect(over([rows], quantiles([percent / 100], same<number>))).toEqual([0]);
    }
  });

  it('for the most frequent of long values', () => {
    const [a, b, c] = ['x'.repeat(300), `${'x'.repeat(300)}y`, '€'.repeat(85)];
    const found = over([[a, b, c], [b, c], [b]], frequent(3, same<string>));
    expect(found).toEqual([b, c, a].map((value, at) => ({ value, count: 3 - at, atMost: 3 - at })));
  });

  it('for the most frequent of more values than it has counters, within its bounds', () => {
    const rows = Array.from({ length: 30_000 }, (_, n) => (n % 10 === 0 ? -1 : n > 20_000 && n % 7 === 0 ? -2 : n));
    const found = over([rows.slice(0, 11_000), rows.slice(11_000)], frequent(3, same<number>));
    expect(found.slice(0, 2).map(({ value }) => value)).toEqual([-1, -2]);
    for (const { value, count: min, atMost } of found) {
      const exact = rows.filter((row) => row === value).length;
      expect([min <= exact, exact <= atMost, atMost - min < 30]).toEqual([true, true, true]);
    }
  });
});

describe('A sum', () => {
  it.each([
    [[1n, 2], 3n],
    [[1n, 0.5], 1.5],
    [['1.5', '-1.75', 2n, 0.1], '1.85'],
    [['1e3', '.5'], '1000.5'],
    [['1', Infinity], Infinity],
    [[null], 0],
  ])('of %s is %s', (values, total) => {
    const parts = values.map((value) => [value]);
    for (const each of [parts, parts.toReversed(), [values]])
      expect(over(each, sum(same<number | bigint | string | null>))).toBe(total);
  });

  it.each(['', '.', '1,5', 'NaN', '1e99999'])('refuses the text %j', (text) => {
    expect(() => sum(same<string>).add(undefined, text)).toThrow(/sum needs numbers, bigints or decimal texts/);
  });
});

it('A state that released coordinators would misread has a name that they refuse, and all others are as before', () => {
  const bytes = [Buffer.of(1)];
  const grown = [
    ...sent([1n], sum(same<bigint>)),
    ...sent(['1'], stats(same<string>)),
    ...sent(bytes, max(same<Buffer>)),
    ...sent(bytes, top(1, same<Buffer>)),
    ...sent(['1'], top(1, same<string>, { compare: 'number' })),
    ...sent(['1'], min(same<string>, { compare: 'number' })),
  ];
  expect(grown.map(({ is }) => is)).toEqual(['sum+', 'stats+', 'max+', 'top+', 'top+', 'numericMin']);
  expect([
    ...sent([1, 2], sum(same<number>)),
    ...sent([1n], min(same<bigint>)),
    ...sent([1, 2, 3], top(1, same<number>)),
  ]).toStrictEqual([
    { is: 'sum', state: [3] },
    { is: 'min', state: 1n },
    { is: 'top', state: { max: 1, direction: 'desc', entries: [{ by: 3, row: 3 }] } },
  ]);
});

it('Keys and measures copy the bytes of a buffer that the job uses again', () => {
  const name = Buffer.alloc(1);
  const of = { best: top(1, same<Buffer>, 'asc'), least: min(same<Buffer>), usual: frequent(1, same<Buffer>) };
  const table = new GroupTable({ by: (row: Buffer) => [row], of });
  for (const byte of [1, 2]) table.add(name.fill(byte));
  const one = Buffer.of(1);
  expect(selected(table.take(), { limit: 1 })).toEqual([
    { key: [one], value: { best: [one], least: one, usual: [{ value: one, count: 1, atMost: 1 }] } },
  ]);
});

describe('A selection of groups', () => {
  type Row = readonly [day: number | null, price: string];
  const rows: Row[] = [
    [1, '9.50'],
    [2, '5.00'],
    [2, '5.25'],
    [null, '100.00'],
    [3, '9.5'],
  ];
  const groups = (): GroupPart[] => {
    const table = new GroupTable({
      by: ([day]: Row) => [day === null ? null : new Date(day)],
      of: { rows: count(), revenue: sum((row: Row) => row[1]) },
    });
    for (const row of rows) table.add(row);
    return table.take();
  };

  it.each<[Selection, (number | null)[]]>([
    [{}, [null, 1, 2, 3]],
    [{ orderBy: ['revenue'] }, [1, 3, 2, null]],
    [{ orderBy: ['revenue', { field: 0, direction: 'desc' }], limit: 2 }, [3, 1]],
    [{ orderBy: [{ field: 0, nulls: 'last' }] }, [1, 2, 3, null]],
    [{ where: [['revenue', '>', '9.6']] }, [null, 2]],
    [
      {
        where: [
          ['revenue', '=', 9.5],
          ['rows', '<', 2n],
        ],
      },
      [1, 3],
    ],
    [{ where: [[0, '<=', new Date(2)]] }, [1, 2]],
    [{ where: [[0, '=', null]] }, [null]],
  ])('%o has the days %j', (selection, days) => {
    expect(selected(groups(), selection).map(({ key: [day] }) => day && Number(day))).toEqual(days);
  });

  it('refuses a measure that the groups lack, and a value of another type', () => {
    expect(() => selected(groups(), { orderBy: ['constructor'] })).toThrow(/no measure "constructor".*rows, revenue/);
    expect(() => selected(groups(), { where: [[0, '>', '1970-01-01']] })).toThrow(/where cannot compare/);
  });

  it.each<Selection>([{ where: [[1, '!=', 5]] }, { orderBy: [0, 1] }, { orderBy: [{ field: 1, direction: 'desc' }] }])(
    'refuses an index beyond the key in %o',
    (selection) => expect(() => selected(groups(), selection)).toThrow(/has no index 1; indexes begin at 0/),
  );
});

it.each([
  ['ASC', 1],
  ['ascending', 1],
  ['DESC', 2],
])('top takes the direction %s as it is meant', (direction, row) => {
  expect(over([[1, 2]], top(1, same<number>, direction as never))).toEqual([row]);
});

it('frequent counts values that are too large for one row together', () => {
  const texts = Array.from({ length: 18 }, (_, n) => String(n).padEnd(1e6));
  const [first, second] = over([[...texts, texts[17] as string]], frequent(2, same<string>));
  expect([first?.value.trim(), first?.count, first?.atMost, second?.count]).toEqual(['17', 2, 2, 1]);
});

function selected(parts: readonly unknown[], selection: Selection): Groups['value'] {
  const groups = new Groups('job', {}, selection);
  for (const part of parts) groups.add(part);
  return groups.value;
}
