import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { anyCharacter } from '@muster/rigs/characters';
import type { MergeBy } from '../contract/options.ts';
import type { KeyOrder } from './merge.ts';
import { TournamentTree } from './merge.ts';
import { comparator, RowOrder } from './row-order.ts';

const ascending = (a: number, b: number): number => a - b;

/** Orders whose measure decides everything, something and nothing. */
const orders = fc
  .constantFrom<(key: number) => number>(
    (key) => key,
    (key) => (key > 15 ? Infinity : Math.floor(key / 4)),
    () => 0,
  )
  .map((measure) => ({ measure, compare: ascending }));

function merged<K>(lists: readonly (readonly K[])[], order: KeyOrder<K>): { row: K; from: number }[] {
  const heads = new TournamentTree<{ from: number; at: number }, K>(order);
  lists.forEach((list, from) => list.length > 0 && heads.add({ from, at: 0 }, from, list[0] as K));
  const rows: { row: K; from: number }[] = [];
  for (let top = heads.top(); top !== undefined; top = heads.top()) {
    const { source, key } = top;
    rows.push({ row: key, from: source.from });
    source.at += 1;
    const next = lists[source.from]?.[source.at];
    if (next === undefined) heads.removeTop();
    else heads.replaceTop(next);
  }
  return rows;
}

function expectSorted<K>(lists: readonly (readonly K[])[], order: KeyOrder<K>): void {
  const sorted = lists.map((list) => list.toSorted(order.compare));
  const obvious = sorted
    .flatMap((list, from) => list.map((row) => ({ row, from })))
    .sort((a, b) => order.compare(a.row, b.row) || a.from - b.from);
  expect(merged(sorted, order)).toEqual(obvious);
}

describe('The tournament of a merge', () => {
  it('produces the same order as sorting everything, with equal rows ordered by part', () => {
    fc.assert(fc.property(fc.array(fc.array(fc.nat(20)), { maxLength: 70 }), orders, expectSorted));
  });

  it('has the first row at its top while sources come and go in any order', () => {
    const changes = fc.array(fc.tuple(fc.nat(40), fc.nat(20)), { maxLength: 200, size: 'max' });
    fc.assert(
      fc.property(changes, orders, (all, order) => {
        const heads = new TournamentTree<number, number>(order);
        const keys = new Map<number, number>();
        for (const [source, key] of all) {
          heads.remove(source);
          if (!keys.delete(source)) {
            keys.set(source, key);
            heads.add(source, source, key);
          }
          const [first] = [...keys].sort((a, b) => a[1] - b[1] || a[0] - b[0]);
          expect(heads.top()?.source).toBe(first?.[0]);
        }
      }),
    );
  });

  it('compares each row about once where one part has many rows in a row', () => {
    const lists = Array.from({ length: 64 }, (_, part) => Array.from({ length: 200 }, (_row, at) => 200 * part + at));
    let comparisons = 0;
    const rows = merged(lists, { measure: () => 0, compare: (a, b) => ((comparisons += 1), a - b) });
    expect(rows.map(({ row }) => row)).toEqual(lists.flat());
    expect(comparisons / rows.length).toBeLessThan(1.5);
  });

  const huge = fc.bigInt(2n ** 60n, 2n ** 60n + 300n); // Many of them are the same as doubles.
  it.each<[string, MergeBy<unknown>, fc.Arbitrary<unknown>]>([
    ['numbers and bigints', {}, fc.oneof(fc.double({ noNaN: true }), fc.constantFrom(Infinity, -Infinity), huge)],
    ['dates', {}, fc.date({ noInvalidDate: true })],
    ['booleans', {}, fc.boolean()],
    ['strings, also of digits', {}, fc.oneof(fc.string(), fc.nat(200).map(String))],
    ['numeric strings', { compare: 'number' }, fc.oneof(fc.integer().map(String), fc.constant(Infinity))],
    ['what a function orders', { compare: (a, b) => Number(b) - Number(a) }, fc.nat(50)],
  ])('sorts %s in both directions', (_name, merge, key) => {
    const directions = fc.constantFrom('asc', 'desc');
    fc.assert(
      fc.property(fc.array(fc.array(key)), directions, (lists, direction) =>
        expectSorted(lists, new RowOrder({ ...merge, direction }, 'job', structuredClone)),
      ),
    );
  });
});

describe('The order of a merge', () => {
  it.each([
    ['by value', comparator<number>({}), [3, 1, 2], [1, 2, 3]],
    ['downwards', comparator<number>({ direction: 'desc' }), [3, 1, 2], [3, 2, 1]],
    ['by code unit', comparator<string>({}), ['b', 'B', 'a'], ['B', 'a', 'b']],
    [
      'by a custom comparison, descending',
      comparator<string>({ compare: (a, b) => a.length - b.length, direction: 'desc' }),
      ['a', 'ccc', 'bb'],
      ['ccc', 'bb', 'a'],
    ],
  ])('can be %s', (_name, compare, rows, wanted) => {
    expect([...(rows as never[])].sort(compare as (a: never, b: never) => number)).toEqual(wanted);
  });

  it.each([
    ['codepoint', undefined, ['\u{1f600}', '\uff5e', 'z', 'ab', 'a'], ['a', 'ab', 'z', '\uff5e', '\u{1f600}']],
    ['locale', 'sv', ['\u00e5', 'z', 'B', 'a'], ['a', 'B', 'z', '\u00e5']],
    ['locale', 'de', ['z', '\u00e4', 'b', 'A'], ['A', '\u00e4', 'b', 'z']],
    ['number', undefined, ['10', 9, '-1', 9.5], ['-1', 9, 9.5, '10']],
  ] as const)('can be by %s (%s)', (compare, locale, rows, wanted) => {
    const order = comparator<string | number>({ compare, ...(locale && { locale }) });
    expect([...rows].sort(order)).toEqual(wanted);
  });

  it('by code point equals the order of the UTF-8 bytes', () => {
    fc.assert(
      fc.property(fc.string({ unit: anyCharacter }), fc.string({ unit: anyCharacter }), (a, b) => {
        const byBytes = Buffer.compare(Buffer.from(a), Buffer.from(b));
        expect(Math.sign(comparator<string>({ compare: 'codepoint' })(a, b))).toBe(byBytes);
      }),
      { numRuns: 1_000 },
    );
  });

  it('knows sorted numbers in either direction, but not under a comparison of the caller', () => {
    const orders: MergeBy<number>[] = [{}, { direction: 'desc' }, { compare: (a, b) => b - a }, { compare: 'locale' }];
    const answers = (keys: number[]): boolean[] =>
      orders.map((merge) => new RowOrder(merge, 'job', structuredClone).areSortedNumbers(keys));
    expect(answers([-Infinity, 2, 2, 10])).toEqual([true, false, false, false]);
    expect(answers([Infinity, 2, 2, -1])).toEqual([false, true, false, false]);
  });

  it('can be by a field', () => {
    const order = new RowOrder<{ n: number }>({ by: 'n' }, 'job', structuredClone);
    const [two, one] = order.keys([{ n: 2 }, { n: 1 }]);
    expect(order.compare(two, one)).toBe(1);
  });
});
