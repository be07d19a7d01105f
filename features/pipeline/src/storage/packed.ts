// Lays out the columns of a put as blocks, and says where each cell is.
import { shown } from '@muster/base';
import type { ColumnForm } from '../catalog/ops.ts';
import { eachOf, type Runs } from '../catalog/runs.ts';
import { readBlock, type Block } from '../columns/block.ts';
import { fitted, formFor, formOf, type Column, type Columns } from '../columns/column.ts';
import { gathered } from '../columns/gather.ts';
import { BatchError } from '../errors.ts';
import type { BatchMeta } from '../meta.ts';

/** The columns of a put, as it stores them. */
export interface Packed {
  readonly count: number;
  readonly forms: readonly ColumnForm[];
  readonly blocks: readonly Block[];
}

/** The columns as they were when they were packed. */
export function unpacked({ count, forms, blocks }: Packed): Columns {
  const read = new Map(
    blocks.map(({ bytes, start }, at) => [
      at,
      { ...readBlock(bytes, 'of a put'), indexOf: (row: number) => row - start },
    ]),
  );
  const rows = [...eachOf([0, count])];
  const { columns } = placesOf(forms, blocks, 0, []);
  return Object.fromEntries(columns.map((places) => [places.name, gathered(places, rows, read)]));
}

/** @throws BatchError `bad_request` if the token of a put for existing rows is that of other rows */
export function mustBeSame(token: string | undefined, wanted: Runs | undefined, known: Runs): void {
  const rows = new Set(wanted && eachOf(known));
  if ([...eachOf(wanted ?? [])].some((row) => !rows.has(row)))
    throw new BatchError('bad_request', `the token ${shown(token)} was used for other rows; give each put its own`);
}

/** `form`: what the catalog is told of a column. `stored`: how its blocks have it. */
export function layoutOf(
  name: string,
  column: Column,
  known: readonly ColumnForm[],
): { form: ColumnForm; stored: ColumnForm; column: Column } {
  const own = formOf(name, column);
  const wanted = known.find((form) => form.name === name && form.type !== own.type);
  const fit = wanted && fitted(wanted, column);
  if (wanted !== undefined && fit === undefined && own.type === 'value') {
    let cell = (column as readonly unknown[]).find((one) => fitted(wanted, [one]) === undefined);
    if (Array.isArray(cell) && wanted.type.endsWith('[]'))
      cell = cell.find((one) => fitted(wanted, [[one]]) === undefined);
    throw new BatchError('schema', `"${name}" has the type ${wanted.type}, which cannot hold ${shown(cell)}`);
  }
  if (wanted === undefined || fit === undefined) return { form: own, stored: own, column };
  return { form: formFor(name, wanted.type), stored: formFor(name, fit.type), column: fit.column };
}

/** The places of the rows that have no cell in a column. */
export function placesWithout(blocks: Runs): number[] {
  const runs: number[] = [];
  for (let at = 0, start = 0; at < blocks.length; start += blocks[at + 1] as number, at += 2)
    if (blocks[at] === 0) runs.push(start, blocks[at + 1] as number);
  return [...eachOf(runs)];
}

/** Where a put has its cells. */
export function placesOf(
  forms: readonly ColumnForm[],
  blocks: readonly Block[],
  first: number,
  notes: readonly (string | undefined)[],
): Pick<BatchMeta, 'columns' | 'notes'> {
  const columns = forms.map((form) => ({
    ...form,
    blocks: blocks.flatMap(({ columns, count }, at) => (columns.includes(form.name) ? [first + at, count] : [])),
  }));
  const known = notes.flatMap((note, at) => (note === undefined ? [] : [[`${first + at}`, note] as const]));
  return { columns, ...(known.length > 0 && { notes: Object.fromEntries(known) }) };
}
