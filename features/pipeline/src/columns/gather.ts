import type { ColumnPlaces } from '../catalog/ops.ts';
import { BatchError } from '../errors.ts';
import type { ReadBlock } from './block.ts';
import { builderFor, fitted, withNulls, type Column } from './column.ts';
import { sharedType, withForm, withType } from './source-type.ts';

/** Assembles one column for a reader: copies the cells of `rows` out of the blocks in `found`. */
export function gathered(places: ColumnPlaces, rows: readonly number[], found: ReadonlyMap<number, ReadBlock>): Column {
  const picks: { readonly at: number; readonly count: number; readonly block: ReadBlock }[] = [];
  let start = 0;
  for (let at = 0; at < places.blocks.length; at += 2) {
    const count = places.blocks[at + 1] as number;
    picks.push({ at: start, count, block: found.get(places.blocks[at] as number) as ReadBlock });
    start += count;
  }
  const cellOf = (block: ReadBlock, row: number): number => {
    const index = block.indexOf(row);
    if (index === -1) throw new BatchError('storage', `a block lacks row ${row}, which the catalog expects there`);
    return index;
  };
  const columnIn = ({ columns }: ReadBlock): NonNullable<ReturnType<typeof columns.get>> => {
    const column = columns.get(places.name);
    if (column === undefined) throw new BatchError('storage', `a block lacks the column "${places.name}"`);
    return column;
  };
  const forms = picks.map(({ block }) => columnIn(block).form);
  const hasNulls = forms.some(({ type }) => type === withNulls);
  let elements = 0;
  for (const { at, count, block } of picks) {
    const { cells } = columnIn(block);
    for (let n = at; n < at + count; n += 1) elements += cells.length(cellOf(block, rows[n] as number));
  }
  const builder = builderFor(hasNulls ? { ...places, type: 'value' } : places, rows.length, elements);
  for (const { at, count, block } of picks) {
    const { cells } = columnIn(block);
    for (let n = at; n < at + count; n += 1) cells.copy(cellOf(block, rows[n] as number), builder, n);
  }
  // The block's nulls may all be in rows that were not requested. Then the column gets its numeric type back.
  const column = (hasNulls ? fitted(places, builder.column)?.column : undefined) ?? builder.column;
  const texts = new Set((rows.length === 0 ? [places] : forms).flatMap((form) => form.arrow ?? []));
  return withType(withForm(column, places), sharedType([...texts]));
}
