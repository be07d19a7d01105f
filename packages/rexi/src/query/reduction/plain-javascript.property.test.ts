import { inspect } from 'node:util';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ValueCodec } from '../../value/value-codec.ts';
import { GroupTable } from './groups.ts';
import type { Measure, Partial, Stats } from './measures.ts';
import { combinerOf, count, distinct, max, min, own, resultOf, stats, sum, top } from './measures.ts';
import { compareOrdered } from './order.ts';
import type { Ordered } from './order.ts';

const codec = new ValueCodec();

/** Measures each part separately, sends the partial results, and combines them. */
function over<Row, Result>(
  parts: readonly (readonly Row[])[],
  measure: Measure<Row, Result>,
  combine = combinerOf(measure.is),
): Result | undefined {
  const partials = parts.flatMap((rows) => {
    const table = new GroupTable<Row, [], { readonly it: Result }>({ of: { it: measure } });
    for (const row of rows) table.add(row);
    return table.take().map(({ of }) => (codec.unpack(codec.pack(of)) as { readonly it: Partial }).it);
  });
  const all = partials.reduce<Partial | undefined>(
    (a, b) => (a === undefined ? b : { is: a.is, state: combine?.(a.state, b.state) }),
    undefined,
  );
  return all && (resultOf(all) as Result);
}

const none = fc.constantFrom(null, undefined);
const number = fc.oneof(fc.integer({ min: -1_000, max: 1_000 }), fc.constantFrom(0, -0, 0.5, Infinity), none);
const ordered: fc.Arbitrary<Ordered | undefined> = fc.oneof(
  fc.integer({ min: -3, max: 3 }),
  fc.constantFrom(-0, Infinity, '', 'a', 'ä', 'B', true, false, 1n, -2n, 2n ** 70n, new Date(0), new Date(1)),
  fc.array(fc.constantFrom(0, -0, 'a', null), { maxLength: 2 }),
  none,
);
const inParts = <Row>(row: fc.Arbitrary<Row>): fc.Arbitrary<Row[][]> =>
  fc.array(fc.array(row, { maxLength: 6 }), { minLength: 1, maxLength: 4 });
const isThere = <Value>(value: Value): value is NonNullable<Value> => value !== null && value !== undefined;

describe('For any distribution of rows, a measure equals plain JavaScript', () => {
  it('for numbers', () => {
    fc.assert(
      fc.property(inParts(number), (parts) => {
        const rows = parts.flat();
        fc.pre(rows.length > 0); // A group has at least one row.
        const known = rows.filter(isThere);
        const total = known.reduce((a, b) => a + b, 0);
        const [least, greatest] =
          known.length === 0 ? [undefined, undefined] : [Math.min(...known), Math.max(...known)];
        const same = <Value>(value: Value): Value => value;
        expect(over(parts, count())).toBe(rows.length);
        expect(over(parts, sum(same<number | null | undefined>))).toBe(total);
        expect(over(parts, min(same<number | null | undefined>))).toBe(least);
        expect(over(parts, max(same<number | null | undefined>))).toBe(greatest);
        expect(over(parts, stats(same<number | null | undefined>))).toEqual({
          count: known.length,
          sum: total,
          ...(known.length > 1 && { variance: expect.any(Number) as number }),
          sumOfSquares: known.reduce((a, b) => a + b * b, 0),
          min: least,
          max: greatest,
        } satisfies Stats);
      }),
    );
  });

  it('for values of all types', () => {
    fc.assert(
      fc.property(inParts(ordered), (parts) => {
        const rows = parts.flat();
        const known = rows.filter(isThere).toSorted(compareOrdered);
        const value = (row: Ordered | undefined): Ordered | undefined => row;
        const isSame = (a: unknown, b: Ordered | undefined): void =>
          expect(b === undefined ? a : compareOrdered(a as Ordered, b)).toBe(b === undefined ? undefined : 0);
        isSame(over(parts, min(value)), known[0]);
        isSame(over(parts, max(value)), known.at(-1));
        for (const direction of ['asc', 'desc'] as const) {
          const inOrder = direction === 'asc' ? known : known.toReversed();
          const best = over(parts, top(3, value, direction)) ?? [];
          expect(best.length).toBe(Math.min(3, rows.length));
          for (const [at, row] of best.entries()) isSame(row ?? undefined, inOrder[at]);
        }
        const different = new Set(
          rows.filter((row) => row !== undefined).map((row) => inspect(row).replace('-0', '0')),
        );
        const counted = over(parts, distinct(value)) ?? 0;
        expect(counted).toBeGreaterThanOrEqual(different.size - 1);
        expect(counted).toBeLessThanOrEqual(different.size + 1);
      }),
    );
  });

  it('for custom measures, including null and undefined', () => {
    const values = fc.constantFrom(null, undefined, 0, 1);
    fc.assert(
      fc.property(inParts(values), (parts) => {
        const add = (state: unknown, row: unknown): unknown => (state === 'none' || row !== 0 ? row : state);
        const last = own<unknown, unknown>(() => 'none', add);
        for (const rows of parts) {
          const plain = rows.reduce<unknown>(add, 'none');
          expect(over([rows], last)).toBe(rows.length === 0 ? undefined : plain);
        }
      }),
    );
  });
});

describe('A measure', () => {
  it('copies what it keeps of a row, because the job may reuse one object for all rows', () => {
    type Row = { n: number; at: Date };
    const rows = function* (): Generator<Row> {
      const row = { n: 0, at: new Date(0) };
      for (row.n = 1; row.n <= 3; row.n += 1) {
        row.at.setTime(10 * row.n);
        yield row;
      }
    };
    const of = { first: min<Row, Date>(({ at }) => at), best: top<Row>(2, ({ n }) => n) };
    const table = new GroupTable<Row, [], { first: Date | undefined; best: Row[] }>({ of });
    for (const row of rows()) table.add(row);
    const [group] = table.take();
    expect(group && [resultOf(group.of.first), resultOf(group.of.best)]).toEqual([
      new Date(10),
      [
        { n: 3, at: new Date(30) },
        { n: 2, at: new Date(20) },
      ],
    ]);
  });
});
