import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { newIdentity } from './handshake/identity.ts';
import { privateKey, publicKeyOf } from './handshake/identity.ts';
import { formatRef, incarnationOf, maxCounter, parseRef, type Ref } from './ref.ts';
import { seededEntropy } from './testing/seeded-entropy.ts';

const digits = fc.constantFrom(...'0123456789abcdef'.split(''));
const anyRef: fc.Arbitrary<Ref> = fc.record({
  incarnation: fc.string({ unit: digits, minLength: 16, maxLength: 16 }),
  counter: fc.oneof(fc.integer({ min: 1, max: 300 }), fc.integer({ min: 1, max: maxCounter })),
});
const bounded = { interruptAfterTimeLimit: 2_000 };

describe('A reference', () => {
  it('is printed as its incarnation and its counter in hexadecimal', () => {
    expect(formatRef({ incarnation: '89abcdef01234567', counter: 47 })).toBe('89abcdef01234567-2f');
  });

  it('has the right digits for one counter after the other', () => {
    const counters = [250, 4_090, maxCounter - 600].flatMap((first) =>
      Array.from({ length: 600 }, (_, i) => first + i),
    );
    const printed = counters.map((counter) => formatRef({ incarnation: 'a', counter }));
    expect(printed).toEqual(counters.map((counter) => `a-${counter.toString(16)}`));
  });

  it('can be parsed again', () => {
    fc.assert(
      fc.property(anyRef, (ref) => {
        expect(parseRef(formatRef(ref))).toEqual(ref);
      }),
      bounded,
    );
  });

  it.each([
    '',
    '89abcdef01234567',
    '89abcdef01234567-',
    '89abcdef01234567-0',
    '89abcdef01234567-02f',
    '89abcdef01234567-2F',
    '89ABCDEF01234567-2f',
    '89abcdef0123456-2f',
    '89abcdef01234567-2f-1',
    '89abcdef01234567-1000000000000',
    ' 89abcdef01234567-2f',
    `89abcdef01234567-2f${' '.repeat(100)}`,
  ])('is not "%s"', (text) => {
    expect(() => parseRef(text)).toThrow(expect.objectContaining({ code: 'bad_options' }));
  });

  it('has a counter of up to 48 bits', () => {
    expect(parseRef('89abcdef01234567-ffffffffffff').counter).toBe(maxCounter);
    expect(maxCounter).toBe(281_474_976_710_655);
  });

  it('starts with the first 64 bits of the SHA-256 of its key, like in the handshake', () => {
    expect(incarnationOf(Buffer.from('abc'))).toBe('ba7816bf8f01cfea');
    const { seed, incarnation } = newIdentity('coordinator', 'c', seededEntropy(1));
    expect(incarnationOf(publicKeyOf(privateKey(seed)))).toBe(incarnation);
  });
});
