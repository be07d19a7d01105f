import type { Field, Vector } from 'apache-arrow';
import { shown } from '@muster/base';
import { isArray, type Column } from '../columns/column.ts';
import { withType } from '../columns/source-type.ts';
import { BatchError } from '../errors.ts';
import { fieldText } from './field-text.ts';
import { columnOf, namesOf } from './read-vector.ts';

/** The shape of an Arrow table, without the types of its package, which may not be installed. */
export interface ArrowTable {
  readonly schema: { readonly fields: readonly { readonly name: string }[] };
  readonly numRows: number;
  getChild(name: string): unknown;
}

/**
 * The columns of an Arrow table, for `put`. Numbers stay typed arrays, and are not copied if the table has one part.
 *
 * Decimals become exact strings, structs objects, and durations counts of their unit. Dates and timestamps become milliseconds since
 * 1970, or a `bigint` of nanoseconds if a number would round them. Unions are refused.
 * @example
 * await batches.put(fromArrow(tableFromIPC(await readFile('rows.arrow'))));
 * @throws BatchError `bad_request` for a column whose values would change
 */
export function fromArrow(table: ArrowTable): Record<string, Column> {
  if (typeof (table as ArrowTable | undefined)?.getChild !== 'function' || table.schema === undefined)
    throw new BatchError('bad_request', `fromArrow needs an Arrow table; got ${shown(table)}`);
  const names = namesOf(table.schema.fields, 'the table');
  const columns = names.map((name, at) => {
    const vector = table.getChild(name) as Vector;
    const column = columnOf(vector, name);
    // An array of its own, since the table's may be in other columns too.
    const own = isArray(column) ? column.subarray() : column;
    return [name, withType(own, fieldText(table.schema.fields[at] as Field, vector.data.at(-1)))] as const;
  });
  return Object.fromEntries(columns);
}
