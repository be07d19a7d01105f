import { expect, it } from 'vitest';
import { storedVersion } from './formats.ts';

it('Stored data with a header has a version, and all other data has none', () => {
  expect(storedVersion(Buffer.from([0xc1, 0x4d, 0x53, 2, 9, 9, 0, 0, 1]))).toBe(2);
  expect(storedVersion(Buffer.from([0xc1, 0x4d, 0x53, 2, 9, 9, 0]))).toBe(0);
  expect(storedVersion(Buffer.from([0xc1, 0x4d, 0x53, 2, 9, 9, 7, 7, 1]))).toBe(0);
  expect(storedVersion(Buffer.from('plain bytes'))).toBe(0);
});
