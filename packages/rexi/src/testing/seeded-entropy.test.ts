import { describe, expect, it } from 'vitest';
import type { Keys } from '../seams.ts';
import { seededEntropy } from './seeded-entropy.ts';

describe('Seeded entropy', () => {
  it('returns the same bytes for the same seed and calls', () => {
    const [one, two] = [seededEntropy('a'), seededEntropy('a')];
    expect(one.bytes(100)).toEqual(two.bytes(100));
    expect(one.bytes(7)).toEqual(two.bytes(7));
  });

  it('returns other bytes for another seed, and for each call', () => {
    const entropy = seededEntropy(1);
    const first = entropy.bytes(32);
    expect(entropy.bytes(32)).not.toEqual(first);
    expect(seededEntropy(2).bytes(32)).not.toEqual(first);
  });

  it('accepts a signature that it has made only with its key and its bytes', () => {
    const entropy = seededEntropy(4);
    const keys = entropy.keys as Keys;
    const [seed, bytes, other] = [entropy.bytes(32), entropy.bytes(32), entropy.bytes(32)];
    const [key, signature] = [keys.publicKey(seed), keys.sign(seed, bytes)];
    expect(keys.verify(key, bytes, signature)).toBe(true);
    expect(keys.verify(key, other, signature)).toBe(false);
    expect(keys.verify(keys.publicKey(other), bytes, signature)).toBe(false);
    expect(keys.verify(key, bytes, signature.fill(0, 0, 8))).toBe(false);
  });

  it('returns exactly the requested number of bytes', () => {
    for (const count of [0, 1, 31, 32, 33, 64, 100]) expect(seededEntropy(3).bytes(count)).toHaveLength(count);
  });
});
