import type { GatherStats } from 'muster';
import type { Row } from '../data/row.ts';
import { numberIn } from '../data/row.ts';
import type { Column } from '../screen/table.ts';
import { cell, decimalsOf } from '../screen/words.ts';

/** A row of a result: what was found, and on which node. */
export interface Found {
  readonly row: Row;
  readonly node: string;
}

/** The fields worth showing, and who found them. */
export function foundColumns(fields: readonly string[], found: readonly Found[]): Column<Found>[] {
  const columns = fields.map((field): Column<Found> => {
    const numbers = found.every(({ row }) => row[field] === undefined || numberIn(row, field) !== undefined);
    const decimals = numbers ? Math.max(0, ...found.map(({ row }) => decimalsOf(row[field]))) : 0;
    return { head: field, of: ({ row }) => cell(row[field], decimals), align: numbers ? 'right' : 'left' };
  });
  return [...columns, { head: 'from', of: ({ node }) => node }];
}

/** How many streams ended before they had sent all. There are more than shards if slow replicas made the cluster ask others as well. */
export function endedEarly({ parts, replaced, cancelled }: GatherStats): string {
  return `${cancelled} of ${parts + replaced} streams ended early.`;
}
