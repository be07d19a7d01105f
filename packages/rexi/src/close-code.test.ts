import { expect, it } from 'vitest';
import { CloseCode } from './close-code.ts';

it('Close codes are unique and within the private range', () => {
  const all = Object.values(CloseCode);
  expect(new Set(all).size).toBe(all.length);
  for (const code of all) expect(code === 1000 || code === 1001 || (code >= 4000 && code < 5000)).toBe(true);
});
