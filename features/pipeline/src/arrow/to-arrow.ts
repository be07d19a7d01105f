// Converts the columns of a pipeline to an Apache Arrow table, and chooses an Arrow type for each.

import { types } from 'node:util';
import type { Data, DataType, Field } from 'apache-arrow';
import {
  copyOf,
  fitted,
  isArray,
  isWhole,
  lengthOf,
  type ArrayName,
  type Column,
  type Columns,
} from '../columns/column.ts';
import { catalogFormOf, typeOf, withType } from '../columns/source-type.ts';
import { BatchError } from '../errors.ts';
import { isOptions } from '../some-rows.ts';
import { readField, type Arrow } from './field-text.ts';
import type { ArrowTable } from './from-arrow.ts';
import { columnOf } from './read-vector.ts';
import { fieldOf, itemsOf, typedData } from './typed-data.ts';

/**
 * An Arrow table of columns, as `get` returns them. Columns that came from Arrow get their types back. Numbers and vectors
 * get the type of their column, and for others the cells decide.
 *
 * Each table has its own dictionaries, so write several in Arrow's stream format. Compare their schemas before you join them.
 * @example
 * const table = (await toArrow(await batches.get(meta))) as Table;
 * @throws BatchError `bad_request` if `apache-arrow` is not installed, the columns differ in length, or no Arrow type fits all cells of a column
 */
export async function toArrow(columns: Columns): Promise<ArrowTable> {
  const length = isOptions(columns) && Object.keys(columns).length === 0 ? 0 : lengthOf(columns);
  // The caller may change its columns while the package loads.
  const own = Object.entries(columns).map(
    ([name, column]) => [name, ownColumn(column), catalogFormOf(column)] as const,
  );
  const arrow = await import('apache-arrow').catch((cause: unknown) => {
    const why = 'Arrow tables need the package apache-arrow: npm install apache-arrow';
    throw new BatchError('bad_request', why, { cause });
  });
  const made = own.map(([name, column, form]) => {
    const known = asBefore(arrow, name, column);
    if (known !== undefined) return known;
    const type = (form && columnType(arrow, form, column)) ?? guessedType(arrow, column, name);
    return { field: new arrow.Field(name, type, true), data: typedData(arrow, column, type) };
  });
  const [fields, children] = [made.map(({ field }) => field), made.map(({ data }) => data)];
  const schema = new arrow.Schema(fields);
  const rows = arrow.makeData({ type: new arrow.Struct(fields), length, nullCount: 0, children });
  return new arrow.Table(schema, [new arrow.RecordBatch(schema, rows)]);
}

const ownColumn = (column: Column): Column =>
  withType(isArray(column) ? Uint8Array.prototype.slice.call(column) : copyOf(column), typeOf(column));

/** A column in the type that it came with. Undefined: it has none, or its cells no longer fit. */
function asBefore(arrow: Arrow, name: string, column: Column): { field: Field; data: Data } | undefined {
  const text = typeOf(column);
  if (text === undefined) return undefined;
  try {
    const field = readField(arrow, name, text);
    const data = typedData(arrow, column, field.type as DataType);
    if (!isSame(columnOf(arrow.makeVector(data), name), column)) return undefined;
    return { field: field.clone({ nullable: field.nullable || data.nullCount > 0 }), data };
  } catch {
    return undefined;
  }
}

/** The type of all rows of a column, since Arrow joins parts without comparing theirs. Undefined: it has none, or the cells no longer fit. */
function columnType(arrow: Arrow, form: Parameters<typeof fitted>[0], column: Column): DataType | undefined {
  const { type, width } = form;
  if (type === 'string' || type === 'value' || fitted(form, column) === undefined) return undefined;
  const numbers = guessedType(arrow, new globalThis[type.replace('[]', '') as ArrayName](0), form.name);
  if (!type.endsWith('[]')) return numbers;
  return width > 0 && (column as unknown[]).every((cell) => isArray(cell) && cell.length === width)
    ? new arrow.FixedSizeList(width, new arrow.Field('item', numbers, false))
    : new arrow.List(new arrow.Field('item', numbers, true));
}

const isList = (cell: unknown): cell is Column => Array.isArray(cell) || isArray(cell);

function isSame(one: unknown, other: unknown): boolean {
  if (isList(one) && isList(other))
    return one.length === other.length && (one as unknown[]).every((cell, at) => isSame(cell, other[at]));
  if (types.isMap(one) && types.isMap(other)) return isSame([...one], [...other]);
  if (kindOf(one) === 'Object' && kindOf(other) === 'Object')
    return isSame(Object.entries(one as object), Object.entries(other as object));
  return Object.is(one ?? null, other ?? null);
}

function kindOf(cell: unknown): string {
  if (typeof cell !== 'object') return typeof cell;
  return isList(cell) ? 'list' : Object.prototype.toString.call(cell).slice(8, -1);
}

/** The type that holds all cells. `path`: the name of the column, for errors. */
function guessedType(arrow: Arrow, column: Column, path: string): DataType {
  if (isArray(column)) return arrow.makeVector(column as Float64Array).type;
  const cells = column.filter((cell) => cell !== null && cell !== undefined);
  const [kind = 'string', other] = new Set(cells.map(kindOf));
  const unfit = (what: string): BatchError =>
    new BatchError('bad_request', `no Arrow type fits the column "${path}", which has ${what}`);
  if (other !== undefined) throw unfit(`cells of the kinds ${kind} and ${other}`);
  const field = (name: string, items: Column, nullable = true, of = path): Field =>
    new arrow.Field(name, guessedType(arrow, items, of), nullable);
  switch (kind) {
    case 'string':
      if (!cells.every((cell) => isWhole(cell as string)))
        throw unfit('half of a surrogate pair; call toWellFormed() on such texts');
      return new arrow.Utf8();
    case 'number':
      return new arrow.Float64();
    case 'boolean':
      return new arrow.Bool();
    case 'Date':
      if (cells.some((cell) => Number.isNaN(Number(cell)))) throw unfit('an invalid date');
      return new arrow.TimestampMillisecond();
    case 'bigint':
      if (cells.every((cell) => BigInt.asIntN(64, cell as bigint) === cell)) return new arrow.Int64();
      if (cells.every((cell) => BigInt.asUintN(64, cell as bigint) === cell)) return new arrow.Uint64();
      throw unfit('integers of more than 64 bits');
    case 'list': {
      const lists = cells as Column[];
      const items = itemsOf(lists);
      const { length } = lists[0] as Column;
      const isEven =
        isArray(items) && length > 0 && lists.length === column.length && lists.every((list) => list.length === length);
      const item = field('item', items, !isArray(items));
      return isEven ? new arrow.FixedSizeList(length, item) : new arrow.List(item);
    }
    case 'Map': {
      const entries = cells.flatMap((map) => [...(map as Map<unknown, unknown>)]);
      const [keys, values] = [entries.map(([key]) => key), entries.map(([, value]) => value)];
      if (keys.includes(null) || keys.includes(undefined)) throw unfit('a map with null as a key');
      const pair = new arrow.Struct([field('key', keys, false), field('value', values)]);
      return new arrow.Map_(new arrow.Field('entries', pair, false));
    }
    case 'Object': {
      const names = [...new Set(cells.flatMap((cell) => Object.keys(cell as object)))];
      return new arrow.Struct(names.map((name) => field(name, fieldOf(cells, name), true, `${path}.${name}`)));
    }
    default:
      throw unfit(`cells of the kind ${kind}`);
  }
}
