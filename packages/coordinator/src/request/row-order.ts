import { badOptions, CallerContext, shown, type ClusterError } from '@muster/base';
import type { Collation, SortField } from '@muster/rexi';
import { comparatorOf, hasNullsFirst, isOrdered, kindOf, listComparatorOf, numberIn, plainCopy } from '@muster/rexi';
import { createHash } from 'node:crypto';
import type { Compare, MergeBy } from '../contract/options.ts';
import type { KeyOrder } from './merge.ts';

/** A sort field. A field without a name stands for the row itself. */
type Field = SortField<string | undefined>;

/**
 * The sort order of a merge: extracts and compares the keys of rows, and checks that each part yields its rows in that
 * order, because the result would be wrong otherwise. A row's key is the value of its sort field, or a list of values
 * if there are several fields.
 */
export class RowOrder<T> implements KeyOrder<unknown> {
  readonly measure: (key: unknown) => number;
  /** Compares the keys of two rows. */
  readonly compare: Compare<unknown>;
  readonly isUnique: boolean;
  readonly merge: MergeBy<T>;
  readonly #fields: readonly [Field, ...Field[]];
  readonly #isCustom: boolean;
  readonly #job: string;
  readonly #copy: (row: T) => T;
  readonly #context: CallerContext | undefined;
  /** The type of the first value of each field. Different types in one field are a mistake, such as 1 and '2'. */
  readonly #kinds: (string | undefined)[] = [];

  /** `copy` returns a deep copy of a row. A custom comparison needs one. */
  constructor(merge: MergeBy<T>, job: string, copy: (row: T) => T) {
    this.merge = merge;
    this.isUnique = merge.unique === true;
    this.#fields = fieldsOf(merge);
    this.#isCustom = typeof merge.compare === 'function';
    const measure = this.#isCustom ? () => 0 : measurer(this.#fields[0]);
    this.measure = this.#fields.length === 1 ? measure : (key) => measure((key as unknown[])[0]);
    this.compare = comparator(merge);
    this.#job = job;
    this.#copy = copy;
    this.#context = this.#isCustom ? new CallerContext() : undefined;
  }

  /** Runs code that compares rows. A custom comparison runs in the async context in which the request was made. */
  run<R>(compare: () => R): R {
    return this.#context === undefined ? compare() : this.#context.run(compare);
  }

  /** The sort keys of these rows: fields of each, or the rows themselves. */
  keys(rows: readonly T[]): readonly unknown[] {
    const fields = this.#fields;
    if (fields.length > 1) return rows.map((row) => fields.map(({ field }) => valueIn(row, field as string)));
    const [{ field }] = fields;
    return field === undefined ? rows : rows.map((row) => valueIn(row, field));
  }

  /** Whether these keys are numbers that are in order by their value. Then only the first one may be a violation. */
  areSortedNumbers(keys: readonly unknown[]): boolean {
    const [{ compare, direction }] = this.#fields;
    if (this.#isCustom || (compare !== undefined && compare !== 'number')) return false;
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
    return this.#disorder(keyProblem ?? this.#inversion(key, before), shard);
  }

  /** @throws ClusterError `bad_options` unless `key` is strictly behind `before`, the key of the caller's last row */
  checkUnique(key: unknown, before: unknown, shard: number | string | undefined): void {
    if (before === undefined || this.measure(before) < this.measure(key) || this.compare(before, key) < 0) return;
    throw badOptions(
      `The order of the merge is declared unique, but ${this.#inversion(key, before)}. End the order with a field that no two rows share, and yield only rows behind ctx.startAfter.`,
      { job: this.#job, shard, detail: 'order' },
    );
  }

  #isInOrder(before: unknown, key: unknown): boolean {
    return this.measure(before) < this.measure(key) || this.compare(before, key) <= 0;
  }

  #inversion(key: unknown, before: unknown): string {
    const [late, early] = [key, before].map((each) => (this.#fields.length === 1 ? [each] : each)) as [
      unknown[],
      unknown[],
    ];
    const found = `${late.map(shown).join(', ')} came after ${early.map(shown).join(', ')}`;
    const hasNull = !this.#isCustom && [...late, ...early].includes(null);
    return hasNull ? `${found} (nulls: 'first' or 'last' says where null belongs)` : found;
  }

  #disorder(found: string, shard: number | string | undefined): ClusterError {
    const orders = this.#fields.map(
      ({ field, direction }) =>
        `in ${direction === 'desc' ? 'descending' : 'ascending'} order${field === undefined ? '' : ` of "${field}"`}`,
    );
    return badOptions(
      `merge needs the rows of each part ${orders.join(', then ')}, but ${found}. Sort them in the job, or merge by the field that they are sorted by.`,
      {
        job: this.#job,
        shard,
        detail: 'order',
      },
    );
  }

  /** Returns a stand-in for the key of a delivered row, to compare the next one with. The caller may change the row. */
  snapshot(key: unknown): unknown {
    return this.#isCustom ? this.#copy(key as T) : plainCopy(key);
  }

  /** Describes what is wrong with the row's key. Undefined: nothing, or the comparison is custom. */
  #keyProblem(key: unknown): string | undefined {
    if (this.#isCustom) return undefined;
    if (this.#fields.length === 1) return this.#valueProblem(key, 0);
    let problem: string | undefined;
    for (let at = 0; at < this.#fields.length; at += 1) problem ??= this.#valueProblem((key as unknown[])[at], at);
    return problem;
  }

  #valueProblem(value: unknown, at: number): string | undefined {
    const { field, compare } = this.#fields[at] as Field;
    if (value === null) return undefined;
    if (value === undefined) return field === undefined ? 'a row is undefined' : `a row has no "${field}"`;
    const kind = kindIn(value, compare);
    if (kind === 'object' && field === undefined) return 'a row is an object, and `by` names no field';
    const known = (this.#kinds[at] ??= kind);
    if (kind !== undefined && kind === known) return undefined;
    const what = field === undefined ? 'a row' : `"${field}"`;
    if (kind !== undefined) return `${what} is ${shown(value)}, after keys of the type ${known}`;
    const how = compare === undefined ? '' : ` with compare: '${compare}'`;
    return `${what} is ${shown(value)}, which cannot be ordered${how}`;
  }
}

function valueIn(row: unknown, field: string): unknown {
  return (row as Readonly<Record<string, unknown>> | null | undefined)?.[field];
}

/** The settings of the merge are the defaults of its fields. */
function fieldsOf<T>(merge: MergeBy<T>): [Field, ...Field[]] {
  const by = merge.by as string | readonly (string | SortField)[] | undefined;
  return (typeof by === 'object' ? by : [by]).map((each): Field => {
    const own: Field = typeof each === 'object' ? each : { field: each };
    const { field, direction = merge.direction, nulls = merge.nulls, locale = merge.locale } = own;
    const compare = own.compare ?? (typeof merge.compare === 'function' ? undefined : merge.compare);
    return { field, direction, nulls, compare, locale };
  }) as [Field, ...Field[]];
}

/** The fields that a merge compares. None: it compares whole rows. */
export function namesOf<T>(merge: MergeBy<T>): string[] {
  return fieldsOf(merge).flatMap(({ field }) => field ?? []);
}

/** A short name that all spellings of one order share. Tokens hold it, so it must stay the same in later releases. */
export function fingerprintOf<T>(merge: MergeBy<T>): string {
  const fields = fieldsOf(merge).map((one) => [
    one.field,
    one.direction === 'desc',
    hasNullsFirst(one),
    one.compare,
    one.locale,
  ]);
  return createHash('sha256').update(JSON.stringify(fields)).digest('base64url').slice(0, 8);
}

/** Compares the keys of rows. With a custom comparison, the keys are the rows themselves. */
export function comparator<T>(merge: MergeBy<T>): Compare<unknown> {
  if (typeof merge.compare === 'function') {
    const ascending = checked(merge.compare as Compare<unknown>);
    return merge.direction === 'desc' ? (a, b) => ascending(b, a) : ascending;
  }
  const fields = fieldsOf(merge);
  return fields.length === 1 ? comparatorOf(fields[0]) : (listComparatorOf(fields) as Compare<unknown>);
}

/**
 * Returns a function that maps a value to a number for quick comparison. Rounding makes some values equal, but never
 * swaps two. Values that are not ordered like numbers all map to 0.
 */
function measurer(field: Field): (value: unknown) => number {
  const sign = field.direction === 'desc' ? -1 : 1;
  const ofNull = hasNullsFirst(field) ? -Infinity : Infinity;
  if (field.compare === 'number') return (value) => (value === null ? ofNull : sign * Number(value));
  return (value) => {
    if (typeof value === 'number') return sign * value;
    if (typeof value === 'string') return 0;
    if (value === null) return ofNull;
    return typeof value !== 'object' || kindOf(value) === 'date' ? sign * Number(value) : 0;
  };
}

/** Rejects a comparison that returns a boolean, as `a > b` does. It would silently produce a wrong order. */
function checked<T>(compare: Compare<T>): Compare<T> {
  return (a, b) => {
    const order: unknown = compare(a, b);
    if (typeof order === 'number' && !Number.isNaN(order)) return order;
    const text = `merge.compare must return a number (negative if a comes first, positive if b does); got ${shown(order)}.`;
    throw badOptions(text);
  };
}

const withoutStrings = new Set(['number', 'boolean', 'date', 'bytes']);

/** The type of a value in the chosen comparison. Undefined: the comparison does not support it. */
function kindIn(value: unknown, compare: Collation | undefined): string | undefined {
  if (compare === 'number') return Number.isNaN(numberIn(value) ?? Number.NaN) ? undefined : 'number';
  if (typeof value === 'string') return 'string';
  const kind = kindOf(value);
  // The strings inside a list or an object would not be compared by code point.
  const fits = compare === undefined || (compare === 'codepoint' && withoutStrings.has(kind));
  return fits && isOrdered(value) ? kind : undefined;
}
