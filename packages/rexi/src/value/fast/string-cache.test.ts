import fc from 'fast-check';
import { expect, test } from 'vitest';
import { anyCharacter } from '@muster/rigs/characters';
import { isShortAscii, StringCache } from './string-cache.ts';

test('Known texts are read as written, whatever came before, and only short ASCII ones', () => {
  const texts = new StringCache();
  const few = fc.constantFrom('', 'a', 'resize', 'Resize', 'id', 'name', 'x'.repeat(32), 'x'.repeat(33), 'Größe');
  const property = fc.property(fc.array(fc.oneof(few, fc.string({ unit: anyCharacter })), { maxLength: 50 }), (all) => {
    for (const text of all) {
      const bytes = Buffer.from(`<${text}>`);
      expect(texts.read(bytes, 1, bytes.length - 1)).toBe(isShortAscii(text) ? text : undefined);
    }
  });
  fc.assert(property, { numRuns: 500 });
  expect(['x'.repeat(32), 'x'.repeat(33), 'é'].map(isShortAscii)).toEqual([true, false, false]);
});
