import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import type { PartSpec } from '../placement/placement.ts';
import type { Shard } from '../placement/shard-map.ts';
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

/** Where a shard with its own range resumes, if the only position is that of a shard which has left the map. */
function resumed(gone: readonly [unknown, unknown], range: readonly [unknown, unknown]): unknown {
  const map = { version: 2, shards: [{ id: 'new', nodes: [], range }] };
  const spec = { shard: 'new', nodes: [], value: codec.pack({ id: 'new', range }), map };
  return positionOf(spec, { parts: [{ shard: 'old', range: gone, after: 'row' }] }, codec)?.after;
}

it.each([
  { gone: [100, null], piece: [100, 199] },
  { gone: [100, null], piece: [200, null] },
  { gone: [null, 'm'], piece: [null, 'f'] },
  { gone: [null, null], piece: [new Date(0), null] },
  { gone: [[9], [100]], piece: [[20], [100]] },
  { gone: ['1', '5000'], piece: ['600', '5000'] },
  { gone: ['500', null], piece: ['1000', null] },
  { gone: ['-20.5', '100'], piece: ['-3', '99.5'] },
  { gone: [0, '9007199254740993'], piece: [0, 500] },
  { gone: ['1', '2'], piece: ['15', '2'] },
  { gone: ['10', '7f'], piece: ['20', '7f'] },
] as const)('resumes the piece $piece of a shard with the range $gone', ({ gone, piece }) => {
  expect(resumed(gone, piece)).toBe('row');
});

it('begins a shard at its start if it only touches one that was split', () => {
  expect([resumed([0, 100], [100, 200]), resumed([100, null], [null, 100])]).toEqual([undefined, undefined]);
});

it('compares ranges of numeric texts by all their digits', () => {
  expect(resumed(['0', '99'], ['100', '299'])).toBeUndefined();
  expect(resumed(['0', '9007199254740992'], ['9007199254740993', null])).toBeUndefined();
  expect(() => resumed(['100', '999'], ['100', '3000'])).toThrow(/only a piece/);
});

it('rejects a bookmark for an open range that has taken in the shard of a position', () => {
  expect(() => resumed([100, 199], [100, null])).toThrow(/only a piece/);
  expect(() => resumed([100, 100], [100, null])).toThrow(/only a piece/);
});

it('keeps the position of a shard whose range of texts has grown, unless it has taken in another shard', () => {
  const shard = { id: 'kept', nodes: [], range: ['a', 'z'] as const };
  const spec = { shard: 'kept', nodes: [], value: codec.pack(shard), map: { version: 2, shards: [shard] } };
  const kept = { shard: 'kept', range: ['a', 'm'] as const, after: 1 };
  expect(positionOf(spec, { parts: [kept] }, codec)).toBe(kept);
  const parts = [kept, { shard: 'gone', range: ['m', 'z'] as const, after: 2 }];
  expect(() => positionOf(spec, { parts }, codec)).toThrow(/shard gone was only a piece/);
});

function specsOf(shards: readonly Shard[]): [PartSpec, PartSpec] {
  const map = { version: 2, shards };
  const specs = shards.map((shard): PartSpec => ({ shard: shard.id, nodes: [], value: codec.pack(shard), map }));
  return specs as [PartSpec, PartSpec];
}

it.each([
  { whole: [0, null], first: [0, 49], second: [50, null] },
  { whole: [0, 100], first: [0, 50], second: [50, 100] },
  { whole: ['a', 'z'], first: ['a', 'm'], second: ['n', 'z'] },
] as const)('keeps the position of the piece $second if a page asks only for $first', ({ whole, first, second }) => {
  for (const id of ['old', 'new']) {
    const shards = [
      { id, nodes: [], range: first },
      { id: 'next', nodes: [], range: second },
    ];
    const [one, other] = specsOf(shards);
    const mark = { bytes: codec.packRows([codec.snapshot('later')]), count: 1, at: 0 };
    const before = { parts: [{ shard: 'old', range: whole, after: 'row' }] };
    const next = bookmarkOf(new Map([[{ spec: one } as object as Part, mark]]), before, codec);
    expect([one, other].map((spec) => positionOf(spec, next, codec)?.after)).toEqual(['later', 'row']);
  }
});

it('still rejects a bookmark for a shard that reaches beyond a split one, after a page that did not ask it', () => {
  const shards = [
    { id: 'piece', nodes: [], range: ['a', 'f'] as const },
    { id: 'wide', nodes: [], range: ['g', 'z'] as const },
  ];
  const [piece, wide] = specsOf(shards);
  const before = { parts: [{ shard: 'old', range: ['a', 'm'] as const, after: 'row' }] };
  const next = bookmarkOf(new Map([[{ spec: piece } as object as Part, undefined]]), before, codec);
  expect(() => positionOf(wide, next, codec)).toThrow(/only a piece/);
});

it('keeps the position of a split shard if a page asks only for a neighbour that touches it', () => {
  const [neighbour, piece] = specsOf([
    { id: 'neighbour', nodes: [], range: [0, 100] },
    { id: 'piece', nodes: [], range: [100, 150] },
  ]);
  const before = { parts: [{ shard: 'old', range: [100, 200] as const, after: 'row' }] };
  const next = bookmarkOf(new Map([[{ spec: neighbour } as object as Part, undefined]]), before, codec);
  expect(positionOf(piece, next, codec)?.after).toBe('row');
});
