import { expect, it } from 'vitest';
import { packPage, readPage } from './journal-entry.ts';

it('A page of a log whose last entry is cut off is rejected', () => {
  expect(() => readPage(packPage(1, [Buffer.of(1, 2, 3)]).subarray(0, -1))).toThrow(RangeError);
});
