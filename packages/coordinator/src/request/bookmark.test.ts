import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import type { PartSpec } from '../placement/placement.ts';
import { positionOf } from './bookmark.ts';

const codec = new ValueCodec();
const part = (shard: string, range: readonly [number, number]): PartSpec => ({
  shard,
  value: codec.pack({ id: shard, range }),
  nodes: [],
});
const bookmark = { parts: [{ shard: 'old', range: [10, 19], after: 'row' }] } as const;

it("resumes a piece of a split shard after the shard's last row, and starts pieces beside it from the beginning", () => {
  expect(positionOf(part('new', [10, 14]), bookmark, codec)).toMatchObject({ after: 'row' });
  expect(positionOf(part('beside', [20, 29]), bookmark, codec)).toBeUndefined();
});

it.each([
  [5, 14],
  [15, 24],
  [0, 30],
] as const)("rejects a bookmark for a part from %i to %i, which is larger than the bookmark's shard", (first, last) => {
  expect(() => positionOf(part('new', [first, last]), bookmark, codec)).toThrow(/start again without `startAfter`/);
});
