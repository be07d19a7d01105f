import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { rounds } from '../testing/rounds.ts';
import { BatchWriter } from './batch-writer.ts';
import { valueLimits } from './limits.ts';
import { anyValue } from '../../test/arbitraries.ts';
import { ValueCodec } from './value-codec.ts';

const codec = new ValueCodec();
const most = 60_000;

/** What arrives of a row that the codec has packed. */
function throughCodec(row: unknown): unknown {
  return codec.unpack(codec.pack(row));
}

/** The rows of the batch. Another one begins. */
function arrived(writer: BatchWriter): unknown[] {
  const { count } = writer;
  const batch = count === 0 ? codec.packRows([]) : Buffer.from(writer.batch);
  writer.next();
  return codec.unpackRows(batch, count);
}

describe('A batch writer', () => {
  it('writes what the codec would write, and batches that follow each other do not mix', () => {
    const writer = new BatchWriter(valueLimits);
    let written = 0;
    let refused = 0;
    const batches = fc.array(fc.array(anyValue, { maxLength: 12 }), { maxLength: 4 });
    const property = fc.property(batches, (all) => {
      for (const rows of all) {
        const added = rows.filter((row) => writer.add(row, most));
        written += added.length;
        refused += rows.length - added.length;
        expect(arrived(writer)).toEqual(added.map(throughCodec));
      }
    });
    fc.assert(property, { numRuns: 1_000 });
    expect(written).toBeGreaterThan(refused);
  });

  it('adds nothing beyond the limit, and what it refuses leaves no trace', () => {
    const row = fc.oneof(
      anyValue,
      fc.nat(3_000).map((size) => ({ size, text: 'é'.repeat(size) })),
    );
    const property = fc.property(fc.array(fc.tuple(row, fc.nat(4_000)), { maxLength: 30 }), (rows) => {
      const writer = new BatchWriter(valueLimits);
      const added: unknown[] = [];
      for (const [value, limit] of rows) {
        const before = writer.size;
        if (writer.add(value, limit)) {
          added.push(value);
          expect(writer.size).toBeLessThanOrEqual(limit);
        } else expect(writer.size).toBe(before);
      }
      expect(arrived(writer)).toEqual(added.map(throughCodec));
    });
    fc.assert(property, { numRuns: rounds(200) });
  });

  it('leaves to the codec what only that can say, or refuse', () => {
    const writer = new BatchWriter(valueLimits);
    const deep = (depth: number): unknown => (depth === 0 ? 1 : [deep(depth - 1)]);
    const others = [new Map(), new Set(), new Error('x'), -0, '\ud800', '\ufeffx', () => 1, Symbol('x'), 2n ** 64n];
    class Point {}
    for (const value of [...others, new Point(), deep(valueLimits.depth + 1), JSON.parse('{"__proto__":1}')])
      expect(writer.add({ value }, most)).toBe(false);
    expect(writer.add(deep(valueLimits.depth), most)).toBe(true);
    expect(arrived(writer)).toEqual([deep(valueLimits.depth)]);
  });

  it('takes rows of ever new shapes, as many as one message may define', () => {
    const writer = new BatchWriter(valueLimits);
    for (let batch = 0; batch < 3; batch++) {
      const rows = Array.from({ length: 100 }, (_, at) => ({ [`${batch}-${at}`]: at }));
      const added = rows.filter((row) => writer.add(row, most));
      expect(added).toHaveLength(64);
      expect(arrived(writer)).toEqual(added);
    }
  });

  it('defines each record of a batch under an id of its own, though it knows a shape from an earlier batch', () => {
    const writer = new BatchWriter(valueLimits);
    const rowsOf = (name: string): object[] => Array.from({ length: 64 }, (_, at) => ({ [`${name}-${at}`]: at }));
    const known = rowsOf('first');
    for (const row of known) writer.add(row, most);
    writer.next();
    const rows = [...known.slice(-1), ...rowsOf('second')];
    expect(rows.map((row) => writer.add(row, most))).toEqual([...rows.slice(1).map(() => true), false]);
    expect(arrived(writer)).toEqual(rows.slice(0, -1));
  });

  it('takes every row of a run of equal ones in which some lack a field, have another one, or another order', () => {
    const keys = fc.oneof({ arbitrary: fc.constant(['a', 'b']), weight: 6 }, fc.shuffledSubarray(['a', 'b', 'c']));
    const row = fc.tuple(keys, keys).map(([outer, inner]) => {
      const record = Object.fromEntries(inner.map((key, at) => [key, at]));
      return Object.fromEntries(outer.map((key) => [key, key === 'a' ? [record, record] : key]));
    });
    const writer = new BatchWriter(valueLimits);
    const property = fc.property(fc.array(row, { maxLength: 30, size: 'max' }), (rows) => {
      expect(rows.filter((one) => !writer.add(one, most))).toEqual([]);
      expect(JSON.stringify(arrived(writer))).toBe(JSON.stringify(rows));
    });
    fc.assert(property, { numRuns: 500 });
  });

  it('leaves an object to the codec that only inherits from a plain one', () => {
    const heir: unknown = Object.assign(Object.create({ inherited: 1 }), { own: 2 });
    expect(new BatchWriter(valueLimits).add(heir, most)).toBe(false);
  });

  it('sends no field that all objects inherit', () => {
    const writer = new BatchWriter(valueLimits);
    writer.add({ own: 1, inherited: 2 }, most);
    const parent = Object.prototype as { inherited?: number };
    parent.inherited = 3;
    writer.add({ own: 1 }, most);
    delete parent.inherited;
    expect(arrived(writer)).toEqual([{ own: 1, inherited: 2 }, { own: 1 }]);
  });

  it('writes the fields that are left if a getter removes one', () => {
    const row: { first: number; second?: number } = {
      get first() {
        delete row.second;
        return 1;
      },
      second: 2,
    };
    const writer = new BatchWriter(valueLimits);
    writer.add(row, most);
    expect(arrived(writer)).toEqual([{ first: 1 }]);
  });
});
