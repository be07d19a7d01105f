// A batch of a result travels as columns, mostly in DuckDB's own bytes, so that each value is made once: in the service.
// This file has that format, and reads it. `column-packing.ts` writes it.
import { isAscii } from 'node:buffer';
import { dateText, decimalText, timestampText } from '../value-texts.ts';

/** The arrays that hold DuckDB's numbers, by their type. */
export const arrays = {
  TINYINT: Int8Array,
  SMALLINT: Int16Array,
  INTEGER: Int32Array,
  BIGINT: BigInt64Array,
  UTINYINT: Uint8Array,
  USMALLINT: Uint16Array,
  UINTEGER: Uint32Array,
  UBIGINT: BigUint64Array,
  FLOAT: Float32Array,
  DOUBLE: Float64Array,
} as const;

/** How a column of fixed width is stored, and what its numbers stand for. */
export interface Encoding {
  readonly array: keyof typeof arrays;
  readonly means: 'number' | 'boolean' | 'decimal' | 'date' | 'timestamp' | 'timestamptz';
  /** Of a decimal. */
  readonly scale?: number;
}

interface Bytes {
  readonly bytes: Uint8Array;
  /** A byte for each row: 1 if it is null. Empty: none is. */
  readonly nulls: Uint8Array;
}

export type PackedColumn =
  | (Bytes & Encoding & { readonly is: 'numbers' })
  /** In UTF-8. `lengths` has 32 bits for each row. */
  | (Bytes & { readonly is: 'texts'; readonly lengths: Uint8Array })
  | { readonly is: 'values'; readonly values: readonly unknown[] };

/** The rows of a reply. Version 0.6 sends and reads only `rows`. */
export type Batch =
  | { readonly length: number; readonly columns: readonly PackedColumn[] }
  | { readonly rows: readonly (readonly unknown[])[] };

/** The rows of a batch as objects with these keys. */
export function objectsOf(batch: Batch, names: readonly string[]): Record<string, unknown>[] {
  // A copy has all its keys at once, so it keeps one shape, and `__proto__` is a key like any other.
  const blank = Object.fromEntries(names.map((name) => [name, null]));
  const length = 'rows' in batch ? batch.rows.length : batch.length;
  const objects: Record<string, unknown>[] = [];
  while (objects.length < length) objects.push({ ...blank });
  for (const [at, name] of length > 0 ? names.entries() : []) {
    const read = 'rows' in batch ? (row: number) => batch.rows[row]?.[at] : readerOf(batch.columns[at] as PackedColumn);
    for (let row = 0; row < length; row++) (objects[row] as Record<string, unknown>)[name] = read(row);
  }
  return objects;
}

type Reader = (row: number) => unknown;

function readerOf(column: PackedColumn): Reader {
  if (column.is === 'values') return (row) => column.values[row];
  const read = column.is === 'texts' ? textReader(column.bytes, column.lengths) : numberReader(column.bytes, column);
  const { nulls } = column;
  return nulls.length === 0 ? read : (row) => (nulls[row] === 1 ? null : read(row));
}

/** A copy, since bytes may arrive at any offset. */
const aligned = (bytes: Uint8Array): ArrayBuffer => new Uint8Array(bytes).buffer;

function numberReader(bytes: Uint8Array, { array, means, scale = 0 }: Encoding): Reader {
  const items = new arrays[array](aligned(bytes));
  const readers: Record<Encoding['means'], Reader> = {
    number: (row) => items[row],
    boolean: (row) => items[row] !== 0,
    decimal: (row) => decimalText(items[row] as number | bigint, scale),
    date: (row) => dateText(items[row] as number),
    timestamp: (row) => timestampText(Number(items[row]), ''),
    timestamptz: (row) => timestampText(Number(items[row]), 'Z'),
  };
  return readers[means];
}

/** Where each text begins, and where the last one ends. */
export function offsetsOf(lengths: Uint8Array): Uint32Array {
  const offsets = new Uint32Array(lengths.length / 4 + 1);
  new Uint8Array(offsets.buffer).set(lengths, 4);
  for (let at = 1; at < offsets.length; at++) offsets[at] = (offsets[at] as number) + (offsets[at - 1] as number);
  return offsets;
}

/** V8 copies a shorter slice of a string. A longer one would keep the whole batch alive. */
const copiedBelow = 13;

function textReader(bytes: Uint8Array, lengths: Uint8Array): Reader {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const offsets = offsetsOf(lengths);
  const ascii = isAscii(buffer) ? buffer.toString('latin1') : undefined;
  return (row) => {
    const start = offsets[row] as number;
    const end = offsets[row + 1] as number;
    if (ascii === undefined) return buffer.toString('utf8', start, end);
    return end - start < copiedBelow ? ascii.slice(start, end) : buffer.toString('latin1', start, end);
  };
}
