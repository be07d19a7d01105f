import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import type { PartSpec } from '../placement/placement.ts';
import { bookmarkOf, positionOf } from './bookmark.ts';
import type { Part } from './part.ts';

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

it.each([
  [19, 29],
  [10, 19],
  [12, 14],
] as const)(
  'gives a shard from %i to %i nothing of the position of its neighbour in a map that is no ring',
  (...range) => {
    const shards = [
      { id: 'old', nodes: [], range: [10, 19] as const },
      { id: 'next', nodes: [], range },
    ];
    const spec = { ...part('next', range), map: { version: 1, shards } };
    expect(positionOf(spec, bookmark, codec)).toBeUndefined();
    expect(bookmarkOf(new Map([[{ spec } as object as Part, undefined]]), bookmark, codec)).toEqual(bookmark);
  },
);

it.each(['old', 'new'])('resumes the pieces of a shard that was split by hand, of which the first is "%s"', (id) => {
  const shards = [
    { id, nodes: [], range: [10, 14] as const },
    { id: 'next', nodes: [], range: [15, 19] as const },
  ];
  const spec = { ...part('next', [15, 19]), map: { version: 2, shards } };
  expect(positionOf(spec, bookmark, codec)).toMatchObject({ after: 'row' });
});
