import fc from 'fast-check';
import { expect, it } from 'vitest';
import { Inbox } from './inbox.ts';

const rows = 3;

interface Frame {
  readonly type: number;
  readonly size: number;
  readonly fill: number;
}

const size = fc.oneof(fc.nat(40), fc.nat(3_000), fc.integer({ min: 15_000, max: 80_000 }));
const frame: fc.Arbitrary<Frame> = fc.record({
  type: fc.oneof(fc.constant(rows), fc.nat(10)),
  size,
  fill: fc.nat(200),
});

function written({ type, size: length, fill }: Frame): Buffer {
  const bytes = Buffer.alloc(5 + length, fill);
  bytes.writeUInt32BE(1 + length, 0);
  bytes[4] = type;
  return bytes;
}

function check({ fill, size: length }: Frame, bytes: Uint8Array): boolean {
  return bytes.length === length && Buffer.alloc(length, fill).equals(bytes);
}

it('Frames of all sizes arrive whole from memory that is used again, however they are cut; only rows may not be kept', () => {
  const property = fc.property(
    fc.array(frame, { maxLength: 20 }),
    fc.array(fc.integer({ min: 1, max: 262_144 }), { minLength: 1, maxLength: 8 }),
    fc.constantFrom({ type: rows }, {}),
    (frames, cuts, passing) => {
      const all = Buffer.concat(frames.map(written));
      const memory = Buffer.alloc(262_144);
      const kept: { readonly of: Frame; readonly bytes: Uint8Array }[] = [];
      let count = 0;
      const take = (type: number, bytes: Uint8Array): void => {
        const expected = frames[count++] as Frame;
        expect([type, check(expected, bytes)]).toEqual([expected.type, true]);
        if (type !== rows || !('type' in passing)) kept.push({ of: expected, bytes });
      };
      const inbox = new Inbox(2 ** 20, (type, fields) => take(type, fields.unread), passing);
      for (let at = 0, turn = 0; at < all.length; turn++) {
        const cut = Math.min(cuts[turn % cuts.length] ?? 1, all.length - at);
        memory.set(all.subarray(at, at + cut));
        inbox.push(memory.subarray(0, cut));
        memory.fill(255);
        at += cut;
      }
      expect(count).toBe(frames.length);
      expect(kept.every(({ of, bytes }) => check(of, bytes))).toBe(true);
    },
  );
  fc.assert(property, { numRuns: 300 });
});
