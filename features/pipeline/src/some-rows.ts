// Reads the rows that a caller names, as row numbers or as runs, and remembers which claim they came from.
import { isInteger, isObject, shown } from '@muster/base';
import type { Located } from './catalog/ops.ts';
import { countOf, isRuns, runsOf, type Runs } from './catalog/runs.ts';
import { BatchError, unclearRows } from './errors.ts';

/** Some rows of a claim: row numbers, or what `BatchMeta` functions return. */
export type SomeRows = Iterable<number> | Pick<Located, 'rows'>;

/** The claim that has some rows. Rows of several claims have only their task. */
export interface Holder {
  readonly task: string;
  readonly claim?: number;
}

/** Facts about a list of rows that the list itself does not show. */
interface Origin {
  /** `[4, 7]` may be two rows, or seven from row 4 on. */
  readonly areRuns: boolean;
  readonly partition: string | undefined;
  readonly holder: Holder | undefined;
}

/** The origin of each list of rows that was returned to a caller. */
const origins = new WeakMap<object, Origin>();

const areRuns = (list: object): boolean => origins.get(list)?.areRuns === true;

/** Returns the origin of a list of rows, or of the `rows` of an object. */
export const originOf = (some: SomeRows | undefined): Origin | undefined =>
  origins.get(some as object) ?? origins.get((some as Located | undefined)?.rows as object);

/** Notes that a caller gets these `rows` as runs. */
export function handedOut<Some extends Pick<Located, 'rows'> & { readonly partition?: string }>(
  some: Some,
  holder?: Holder,
): Some {
  origins.set(some.rows, { areRuns: true, partition: some.partition, holder });
  return counted(some);
}

/** Adds a row count to a meta without columns, so that it is still recognized as a meta after serialization. */
export const counted = <Some extends Pick<Located, 'rows'> & Partial<Located>>(some: Some): Some =>
  some.columns?.length === 0 ? Object.assign(some, { count: countOf(some.rows) }) : some;

/**
 * Lists that may be either the runs of an older release's meta or row numbers. Only the catalog knows whether it has
 * had such a client.
 */
const uncounted = new WeakSet<Runs>();

/** Whether `runsFrom` could not tell if this list has runs or row numbers. */
export const isUncounted = (runs: Runs | undefined): boolean => runs !== undefined && uncounted.has(runs);

/** Notes that a caller gets these row numbers of a task. */
export function numbersFor(rows: number[], partition: string, holder: Holder | undefined): number[] {
  origins.set(rows, { areRuns: false, partition, holder });
  return rows;
}

/** Returns a private copy of the rows, as runs. @throws BatchError `bad_request` if `some` is invalid or ambiguous */
export function runsFrom(some: SomeRows): Runs {
  const runs = lentRuns(some);
  if (isRuns(runs)) {
    const own = [...runs];
    const { columns, count = 0 } = some as Partial<Located> & { readonly count?: number };
    if (columns?.length === 0 && !areRuns(runs) && count !== countOf(runs)) uncounted.add(own);
    return own;
  }
  const wrong = (runs as unknown[]).filter((part, at) => !isInteger(part, at % 2));
  throw new BatchError('bad_request', `row numbers are whole, from 0 on; got ${shown(wrong[0])}`);
}

function lentRuns(some: SomeRows): Runs {
  if (typeof some === 'object' && some !== null) {
    if (areRuns(some)) return some as Runs;
    if (Symbol.iterator in some) return runsOf(some);
    if (Array.isArray(some.rows) && (areRuns(some.rows) || some.rows.length === 0 || isWhole(some))) return some.rows;
  }
  throw unclearRows(shown(some));
}

/**
 * Whether this is a complete meta. After serialization, a meta is recognized by columns that cover each row, or else by
 * its partition.
 */
function isWhole({
  rows,
  columns,
  partition,
}: Pick<Located, 'rows'> & Partial<Located> & { readonly partition?: string }): boolean {
  const count = countOf(rows);
  return (
    Array.isArray(columns) &&
    (columns.length > 0 || partition !== undefined) &&
    columns.every((column) => Array.isArray(column?.blocks) && countOf(column.blocks) === count)
  );
}

/** Whether a value can be options. A list or a promise has no names, so it would stand for the defaults. */
export const isOptions = (value: unknown): value is object =>
  isObject(value) && !(Symbol.iterator in value) && !('then' in value);

/**
 * Rejects unknown options in calls that default to all rows, so that a typo cannot select all.
 * @throws BatchError `bad_request`
 */
export function mustNameRows(call: string, some: unknown): void {
  if (!isOptions(some)) return;
  if (Array.isArray((some as Located).rows) && isWhole(some as Located)) return;
  const unknown = Object.keys(some).find((name) => name !== 'partition' && name !== 'rows');
  if (unknown === undefined) return;
  const takes = 'it takes row numbers, a whole meta, or { partition, rows }';
  throw new BatchError('bad_request', `${call} has no option "${unknown}"; ${takes}`);
}

/** The rows of an argument that is either some rows or options. In options, `rows` has row numbers. */
export function rowsIn(some: SomeRows | { readonly rows?: SomeRows | undefined }): Runs | undefined {
  if (!isOptions(some) || 'columns' in some) return runsFrom(some as SomeRows);
  const { rows } = some as { readonly rows?: SomeRows | undefined };
  return rows === undefined ? undefined : runsFrom(rows);
}
