// Packs the vectors of DuckDB's chunks without making their values. `packed-columns.ts` has the format.
import { createRequire } from 'node:module';
import type * as Api from '@duckdb/node-api';
import { orUndefined } from '@muster/base';
import { arrays, type Encoding, offsetsOf, type PackedColumn } from './packed-columns.ts';

/** The functions of DuckDB's C API that this needs. */
interface Bindings {
  data_chunk_get_vector(chunk: unknown, column: number): object;
  vector_get_validity(vector: object, bytes: number): Uint8Array | null;
  vector_get_data(vector: object, bytes: number): Uint8Array;
  get_data_from_pointer(buffer: ArrayBuffer, offsetOfPointer: number, bytes: number): Uint8Array;
}

/** Loads the package below the driver. Undefined: a bundle hides it. */
function loadBindings(): Bindings | undefined {
  return orUndefined(() => {
    const driver = createRequire(import.meta.url).resolve('@duckdb/node-api');
    return createRequire(driver)('@duckdb/node-bindings') as Bindings;
  });
}

let loaded: { readonly bindings: Bindings | undefined } | undefined;

/** A cell of a text has its length, and then up to 12 bytes, or the first 4 and the address of all. */
const textCell = { bytes: 16, inlined: 12 };

/** Undefined: only the driver can read this type, or some of these values. */
export function packColumn(
  api: typeof Api,
  chunk: Api.DuckDBDataChunk,
  at: number,
  type: Api.DuckDBType,
): PackedColumn | undefined {
  const { bindings } = (loaded ??= { bindings: loadBindings() });
  const encoding = encodingOf(api, type);
  if (bindings === undefined || (encoding === undefined && type.typeId !== api.DuckDBTypeId.VARCHAR)) return undefined;
  const { rowCount } = chunk;
  const vector = bindings.data_chunk_get_vector(chunk.chunk, at);
  const width = encoding ? arrays[encoding.array].BYTES_PER_ELEMENT : textCell.bytes;
  const bytes = new Uint8Array(bindings.vector_get_data(vector, rowCount * width));
  const nulls = nullsOf(bindings.vector_get_validity(vector, Math.ceil(rowCount / 64) * 8), rowCount);
  // DuckDB leaves anything in the cell of a null, but equal rows must have equal digests.
  for (let row = 0; row < nulls.length; row++) if (nulls[row] === 1) bytes.fill(0, row * width, (row + 1) * width);
  if (encoding === undefined) return { is: 'texts', ...textsOf(bindings, bytes), nulls };
  return areOrdinary(encoding, bytes.buffer) ? { is: 'numbers', ...encoding, bytes, nulls } : undefined;
}

function encodingOf({ DuckDBTypeId: ids }: typeof Api, type: Api.DuckDBType): Encoding | undefined {
  const id = ids[type.typeId];
  if (id in arrays) return { array: id as Encoding['array'], means: 'number' };
  if (id === 'BOOLEAN') return { array: 'UTINYINT', means: 'boolean' };
  if (id === 'DATE') return { array: 'INTEGER', means: 'date' };
  if (id === 'TIMESTAMP') return { array: 'BIGINT', means: 'timestamp' };
  if (id === 'TIMESTAMP_TZ') return { array: 'BIGINT', means: 'timestamptz' };
  if (type.typeId !== ids.DECIMAL || type.width > 18) return undefined;
  const array = type.width > 9 ? 'BIGINT' : type.width > 4 ? 'INTEGER' : 'SMALLINT';
  return { array, means: 'decimal', scale: type.scale };
}

/** `validity` has a bit for each row, which is 0 for a null. */
function nullsOf(validity: Uint8Array | null, count: number): Uint8Array {
  if (validity === null) return new Uint8Array();
  const nulls = new Uint8Array(count);
  for (let row = 0; row < count; row++) nulls[row] = (~(validity[row >> 3] as number) >> (row & 7)) & 1;
  return nulls.includes(1) ? nulls : new Uint8Array();
}

/** Whether dates are within the years 1 to 9999, and the microseconds of timestamps are safe integers: about 1685 to 2255. */
function areOrdinary({ means }: Encoding, buffer: ArrayBuffer): boolean {
  if (means === 'date') return new Int32Array(buffer).every((day) => day >= -719_162 && day <= 2_932_896);
  if (means !== 'timestamp' && means !== 'timestamptz') return true;
  // Only the high half of each counts. The margin is more than a day.
  return new Int32Array(buffer).every((half, at) => at % 2 === 0 || Math.abs(half) < 2 ** 21 - 64);
}

function textsOf(bindings: Bindings, cells: Uint8Array<ArrayBuffer>): { bytes: Uint8Array; lengths: Uint8Array } {
  const words = new Uint32Array(cells.buffer);
  const count = cells.length / textCell.bytes;
  const lengthOf = (row: number): number => words[4 * row] as number;
  const addressOf = (row: number): number => (words[4 * row + 2] as number) + (words[4 * row + 3] as number) * 2 ** 32;
  // Parquet has a length between two texts. A gap that small cannot hide a page that is not mapped.
  const isFollowed = (row: number): boolean => {
    const gap = addressOf(row + 1) - addressOf(row) - lengthOf(row);
    return lengthOf(row + 1) > textCell.inlined && gap >= 0 && gap <= 8;
  };
  const lengths = new Uint32Array(count);
  let total = 0;
  for (let row = 0; row < count; row++) {
    lengths[row] = lengthOf(row);
    total += lengthOf(row);
  }
  const bytes = new Uint8Array(total);
  let end = 0;
  const append = (source: Uint8Array, start: number, length: number): void => {
    // A view costs more than a short loop.
    if (length > 64) bytes.set(source.subarray(start, start + length), end);
    else for (let at = 0; at < length; at++) bytes[end + at] = source[start + at] as number;
    end += length;
  };
  for (let row = 0; row < count;) {
    if (lengthOf(row) <= textCell.inlined) {
      append(cells, row * textCell.bytes + 4, lengthOf(row));
      row++;
      continue;
    }
    // Texts that follow each other in memory take one native call.
    let last = row;
    while (last + 1 < count && isFollowed(last)) last++;
    const start = addressOf(row);
    const size = addressOf(last) + lengthOf(last) - start;
    const run = bindings.get_data_from_pointer(cells.buffer, row * textCell.bytes + 8, size);
    for (; row <= last; row++) append(run, addressOf(row) - start, lengthOf(row));
  }
  return { bytes, lengths: new Uint8Array(lengths.buffer) };
}

/** The rows of a column from `start` up to `end`. */
export function sliceOf(column: PackedColumn, start: number, end: number): PackedColumn {
  if (column.is === 'values') return { ...column, values: column.values.slice(start, end) };
  const nulls = column.nulls.subarray(start, end);
  if (column.is === 'numbers') {
    const width = arrays[column.array].BYTES_PER_ELEMENT;
    return { ...column, nulls, bytes: column.bytes.subarray(start * width, end * width) };
  }
  const offsets = offsetsOf(column.lengths);
  const lengths = column.lengths.subarray(4 * start, 4 * end);
  return { ...column, nulls, lengths, bytes: column.bytes.subarray(offsets[start], offsets[end]) };
}
