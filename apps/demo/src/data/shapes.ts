import type { DataSet } from './data-set.ts';
import type { Row } from './row.ts';
import { textIn } from './row.ts';

/** The first row with each set of fields. */
export function oneOfEachShape(rows: readonly Row[]): Row[] {
  const firsts = new Map<string, Row>();
  for (const row of rows) {
    const shape = JSON.stringify(Object.keys(row).sort());
    if (!firsts.has(shape)) firsts.set(shape, row);
  }
  return [...firsts.values()];
}

/** @throws if a row that came back is not, field for field, a row of the data set */
export function checkRows({ rows, key }: Pick<DataSet, 'rows' | 'key'>, found: readonly Row[]): void {
  const names = new Set(found.map((row) => textIn(row, key)));
  const sent = new Set(rows.filter((row) => names.has(textIn(row, key))).map((row) => JSON.stringify(row)));
  const changed = found.find((row) => !sent.has(JSON.stringify(row)));
  if (changed !== undefined) throw new Error(`A row came back that was never sent: ${JSON.stringify(changed)}`);
}
