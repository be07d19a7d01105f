import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { anyCharacter } from '@muster/rigs/characters';
import { oneLine } from './log.ts';

describe('A line about an event', () => {
  it('stays one line, whatever text it contains', () => {
    expect(oneLine('a\nNode b is ready\r\u001b[2J\u0085\u2028\u202ez')).toBe(
      String.raw`a\nNode b is ready\r\u001b[2J\u0085\u2028\u202ez`,
    );
    fc.assert(
      fc.property(fc.string({ unit: anyCharacter }), (text) => {
        // oxlint-disable-next-line no-control-regex -- these are what must not be there
        expect(oneLine(text)).not.toMatch(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]/);
      }),
    );
  });

  it('contains normal text unchanged, up to a maximum length', () => {
    expect(oneLine('The jobs module größer.mjs – „cannot“ be loaded 🙂')).toBe(
      'The jobs module größer.mjs – „cannot“ be loaded 🙂',
    );
    expect(oneLine('x'.repeat(1_000_000))).toHaveLength(4_096);
  });
});
