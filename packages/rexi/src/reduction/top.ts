import { fitting } from '../fitting.ts';
import type { Ordered } from './order.ts';
import { compareOrdered } from './order.ts';

/** A row and its sort key. */
interface RankedRow {
  readonly by: Ordered;
  readonly row: unknown;
}

/** The first rows of an order. */
export interface Best {
  readonly max: number;
  readonly direction: 'asc' | 'desc';
  readonly entries: readonly RankedRow[];
}

/** Adds an entry. `keep` copies what must be kept of it. */
export function best(state: Best, entry: RankedRow, keep: (entry: RankedRow) => RankedRow = (same) => same): Best {
  const { max, entries } = state;
  const at = positionFor(state, entry);
  if (at === max) return state;
  const others = entries.length === max ? entries.slice(0, -1) : entries;
  return { ...state, entries: [...others.slice(0, at), keep(entry), ...others.slice(at)] };
}

export function bestOf(a: Best, b: Best): Best {
  return b.entries.reduce((state, entry) => best(state, entry), a);
}

/** The weight of entries that fit in one row, with room for the other measures. */
export const rowWeight: number = 12 * 2 ** 20;

/** With this weight of an item, `rowWeight` also stays below the limit of items, however they are counted. */
const itemWeight = 128;

/** Divides a state into one or more that weigh at most `room` each, and that `bestOf` combines again. */
export function piecesOf(state: Best, room: number): Best[] {
  const pieces: Best[] = [];
  const above = new Set<object>();
  for (let at = 0; at < state.entries.length;) {
    const count = fitting(state.entries, room, (entry) => weightOf(entry, above), at);
    pieces.push({ ...state, entries: state.entries.slice(at, at + count) });
    at += count;
  }
  return pieces.length > 1 ? pieces : [state];
}

/** More than the bytes that a value needs. `above`: its containers, since a cycle is only refused when it is sent. */
function weightOf(value: unknown, above: Set<object>): number {
  if (typeof value === 'string') return itemWeight + Buffer.byteLength(value);
  if (typeof value !== 'object' || value === null || above.has(value)) return itemWeight;
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return itemWeight + value.byteLength;
  above.add(value);
  let weight = itemWeight;
  for (const item of itemsOf(value)) weight += weightOf(item, above);
  above.delete(value);
  return weight;
}

/** Nothing of other classes, because a look into a lazy value would fetch it. */
function itemsOf(value: object): Iterable<unknown> {
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return Object.values(value);
  return prototype === Array.prototype || value instanceof Map || value instanceof Set
    ? (value as Iterable<unknown>)
    : [];
}

/** The position of a new entry. It comes after equal ones. Null comes last. */
function positionFor({ direction, entries }: Best, { by }: RankedRow): number {
  const way = direction === 'asc' ? 1 : -1;
  let [from, to] = [0, entries.length];
  while (from < to) {
    const middle = (from + to) >> 1;
    const other = entries[middle]?.by ?? null;
    const isBehind = by === null || (other !== null && way * compareOrdered(other, by) <= 0);
    if (isBehind) from = middle + 1;
    else to = middle;
  }
  return from;
}
