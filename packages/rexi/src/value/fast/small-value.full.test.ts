import assert from 'node:assert/strict';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { guard } from '../guard.ts';
import { valueLimits } from '../limits.ts';
import { elsewhere, SmallValues } from './small-value.ts';
import { naiveDecode } from '../../../test/naive-decoder.ts';
import { ValueCodec } from '../value-codec.ts';

const codec = new ValueCodec();

const batchOf = (rows: readonly unknown[]): Buffer =>
  Buffer.from(codec.packRows(rows.map((row) => codec.snapshot(row))));

const size = fc.oneof(fc.nat(70), fc.constantFrom(255, 256, 65_535, 65_536));

const { row } = fc.letrec((tie) => ({
  row: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(null, undefined, true, 0.5, -1, 63, 64, 256, 65_536, 2 ** 32 - 1),
    size.map((length) => 'x'.repeat(length)),
    size.map((length) => Buffer.alloc(length, length)),
    fc.array(tie('row'), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom('id', 'data', 'name'), tie('row'), { noNullPrototype: true }),
  ),
}));

describe('A batch of few rows', () => {
  it('is read in one pass, and nothing of it depends on the bytes afterwards', () => {
    const reader = new SmallValues(valueLimits);
    const property = fc.property(fc.array(row, { maxLength: 20 }), (rows) => {
      const bytes = batchOf(rows);
      const read = reader.readRows(bytes, rows.length);
      bytes.fill(0xa5);
      assert.deepStrictEqual(read, rows);
    });
    fc.assert(property, { numRuns: 300 });
  });

  it('gives each binary memory of its own, so that a row that is kept holds nothing else', () => {
    const [first] = codec.unpackRows(batchOf([Buffer.alloc(3), Buffer.alloc(9_000)]), 2) as Buffer[];
    expect(first?.buffer.byteLength).toBe(3);
  });

  it('is left to the guard unless that would accept it, whichever bytes were changed', () => {
    const edit = fc.tuple(fc.nat(80), fc.oneof(fc.nat(255), fc.constantFrom(0x40, 0x41, 0x91, 0xc4, 0xc6, 0xdb, 0xdc)));
    const limits = fc.record({ depth: fc.nat(4), items: fc.nat(80), keyBytes: fc.nat(8), bytes: fc.nat(100_000) });
    const rows = fc.array(row, { maxLength: 4 });
    let accepted = 0;
    const property = fc.property(rows, fc.array(edit, { maxLength: 2 }), limits, fc.nat(9), (all, edits, most, n) => {
      const bytes = batchOf(all);
      for (const [at, byte] of edits) bytes[at % bytes.length] = byte;
      const count = n === 0 ? all.length + 1 : all.length;
      const read = new SmallValues(most).readRows(bytes, count);
      if (read === elsewhere) return;
      accepted += 1;
      guard(bytes, most, count);
      assert.deepStrictEqual(read, naiveDecode(bytes, valueLimits).value);
    });
    fc.assert(property, { numRuns: 5_000 });
    expect(accepted).toBeGreaterThan(300);
  });

  it('arrives also with what only the decoder reads', () => {
    const rows = [{ data: Buffer.alloc(9_000, 1) }, { text: `${'x'.repeat(200)}ä` }, { at: new Date(0) }];
    for (const last of rows) expect(codec.unpackRows(batchOf([rows[0], last]), 2)).toEqual([rows[0], last]);
  });
});
