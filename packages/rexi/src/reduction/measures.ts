import { ClusterError, isInteger } from '@muster/base';
import type { Seen } from './distinct.ts';
import { countSeen, seen, seenByEither } from './distinct.ts';
import type { ExactSum } from './exact-sum.ts';
import { nothing, plus, rounded } from './exact-sum.ts';
import { plainCopy } from './keep.ts';
import type { Ordered } from './order.ts';
import { compareOrdered, compareTies, isOrdered, textOfValue } from './order.ts';
import type { Best } from './top.ts';
import { best, bestOf } from './top.ts';

/** Statistics of numbers. */
export interface Stats {
  readonly count: number;
  readonly sum: number;
  /** The sum of the squares, for a standard deviation. */
  readonly sumOfSquares: number;
  /** Undefined if there were no numbers. */
  readonly min: number | undefined;
  readonly max: number | undefined;
}

interface StatsState {
  readonly count: number;
  readonly sum: ExactSum;
  readonly squares: ExactSum;
  readonly min: number | undefined;
  readonly max: number | undefined;
}

/** The state of each kind of measure: plain data that can be sent. */
interface States {
  count: number;
  sum: ExactSum;
  min: Ordered | undefined;
  max: Ordered | undefined;
  stats: StatsState;
  distinct: Seen;
  top: Best;
  /** The state of a custom measure. */
  own: unknown;
}

export type MeasureKind = keyof States;

/** Combines the states of two sets of rows, in any order. */
type Combine<State> = (a: State, b: State) => State;

const combiners: { readonly [Kind in Exclude<MeasureKind, 'own'>]: Combine<States[Kind]> } = {
  count: (a, b) => a + b,
  sum: (a, b) => b.reduce(plus, a),
  min: (a, b) => first(a, b, 1),
  max: (a, b) => first(a, b, -1),
  stats: (a, b) => ({
    count: a.count + b.count,
    sum: b.sum.reduce(plus, a.sum),
    squares: b.squares.reduce(plus, a.squares),
    min: first(a.min, b.min, 1),
    max: first(a.max, b.max, -1),
  }),
  distinct: seenByEither,
  top: bestOf,
};

const results: { readonly [Kind in MeasureKind]: (state: States[Kind]) => unknown } = {
  count: (state) => state,
  sum: rounded,
  // Nodes of the first release send null if the last row had no value.
  min: (state) => state ?? undefined,
  max: (state) => state ?? undefined,
  stats: ({ count, sum, squares, min, max }): Stats => ({
    count,
    sum: rounded(sum),
    sumOfSquares: rounded(squares),
    min,
    max,
  }),
  distinct: countSeen,
  top: ({ entries }) => entries.map(({ row }) => row),
  own: (state) => state,
};

/** The partial result of a measure. */
export interface Partial<Result = unknown> {
  readonly is: MeasureKind;
  readonly state: unknown;
  /** For type inference only; never set. */
  readonly '~result'?: Result;
}

/** Defines a measure. `add` receives the previous state, which is undefined for the first row. */
export interface Measure<Row, Result> {
  readonly is: MeasureKind;
  /** Creates the initial state. Default: undefined. */
  readonly begin?: () => unknown;
  readonly add: (state: unknown, row: Row) => unknown;
  /** The state if no row counted. */
  readonly empty: unknown;
  /** For type inference only. */
  readonly '~result'?: Result;
}

/** Returns the combiner of a built-in measure. Undefined: the caller must provide it. */
export function combinerOf(is: MeasureKind): Combine<unknown> | undefined {
  return is === 'own' ? undefined : (combiners[is] as Combine<unknown>);
}

export function isMeasure(is: unknown): is is MeasureKind {
  return typeof is === 'string' && Object.hasOwn(results, is);
}

/** Returns the final result of a measure. */
export function resultOf({ is, state }: Partial): unknown {
  return (results[is] as (state: unknown) => unknown)(state);
}

function measure<Kind extends MeasureKind, Row, Result>(
  is: Kind,
  empty: States[Kind],
  add: (state: States[Kind], row: Row) => States[Kind],
): Measure<Row, Result> {
  return { is, empty, add: (state, row) => add((state ?? empty) as States[Kind], row) };
}

/** Counts rows. */
export function count(): Measure<unknown, number> {
  return measure('count', 0, (state) => state + 1);
}

/** Adds up `value` over all rows, without null and undefined. The sum is exact, so it does not depend on the order. */
export function sum<Row>(value: (row: Row) => number | null | undefined): Measure<Row, number> {
  return measure('sum', nothing, (state, row: Row) => {
    const one = numberOf(value(row), 'sum');
    return one === undefined ? state : plus(state, one);
  });
}

/** The smallest `value` of all rows, without null and undefined. Undefined: there is none. */
export function min<Row, Value extends Ordered>(
  value: (row: Row) => Value | null | undefined,
): Measure<Row, Value | undefined> {
  return measure('min', undefined, (state, row: Row) => first(state, orderedOf(value(row), 'min'), 1));
}

/** The largest `value` of all rows, without null and undefined. Undefined: there is none. */
export function max<Row, Value extends Ordered>(
  value: (row: Row) => Value | null | undefined,
): Measure<Row, Value | undefined> {
  return measure('max', undefined, (state, row: Row) => first(state, orderedOf(value(row), 'max'), -1));
}

/** Count, sum, minimum, maximum and sum of squares, without null and undefined. */
export function stats<Row>(value: (row: Row) => number | null | undefined): Measure<Row, Stats> {
  const none: StatsState = { count: 0, sum: nothing, squares: nothing, min: undefined, max: undefined };
  return measure('stats', none, (state, row: Row) => {
    const one = numberOf(value(row), 'stats');
    if (one === undefined) return state;
    const alone = { count: 1, sum: [one], squares: [one * one], min: one, max: one };
    return combiners.stats(state, alone);
  });
}

/**
 * Estimates how many different values there are, with a typical error of 1.6 %, in at most 4 KiB. Values are compared
 * like in a Set, and lists by their elements. Null counts as a value, undefined does not.
 */
export function distinct<Row>(value: (row: Row) => Ordered | undefined): Measure<Row, number> {
  return {
    is: 'distinct',
    empty: new Map(),
    add: (state, row) => {
      const one = value(row);
      return one === undefined ? state : seen(state as Seen | undefined, textOfValue(one));
    },
  };
}

/**
 * The rows with the largest `by`, in descending order; with `asc` the smallest, in ascending order. Rows whose `by` is
 * null or undefined always come last. If several rows are equal, any of them may be dropped: return a list from `by` to
 * decide. `rows` is 1 to 10,000.
 */
export function top<Row>(
  rows: number,
  by: (row: Row) => Ordered | undefined,
  direction: 'asc' | 'desc' = 'desc',
): Measure<Row, Row[]> {
  if (!isInteger(rows, 1, 10_000))
    throw new ClusterError('bad_options', `top() needs a number of rows from 1 to 10,000; got ${String(rows)}.`);
  return measure('top', { max: rows, direction, entries: [] }, (state, row: Row) =>
    best(state, { by: orderedOf(by(row), 'top') ?? null, row }, plainCopy),
  );
}

/**
 * A custom measure. `add` receives the previous state, or `initial()` for the first row, and returns a value that can
 * be sent. The caller of `reduce` must pass a matching function in `combine`.
 */
export function own<Row, State>(initial: () => State, add: (state: State, row: Row) => State): Measure<Row, State> {
  return { is: 'own', empty: undefined, begin: initial, add: (state, row) => add(state as State, row) };
}

/** Ignores null, like SQL. */
function first<Value extends Ordered>(a: Value | undefined, b: Value | undefined, way: 1 | -1): Value | undefined {
  if (a === undefined || a === null) return plainCopy(b ?? undefined);
  if (b === undefined || b === null) return a;
  return way * (compareOrdered(a, b) || compareTies(a, b)) <= 0 ? a : plainCopy(b);
}

function numberOf(value: unknown, measure: string): number | undefined {
  if (value === null || value === undefined) return undefined;
  if (typeof value === 'number' && !Number.isNaN(value)) return value;
  throw new ClusterError('bad_options', `${measure} needs numbers; a row returned ${nameOf(value)}.`);
}

function orderedOf(value: unknown, measure: string): Ordered | undefined {
  if (value === undefined || isOrdered(value)) return value;
  throw new ClusterError(
    'bad_options',
    `${measure} needs strings, numbers, dates, booleans, null or lists of them; a row returned ${nameOf(value)}.`,
  );
}

function nameOf(value: unknown): string {
  if (typeof value === 'number') return 'NaN';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}
