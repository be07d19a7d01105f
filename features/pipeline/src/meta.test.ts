import fc from 'fast-check';
import { expect, it } from 'vitest';
import { BatchMeta } from './index.ts';

/** A row and the blocks of its two columns. */
type Row = readonly [row: number, a: number, b: number];

const runs = (values: readonly number[]): number[] => values.flatMap((value) => [value, 1]);
const form = { type: 'string', width: 0 };

function metaOf(rows: readonly Row[]): BatchMeta {
  const columns = ['a', 'b'].map((name, at) => ({ ...form, name, blocks: runs(rows.map((row) => row[at + 1] ?? 0)) }));
  return { partition: 'p', rows: BatchMeta.runs(rows.map(([row]) => row)), columns };
}

function rowsOf(meta: BatchMeta): Row[] {
  const [a = [], b = []] = meta.columns.map(({ blocks }) => {
    const each: number[] = [];
    for (let at = 0; at < blocks.length; at += 2)
      for (let n = 0; n < (blocks[at + 1] ?? 0); n += 1) each.push(blocks[at] ?? 0);
    return each;
  });
  return BatchMeta.rows(meta).map((row, at) => [row, a[at] ?? 0, b[at] ?? 0]);
}

const some = fc.uniqueArray(fc.nat(40), { maxLength: 20 });
const list = some.chain((rows) =>
  fc
    .array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 4, max: 6 })), {
      minLength: rows.length,
      maxLength: rows.length,
    })
    .map((blocks) => rows.map((row, at): Row => [row, ...(blocks[at] as [number, number])])),
);

it('A meta is cut, joined and put into another order like a list of its rows', () => {
  fc.assert(
    fc.property(list, fc.nat(20), fc.nat(20), fc.integer({ min: 1, max: 5 }), (rows, start, end, count) => {
      const meta = metaOf(rows);
      expect(rowsOf(meta)).toEqual(rows);
      expect(rowsOf(BatchMeta.slice(meta, start, end))).toEqual(rows.slice(start, end));
      const backwards = rows.map((_, at) => rows.length - 1 - at);
      expect(rowsOf(BatchMeta.reorder(meta, backwards))).toEqual(rows.toReversed());
      const parts = BatchMeta.chunk(meta, count);
      expect(parts.flatMap(rowsOf)).toEqual(rows);
      const sizes = parts.map(BatchMeta.count);
      expect([parts.length, Math.max(...sizes) - Math.min(...sizes) <= 1]).toEqual([count, true]);
      expect(rowsOf(BatchMeta.concat(parts))).toEqual(rows);
      const [a, b] = ['a', 'b'].map((name) => BatchMeta.select(meta, [name])) as [BatchMeta, BatchMeta];
      expect(rowsOf(BatchMeta.union([a, b]))).toEqual(rows);
    }),
  );
});

it('A meta refuses what does not fit', () => {
  const [one, other] = [metaOf([[1, 1, 4]]), metaOf([[2, 1, 4]])];
  expect(() => BatchMeta.union([one, other])).toThrow('only for the same rows');
  expect(() => BatchMeta.concat([one, { ...other, partition: 'q' }])).toThrow('rows of "p" and "q" cannot be joined');
  expect(() => BatchMeta.concat([one, BatchMeta.select(other, ['a'])])).toThrow('have no column "b"');
  expect(() => BatchMeta.select(one, ['c'])).toThrow('no column "c"');
  expect(() => BatchMeta.reorder(one, [0, 0])).toThrow('each row once');
});
