import { types } from 'node:util';
import { isObject, shown } from '@muster/base';

/**
 * Detects a generator that returns rows instead of yielding them. No caller gets the return value, so they would be
 * lost silently. After yielded rows, another value may be a summary. Undefined: nothing is lost.
 */
export function returnedRowsFault(value: unknown, yielded: number): string | undefined {
  // Drivers of databases return a list, or a result that has one.
  const count = countOf(isObject(value) && 'rows' in value ? value.rows : value);
  // A count of no rows is a summary too.
  if (count === 0 || !value) return undefined;
  if (count !== undefined)
    return `The generator has returned ${count} rows, which no caller gets. Use yield* instead of return.`;
  if (yielded > 0) return undefined;
  return `The generator has yielded no row and returned ${shown(value)}, which no caller gets. Use yield instead of return, or return nothing.`;
}

function countOf(rows: unknown): number | undefined {
  if (Array.isArray(rows) || types.isTypedArray(rows)) return rows.length;
  return types.isSet(rows) || types.isMap(rows) ? rows.size : undefined;
}
