import { expect, it } from 'vitest';
import { joinedBytes } from './small-tables.ts';
import { maxCountedBytes } from './storage.ts';

it('A join with a small table is bounded by the size of the large one, unless that was too large to count', () => {
  const boundFor = (size: number) =>
    joinedBytes(['sales'], [{ sizes: [size] }, { sizes: [size] }] as never, { files: new Map() } as never);
  expect(boundFor(maxCountedBytes / 2)).toBe(maxCountedBytes);
  expect(boundFor(maxCountedBytes)).toBeUndefined();
});
