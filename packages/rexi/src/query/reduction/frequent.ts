// Computes the measure `frequent`: the most frequent values of a group, in bounded memory, mergeable across nodes.
import { plainCopy } from './keep.ts';
import { compareStrictly, textOfValue } from './order.ts';
import { portionsOf } from './top.ts';

/** A value, and how many rows have it: at least `count`, and at most `atMost`. */
export interface Frequent<Value> {
  readonly value: Value;
  readonly count: number;
  readonly atMost: number;
}

interface Counter {
  readonly value: unknown;
  /** The rows since the value got this counter. */
  count: number;
  /** The same, less what was taken from all counters meanwhile. */
  weight: number;
}

/** Counters for the most frequent values (Misra and Gries). */
export interface Tally {
  readonly max: number;
  /** By the text of the value, or by the hash of a long one. */
  readonly counters: Map<string, Counter>;
  /** The weight that evictions have subtracted from each counter. No value has lost more. */
  lost: number;
}

/** How many counters survive an eviction. Hence `lost` is less than a thousandth of the rows. */
const kept = 1_000;

/** Older peers read keys of at most 256 bytes, and a character takes up to three. */
const longestText = 85;

function digestOf(text: string): string {
  // oxlint-disable-next-line no-restricted-globals -- each executor loads this file, and most need no crypto
  return process.getBuiltinModule('node:crypto').createHash('sha256').update(text).digest('base64');
}

/** Counts one value. Changes `tally`. */
export function tallied(tally: Tally, value: unknown): Tally {
  const text = textOfValue(value);
  const key = text.length > longestText ? `#${digestOf(text)}` : text;
  add(tally, key, { value, count: 1, weight: 1 });
  return evictIfFull(tally);
}

/** Merges two tallies. Changes `a`. */
export function tallyOfBoth(a: Tally, b: Tally): Tally {
  for (const [text, counter] of b.counters) add(a, text, counter);
  a.lost += b.lost;
  return evictIfFull(a);
}

/** Divides a tally into one or more that weigh at most `room` each, and that `tallyOfBoth` combines again. */
export function piecesOfTally(tally: Tally, room: number): Tally[] {
  const portions = portionsOf([...tally.counters], room);
  if (portions.length <= 1) return [tally];
  return portions.map((some, at) => ({ max: tally.max, counters: new Map(some), lost: at === 0 ? tally.lost : 0 }));
}

function add({ counters }: Tally, text: string, { value, count, weight }: Counter): void {
  const known = counters.get(text);
  if (known === undefined) return void counters.set(text, { value: plainCopy(value), count, weight });
  known.count += count;
  known.weight += weight;
}

function evictIfFull(tally: Tally): Tally {
  if (tally.counters.size <= 2 * kept) return tally;
  const all = [...tally.counters].sort(([, a], [, b]) => b.weight - a.weight);
  const taken = all[kept]?.[1].weight ?? 0;
  for (const [text] of all.slice(kept)) tally.counters.delete(text);
  for (const counter of tally.counters.values()) counter.weight -= taken;
  tally.lost += taken;
  return tally;
}

/** The most frequent first, and equally frequent ones in the order of their values. */
export function frequentOf({ max, counters, lost }: Tally): Frequent<unknown>[] {
  const all = [...counters.values()].sort((a, b) => b.count - a.count || compareStrictly(a.value, b.value));
  return all.slice(0, max).map(({ value, count, weight }) => ({ value, count, atMost: weight + lost }));
}
