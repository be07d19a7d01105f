import { shown } from '@muster/base';
import type { Located } from './catalog/ops.ts';
import { countOf, runsOf, type Runs } from './catalog/runs.ts';
import { BatchError } from './errors.ts';

/** Some rows of a claim: row numbers, or what `BatchMeta` functions return. */
export type SomeRows = Iterable<number> | Pick<Located, 'rows'>;

/** `[4, 7]` may be two rows, or seven from row 4 on. So lists that callers get as runs are remembered. */
const knownRuns = new WeakSet<object>();

/** Notes that a caller gets these `rows` as runs. */
export function handedOut<Some extends Pick<Located, 'rows'>>(some: Some): Some {
  knownRuns.add(some.rows);
  return some;
}

/** @throws BatchError `bad_request` if nothing tells whether these are row numbers or runs */
export function runsFrom(some: SomeRows): Runs {
  if (typeof some === 'object' && some !== null) {
    if (knownRuns.has(some)) return some as Runs;
    if (Symbol.iterator in some) return runsOf(some);
    if (Array.isArray(some.rows) && (knownRuns.has(some.rows) || some.rows.length === 0 || isWhole(some)))
      return some.rows;
  }
  throw new BatchError(
    'bad_request',
    `${shown(some)} does not say which rows it means; pass row numbers, a whole meta, or { partition, rows: BatchMeta.runs([4, 7]) }`,
  );
}

/** A meta that has travelled is known by its columns, which have a place for each row. */
function isWhole({ rows, columns }: Pick<Located, 'rows'> & Partial<Located>): boolean {
  const count = countOf(rows);
  return Array.isArray(columns) && columns.every(({ blocks }) => Array.isArray(blocks) && countOf(blocks) === count);
}

/** The rows of an argument that is either some rows or options. In options, `rows` has row numbers. */
export function rowsIn(some: SomeRows | { readonly rows?: SomeRows | undefined }): Runs | undefined {
  if (typeof some !== 'object' || Symbol.iterator in some || 'columns' in some) return runsFrom(some as SomeRows);
  return some.rows === undefined ? undefined : runsFrom(some.rows);
}
