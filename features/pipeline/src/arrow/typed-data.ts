// Builds Apache Arrow's buffers for a column whose Arrow type is known, for `toArrow`.

import type { Data, DataType, Decimal, Dictionary, Field, FixedSizeList, Timestamp } from 'apache-arrow';
import { interner, isArray, type Column } from '../columns/column.ts';
import { decimalWords, timeTicks } from './exact-numbers.ts';
import { categoriesFor, type Arrow } from './field-text.ts';

/** The length, and a bit for each cell that is not null. */
function validity(cells: readonly unknown[]): { length: number; nullCount: number; nullBitmap: Uint8Array } {
  const nullBitmap = new Uint8Array(Math.ceil(cells.length / 8));
  let nullCount = 0;
  cells.forEach((cell, at) => (cell === null ? (nullCount += 1) : ((nullBitmap[at >> 3] as number) |= 1 << (at & 7))));
  return { length: cells.length, nullCount, nullBitmap };
}

function offsetsOf(lists: readonly { readonly length: number }[]): Int32Array {
  const offsets = new Int32Array(lists.length + 1);
  lists.forEach(({ length }, at) => (offsets[at + 1] = (offsets[at] as number) + length));
  return offsets;
}

/** The items of all lists, concatenated. */
export function itemsOf(lists: readonly Column[]): Column {
  const [first] = lists;
  const tag = isArray(first) ? first[Symbol.toStringTag] : undefined;
  if (tag === undefined || !lists.every((list) => isArray(list) && list[Symbol.toStringTag] === tag))
    return lists.flatMap((list) => Array.from<unknown>(list));
  const all = new globalThis[tag as 'Float64Array'](lists.reduce((sum, { length }) => sum + length, 0));
  lists.reduce((at, list) => (all.set(list as Float64Array, at), at + list.length), 0);
  return all;
}

/** A field that a record lacks is null. */
export const fieldOf = (records: readonly unknown[], name: string): unknown[] =>
  records.map((record) =>
    record !== null && Object.hasOwn(record as object, name) ? (record as Record<string, unknown>)[name] : null,
  );

/** Builds Arrow's data of a given type from a column. Cells that do not fit may change, or throw. */
export function typedData(arrow: Arrow, column: Column, type: DataType): Data {
  const name = String(type);
  const make = (parts: object): Data => arrow.makeData({ type, ...parts } as never) as Data;
  if (isArray(column) && /^(?:Int|Uint|Float)\d+$/.test(name) && name !== 'Float16') {
    const [own] = arrow.makeVector(column as Float64Array).data;
    if (String(own?.type) === name) return own as Data;
  }
  const cells = Array.from<unknown, unknown>(column, (cell) => cell ?? null);
  const each = <Cell, Made>(convert: (cell: Cell) => Made, none: Made): Made[] =>
    cells.map((cell) => (cell === null ? none : convert(cell as Cell)));
  const childOf = (items: Column): Data => typedData(arrow, items, (type.children[0] as Field<DataType>).type);
  if (name === 'Null') return make({ length: cells.length });
  if (name.startsWith('Timestamp')) {
    const ticks = each((cell: number | Date) => timeTicks(cell.valueOf(), (type as Timestamp).unit), 0n);
    return make({ ...validity(cells), data: BigInt64Array.from(ticks) });
  }
  if (name.startsWith('Decimal')) {
    const { scale, bitWidth } = type as Decimal;
    const words = each((text: string) => decimalWords(text, scale, bitWidth), new Uint32Array(bitWidth / 32));
    return make({ ...validity(cells), data: itemsOf([new Uint32Array(0), ...words]) });
  }
  if (name.startsWith('Dictionary')) {
    const { dictionary, indices } = type as Dictionary;
    const same = interner();
    const places = new Map(
      [...new Set([...categoriesFor(type), ...cells.filter((cell) => cell !== null)].map(same))].map((cell, at) => [
        cell,
        at,
      ]),
    );
    const wide = indices.bitWidth > 32 ? BigInt : Number;
    const { values } = typedData(
      arrow,
      each((cell) => wide(places.get(same(cell)) as number), wide(0)),
      indices,
    );
    return make({
      ...validity(cells),
      data: values,
      dictionary: arrow.makeVector(typedData(arrow, [...places.keys()], dictionary)),
    });
  }
  if (name.startsWith('Struct')) {
    const children = type.children.map((field: Field<DataType>) =>
      typedData(arrow, fieldOf(cells, field.name), field.type),
    );
    return make({ ...validity(cells), children });
  }
  if (name.startsWith('FixedSizeList')) {
    const lists = each((list: Column) => list, Array.from({ length: (type as FixedSizeList).listSize }));
    return make({ ...validity(cells), child: childOf(itemsOf(lists)) });
  }
  if (/^(?:(?:Large)?List|Map)/.test(name)) {
    const [key = '', value = ''] = name.startsWith('Map')
      ? (type.children[0] as Field<DataType>).type.children.map((field) => field.name)
      : [];
    const entriesOf = (map: Map<unknown, unknown>): Column =>
      [...map].map(([one, other]) => ({ [key]: one, [value]: other }));
    const lists = each(name.startsWith('Map') ? entriesOf : (list: never): Column => list, []);
    const offsets = offsetsOf(lists);
    const valueOffsets = name.startsWith('Large') ? BigInt64Array.from(offsets, BigInt) : offsets;
    return make({
      ...validity(cells),
      valueOffsets,
      child: childOf(itemsOf(lists.filter(({ length }) => length > 0))),
    });
  }
  const builder = arrow.makeBuilder({ type, nullValues: [null] });
  for (const cell of cells) builder.append(cell);
  return builder.finish().flush();
}
