import { ClusterError, shown } from '@muster/base';
import { CallerContext } from '@muster/rexi';
import { types } from 'node:util';
import type { Collation, Compare, MergeBy } from '../contract/options.ts';
import type { KeyOrder } from './merge.ts';

/** The order of a merge. Checks that each part keeps it, because the result would be wrong otherwise. */
export class RowOrder<T> implements KeyOrder<unknown> {
  readonly measure: (key: unknown) => number;
  /** Compares the keys of two rows. */
  readonly compare: Compare<unknown>;
  readonly #merge: MergeBy<T>;
  readonly #job: string;
  readonly #copy: (row: T) => T;
  readonly #context: CallerContext | undefined;
  /** The type of the first key. Keys of different types cannot be compared. */
  #kind: string | undefined;

  /** `copy` returns a deep copy of a row. A custom comparison needs one. */
  constructor(merge: MergeBy<T>, job: string, copy: (row: T) => T) {
    this.measure = measurer(merge);
    this.compare = comparator(merge);
    this.#merge = merge;
    this.#job = job;
    this.#copy = copy;
    this.#context = typeof merge.compare === 'function' ? new CallerContext() : undefined;
  }

  /** Runs code that compares rows. A custom comparison runs in the async context in which the request was made. */
  run<R>(compare: () => R): R {
    return this.#context === undefined ? compare() : this.#context.run(compare);
  }

  /** What these rows are ordered by: a field of each, or the rows themselves. */
  keys(rows: readonly T[]): readonly unknown[] {
    const { by } = this.#merge;
    return by === undefined ? rows : rows.map((row) => (row as T | null | undefined)?.[by]);
  }

  /** Whether these keys are numbers that are in order by their value. Then only the first one may be a violation. */
  areSortedNumbers(keys: readonly unknown[]): boolean {
    const { compare, direction } = this.#merge;
    if (compare !== undefined && compare !== 'number') return false;
    const sign = direction === 'desc' ? -1 : 1;
    let before = -Infinity;
    for (const key of keys) {
      if (typeof key !== 'number' || !(before <= sign * key)) return false;
      before = sign * key;
    }
    return true;
  }

  /** Returns an error if a row with `key` may not follow one with `before` in the same part. `before` is undefined for the first row. */
  violation(key: unknown, before: unknown, shard: number | string | undefined): ClusterError | undefined {
    const keyProblem = this.#keyProblem(key);
    if (keyProblem === undefined && (before === undefined || this.#isInOrder(before, key))) return undefined;
    return this.#disorder(keyProblem ?? `${shown(key)} came after ${shown(before)}`, shard);
  }

  #isInOrder(before: unknown, key: unknown): boolean {
    return this.measure(before) < this.measure(key) || this.compare(before, key) <= 0;
  }

  #disorder(found: string, shard: number | string | undefined): ClusterError {
    const { by, direction } = this.#merge;
    const order = `in ${direction === 'desc' ? 'descending' : 'ascending'} order`;
    const wanted = `merge needs the rows of each part ${order}${by === undefined ? '' : ` of "${by}"`}`;
    return new ClusterError(
      'bad_options',
      `${wanted}, but ${found}. Sort them in the job, or merge by the field that they are sorted by.`,
      {
        job: this.#job,
        shard,
        detail: 'order',
      },
    );
  }

  /** Returns a stand-in for the key of a delivered row, to compare the next one with. The caller may change the row. */
  snapshot(key: unknown): unknown {
    if (typeof this.#merge.compare === 'function') return this.#copy(key as T);
    return types.isDate(key) ? structuredClone(key) : key;
  }

  /** Describes what is wrong with the row's key. Undefined: nothing, or the comparison is custom. */
  #keyProblem(key: unknown): string | undefined {
    const { by, compare } = this.#merge;
    if (typeof compare === 'function') return undefined;
    if (key === undefined) return by === undefined ? 'a row is undefined' : `a row has no "${by}"`;
    const kind = compare === undefined ? kindOf(key) : collatedKind(key, compare);
    this.#kind ??= kind;
    if (kind !== undefined && kind === this.#kind) return undefined;
    const what = by === undefined ? 'a row' : `"${by}"`;
    return `${what} is ${shown(key)}${kind === undefined ? ', which cannot be ordered' : `, after keys of the type ${this.#kind}`}`;
  }
}

/** Compares the keys of rows. Those of a custom comparison are the rows themselves. */
export function comparator<T>(merge: MergeBy<T>): Compare<unknown> {
  const { compare, direction = 'asc' } = merge;
  const ascending =
    typeof compare === 'function' ? checked(compare as Compare<unknown>) : keyOrder(compare, merge.locale);
  return direction === 'asc' ? ascending : (a, b) => ascending(b, a);
}

/** Measures keys that are ordered by value. All others have the same measure. */
function measurer<T>({ compare, direction }: MergeBy<T>): (key: unknown) => number {
  const sign = direction === 'desc' ? -1 : 1;
  if (compare === 'number') return (key) => sign * Number(key);
  if (compare !== undefined) return () => 0;
  return (key) => sign * (typeof key === 'number' ? key : typeof key === 'string' ? 0 : Number(key));
}

/** Rejects a comparison that returns a boolean, as `a > b` does. It would silently produce a wrong order. */
function checked<T>(compare: Compare<T>): Compare<T> {
  return (a, b) => {
    const order: unknown = compare(a, b);
    if (typeof order === 'number' && !Number.isNaN(order)) return order;
    const text = `merge.compare must return a number (negative if a comes first, positive if b does); got ${shown(order)}.`;
    throw new ClusterError('bad_options', text);
  };
}

function keyOrder(compare: Collation | undefined, locale = 'en'): (a: unknown, b: unknown) => number {
  if (compare === undefined) return order;
  if (compare === 'number') return (a, b) => order(Number(a), Number(b));
  if (compare === 'codepoint') return (a, b) => byCodePoint(String(a), String(b));
  const collator = new Intl.Collator(locale);
  return (a, b) => collator.compare(String(a), String(b));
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

/** The type of a key in the chosen comparison. Undefined: the comparison does not support it. */
function collatedKind(key: unknown, compare: Collation): string | undefined {
  if (compare !== 'number') return typeof key === 'string' ? 'string' : undefined;
  const isNumber = typeof key === 'number' || typeof key === 'bigint' || (typeof key === 'string' && key.trim() !== '');
  return isNumber && !Number.isNaN(Number(key)) ? 'number' : undefined;
}

/** The type of a key. Undefined: keys of this type have no order. */
function kindOf(key: unknown): string | undefined {
  if (typeof key === 'number') return Number.isNaN(key) ? undefined : 'number';
  if (typeof key === 'bigint') return 'number';
  if (typeof key === 'string') return 'string';
  if (typeof key === 'boolean') return 'boolean';
  return types.isDate(key) && !Number.isNaN(Number(key)) ? 'date' : undefined;
}

function order(a: unknown, b: unknown): number {
  const x = a as number;
  const y = b as number;
  return x < y ? -1 : x > y ? 1 : 0;
}
