// Computes the measures `min` and `max` when the user gives no `compare`. Drivers return decimals and big integers as texts, and
// '99.90' sorts after '100.00'. Whether all texts of a group are numbers is known only when all shards have answered, so the
// state keeps what decides that.
import { badOptions, shown } from '@muster/base';
import { isDecimalText } from './decimal.ts';
import { plainCopy } from './keep.ts';
import type { Ordered } from './order.ts';
import { compareNumeric, compareOrdered, compareTies } from './order.ts';

/** 1 for a minimum, -1 for a maximum. */
type Way = 1 | -1;

/**
 * A minimum or maximum that looks like a number, where comparing as text and as number may disagree. It travels as two
 * partial groups, one for each value.
 */
export class Contested {
  readonly value: Ordered;
  /** A value that is no number, which proves that these are texts. If there is none, the extreme by number, which differs. */
  readonly rival: Ordered;

  constructor(value: Ordered, rival: Ordered) {
    this.value = value;
    this.rival = rival;
  }
}

export type Extreme = Ordered | Contested | undefined;

const isNumber = (value: unknown): boolean =>
  typeof value === 'string' ? isDecimalText(value) : typeof value === 'number' || typeof value === 'bigint';

/** Ignores null, like SQL. */
export function first<Value extends Ordered>(
  a: Value | undefined,
  b: Value | undefined,
  way: Way,
  compare: (a: unknown, b: unknown) => number,
): Value | undefined {
  if (a === null && b === null) return a;
  if (a === undefined || a === null) return plainCopy(b ?? undefined);
  if (b === undefined || b === null) return a;
  return way * (compare(a, b) || compareTies(a, b)) <= 0 ? a : plainCopy(b);
}

export function extremeOfBoth(a: Extreme, b: Extreme, way: Way): Extreme {
  if (typeof a === 'number' && typeof b === 'number') return first(a, b, way, compareOrdered);
  const value = first(valueOf(a), valueOf(b), way, compareOrdered);
  if (!isNumber(value)) return value;
  const rival = rivalOfBoth(rivalOf(a), rivalOf(b), way) as Ordered;
  if (isNumber(rival) && compareNumeric(value, rival) === 0) return value;
  return new Contested(value as Ordered, rival);
}

const valueOf = (state: Extreme): Ordered | undefined => (state instanceof Contested ? state.value : state);

function rivalOf(state: Extreme): Ordered | undefined {
  if (state instanceof Contested) return state.rival;
  // An empty cell is as common among numbers as among texts.
  return state === '' ? undefined : state;
}

function rivalOfBoth(a: Ordered | undefined, b: Ordered | undefined, way: Way): Ordered | undefined {
  if (a !== undefined && a !== null && !isNumber(a)) return a;
  if (b !== undefined && b !== null && !isNumber(b)) return plainCopy(b);
  return first(a, b, way, compareNumeric);
}

/** @throws ClusterError `bad_options` if all values are numbers, and their order as texts gives another result */
export function resultOfExtreme(state: Extreme, name: 'min' | 'max'): Ordered | undefined {
  if (!(state instanceof Contested)) return state;
  if (!isNumber(state.rival)) return state.value;
  throw badOptions(
    `${name} is ${shown(state.value)} if its strings are texts, but ${shown(state.rival)} if they are numbers. Choose with ${name}(value, { compare: 'number' }) or { compare: 'codepoint' }.`,
  );
}
