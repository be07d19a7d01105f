// The types of a pipeline's columns, and how the cells of each type become bytes and back.
import { types } from 'node:util';
import { ClusterError, isObject, shown } from '@muster/base';
import { ValueCodec } from '@muster/rexi';
import { BatchError } from '../errors.ts';
import type { ColumnForm } from '../catalog/ops.ts';
import { typeOf, withType } from './source-type.ts';

interface Arrays {
  readonly Int8Array: Int8Array;
  readonly Uint8Array: Uint8Array;
  readonly Uint8ClampedArray: Uint8ClampedArray;
  readonly Int16Array: Int16Array;
  readonly Uint16Array: Uint16Array;
  readonly Int32Array: Int32Array;
  readonly Uint32Array: Uint32Array;
  readonly Float32Array: Float32Array;
  readonly Float64Array: Float64Array;
  readonly BigInt64Array: BigInt64Array;
  readonly BigUint64Array: BigUint64Array;
}

const arrays: { readonly [Name in keyof Arrays]: new (length: number) => Arrays[Name] } = {
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
};

/** The name of a type of numbers that a column can have. */
export type ArrayName = keyof Arrays;
/** A typed array that a column can hold. */
export type TypedArray = Arrays[ArrayName];

/** The cells of one column: a number, a string, an array of numbers, or any serializable value, for each row. */
export type Column = TypedArray | readonly string[] | readonly TypedArray[] | readonly unknown[];

/** The type of a column: a typed array for a number in each cell, with `[]` for such an array in each. */
export type ColumnType = ArrayName | `${ArrayName}[]` | 'string' | 'value';

export const isColumnType = (type: unknown): type is ColumnType =>
  type === 'string' ||
  type === 'value' ||
  (typeof type === 'string' && Object.hasOwn(arrays, type.replace(/\[\]$/, '')));

/** The type in a block of numbers with nulls, which are packed as values. Builds that would read a null as 0 do not know it. */
export const withNulls = 'numbers and nulls';

/** Columns by their names, all of one length. */
export type Columns = Readonly<Record<string, Column>>;

/** Blocks are sent in pieces and can be larger than messages. */
export const values: ValueCodec = new ValueCodec({ limits: { bytes: 2 ** 30, items: 2 ** 26 } });

/** A copy of plain data, for what a catalog in this process would share with its caller. */
export function copyOf<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  try {
    return values.unpack(Buffer.from(values.pack(value))) as T;
  } catch {
    return value; // Any other catalog refuses it.
  }
}

export function isArray(value: unknown): value is TypedArray {
  return types.isTypedArray(value);
}

const nameOf = (array: TypedArray): ArrayName => {
  const name = Object.prototype.toString.call(array).slice(8, -1);
  if (name in arrays) return name as ArrayName;
  throw new BatchError('bad_request', `columns cannot have a ${name}`);
};

/** The type with which a column is stored: that of its cells. */
export function formOf(name: string, column: Column): ColumnForm {
  if (isArray(column)) return { name, type: nameOf(column), width: 0 };
  const cells: readonly unknown[] = column;
  const [first] = cells;
  // Unlike `every`, this sees holes.
  if (cells.includes(undefined)) return { name, type: 'value', width: 0 };
  if (cells.every((cell) => typeof cell === 'string')) return { name, type: 'string', width: 0 };
  if (!isArray(first) || !cells.every((cell) => isArray(cell) && nameOf(cell) === nameOf(first)))
    return { name, type: 'value', width: 0 };
  const isEven = cells.every((cell) => (cell as TypedArray).length === first.length);
  return { name, type: `${nameOf(first)}[]`, width: isEven ? first.length : -1 };
}

/** The form of a column of which nothing is known but its type. */
export const formFor = (name: string, type: string): ColumnForm => ({
  name,
  type,
  width: type.endsWith('[]') ? -1 : 0,
});

const isNull = (cell: unknown): boolean => cell === null || cell === undefined;

const unfit = Symbol('unfit');

/** How cells are stored in a column of a type that is not their own, as with nulls. Undefined: they would change. */
export function fitted(
  { name, type }: ColumnForm,
  given: Column,
): { readonly column: Column; readonly type: string } | undefined {
  const as = (stored: string, column: Column = Array.from<unknown>(given)): ReturnType<typeof fitted> => ({
    column: withType(column, typeOf(given)),
    type: stored,
  });
  if (type === 'value') return as('value');
  if (isArray(given)) return undefined;
  // Readers of the next two get a list, which holds any cell.
  if (type.endsWith('[]')) {
    const item = { name, type: type.slice(0, -2), width: 0 };
    // A typed array has no room for a null, so a cell with one stays a list.
    const cellOf = (cell: unknown): unknown => {
      if (Array.isArray(cell)) return fitted(item, cell)?.column ?? unfit;
      return isNull(cell) || (isArray(cell) && nameOf(cell) === item.type) ? cell : unfit;
    };
    const cells = Array.from<unknown, unknown>(given, cellOf);
    return cells.includes(unfit) ? undefined : as('value', cells);
  }
  const present = given.filter((cell) => !isNull(cell));
  if (type === 'string') return present.every((cell) => typeof cell === 'string') ? as('value') : undefined;
  if (!present.every((cell) => typeof cell === (type.startsWith('Big') ? 'bigint' : 'number'))) return undefined;
  const numbers = constructorOf(type).from(present as number[]);
  if (!present.every((cell, at) => cell === numbers[at] || Object.is(cell, numbers[at]))) return undefined;
  return present.length === given.length ? as(type, numbers) : as(withNulls);
}

export const packedText = (cell: unknown): string => Buffer.from(values.pack(cell)).toString('latin1');

/** Returns a function that gives equal cells one identity, also dates, bytes and other objects. */
export function interner(): (cell: unknown) => unknown {
  const first = new Map<string, unknown>();
  return (cell) => {
    if (typeof cell !== 'object' || cell === null) return cell;
    const key = packedText(cell);
    return first.get(key) ?? (first.set(key, cell), cell);
  };
}

/** Returns the cells at these indexes. */
export function pick(column: Column, places: readonly number[]): Column {
  const cells = places.map((at) => column[at]);
  return withType(isArray(column) ? constructorOf(nameOf(column)).from(cells as number[]) : cells, typeOf(column));
}

/** Checks the columns of a put. Returns the number of their rows. @throws BatchError `bad_request` */
export function lengthOf(columns: Columns): number {
  if (!isObject(columns))
    throw new BatchError('bad_request', `columns must be an object with a list for each name; got ${shown(columns)}`);
  const entries = Object.entries(columns);
  const [first] = entries;
  if (first === undefined) throw new BatchError('bad_request', 'a put needs at least one column');
  for (const [name, column] of entries) {
    if (!Array.isArray(column) && !isArray(column))
      throw new BatchError('bad_request', `the column "${name}" must be a list or a typed array; got ${shown(column)}`);
    if (column.length !== first[1].length)
      throw new BatchError(
        'bad_request',
        `columns need the same length; "${first[0]}" has ${first[1].length} cells, "${name}" has ${column.length}`,
      );
  }
  return first[1].length;
}

const bytesIn = (array: TypedArray): Uint8Array => new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
const lengthsOf = (lengths: readonly number[]): Uint8Array => bytesIn(Uint32Array.from(lengths));

/** The bytes of some cells, in parts that are not copied: lengths first, if they differ. */
export function partsOf({ name, type, width }: ColumnForm, column: Column, start: number, end: number): Uint8Array[] {
  if (isArray(column)) return [bytesIn(column.subarray(start, end))];
  const cells = column.slice(start, end);
  if (type === 'string') return textParts(cells as readonly string[]);
  if (type === 'value' || type === withNulls) return [packed(name, cells)];
  const arrays = cells as readonly TypedArray[];
  const parts = arrays.map(bytesIn);
  return width === -1 ? [lengthsOf(arrays.map(({ length }) => length)), ...parts] : parts;
}

/** About how many bytes a column needs. */
export function sizeOf({ name, type }: ColumnForm, column: Column): number {
  if (isArray(column)) return column.byteLength;
  const sum = (lengths: readonly number[]): number => lengths.reduce((all, length) => all + length, 0);
  if (type === 'string') return sum((column as readonly string[]).map(({ length }) => length + 4));
  if (type.endsWith('[]')) return sum((column as readonly TypedArray[]).map(({ byteLength }) => byteLength));
  // From all over the column, since it may begin with nulls or small cells.
  const step = Math.max(1, column.length / 16);
  const some = column.slice(0, 16).map((_, at) => column[Math.floor(at * step)]);
  return (packed(name, some).length / some.length) * column.length;
}

function packed(name: string, cells: unknown): Uint8Array {
  try {
    return values.pack(cells, name);
  } catch (error) {
    if (error instanceof ClusterError) throw new BatchError('bad_request', error.text, { cause: error });
    throw error;
  }
}

/** UTF-8 cannot represent half of a surrogate pair, so such cells are kept as UTF-16, with a length above 2^31. */
const wide = 2 ** 31;

function textParts(cells: readonly string[]): Uint8Array[] {
  const lengths = cells.map((cell) => (isWhole(cell) ? Buffer.byteLength(cell) : wide + 2 * cell.length));
  const bytes = Buffer.allocUnsafe(lengths.reduce((sum, length) => sum + (length % wide), 0));
  let at = 0;
  cells.forEach((cell, index) => {
    at += bytes.write(cell, at, (lengths[index] as number) >= wide ? 'utf16le' : 'utf8');
  });
  return [lengthsOf(lengths), bytes];
}

const halves = /\p{Surrogate}/u;
export const isWhole = (text: string): boolean => !halves.test(text);

/** The cells of a column in one block. */
export interface Cells {
  /** Writes the cell of a row of the block into a column that is being made. */
  copy(index: number, to: ColumnBuilder, at: number): void;
  /** Elements of a cell. */
  length(index: number): number;
}

/** A column of the caller's own memory, which cells of several blocks fill. */
export interface ColumnBuilder {
  readonly column: unknown[] | TypedArray;
  /** The arrays of all cells, one behind another. */
  readonly memory: TypedArray | undefined;
  used: number;
}

/** All typed arrays are used alike, so one of their types stands for all. */
const constructorOf = (type: string): typeof Float64Array =>
  arrays[type.replace('[]', '') as ArrayName] as typeof Float64Array;

/** Allocates a column for `count` cells of a type. `elements` is the total length of all cells. */
export function builderFor({ type }: ColumnForm, count: number, elements: number): ColumnBuilder {
  if (type === 'string' || type === 'value')
    return { column: Array.from({ length: count }), memory: undefined, used: 0 };
  const Made = constructorOf(type);
  const memory = type === 'Uint8Array[]' ? Buffer.allocUnsafeSlow(elements) : new Made(elements);
  return { column: type.endsWith('[]') ? Array.from({ length: count }) : memory, memory, used: 0 };
}

/** Reads the cells that `partsOf` wrote. @throws Error for other bytes */
export function cellsOf({ type, width }: ColumnForm, bytes: Uint8Array, count: number): Cells {
  if (type === 'value' || type === withNulls) return valueCells(bytes, count);
  if (type === 'string') return textCells(bytes, count);
  return numberCells({ type, width }, bytes, count);
}

/** Readers may change what they get, so each object is handed out once, and binaries never point into the block. */
function valueCells(bytes: Uint8Array, count: number): Cells {
  const decode = (): readonly unknown[] => values.unpack(Buffer.from(bytes)) as readonly unknown[];
  let all = decode();
  checkSize('cells', Array.isArray(all) ? all.length : 0, count);
  const given = new Uint8Array(count);
  return {
    length: () => 1,
    copy(index, to, at) {
      if (given[index] === 1) {
        all = decode();
        given.fill(0);
      }
      to.column[at] = all[index];
      if (typeof all[index] === 'object' && all[index] !== null) given[index] = 1;
    },
  };
}

function textCells(bytes: Uint8Array, count: number): Cells {
  const lengths = arrayAt(Uint32Array, bytes, 0, count);
  const starts = startsOf(lengths, 4 * count);
  checkSize('bytes', bytes.length, starts[count]);
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return {
    length: () => 1,
    copy(index, to, at) {
      const encoding = (lengths[index] as number) >= wide ? 'utf16le' : 'utf8';
      to.column[at] = text.toString(encoding, starts[index], starts[index + 1]);
    },
  };
}

function numberCells({ type, width }: { type: string; width: number }, bytes: Uint8Array, count: number): Cells {
  if (!Object.hasOwn(arrays, type.replace(/\[\]$/, '')) || !Number.isInteger(width))
    throw new TypeError(`its type is ${shown(type)}, of width ${shown(width)}`);
  const Made = constructorOf(type);
  const isRagged = width === -1;
  const lengths = isRagged ? arrayAt(Uint32Array, bytes, 0, count) : undefined;
  const from = isRagged ? Math.ceil((4 * count) / 8) * 8 : 0;
  const all = arrayAt(Made, bytes, from, (bytes.length - from) / Made.BYTES_PER_ELEMENT);
  const starts = lengths && startsOf(lengths, 0);
  const each = type.endsWith('[]') ? width : 1;
  const startOf = (index: number): number => starts?.[index] ?? index * each;
  checkSize('bytes', bytes.length - from, startOf(count) * Made.BYTES_PER_ELEMENT);
  return {
    length: (index) => startOf(index + 1) - startOf(index),
    copy(index, to, at) {
      const memory = to.memory as Float64Array;
      if (!type.endsWith('[]')) {
        to.column[at] = all[index];
        return;
      }
      const cell = all.subarray(startOf(index), startOf(index + 1));
      memory.set(cell, to.used);
      to.column[at] = memory.subarray(to.used, (to.used += cell.length));
    },
  };
}

function checkSize(unit: string, found: number, expected: number | undefined): void {
  if (found !== expected) throw new RangeError(`it has ${found} ${unit} instead of ${expected}`);
}

function startsOf(lengths: Uint32Array, first: number): Float64Array {
  const starts = new Float64Array(lengths.length + 1);
  starts[0] = first;
  lengths.forEach((length, at) => (starts[at + 1] = (starts[at] as number) + (length % wide)));
  return starts;
}

/** Typed arrays need aligned memory, which what a store returns may not have. */
function arrayAt<A extends Uint32Array | Float64Array>(
  Made: { readonly BYTES_PER_ELEMENT: number; new (buffer: ArrayBufferLike, at: number, length: number): A },
  bytes: Uint8Array,
  at: number,
  length: number,
): A {
  // The buffer goes on behind these bytes, with other data.
  if (at + length * Made.BYTES_PER_ELEMENT > bytes.length) throw new RangeError('it is cut off');
  const start = bytes.byteOffset + at;
  if (start % Made.BYTES_PER_ELEMENT === 0) return new Made(bytes.buffer, start, length);
  const copy = new Uint8Array(bytes.subarray(at, at + length * Made.BYTES_PER_ELEMENT)); // `slice` of a Buffer copies nothing.
  return new Made(copy.buffer, copy.byteOffset, length);
}
