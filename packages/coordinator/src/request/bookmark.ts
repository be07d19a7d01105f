// Bookmarks: the position of each part of a request, after which a later request resumes.
import { badOptions, isObject } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { isSameValue } from '@muster/rexi';
import { repack } from '@muster/store';
import type { Bookmark, Position } from '../contract/results.ts';
import { without } from '../cover/filling.ts';
import type { PartSpec } from '../placement/placement.ts';
import type { ShardMap } from '../placement/shard-map.ts';
import { keepable } from './kept-bookmark.ts';
import type { Mark, Part } from './part.ts';
import type { Range, Reader } from './ranges.ts';
import { adjoin, contains, differ, isRing, overlap, readerOf, share } from './ranges.ts';

/** The part's value for its job, with the row to resume after. */
export function valueAfter(spec: PartSpec, after: unknown, codec: ValueCodec): Uint8Array {
  return valueWith(spec, { after }, codec);
}

/** The part's value for its job: the shard, extended by `extra`. */
export function valueWith(spec: PartSpec, extra: object, codec: ValueCodec): Uint8Array {
  if (Object.keys(extra).length === 0) return spec.value;
  return repack(spec.value, () => {
    const shard = spec.value.length === 0 ? {} : (codec.unpack(spec.value) as object);
    return codec.pack({ ...shard, ...extra }, 'the value of the part');
  });
}

export function rowAt({ bytes, count, at }: Mark, codec: ValueCodec): unknown {
  return codec.unpackRows(bytes, count)[at];
}

/**
 * Creates the bookmark of a request. A part without delivered rows keeps its position from `startAfter`, and so do
 * shards that this request did not ask.
 */
export function bookmarkOf(
  marks: ReadonlyMap<Part, Mark | undefined>,
  startAfter: Bookmark | undefined,
  codec: ValueCodec,
): Bookmark {
  if (startAfter?.unique !== undefined) return uniqueBookmark(startAfter.parts[0]?.after, startAfter.unique, codec);
  const parts = [...marks].flatMap(([{ spec }, mark]): Position[] => {
    const position = mark === undefined ? positionOf(spec, startAfter, codec) : { after: rowAt(mark, codec) };
    if (position === undefined) return [];
    const range = rangeOf(spec, codec);
    return [{ shard: spec.shard, ...(range && { range }), after: position.after }];
  });
  const asked = [...marks.keys()].map(({ spec }) => ({ shard: spec.shard, range: rangeOf(spec, codec) }));
  const [first] = marks.keys();
  const map = first?.spec.map;
  const read = readerOf(map, startAfter);
  const before = startAfter?.parts ?? [];
  const unplaced = unplacedOf(map, asked, before);
  const others = before.flatMap(
    (position) => handedDown(position, asked, unplaced, read) ?? remaindersOf(position, asked, map, read),
  );
  return { parts: [...parts, ...others].map((position) => keepable(position, codec)) };
}

/** The bookmark of a unique merge with this fingerprint. */
export function uniqueBookmark(after: unknown, unique: string, codec: ValueCodec): Bookmark {
  return { parts: [keepable({ shard: '*', after }, codec)], unique };
}

/** The position that holds for all parts. Undefined: each has its own. */
export function commonPosition(bookmark: Bookmark | undefined): Position | undefined {
  return bookmark?.unique === undefined ? undefined : bookmark.parts[0];
}

/** Whether parts have delivered rows, and yet each is where it began. The next page would then be the same again. */
export function standsStill(
  marks: ReadonlyMap<Part, Mark | undefined>,
  startAfter: Bookmark,
  codec: ValueCodec,
): boolean {
  const read = [...marks].flatMap(([{ spec }, mark]) => (mark === undefined ? [] : { spec, mark }));
  return (
    read.length > 0 &&
    read.every(({ spec, mark }) => isAt(rowAt(mark, codec), positionOf(spec, startAfter, codec)?.after))
  );
}

/** A position from a token may have only some fields of its row. */
function isAt(row: unknown, after: unknown): boolean {
  const isRecord = isObject(row) && isObject(after) && Object.getPrototypeOf(after) === Object.prototype;
  return after !== undefined && isSameValue(row, isRecord ? { ...row, ...after } : after);
}

/** A shard, or the part of one that a request asks. */
type ShardRange = Omit<Position, 'after'>;

/** The shards outside a ring that were not asked and have no position of their own. */
function unplacedOf(map: ShardMap | undefined, asked: readonly ShardRange[], before: readonly Position[]): Unplaced {
  if (map === undefined || isRing(map)) return { shards: [], isGone: () => false };
  const isGone = mayBeSplit(map);
  const placed = new Set([...asked, ...before.filter((position) => !isGone(position))].map(({ shard }) => shard));
  return {
    shards: map.shards.flatMap(({ id, range }) => (range && !placed.has(id) ? [{ shard: id, range }] : [])),
    isGone,
  };
}

interface Unplaced {
  readonly shards: readonly (ShardRange & { readonly range: Range })[];
  readonly isGone: (position: Position) => boolean;
}

/**
 * If only some pieces of a split shard were asked, returns its position for the others. Undefined: it does not apply.
 */
function handedDown(
  position: Position,
  asked: readonly ShardRange[],
  { shards, isGone }: Unplaced,
  read: Reader,
): Position[] | undefined {
  if (position.range === undefined || !isGone(position)) return undefined;
  const whole = read(position.range);
  const isNear = ({ range }: ShardRange): boolean => range !== undefined && share(whole, read(range));
  const near = shards.filter(isNear);
  if (near.length === 0 || !asked.some(isNear)) return undefined;
  const pieces = near
    .filter(({ range }) => contains(whole, read(range)))
    .map((piece) => ({ ...piece, after: position.after }));
  // A shard that reaches beyond it cannot resume. The position stays, so that `positionOf` says so.
  return pieces.length === near.length ? pieces : [...pieces, position];
}

/** The remainder of a position that no asked part covers: missing ranges, and shards that the request did not ask. */
function remaindersOf(
  position: Position,
  asked: readonly ShardRange[],
  map: ShardMap | undefined,
  read: Reader,
): Position[] {
  const { range } = position;
  if (asked.some((part) => isSame(position, part))) return [];
  const overlapping = asked.flatMap((part) =>
    range && part.range && (isRing(map) ? overlap : share)(read(range), read(part.range)) ? [part.range] : [],
  );
  if (range === undefined || overlapping.length === 0 || !mayBeSplit(map)(position)) return [position];
  // Only integers can be subtracted from each other.
  if (![range, ...overlapping].flat().every(Number.isInteger)) return [];
  const others = overlapping.map((each) => ({ range: each as readonly [number, number] }));
  others.sort((a, b) => a.range[0] - b.range[0]);
  return without(range as readonly [number, number], others).map((each) => ({ ...position, range: each }));
}

/**
 * Where the part resumes: after the last row of its shard, or of the larger shard that it was split from.
 * @throws ClusterError `bad_options` if the part covers more than one shard of the bookmark.
 */
export function positionOf(
  spec: PartSpec,
  bookmark: Bookmark | undefined,
  codec: ValueCodec,
): { readonly after: unknown } | undefined {
  if (bookmark === undefined || bookmark.unique !== undefined) return commonPosition(bookmark);
  const range = rangeOf(spec, codec);
  const same = bookmark.parts.find((position) => isSame(position, { shard: spec.shard, range }));
  if (range === undefined || (same !== undefined && isSameValue(same.range ?? range, range))) return same;
  const read = readerOf(spec.map, bookmark);
  const own = read(range);
  const near = bookmark.parts.filter(
    (part) => part !== same && part.range && (contains(read(part.range), own) || overlap(read(part.range), own)),
  );
  const related = near.length === 0 ? near : near.filter(mayBeSplit(spec.map));
  const containing = related.find((part) => part.range && contains(read(part.range), own));
  if (containing !== undefined) return same ?? containing;
  // Outside a ring, a range often ends with the value that the next one begins with.
  const partial = related.find((part) => isRing(spec.map) || !(part.range && adjoin(read(part.range), own)));
  if (partial === undefined) return same;
  throw badOptions(
    `\`startAfter\` is from a shard map in which shard ${partial.shard} was only a piece of the current shard ${spec.shard}; start again without \`startAfter\`.`,
    { shard: spec.shard },
  );
}

/**
 * Whether other shards may have rows of a position's shard. Outside a ring, ranges that touch or overlap say nothing about that, so a shard
 * that is still in the map keeps its position to itself.
 */
function mayBeSplit(map: ShardMap | undefined): (position: Position) => boolean {
  if (isRing(map)) return () => true;
  const ranges = new Map<Position['shard'], Position['range']>(map?.shards.map(({ id, range }) => [id, range]));
  return ({ shard, range }) => !isSameValue(ranges.get(shard), range);
}

/** A piece of a split shard may keep its id, so the range counts as well. */
function isSame(position: ShardRange, { shard, range }: ShardRange): boolean {
  return (
    position.shard === shard && (position.range === undefined || range === undefined || !differ(position.range, range))
  );
}

function rangeOf({ value }: PartSpec, codec: ValueCodec): readonly [unknown, unknown] | undefined {
  return value.length === 0 ? undefined : (codec.unpack(value) as Partial<Position>).range;
}
