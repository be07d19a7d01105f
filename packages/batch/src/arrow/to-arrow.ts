import { types } from 'node:util';
import type * as ArrowModule from 'apache-arrow';
import type { Data, DataType, Vector } from 'apache-arrow';
import { isArray, type Column, type Columns, type TypedArray } from '../columns/column.ts';
import { BatchError } from '../errors.ts';
import type { ArrowTable } from './from-arrow.ts';

type Arrow = typeof ArrowModule;

/**
 * An Arrow table of columns, as `get` returns them. The cells decide on the types.
 * @example
 * const table = (await toArrow(await batches.get(meta))) as Table;
 * @throws BatchError `bad_request` if `apache-arrow` is not installed, or no Arrow type fits all cells of a column
 */
export async function toArrow(columns: Columns): Promise<ArrowTable> {
  const arrow = await import('apache-arrow').catch((cause: unknown) => {
    const why = 'Arrow tables need the package apache-arrow: npm install apache-arrow';
    throw new BatchError('bad_request', why, { cause });
  });
  const vectorOf = (name: string, column: Column): Vector => arrow.makeVector(dataOf(arrow, column, name));
  return new arrow.Table(
    Object.fromEntries(Object.entries(columns).map(([name, column]) => [name, vectorOf(name, column)])),
  );
}

function kindOf(cell: unknown): string {
  if (typeof cell !== 'object') return typeof cell;
  if (Array.isArray(cell) || isArray(cell)) return 'list';
  return Object.prototype.toString.call(cell).slice(8, -1);
}

/** `path`: the name of the column, for errors. */
function dataOf(arrow: Arrow, column: Column, path: string): Data {
  if (isArray(column)) return arrow.makeVector(column as Float64Array).data[0] as Data;
  const cells = Array.from(column, (cell) => cell ?? null);
  const [kind = 'string', other] = new Set(cells.filter((cell) => cell !== null).map(kindOf));
  const unfit = (what: string): BatchError =>
    new BatchError('bad_request', `no Arrow type fits the column "${path}", which has ${what}`);
  if (other !== undefined) throw unfit(`cells of the kinds ${kind} and ${other}`);
  const flat = (type: DataType, all: readonly unknown[] = cells): Data => {
    const builder = arrow.makeBuilder({ type, nullValues: [null] });
    for (const cell of all) builder.append(cell);
    return builder.finish().flush();
  };
  switch (kind) {
    case 'string':
      return flat(new arrow.Utf8());
    case 'number':
      return flat(new arrow.Float64());
    case 'boolean':
      return flat(new arrow.Bool());
    case 'Date':
      return flat(
        new arrow.TimestampMillisecond(),
        cells.map((cell) => (types.isDate(cell) ? cell.getTime() : null)),
      );
    case 'bigint': {
      const fit = (cut: (bits: number, cell: bigint) => bigint): boolean =>
        cells.every((cell) => cell === null || cut(64, cell as bigint) === cell);
      if (fit((bits, cell) => BigInt.asIntN(bits, cell))) return flat(new arrow.Int64());
      if (fit((bits, cell) => BigInt.asUintN(bits, cell))) return flat(new arrow.Uint64());
      throw unfit('integers of more than 64 bits');
    }
    case 'list':
      return listsOf(arrow, cells as (Column | null)[], path);
    case 'Map':
      return mapsOf(arrow, cells as (Map<unknown, unknown> | null)[], path);
    case 'Object':
      return structsOf(arrow, cells as (Record<string, unknown> | null)[], path);
    default:
      throw unfit(`cells of the kind ${kind}`);
  }
}

/** The length, and a bit for each cell that is not null. */
function validity(cells: readonly unknown[]): { length: number; nullCount: number; nullBitmap: Uint8Array } {
  const nullBitmap = new Uint8Array(Math.ceil(cells.length / 8));
  let nullCount = 0;
  cells.forEach((cell, at) => (cell === null ? (nullCount += 1) : ((nullBitmap[at >> 3] as number) |= 1 << (at & 7))));
  return { length: cells.length, nullCount, nullBitmap };
}

function offsetsOf(lengths: readonly number[]): Int32Array {
  const offsets = new Int32Array(lengths.length + 1);
  lengths.forEach((length, at) => (offsets[at + 1] = (offsets[at] as number) + length));
  return offsets;
}

/** The items of all lists are in one child, one behind another. */
function listsOf(arrow: Arrow, cells: readonly (Column | null)[], path: string): Data {
  const valueOffsets = offsetsOf(cells.map((cell) => cell?.length ?? 0));
  const lists = cells.filter((cell) => cell !== null);
  const first = lists[0] as Column;
  const isTyped = isArray(first) && lists.every((list) => isArray(list) && tagOf(list) === tagOf(first));
  const items = isTyped ? joined(lists as TypedArray[]) : lists.flatMap((list) => Array.from<unknown>(list));
  const child = dataOf(arrow, items, path);
  const item = new arrow.Field('item', child.type, !isTyped);
  if (isTyped && first.length > 0 && cells.every((cell) => cell?.length === first.length))
    return arrow.makeData({ type: new arrow.FixedSizeList(first.length, item), ...validity(cells), child });
  return arrow.makeData({ type: new arrow.List(item), ...validity(cells), valueOffsets, child });
}

const tagOf = (array: TypedArray): string => array[Symbol.toStringTag];

function joined(arrays: readonly TypedArray[]): TypedArray {
  const Made = globalThis[tagOf(arrays[0] as TypedArray) as 'Float64Array'];
  const all = new Made(arrays.reduce((sum, { length }) => sum + length, 0));
  arrays.reduce((at, array) => (all.set(array as Float64Array, at), at + array.length), 0);
  return all;
}

/** A field that a record lacks is null. */
function structsOf(arrow: Arrow, cells: readonly (Record<string, unknown> | null)[], path: string): Data {
  const names = [...new Set(cells.flatMap((cell) => Object.keys(cell ?? {})))];
  const children = names.map((name) => {
    const field = cells.map((cell) => (cell !== null && Object.hasOwn(cell, name) ? cell[name] : null));
    return dataOf(arrow, field, `${path}.${name}`);
  });
  const type = new arrow.Struct(names.map((name, at) => new arrow.Field(name, (children[at] as Data).type, true)));
  return arrow.makeData({ type, ...validity(cells), children });
}

function mapsOf(arrow: Arrow, cells: readonly (Map<unknown, unknown> | null)[], path: string): Data {
  const entries = cells.flatMap((cell) => [...(cell ?? [])]);
  const columnAt = (at: 0 | 1): unknown[] => entries.map((entry) => entry[at]);
  const children = [dataOf(arrow, columnAt(0), path), dataOf(arrow, columnAt(1), path)] as [Data, Data];
  const fields = [new arrow.Field('key', children[0].type, false), new arrow.Field('value', children[1].type, true)];
  const child = arrow.makeData({ type: new arrow.Struct(fields), ...validity(entries), children });
  const type = new arrow.Map_(new arrow.Field('entries', child.type, false));
  const valueOffsets = offsetsOf(cells.map((cell) => cell?.size ?? 0));
  return arrow.makeData({ type, ...validity(cells), valueOffsets, child });
}
