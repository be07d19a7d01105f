import { ValueCodec } from '@muster/rexi';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { BinaryFilter } from './binary-filter.ts';

const codec = new ValueCodec();
const binary = fc.nat(70_000).map((length) => Buffer.alloc(length, 0xc6));
const other = fc.oneof(
  fc.integer(),
  fc.double(),
  fc.bigInt(),
  fc.date(),
  fc.constantFrom(undefined, null, 100, 1_000, -100, -1_000, 2n ** 40n, 'é'.repeat(40_000)),
  fc.string({ maxLength: 300, size: 'max' }),
  fc.nat(20).map((length) => new Map(Array.from({ length }, (_, n) => [n, new Float64Array(n * n)]))),
);

it('A packed value loses exactly its large binaries, wherever its pieces are cut', () => {
  const rows = fc.array(fc.record({ before: other, binary, after: other }), { maxLength: 20, size: 'max' });
  const cuts = fc.array(fc.constantFrom(1, 2, 3, 7, 5_000), { maxLength: 5 });
  fc.assert(
    fc.property(rows, cuts, (value, sizes) => {
      const packed = Buffer.from(codec.pack(value));
      const taken: Buffer[] = [];
      const filter = new BinaryFilter((offset, length) => {
        if (length < 30_000) return undefined;
        taken.push(packed.subarray(offset, offset + length));
        return Uint8Array.of(0xc3);
      });
      for (let at = 0, n = 0; at < packed.length; n += 1)
        filter.add(packed.subarray(at, (at += sizes[n % 6] ?? 9_001)));
      const whole = codec.unpack(packed) as typeof value;
      const isLarge = (row: (typeof value)[number]): boolean => row.binary.length >= 30_000;
      expect(codec.unpack(filter.end())).toEqual(whole.map((row) => (isLarge(row) ? { ...row, binary: true } : row)));
      expect(taken).toEqual(whole.filter(isLarge).map((row) => row.binary));
    }),
    { numRuns: 20 },
  );
});

it('A binary is found although its head is cut after each byte', () => {
  const filter = new BinaryFilter(() => Uint8Array.of(0xc3));
  for (const byte of codec.pack(['x'.repeat(300), Buffer.alloc(300), 1])) filter.add(Uint8Array.of(byte));
  expect(codec.unpack(filter.end())).toEqual(['x'.repeat(300), true, 1]);
});
