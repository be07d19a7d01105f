// How the ranges of shards and of a bookmark's positions relate to each other.
import { comparatorOf, kindOf } from '@muster/rexi';
import type { Bookmark } from '../contract/results.ts';
import type { ShardMap } from '../placement/shard-map.ts';

/** An end that is null is open. */
export type Range = readonly [unknown, unknown];

export type Reader = (range: Range) => Range;

const compare = comparatorOf({});

export function isRing(map: ShardMap | undefined): boolean {
  return map === undefined || map.hash !== undefined;
}

/**
 * Long ids are often texts, and '999' is less than '1000' then. Texts count as numbers if all ends are numeric and no range would run
 * backwards, as one of prefixes such as ['15', '2'] does.
 */
export function readerOf(map: ShardMap | undefined, bookmark: Bookmark | undefined): Reader {
  const all = isRing(map) ? [] : [...(map?.shards ?? []), ...(bookmark?.parts ?? [])];
  const hasTexts = all.some(({ range }) => range?.some((end) => typeof end === 'string'));
  return hasTexts && all.every(({ range }) => range === undefined || isNumeric(asNumbers(range)))
    ? asNumbers
    : (range) => range;
}

function asNumbers([first, last]: Range): Range {
  return [asNumber(first), asNumber(last)];
}

function asNumber(end: unknown): unknown {
  if (typeof end !== 'string' || !/^-?\d+(?:\.\d+)?$/.test(end)) return end;
  return end.includes('.') ? Number(end) : BigInt(end);
}

function isNumeric(range: Range): boolean {
  return range.every((end) => isOpen(end) || kindOf(end) === 'number') && overlap(range, range);
}

function isOpen(end: unknown): boolean {
  return end === null || end === undefined;
}

/** False for ends of different types, such as a date and the text that JSON has made of one in an earlier release's bookmark. */
function isAtMost(end: unknown, other: unknown): boolean {
  return kindOf(end) === kindOf(other) && compare(end, other) <= 0;
}

export function contains([first, last]: Range, [from, to]: Range): boolean {
  return (isOpen(first) || isAtMost(first, from)) && (isOpen(last) || isAtMost(to, last));
}

/** Whether one range ends where the other begins, and is more than that value. */
export function adjoin(one: Range, other: Range): boolean {
  const meet = (last: unknown, first: unknown): boolean =>
    !isOpen(last) && isAtMost(last, first) && isAtMost(first, last);
  return (meet(one[1], other[0]) || meet(other[1], one[0])) && !contains(other, one);
}

/** Whether two ranges outside a ring have rows in common. */
export function share(one: Range, other: Range): boolean {
  return overlap(one, other) && !adjoin(one, other);
}

/** Compares hash ranges. Ranges of other kinds have a meaning only to their jobs. */
export function differ(one: Range, other: Range): boolean {
  return one.some((end, i) => typeof end === 'number' && typeof other[i] === 'number' && end !== other[i]);
}

export function overlap([first, last]: Range, [from, to]: Range): boolean {
  const reaches = (begin: unknown, end: unknown): boolean => isOpen(begin) || isOpen(end) || isAtMost(begin, end);
  return reaches(first, to) && reaches(from, last);
}
