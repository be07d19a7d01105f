import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { valueLimits } from '../limits.ts';
import { anyValue } from '../../../test/arbitraries.ts';
import { ValueCodec } from '../value-codec.ts';
import { ValueWriter } from './value-writer.ts';
import { MAX_RECORDS } from '../wire.ts';

const codec = new ValueCodec();
const throughSnapshot = (value: unknown): Buffer => codec.packSnapshot(codec.snapshot(value));

describe('A value writer', () => {
  it('packs plain values byte by byte as the codec does, one after the other', () => {
    const writer = new ValueWriter(valueLimits);
    const seen = { packed: 0, left: 0 };
    const texts = fc
      .tuple(fc.constantFrom('x', 'é', '€', '😀'), fc.nat(300))
      .map(([unit, length]) => unit.repeat(length));
    const numbers = fc.oneof(fc.integer(), fc.double(), fc.integer({ min: -40_000, max: 70_000 }), fc.bigInt());
    const bytes = fc.uint8Array({ maxLength: 300 }).map((array) => Buffer.from(array));
    const property = fc.property(fc.oneof(anyValue, texts, numbers, bytes, fc.date()), (value) => {
      const packed = writer.pack(value);
      if (packed === undefined) seen.left++;
      else expect(packed.toString('hex')).toBe(throughSnapshot(value).toString('hex'));
      if (packed !== undefined) seen.packed++;
    });
    fc.assert(property, { numRuns: 5_000 });
    expect(seen.packed).toBeGreaterThan(seen.left);
  });

  it('defines every record that a value uses, also after more shapes than it remembers', () => {
    const writer = new ValueWriter(valueLimits);
    for (let n = 0; n < 10 * MAX_RECORDS; n++) {
      const value = { changes: [{ [`field${n}`]: 'new' }, { savedBy: 'Ann' }] };
      const packed = writer.pack(value) ?? throughSnapshot(value);
      expect(packed.toString('hex')).toBe(throughSnapshot(value).toString('hex'));
    }
  });

  it('leaves a value to the codec if its getter throws, or packs another one meanwhile', () => {
    const writer = new ValueWriter(valueLimits);
    const thrower = {
      get field(): never {
        throw new Error('not today');
      },
    };
    expect(writer.pack(thrower)).toBeUndefined();
    let inner: unknown = 'nothing';
    const packer = {
      get field() {
        inner = writer.pack({ other: 1 });
        return 'x'.repeat(40);
      },
    };
    expect(codec.unpack(writer.pack(packer)!)).toEqual({ field: 'x'.repeat(40) });
    expect(inner).toBeUndefined();
    expect(codec.unpack(writer.pack({ after: [1, 'all'] })!)).toEqual({ after: [1, 'all'] });
  });

  it('keeps no memory of large values', () => {
    const writer = new ValueWriter(valueLimits);
    for (const value of ['x'.repeat(9_000), Buffer.alloc(9_000), Array.from({ length: 9_000 }, () => 1)])
      expect(writer.pack(value)).toBeUndefined();
    expect(writer.pack('x'.repeat(8_000))?.length).toBe(8_004);
  });
});
