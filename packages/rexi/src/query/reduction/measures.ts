// The measures (aggregate functions) of a GROUP BY: `count`, `sum`, `min`, `top` and others.
//
// A job builds a state per group with a measure's `add`. `States` has the type of each kind of state, `combiners`
// merges the states from different jobs, and `results` turns a state into its final value. The exported functions in
// the second half create the measures for users. `partialOf` marks states that earlier releases would misread.
import { badOptions, isInteger, shown, refuseUnknown, type ClusterError } from '@muster/base';
import type { Numeric } from './decimal.ts';
import type { Seen } from './distinct.ts';
import { countSeen, seen, seenByEither } from './distinct.ts';
import type { ExactSum } from './exact-sum.ts';
import { nothing, plus } from './exact-sum.ts';
import type { Extreme } from './extreme.ts';
import { extremeOfBoth, first, resultOfExtreme } from './extreme.ts';
import type { Frequent, Tally } from './frequent.ts';
import { frequentOf, tallied, tallyOfBoth } from './frequent.ts';
import { plainCopy } from './keep.ts';
import type { Collation, Ordered } from './order.ts';
import { collated, hasReleasedOrder, compareNumeric, hashedTextOf, isOrdered, numberIn } from './order.ts';
import type { Sketch } from './quantiles.ts';
import { quantilesOf, sketched, sketchOf, sketchOfBoth } from './quantiles.ts';
import type { Best } from './top.ts';
import { best, bestOf, settled } from './top.ts';
import type { Total } from './total.ts';
import { isNarrow, meanOf, squareOf, totalOf, totalOfBoth, valueOfTotal } from './total.ts';
import { lostInSquare, varianceOf } from './variance.ts';

/** Statistics of numbers, bigints or decimal texts. */
export interface Stats<Value = number> {
  readonly count: number;
  readonly sum: Value | 0;
  readonly sumOfSquares: Value | 0;
  /** As `variance` gives it. Absent: there are fewer than two values. */
  readonly variance?: number;
  /** Undefined if there were no numbers. */
  readonly min: Value | undefined;
  readonly max: Value | undefined;
}

interface Counted {
  readonly count: number;
  readonly sum: Total;
}

interface StatsState extends Counted {
  readonly squares: Total;
  /** The rounding error of the squares of numbers. Nodes of earlier releases do not send it. */
  readonly lost: ExactSum | undefined;
  readonly min: Numeric | undefined;
  readonly max: Numeric | undefined;
}

/** Takes a value from a row. */
type Column<Row, Value> = (row: Row) => Value | null | undefined;

/** With `number`, numeric texts are compared by their exact value. */
interface Comparing {
  readonly compare?: 'number';
}

/** With `codepoint`, texts have the order of their UTF-8 bytes, as in most databases. */
interface Collating {
  readonly compare?: 'number' | 'codepoint';
}

/** With `empty: null`, a sum of no values is null, as in SQL. */
interface OrNull {
  readonly empty: null;
}

/** The state of each kind of measure: plain data that can be sent. */
export interface States {
  count: number;
  sum: Total;
  sumOrNull: Total;
  variance: StatsState;
  textMin: Ordered | undefined;
  textMax: Ordered | undefined;
  average: Counted;
  quantiles: Sketch;
  frequent: Tally;
  numericMin: Ordered | undefined;
  numericMax: Ordered | undefined;
  min: Extreme;
  max: Extreme;
  stats: StatsState;
  distinct: Seen;
  top: Best;
  /** The state of a custom measure. */
  own: unknown;
}

export type MeasureKind = keyof States;

/**
 * With a plus, the state has a form that coordinators of earlier releases would misread. They refuse the name, since
 * they do not know it.
 */
type SentKind = MeasureKind | `${MeasureKind}+`;

/** Combines the states of two sets of rows, in any order. */
type Combine<State> = (a: State, b: State) => State;

const compareTexts = collated({ compare: 'codepoint' });

const combiners: { readonly [Kind in Exclude<MeasureKind, 'own'>]: Combine<States[Kind]> } = {
  count: (a, b) => a + b,
  sum: totalOfBoth,
  sumOrNull: totalOfBoth,
  variance: (a, b) => combiners.stats(a, b),
  textMin: (a, b) => first(a, b, 1, compareTexts),
  textMax: (a, b) => first(a, b, -1, compareTexts),
  average: (a, b) => ({ count: a.count + b.count, sum: totalOfBoth(a.sum, b.sum) }),
  quantiles: sketchOfBoth,
  frequent: tallyOfBoth,
  numericMin: (a, b) => first(a, b, 1, compareNumeric),
  numericMax: (a, b) => first(a, b, -1, compareNumeric),
  min: (a, b) => extremeOfBoth(a, b, 1),
  max: (a, b) => extremeOfBoth(a, b, -1),
  stats: (a, b) => ({
    count: a.count + b.count,
    sum: totalOfBoth(a.sum, b.sum),
    squares: totalOfBoth(a.squares, b.squares),
    lost: a.lost && b.lost?.reduce(plus, a.lost),
    min: first(a.min, b.min, 1, compareNumeric),
    max: first(a.max, b.max, -1, compareNumeric),
  }),
  distinct: seenByEither,
  top: bestOf,
};

const results: { readonly [Kind in MeasureKind]: (state: States[Kind]) => unknown } = {
  count: (state) => state,
  sum: valueOfTotal,
  sumOrNull: (total) => (isNarrow(total) && total.length === 0 ? null : valueOfTotal(total)),
  variance: varianceIn,
  textMin: (state) => state,
  textMax: (state) => state,
  average: ({ count, sum }) => (count === 0 ? undefined : meanOf(sum, count)),
  quantiles: quantilesOf,
  frequent: frequentOf,
  numericMin: (state) => state,
  numericMax: (state) => state,
  min: (state) => resultOfExtreme(state, 'min'),
  max: (state) => resultOfExtreme(state, 'max'),
  stats: (state): Stats<Numeric> => {
    const { count, sum, squares, min, max } = state;
    const plain = { count, sum: valueOfTotal(sum), sumOfSquares: valueOfTotal(squares), min, max };
    const variance = varianceIn(state);
    return variance === undefined ? plain : { ...plain, variance };
  },
  distinct: countSeen,
  top: (state) => settled(state).entries.map(({ row }) => row),
  own: (state) => state,
};

function varianceIn({ count, sum, squares, lost }: StatsState): number | undefined {
  return lost && varianceOf(count, sum, totalOfBoth(squares, lost));
}

/** The partial result of a measure. */
export interface Partial<Result = unknown> {
  readonly is: SentKind;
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
export function combinerOf(is: SentKind): Combine<unknown> | undefined {
  const kind = kindOfMeasure(is);
  return kind === 'own' ? undefined : (combiners[kind] as Combine<unknown>);
}

export function isMeasure(is: unknown): is is SentKind {
  return typeof is === 'string' && Object.hasOwn(results, kindOfMeasure(is as SentKind));
}

export function kindOfMeasure(is: SentKind): MeasureKind {
  return (is.endsWith('+') ? is.slice(0, -1) : is) as MeasureKind;
}

const collations: { readonly [Kind in MeasureKind]?: Collation } = {
  sum: 'number',
  sumOrNull: 'number',
  numericMin: 'number',
  numericMax: 'number',
  textMin: 'codepoint',
  textMax: 'codepoint',
};

/** How the texts among the results of a measure compare, if the measure says so. */
export function collationOf(is: SentKind): Collation | undefined {
  return collations[kindOfMeasure(is)];
}

/** Returns the final result of a measure. */
export function resultOf({ is, state }: Partial): unknown {
  return (results[kindOfMeasure(is)] as (state: unknown) => unknown)(state);
}

/** A measure whose `add` changes its state. So each group needs its own. */
function changing<Kind extends MeasureKind, Row, Result>(
  is: Kind,
  fresh: () => States[Kind],
  add: (state: States[Kind], row: Row) => States[Kind],
): Measure<Row, Result> {
  return { is, empty: fresh(), add: (state, row) => add((state ?? fresh()) as States[Kind], row) };
}

function measure<Kind extends MeasureKind, Row, Result>(
  is: Kind,
  empty: States[Kind],
  add: (state: States[Kind], row: Row) => States[Kind],
): Measure<Row, Result> {
  return { is, empty, add: (state, row) => add((state ?? empty) as States[Kind], row) };
}

/** Counts rows, or those whose `value` is neither null nor undefined. */
export function count(): Measure<unknown, number>;
export function count<Row>(value: Column<Row, unknown>): Measure<Row, number>;
export function count<Row>(value: Column<Row, unknown> | '*' | 1 = '*'): Measure<Row, number> {
  if (value === '*' || value === 1) return measure('count', 0, (state) => state + 1);
  if (typeof value !== 'function')
    throw badOptions(`count() takes nothing, or a function such as (row) => row.email; got ${shown(value)}.`);
  return measure('count', 0, (state, row: Row) => state + Number((value(row) ?? null) !== null));
}

/**
 * The function that yields the values of a sum's `add`, so that a column can do it without states. A measure that wraps that
 * `add` is not found here.
 */
export const summands: WeakMap<object, (row: never) => unknown> = new WeakMap();

/**
 * Adds up `value` over all rows, without null and undefined. The sum is exact, so it does not depend on the order. Bigints give a bigint,
 * decimal strings such as '19.90' give a string, and no values give the number 0, or `empty`.
 */
export function sum<Row>(value: Column<Row, number>): Measure<Row, number>;
export function sum<Row>(value: Column<Row, bigint>): Measure<Row, bigint | 0>;
export function sum<Row>(value: Column<Row, string>): Measure<Row, string | 0>;
export function sum<Row>(value: Column<Row, number>, options: OrNull): Measure<Row, number | null>;
export function sum<Row>(value: Column<Row, bigint>, options: OrNull): Measure<Row, bigint | null>;
export function sum<Row>(value: Column<Row, string>, options: OrNull): Measure<Row, string | null>;
export function sum<Row>(value: Column<Row, Numeric>, options: OrNull): Measure<Row, Numeric | null>;
export function sum<Row>(value: Column<Row, Numeric>): Measure<Row, Numeric>;
export function sum<Row>(value: Column<Row, Numeric>, options?: OrNull): Measure<Row, Numeric | null> {
  const made: Measure<Row, Numeric> = measure(
    options?.empty === null ? 'sumOrNull' : 'sum',
    nothing,
    (state, row: Row) => {
      const one = value(row);
      if (typeof one === 'number' && !Number.isNaN(one) && isNarrow(state)) return plus(state, one);
      return one === null || one === undefined ? state : totalOfBoth(state, checkedTotal(one, 'sum'));
    },
  );
  summands.set(made.add, value);
  return made;
}

/** The exact sum divided by the number of values, without null and undefined. Undefined: there are none. */
export function average<Row>(value: Column<Row, Numeric>): Measure<Row, number | undefined> {
  return measure('average', { count: 0, sum: nothing }, (state, row: Row) => {
    const one = value(row);
    if (one === null || one === undefined) return state;
    return combiners.average(state, { count: 1, sum: checkedTotal(one, 'average') });
  });
}

/**
 * The smallest `value` of all rows, without null and undefined. Undefined: there is none. If all strings are numbers, and the smallest text
 * is not the smallest number, the request fails: choose with `compare`.
 */
export function min<Row, Value extends Ordered>(
  value: Column<Row, Value>,
  options: Collating = {},
): Measure<Row, Value | undefined> {
  if (options?.compare === 'codepoint') return extreme('textMin', 'min', value);
  return extreme(comparesNumbers(options, 'min') ? 'numericMin' : 'min', 'min', value);
}

/** The largest `value` of all rows, by the rules of `min`. */
export function max<Row, Value extends Ordered>(
  value: Column<Row, Value>,
  options: Collating = {},
): Measure<Row, Value | undefined> {
  if (options?.compare === 'codepoint') return extreme('textMax', 'max', value);
  return extreme(comparesNumbers(options, 'max') ? 'numericMax' : 'max', 'max', value);
}

function extreme<Row, Result>(
  is: 'min' | 'max' | `${'numeric' | 'text'}${'Min' | 'Max'}`,
  name: string,
  value: Column<Row, Ordered>,
): Measure<Row, Result> {
  const combine = combiners[is];
  const isNumber = collationOf(is) === 'number';
  return measure(is, undefined, (state, row: Row) => combine(state, orderedOf(value(row), name, isNumber)));
}

/** Count, sum, minimum, maximum, sum of squares and variance, without null and undefined. The sums are those of `sum`. */
export function stats<Row>(value: Column<Row, number>): Measure<Row, Stats>;
export function stats<Row>(value: Column<Row, bigint>): Measure<Row, Stats<bigint>>;
export function stats<Row>(value: Column<Row, string>): Measure<Row, Stats<string>>;
export function stats<Row>(value: Column<Row, Numeric>): Measure<Row, Stats<Numeric>>;
export function stats<Row>(value: Column<Row, Numeric>): Measure<Row, Stats<Numeric>> {
  return statistics('stats', value);
}

/**
 * The variance of a sample, as SQL's `VAR_SAMP`, without null and undefined. Its square root is the standard deviation. Only the result is
 * rounded, so it is right for large values that differ little. Undefined: there are fewer than two values.
 */
export function variance<Row>(value: Column<Row, Numeric>): Measure<Row, number | undefined> {
  return statistics('variance', value);
}

function statistics<Row, Result>(is: 'stats' | 'variance', value: Column<Row, Numeric>): Measure<Row, Result> {
  const none: StatsState = { count: 0, sum: nothing, lost: nothing, squares: nothing, min: undefined, max: undefined };
  return measure(is, none, (state, row: Row) => {
    const one = value(row);
    if (one === null || one === undefined) return state;
    const total = checkedTotal(one, is);
    const lost = typeof one === 'number' ? [lostInSquare(one)] : nothing;
    return combiners.stats(state, { count: 1, sum: total, squares: squareOf(total), lost, min: one, max: one });
  });
}

/**
 * For each of `shares` (0 to 1), the smallest `value` that this share of the rows does not exceed: 0.5 is the median. Each result
 * is within 1 % of that value, in whatever order rows and answers come. Null and undefined do not count. Undefined: there are no
 * values.
 */
export function quantiles<Row>(
  shares: readonly number[],
  value: Column<Row, Numeric>,
): Measure<Row, number[] | undefined> {
  const isShare = (share: unknown): boolean => typeof share === 'number' && share >= 0 && share <= 1;
  const wanted: readonly number[] = Array.isArray(shares) ? Array.from(shares) : [];
  if (wanted.length === 0 || !wanted.every(isShare))
    throw badOptions(
      `quantiles() needs a list of numbers from 0 to 1, e.g. [0.5, 0.99]; got ${shown(wanted.find((share) => !isShare(share)) ?? shares)}.`,
    );
  return changing(
    'quantiles',
    () => sketchOf(wanted),
    (state, row: Row) => {
      const one = value(row);
      if (one === null || one === undefined) return state;
      const number = numberIn(one);
      if (number === undefined || Number.isNaN(number)) throw notNumeric(one, 'quantiles');
      return sketched(state, number);
    },
  );
}

/**
 * The most frequent values, without null and undefined. `values` is 1 to 1,000. The counts are exact if a group has at most 2,000
 * different values. Otherwise `count` and `atMost` differ by less than a thousandth of the rows, and a rarer value may be missed.
 */
export function frequent<Row, Value extends Ordered>(
  values: number,
  value: Column<Row, Value>,
): Measure<Row, Frequent<Value>[]> {
  if (!isInteger(values, 1, 1_000))
    throw badOptions(`frequent() needs a number of values from 1 to 1,000; got ${shown(values)}.`);
  return changing(
    'frequent',
    () => ({ max: values, counters: new Map(), lost: 0 }),
    (state, row: Row) => {
      const one = orderedOf(value(row), 'frequent');
      return one === null || one === undefined ? state : tallied(state, one);
    },
  );
}

/**
 * Estimates how many different values there are, with a typical error of 1.6 %, in at most 4 KiB. Values are compared
 * like in a Set, and lists, bytes and objects by their content. Null counts as a value, undefined does not.
 */
export function distinct<Row>(value: (row: Row) => Ordered | undefined): Measure<Row, number> {
  return {
    is: 'distinct',
    empty: new Map(),
    add: (state, row) => {
      const one = value(row);
      return one === undefined ? state : seen(state as Seen | undefined, hashedTextOf(one));
    },
  };
}

/**
 * The rows with the largest `by`, in descending order; with `asc` the smallest, in ascending order. Rows whose `by` is
 * null or undefined always come last. If several rows are equal, any of them may be dropped: return a list from `by` to
 * decide. `rows` is 1 to 10,000. For decimal texts, pass `{ direction, compare: 'number' }`.
 */
export function top<Row>(
  rows: number,
  by: (row: Row) => Ordered | undefined,
  order: 'asc' | 'desc' | (Comparing & { readonly direction?: 'asc' | 'desc' }) = 'desc',
): Measure<Row, Row[]> {
  if (!isInteger(rows, 1, 10_000))
    throw badOptions(`top() needs a number of rows from 1 to 10,000; got ${String(rows)}.`);
  const options = typeof order === 'object' && order !== null ? order : { direction: order };
  const direction = directionOf(options);
  const isNumber = comparesNumbers(options, 'top');
  const fresh = (): Best => ({ max: rows, direction, ...(isNumber && { compare: 'number' }), entries: [] });
  return changing('top', fresh, (state, row: Row) =>
    best(state, { by: orderedOf(by(row), 'top', isNumber) ?? null, row }, plainCopy),
  );
}

/**
 * A custom measure. `add` receives the previous state, or `initial()` for the first row, and returns a value that can
 * be sent. The caller of `reduce` must pass a matching function in `combine`.
 */
export function own<Row, State>(initial: () => State, add: (state: State, row: Row) => State): Measure<Row, State> {
  return { is: 'own', empty: undefined, begin: initial, add: (state, row) => add(state as State, row) };
}

/** Plain JavaScript may say 'DESC' or 'ascending'. An unknown direction must not return the other end of the order. */
function directionOf(options: { readonly direction?: unknown }): 'asc' | 'desc' {
  const other = Object.keys(options).find((name) => name !== 'direction' && name !== 'compare');
  if (other !== undefined) throw badOptions(`top() takes the options direction and compare; got ${shown(other)}.`);
  const direction = options.direction ?? 'desc';
  if (typeof direction === 'string' && /^(?:asc|desc)/i.test(direction)) return /^a/i.test(direction) ? 'asc' : 'desc';
  throw badOptions(`top() needs the direction 'asc' or 'desc'; got ${shown(direction)}.`);
}

function comparesNumbers(options: object, measure: string): boolean {
  refuseUnknown(options, measure === 'top' ? ['compare', 'direction'] : ['compare'], measure);
  const compare: unknown = typeof options === 'object' ? (options as Comparing | null)?.compare : options;
  if (compare === undefined) return false;
  if (compare === 'number' && typeof options === 'object') return true;
  throw badOptions(`${measure}() takes { compare: 'number' }, or no compare; got ${shown(compare)}.`);
}

export function checkedTotal(value: unknown, measure: string): Total {
  const total = totalOf(value);
  if (total === undefined) throw notNumeric(value, measure);
  return total;
}

function notNumeric(value: unknown, measure: string): ClusterError {
  return badOptions(`${measure} needs numbers, bigints or decimal texts; a row returned ${shown(value)}.`);
}

function orderedOf(value: unknown, measure: string, isNumber = false): Ordered | undefined {
  if (isNumber && typeof value === 'string' && numberIn(value) === undefined) throw notNumeric(value, measure);
  if (isOrdered(value)) return value;
  throw badOptions(
    `${measure} needs values that can travel, without NaN and invalid dates; a row returned ${shown(value)}. Turn an instance of a class into a text or a number.`,
  );
}

/**
 * Whether coordinators of earlier releases read a state correctly, for the kinds that they know and whose states have
 * grown since.
 */
const isReleased: { readonly [Kind in MeasureKind]?: (state: States[Kind]) => boolean } = {
  sum: Array.isArray,
  stats: ({ sum }) => Array.isArray(sum),
  min: hasReleasedOrder,
  max: hasReleasedOrder,
  top: ({ compare, entries }) => compare === undefined && entries.every(({ by }) => hasReleasedOrder(by)),
};

/** A state as it is sent. */
export function partialOf(is: MeasureKind, state: unknown): Partial {
  const isKnown = isReleased[is] as ((state: unknown) => boolean) | undefined;
  return { is: isKnown?.(state) === false ? `${is}+` : is, state };
}
