import { ValueCodec } from '@muster/rexi';
import fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { PartArgs } from './part-args.ts';

const codec = new ValueCodec();

/** What a job may do with its arguments. */
function spoil(value: unknown): void {
  if (value instanceof Date) value.setTime(1);
  else if (value instanceof Uint8Array) value.fill(1);
  else if (typeof value === 'object' && value !== null) {
    Object.values(value).forEach(spoil);
    Object.assign(value, { a: 'spoiled' });
  }
}

it('Every part gets the arguments as they were sent, whatever the parts before it did with theirs', () => {
  const leaf = fc.oneof(fc.nat(), fc.string(), fc.constantFrom(null, undefined, true, 'ü'));
  const field = fc.oneof(leaf, fc.array(leaf), fc.record({ a: leaf }), fc.uint8Array(), fc.constant(new Date(0)));
  const value = fc.oneof(field, fc.record({ a: leaf, b: leaf }), fc.record({ a: leaf, b: field }));
  fc.assert(
    fc.property(fc.array(fc.tuple(value, fc.nat(5))), (scatters) => {
      const args = new PartArgs(codec);
      for (const [sent, parts] of scatters) {
        const bytes = codec.pack(sent);
        for (let part = 0; part < parts; part += 1) {
          const got = args.of(bytes);
          expect(got).toStrictEqual(codec.unpack(bytes));
          spoil(got);
        }
      }
    }),
  );
});

it('Flat arguments are not decoded again for each part of a scatter', () => {
  const unpack = vi.fn<ValueCodec['unpack']>((bytes) => codec.unpack(bytes));
  const args = new PartArgs({ unpack, unpackPlain: unpack });
  const bytes = codec.pack({ text: 'error', limit: 10 });
  for (let part = 0; part < 100; part += 1) args.of(bytes);
  expect(unpack).toHaveBeenCalledTimes(2);
});
