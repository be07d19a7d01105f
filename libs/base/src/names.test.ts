import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeName, hasLoneSurrogate } from './names.ts';

/** Few pieces, which other encodings confuse, so that random names often differ in just that. */
const piece = fc.constantFrom(...'a A _ __ - 0041 _0041 . / é e\u0301 \0 \ud83c \udf4e \udf4c \ufffd'.split(' '));
const shortName = fc.array(piece, { maxLength: 4 }).map((pieces) => pieces.join(''));
const anyName = fc.array(fc.nat(0xffff), { maxLength: 60 }).map((units) => String.fromCharCode(...units));

describe('An encoded name', () => {
  it('differs from that of every other name, also behind a long common start', () => {
    const starts = fc.constantFrom('', 'a'.repeat(60), 'a'.repeat(120), '🍎'.repeat(300));
    fc.assert(
      fc.property(starts, fc.uniqueArray(shortName, { minLength: 40 }), (start, ends) => {
        expect(new Set(ends.map((end) => encodeName(start + end).toLowerCase())).size).toBe(ends.length);
      }),
    );
  });

  it('has at most 128 characters that keys, subjects and file systems allow', () => {
    fc.assert(
      fc.property(anyName, (name) => {
        expect(encodeName(name)).toMatch(/^[a-z0-9_-]{0,128}$/);
      }),
    );
  });

  it('can be decoded unless it ends in a hash', () => {
    fc.assert(
      fc.property(fc.oneof(shortName, anyName), (name) => {
        const encoded = encodeName(name);
        const decoded = encoded.replaceAll(/_(.{4})/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
        expect(decoded === name).toBe(!encoded.includes('__'));
      }),
    );
  });

  it('is what stored data expects', () => {
    expect(encodeName('Room-🍎_1')).toBe('_0052oom-_d83c_df4e_005f1');
    expect(encodeName('a'.repeat(129))).toBe(
      `${'a'.repeat(62)}__c12cb024a2e5551cca0e08fce8f1c5e314555cc3fef6329ee994a3db752166ae`,
    );
  });
});

it('A text has a lone surrogate exactly if UTF-8 changes it', () => {
  fc.assert(
    fc.property(shortName, (name) => {
      expect(hasLoneSurrogate(name)).toBe(Buffer.from(name).toString() !== name);
    }),
  );
});
