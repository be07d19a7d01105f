// Defines the sort order and the equality of values, which merges, measures, groups and quorums all use.
import { isDeepStrictEqual, types } from 'node:util';
import { compareDigits } from './decimal.ts';

/** An element of a group's key. */
export type KeyPart = string | number | bigint | boolean | null | object;

/**
 * Values that can be ordered, in this order of types: null, false, true, numbers and bigints, dates, strings by UTF-16 code unit, lists,
 * bytes, and the other serializable objects.
 */
export type Ordered = KeyPart;

/** How texts are compared. */
export type Collation = 'codepoint' | 'locale' | 'number';

/** How the values of one field are sorted. */
export interface Sorting {
  /** Default `asc`. */
  readonly direction?: 'asc' | 'desc' | undefined;
  /** Where null comes, whatever the direction. Default: it is the least value, so first for `asc` and last for `desc`. */
  readonly nulls?: 'first' | 'last' | undefined;
  /**
   * `codepoint`: strings by Unicode code point, the order of their UTF-8 bytes. `locale`: strings by the rules of `locale`. `number`:
   * numbers and numeric strings by their exact value. Default: numbers and dates by value, strings by UTF-16 code unit.
   */
  readonly compare?: Collation | undefined;
  /** A BCP 47 language tag for `compare: 'locale'`. Default `en`. All nodes that sort rows must have the same ICU version. */
  readonly locale?: string | undefined;
}

/** One of several fields to sort by. */
export interface SortField<Field = string> extends Sorting {
  readonly field: Field;
}

type Compare = (a: unknown, b: unknown) => number;

/** The types in their order. Earlier releases know those up to `list`. `other` has no order. */
const ranks = {
  null: 0,
  boolean: 1,
  number: 2,
  date: 3,
  string: 4,
  list: 5,
  bytes: 6,
  typed: 7,
  object: 8,
  map: 9,
  set: 10,
  error: 11,
  other: 12,
} as const;

type Kind = keyof typeof ranks;

export function kindOf(value: unknown): Kind {
  if (typeof value === 'number' || typeof value === 'bigint') return 'number';
  if (typeof value === 'string') return 'string';
  if (typeof value === 'boolean') return 'boolean';
  if (value === null || value === undefined) return 'null';
  return typeof value === 'object' ? kindOfObject(value) : 'other';
}

function kindOfObject(value: object): Kind {
  if (Array.isArray(value)) return 'list';
  if (types.isDate(value)) return 'date';
  if (types.isUint8Array(value)) return 'bytes';
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return 'object';
  if (types.isTypedArray(value) || types.isArrayBuffer(value)) return 'typed';
  if (types.isMap(value)) return 'map';
  if (types.isSet(value)) return 'set';
  return value instanceof Error || types.isNativeError(value) ? 'error' : 'other';
}

/** The content of a container as a list that does not depend on the order in which it was filled. */
function itemsOf(value: unknown, kind: Kind): readonly unknown[] {
  if (kind === 'list') return value as unknown[];
  if (kind === 'map' || kind === 'set') return [...(value as Iterable<unknown>)].sort(compareStrictly);
  if (kind === 'typed') {
    const items = types.isArrayBuffer(value) ? new Uint8Array(value) : (value as Iterable<unknown>);
    return [Object.prototype.toString.call(value), ...items];
  }
  const fields = Object.entries(value as object).sort(([a], [b]) => (a < b ? -1 : 1));
  if (kind === 'object') return fields;
  const { name, message, cause, errors } = value as AggregateError;
  return [name, message, cause, errors, fields];
}

/** Compares two values. Negative: `a` comes first. In lists, the first difference decides, then the length. */
export function compareOrdered(a: unknown, b: unknown): number {
  if (typeof a === 'number' && typeof b === 'number') return compareNumbers(a, b);
  if (typeof a === 'string' && typeof b === 'string') return a < b ? -1 : Number(a > b);
  const kind = kindOf(a);
  const kinds = ranks[kind] - ranks[kindOf(b)];
  if (kinds !== 0 || kind === 'null') return kinds;
  if (kind === 'number' || kind === 'boolean') return compareNumbers(a as number, b as number);
  if (kind === 'date') return compareNumbers((a as Date).getTime(), (b as Date).getTime());
  if (kind === 'bytes') return Buffer.compare(a as Uint8Array, b as Uint8Array);
  if (kind === 'other') return isDeepStrictEqual(a, b) ? 0 : Number.NaN;
  return compareLists(itemsOf(a, kind), itemsOf(b, kind), compareOrdered);
}

/** NaN comes last. */
function compareNumbers(a: number, b: number): number {
  return a < b ? -1 : a > b ? 1 : Number(Number.isNaN(a)) - Number(Number.isNaN(b));
}

function compareLists(a: readonly unknown[], b: readonly unknown[], compare: Compare): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at += 1) {
    const difference = compare(a[at], b[at]);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Like `compareOrdered`, but a text that is a number counts as that number, with all its digits. */
export function compareNumeric(a: unknown, b: unknown): number {
  if (typeof a === 'number' && typeof b === 'number') return compareNumbers(a, b);
  if (a === b) return 0;
  if (Array.isArray(a) && Array.isArray(b)) return compareLists(a, b, compareNumeric);
  const x = numberIn(a);
  const y = numberIn(b);
  if (x === undefined || y === undefined) return compareOrdered(x ?? a, y ?? b);
  return compareNumbers(x, y) || compareDigits(a as string, b as string);
}

/** The number that is nearest to a number, a bigint or a numeric text. Undefined: it is something else. */
export function numberIn(value: unknown): number | undefined {
  if (typeof value === 'number' || typeof value === 'bigint') return Number(value);
  if (typeof value !== 'string') return undefined;
  const number = Number(value);
  return Number.isNaN(number) || (number === 0 && value.trim() === '') ? undefined : number;
}

/**
 * Breaks ties, so that a result does not depend on the order of arrival: -0 is less than 0, as in Math.min, a number is less than an
 * equal bigint, and null is less than undefined. `zero`: the rank of -0.
 */
export function compareTies(a: unknown, b: unknown, zero: 0 | 1 = 0): number {
  const kind = kindOf(a);
  if (kind !== kindOf(b) || kind === 'string') return compareOrdered(a, b);
  if (isContainer(kind)) return compareLists(itemsOf(a, kind), itemsOf(b, kind), (x, y) => compareTies(x, y, zero));
  const rankOf = (value: unknown): number =>
    Object.is(value, -0) ? zero : typeof value === 'bigint' || value === undefined ? 2 : 1;
  return rankOf(a) - rankOf(b);
}

function isContainer(kind: Kind): boolean {
  return ranks[kind] >= ranks.list && kind !== 'bytes' && kind !== 'other';
}

/** The order in which only equal values are tied. */
export function compareStrictly(a: unknown, b: unknown): number {
  const order = compareOrdered(a, b);
  return order === 0 ? compareTies(a, b, 1) : order;
}

/** Whether values have the same type and content. As in a Set, 0 equals -0, NaN equals NaN, and 1 does not equal 1n. */
export function isSameValue(a: unknown, b: unknown): boolean {
  return isDeepStrictEqual(a, b) || compareStrictly(a, b) === 0;
}

/** Returns equal strings exactly for values that are the same, and that can be ordered. */
export function textOfValue(value: unknown): string {
  const kind = kindOf(value);
  if (kind === 'string') return JSON.stringify(value);
  if (kind === 'date') return `date ${Number(value)}`;
  if (kind === 'bytes') return `bytes ${Buffer.from(value as Uint8Array).toString('base64')}`;
  if (isContainer(kind))
    return `${kind === 'list' ? '' : kind}[${Array.from(itemsOf(value, kind), textOfValue).join()}]`;
  if (kind === 'other') return JSON.stringify(value) ?? 'null';
  return typeof value === 'bigint' ? `${value}n` : String(value);
}

/**
 * The text that `distinct` hashes. Nodes of earlier releases may answer in the same request, and they hash the JSON of
 * an object. So that stays, unless JSON loses some of the content.
 */
export function hashedTextOf(value: unknown): string {
  if (Array.isArray(value)) return `[${Array.from(value, hashedTextOf).join()}]`;
  if (typeof value !== 'object' || types.isDate(value)) return textOfValue(value ?? null);
  return isLostInJson(value) ? textOfValue(value) : JSON.stringify(value, bytesAsBuffer);
}

function bytesAsBuffer(_key: string, value: unknown): unknown {
  return types.isUint8Array(value) ? Buffer.from(value).toJSON() : value;
}

function isLostInJson(value: unknown): boolean {
  const kind = kindOf(value);
  if (kind === 'number') return !Number.isFinite(value);
  if (kind === 'list' || kind === 'object' || kind === 'typed')
    return types.isArrayBuffer(value) || Object.values(value as object).some(isLostInJson);
  return kind === 'map' || kind === 'set' || kind === 'error';
}

/** Whether the value has a meaningful sort position: it is, and contains, no NaN, invalid date or instance of a class. */
export function isOrdered(value: unknown): value is Ordered {
  if (typeof value === 'string') return true;
  const kind = kindOf(value);
  if (kind === 'number') return !Number.isNaN(value);
  if (kind === 'date') return !Number.isNaN((value as Date).getTime());
  return isContainer(kind) ? itemsOf(value, kind).every(isOrdered) : kind !== 'other';
}

/** Whether coordinators of earlier releases can order the value. They treat any two other values as equal. */
export function hasReleasedOrder(value: unknown): boolean {
  if (!Array.isArray(value)) return ranks[kindOf(value)] < ranks.list;
  return value.every((item) => item !== undefined && hasReleasedOrder(item));
}

/** Whether null comes before all other values. */
export function hasNullsFirst({ direction, nulls }: Sorting): boolean {
  return nulls === undefined ? direction !== 'desc' : nulls === 'first';
}

/** Compares the values of one field. Undefined counts as null. */
export function comparatorOf(sorting: Sorting): Compare {
  const ascending = collated(sorting);
  const isDescending = sorting.direction === 'desc';
  const ofNull = hasNullsFirst(sorting) ? -1 : 1;
  return (a, b) => {
    if (a === null || a === undefined) return b === null || b === undefined ? 0 : ofNull;
    if (b === null || b === undefined) return -ofNull;
    return isDescending ? ascending(b, a) : ascending(a, b);
  };
}

/** Compares lists with one value for each field. */
export function listComparatorOf(fields: readonly Sorting[]): (a: readonly unknown[], b: readonly unknown[]) => number {
  const comparators = fields.map(comparatorOf);
  return (a, b) => {
    for (let at = 0; at < comparators.length; at += 1) {
      const difference = (comparators[at] as Compare)(a[at], b[at]);
      if (difference !== 0) return difference;
    }
    return 0;
  };
}

export function collated({ compare, locale = 'en' }: Sorting): Compare {
  if (compare === undefined) return compareOrdered;
  if (compare === 'number') return compareNumeric;
  const collator = compare === 'locale' ? new Intl.Collator(locale) : { compare: byCodePoint };
  return (a, b) => (typeof a === 'string' && typeof b === 'string' ? collator.compare(a, b) : compareOrdered(a, b));
}

/** UTF-16 code units and code points sort differently only above the surrogates (D800 to DFFF). */
function byCodePoint(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at += 1) {
    const [x, y] = [a.charCodeAt(at), b.charCodeAt(at)];
    if (x !== y) return aboveSurrogates(x) - aboveSurrogates(y);
  }
  return a.length - b.length;
}

/** Surrogates stand for code points above all others. */
function aboveSurrogates(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit;
}
