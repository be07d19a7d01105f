// Computes the measure `top`: the best rows of a group. It also estimates the size of values, so that large states can
// be divided into rows that fit a message.
import { fitting } from '@muster/base';
import type { Ordered } from './order.ts';
import { compareNumeric, compareOrdered } from './order.ts';

/** A row and its sort key. */
interface RankedRow {
  readonly by: Ordered;
  readonly row: unknown;
}

/** The first rows of an order. */
export interface Best {
  readonly max: number;
  readonly direction: 'asc' | 'desc';
  readonly compare?: 'number';
  /** Up to twice `max`, in any order. `settled` makes them what is sent: at most `max`, in order. */
  readonly entries: RankedRow[];
  /** The worst of `max` entries. Absent: not known. */
  last?: RankedRow | undefined;
}

/** Adds an entry, and changes `state`. `keep` copies what must be kept of it. */
export function best(state: Best, entry: RankedRow, keep: (entry: RankedRow) => RankedRow = (same) => same): Best {
  const { entries, last } = state;
  if (last !== undefined && compareIn(state, last, entry) <= 0) return state;
  // Sorting once for `max` entries costs each of them a few comparisons. Inserting each would move all others.
  if (entries.push(keep(entry)) >= 2 * state.max) state.last = cut(state).at(-1);
  return state;
}

/** Merges two states. Changes `a`. */
export function bestOf(a: Best, b: Best): Best {
  return b.entries.reduce((state, entry) => best(state, entry), a);
}

export function settled(state: Best): Best {
  const { last: _, ...rest } = state;
  return { ...rest, entries: cut(state) };
}

/** Of equal entries, the earlier ones stay. */
function cut(state: Best): RankedRow[] {
  state.entries.sort((a, b) => compareIn(state, a, b)).splice(state.max);
  return state.entries;
}

/** Null comes last. */
function compareIn({ direction, compare }: Best, { by: a }: RankedRow, { by: b }: RankedRow): number {
  if (a === null || b === null) return Number(a === null) - Number(b === null);
  const order = compare === 'number' ? compareNumeric(a, b) : compareOrdered(a, b);
  return direction === 'asc' ? order : -order;
}

/** The weight of entries that fit in one row, with room for the other measures. */
export const rowWeight: number = 12 * 2 ** 20;

/** With this weight of an item, `rowWeight` also stays below the limit of items, however they are counted. */
const itemWeight = 128;

/** Divides a state into one or more that weigh at most `room` each, and that `bestOf` combines again. */
export function piecesOf(state: Best, room: number): Best[] {
  const portions = portionsOf(state.entries, room);
  return portions.length > 1 ? portions.map((entries) => ({ ...state, entries })) : [state];
}

/** Divides a list into some that weigh at most `room` each. */
export function portionsOf<Item>(items: readonly Item[], room: number): Item[][] {
  const portions: Item[][] = [];
  const above = new Set<object>();
  for (let at = 0; at < items.length;) {
    const count = fitting(items, room, (item) => weightOf(item, above), at);
    portions.push(items.slice(at, at + count));
    at += count;
  }
  return portions;
}

/**
 * Returns an upper bound of the bytes that a value needs. `above`: its containers, since a cycle is only rejected when it is
 * sent.
 */
export function weightOf(value: unknown, above?: Set<object>): number {
  // The weight of an item covers what the characters of a short text need beyond one byte.
  if (typeof value === 'string') return itemWeight + (value.length < 32 ? value.length : Buffer.byteLength(value));
  if (typeof value !== 'object' || value === null || above?.has(value) === true) return itemWeight;
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return itemWeight + value.byteLength;
  const path = (above ?? new Set<object>()).add(value);
  let weight = itemWeight;
  for (const item of itemsOf(value)) weight += weightOf(item, path);
  path.delete(value);
  return weight;
}

/**
 * The items of a plain container. Instances of other classes count as empty, because inspecting a lazy value would
 * fetch it.
 */
function itemsOf(value: object): Iterable<unknown> {
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return Object.values(value);
  return prototype === Array.prototype || value instanceof Map || value instanceof Set
    ? (value as Iterable<unknown>)
    : [];
}
