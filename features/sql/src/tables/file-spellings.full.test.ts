import fc from 'fast-check';
import { expect, it } from 'vitest';
import { outlines, spellings } from './file-spellings.ts';

it.each(spellings)('Every cell that is spelled as $name matches the outline of its family', ({ family, pattern }) => {
  const cells = fc.stringMatching(new RegExp(`^(?:${pattern})$`, 'u'));
  fc.assert(
    fc.property(cells, (cell) => {
      expect(cell).toMatch(outlines[family]);
    }),
    { numRuns: 60 },
  );
});
