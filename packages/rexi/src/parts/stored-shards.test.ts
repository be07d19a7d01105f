import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ValueCodec } from '../index.ts';
import { mayBeStoredPart, shardKey, shardPartOf, storedPart } from './stored-shards.ts';

const codec = new ValueCodec();

describe('the shard of a packed part', () => {
  it('is read as the codec would read it, whatever follows', () => {
    const numbers = [fc.integer({ min: -300, max: 70_000 }), fc.maxSafeInteger(), fc.integer(), fc.constant(1.5)];
    const ids = fc.oneof(...numbers, fc.string({ unit: 'grapheme', maxLength: 200, size: 'max' }));
    fc.assert(
      fc.property(ids, fc.nat(), (id, term) => {
        const stored = codec.pack({ ...storedPart(id, [0, 1], term), after: { id: 'other', at: new Date(0) } });
        expect([mayBeStoredPart(stored), shardPartOf(stored)]).toEqual([true, { key: shardKey(id), term }]);
        expect(shardPartOf(codec.pack({ id, range: undefined }))).toEqual({ key: shardKey(id), term: undefined });
      }),
    );
  });

  it('is none in other parts, and has no key in a part that is cut off', () => {
    const others = [{ part: { id: 1 } }, { groupLevel: 1 }, {}, [1]].map((part) => codec.pack(part));
    expect([new Uint8Array(0), ...others].filter((part) => shardPartOf(part))).toEqual([]);
    expect(shardPartOf(codec.pack({ id: 1 }).subarray(0, 8))?.key).toBe('');
  });
});
