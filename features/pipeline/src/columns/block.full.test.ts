import assert from 'node:assert/strict';
import { LruCache } from '@muster/base';
import { LongRun } from '@muster/rexi/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { blocksOf, giveRows, readBlock } from './block.ts';
import { builderFor, formOf, type Column } from './column.ts';

it('A block holds nothing of the memory that it was made in', () => {
  const used = vi.spyOn(Buffer, 'allocUnsafe').mockImplementation((size) => Buffer.alloc(size, 0xdb));
  onTestFinished(() => used.mockRestore());
  const columns = { text: ['a', 'bc', 'de'], small: Uint8Array.of(1, 2, 3) };
  const forms = Object.entries(columns).map(([name, column]) => formOf(name, column));
  const blocks = blocksOf(columns, { forms, count: 3, blockBytes: 1_000_000 });
  expect(blocks.map(({ bytes }) => bytes.includes(0xdb))).toEqual([false]);
});

function blockOf(column: Column): Buffer {
  const [block] = blocksOf({ column }, { forms: [formOf('column', column)], count: column.length, blockBytes: 1e9 });
  return Buffer.from(giveRows(block!, [0, column.length]));
}

function cellsIn(bytes: Buffer, count: number): unknown[] {
  const { form, cells } = readBlock(bytes, 'b-1').columns.get('column')!;
  const indexes = Array.from({ length: count }, (_, index) => index);
  const builder = builderFor(
    form,
    count,
    indexes.reduce((sum, index) => sum + cells.length(index), 0),
  );
  for (const index of indexes) cells.copy(index, builder, index);
  return [...builder.column];
}

it('Blocks have the cells that were put, over the long life of their codec and their cache', { timeout: 60_000 }, () =>
  LongRun.run((life) => {
    const cache = new LruCache(100_000);
    const read: unknown[] = [];
    for (let n = 0; n < 6_000; n++) {
      const column = life.list(1 + life.int(5), n % 5 === 0 ? () => life.key() : () => life.value());
      const bytes = blockOf(column);
      life.check(() => assert.deepStrictEqual(cellsIn(bytes, column.length), column));
      const block = readBlock(bytes, 'b-1');
      cache.set(read.push(block) - 1, block, bytes.length);
      const earlier = Math.max(0, n - life.int(1_000));
      assert.ok([undefined, read[earlier]].includes(cache.get(earlier)));
    }
  }),
);

describe('A damaged block is an error of the storage', () => {
  const ragged = [Uint8Array.of(1), Uint8Array.of(2, 3)];

  it.each<[string, Column, string, string]>([
    ['a header that is no JSON', ['a', 'b'], '"count"', '"count '],
    ['a header without columns', ['a', 'b'], '"columns"', '"colonns"'],
    ['a first row that is a fraction', ragged, '\0\0\0\0{', '\0\0\xe0\x3f{'],
    ['an unknown type', Float64Array.of(1, 2), 'Float64', 'Float65'],
    ['a column without a width', ragged, 'width', 'widdh'],
    ['a column behind the end', Float64Array.of(1, 2), '"at":0', '"at":8'],
    ['fewer numbers than rows', Float64Array.of(1, 2), '"count":2', '"count":3'],
    ['fewer values than rows', [1, null], '"count":2', '"count":3'],
    ['a text that is longer than its column', ['a', 'b'], '\x01\0\0\0ab', '\x09\0\0\0ab'],
    ['an array that is longer than its column', ragged, '\x02\0\0\0\x01', '\x7f\0\0\0\x01'],
    ['values that do not decode', [1, null], '\x10\x92', '\x10\x93'],
  ])('if it has %s', (_what, column, from, to) => {
    const damaged = Buffer.from(blockOf(column).toString('latin1').replace(from, to), 'latin1');
    expect(() => cellsIn(damaged, 2)).toThrow(
      expect.objectContaining({ code: 'storage', message: expect.stringContaining('b-1') }),
    );
  });
});

it.each([
  ['texts', 'a'],
  ['typed arrays', Float32Array.of(1)],
])('A hole in a column of %s comes back as undefined', (_, cell) => {
  const column = Object.assign([], { 0: cell, 2: cell });
  expect(cellsIn(blockOf(column), 3)).toStrictEqual([cell, undefined, cell]);
});
