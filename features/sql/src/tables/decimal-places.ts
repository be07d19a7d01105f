// Widens decimal columns on demand. A `numeric` of PostgreSQL without a scale has any number of places, and a decimal of DuckDB a fixed one. A
// scan for the greatest would read the whole table for each statement. So a shard that meets more places reports that, and the statement is
// planned again with them.
import { ClusterError } from '@muster/base';
import type { Description } from './messages.ts';

export const maxDigits = 38;

/** A type with all digits. The first plan has 9 places, since everyday products would overflow with more. */
export const wideDecimal = (places = 9): string => `DECIMAL(${maxDigits},${places})`;

export interface Places {
  readonly table: string;
  readonly column: string;
  readonly places: number;
}

const detail = 'decimal-places';

/** The error with which a shard asks for more places. A last stage of version 0.6 passes it on to the caller. */
export function needsPlaces(needed: Places): ClusterError {
  const text = `The column "${needed.column}" of "${needed.table}" has a value with ${needed.places} decimal places; round it in a view.`;
  return new ClusterError('bad_options', text, { detail, cause: needed });
}

export const placesIn = (error: unknown): Places | undefined =>
  error instanceof ClusterError && error.detail === detail ? (error.cause as Places) : undefined;

/** The descriptions for a plan in which these columns have more places. A later entry of `needed` has more than an earlier one. */
export function withPlaces(
  described: readonly Description[],
  names: readonly string[],
  needed: readonly Places[],
): readonly Description[] {
  if (needed.length === 0) return described;
  return described.map((description) => ({
    ...description,
    tables: description.tables.map((facts, at) => ({
      ...facts,
      columns: facts.columns.map((column) => {
        const found = needed.findLast((each) => each.table === names[at] && each.column === column.name);
        return found
          ? { ...column, type: wideDecimal(found.places) + (column.type.endsWith('[]') ? '[]' : '') }
          : column;
      }),
    })),
  }));
}
