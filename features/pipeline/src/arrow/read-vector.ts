// Converts Apache Arrow vectors to the plain columns of a pipeline, for `fromArrow`.

import type { Data, DataType, Decimal, Dictionary, Timestamp, Vector } from 'apache-arrow';
import { values, type Column, type TypedArray } from '../columns/column.ts';
import { BatchError } from '../errors.ts';
import { decimalText, timeCell } from './exact-numbers.ts';

export function namesOf(fields: readonly { readonly name: string }[], owner: string): string[] {
  const names = fields.map(({ name }) => name);
  const twice = names.find((name, at) => names.indexOf(name) !== at);
  if (twice !== undefined) throw new BatchError('bad_request', `${owner} has the name "${twice}" twice; rename one`);
  return names;
}

const isList = /^(?:Large|FixedSize)?List/;

/** Converts an Arrow vector to a column. `path`: the name of the column, for errors. Types are told by their names, which need no import. */
export function columnOf(vector: Vector, path: string): Column {
  const type = vector.type as DataType;
  const name = String(type);
  if (vector.nullCount === 0 && name === 'Float16') return Float32Array.from(vector);
  if (vector.nullCount === 0 && /^(?:Int|Uint|Float)\d+$/.test(name)) return vector.toArray() as TypedArray;
  const each = <Cell>(convert: (cell: Cell, at: number) => unknown): unknown[] =>
    Array.from(vector, (cell: Cell | null, at) => (cell === null ? null : convert(cell, at)));
  if (isList.test(name)) return each((list: Vector) => columnOf(list, path));
  if (name.startsWith('Decimal')) return each((words: Uint32Array) => decimalText(words, (type as Decimal).scale));
  if (name.startsWith('Struct')) {
    const fields = namesOf(type.children, `the column "${path}"`).map(
      (field, at) => [field, columnOf(vector.getChildAt(at) as Vector, `${path}.${field}`)] as const,
    );
    return each((_, at) => Object.fromEntries(fields.map(([field, cells]) => [field, cells[at]])));
  }
  if (name.startsWith('Timestamp')) {
    const ticks = vector.data.flatMap((data) => Array.from((data.values as BigInt64Array).subarray(0, data.length)));
    return ticks.map((cell, at) => (vector.isValid(at) ? timeCell(cell, (type as Timestamp).unit) : null));
  }
  if (name.startsWith('Map')) return vector.data.flatMap((data) => mapsOf(vector, data, path));
  if (name === 'Utf8' || name === 'LargeUtf8') return vector.data.flatMap(textsOf);
  if (name === 'Utf8View') return vector.data.flatMap(viewsOf);
  if (name.startsWith('Dictionary')) return vector.data.flatMap((data) => entriesOf(data, path));
  // A cell does not say which member of a union it is.
  if (!/^(?:Dense|Sparse)?Union/.test(name)) return each((cell) => cell);
  throw new BatchError(
    'bad_request',
    `the column "${path}" has the type ${name}, which is not supported; cast it to another type`,
  );
}

/** A vector of one chunk. */
const vectorLike = (other: Vector, data: Data): Vector =>
  new (other.constructor as new (chunks: Data[]) => Vector)([data]);

function mapsOf(vector: Vector, data: Data, path: string): unknown[] {
  const offsets = data.valueOffsets as Int32Array;
  const first = offsets[0] ?? 0;
  const entries = vectorLike(vector, data.children[0] as Data).slice(first, offsets[data.length] ?? first);
  const [keys, items] = [0, 1].map((at) => columnOf(entries.getChildAt(at) as Vector, path)) as [Column, Column];
  return Array.from({ length: data.length }, (_, at) => {
    if (!data.getValid(at)) return null;
    const [start, end] = [(offsets[at] as number) - first, (offsets[at + 1] as number) - first];
    const map = new Map(Array.from({ length: end - start }, (_, n) => [keys[start + n], items[start + n]] as const));
    if (map.size === end - start) return map;
    throw new BatchError('bad_request', `the column "${path}" has a map with a key twice; cast it to a list`);
  });
}

/** Decodes a chunk of strings. Arrow's own reader would drop a byte order mark. */
function textsOf(data: Data): unknown[] {
  const { buffer, byteOffset, byteLength } = data.values as Uint8Array;
  const [bytes, offsets] = [Buffer.from(buffer, byteOffset, byteLength), data.valueOffsets as Int32Array];
  const textAt = (at: number): string => bytes.toString('utf8', Number(offsets[at]), Number(offsets[at + 1]));
  return Array.from({ length: data.length }, (_, at) => (data.getValid(at) ? textAt(at) : null));
}

/**
 * Like `textsOf`, for `Utf8View`. A view has 16 bytes: the length, then a short text itself or the location of a long
 * one.
 */
function viewsOf(data: Data): unknown[] {
  const bufferOf = ({ buffer, byteOffset, byteLength }: Uint8Array): Buffer =>
    Buffer.from(buffer, byteOffset, byteLength);
  const views = bufferOf(data.values as Uint8Array);
  const textAt = (at: number): string => {
    const length = views.readInt32LE(at);
    if (length <= 12) return views.toString('utf8', at + 4, at + 4 + length);
    const start = views.readInt32LE(at + 12);
    return bufferOf(data.variadicBuffers[views.readInt32LE(at + 8)] as Uint8Array).toString(
      'utf8',
      start,
      start + length,
    );
  };
  return Array.from({ length: data.length }, (_, at) => (data.getValid(at) ? textAt(16 * at) : null));
}

function entriesOf(data: Data, path: string): unknown[] {
  const dictionary = data.dictionary as Vector;
  // Each list of a column is converted separately, with the whole dictionary. So a much larger dictionary is read entry
  // by entry.
  const all = data.length === 0 || dictionary.length > 16 * data.length ? undefined : columnOf(dictionary, path);
  const entryAt = (at: number): unknown => (all ? all[at] : columnOf(dictionary.slice(at, at + 1), path)[0]);
  return Array.from({ length: data.length }, (_, at) =>
    data.getValid(at) ? entryAt(Number((data.values as Int32Array)[at])) : null,
  );
}

/** The values of an ordered dictionary, packed. */
export function categoriesOf(data: Data | undefined): string | undefined {
  const all = (data?.type as Dictionary | undefined)?.isOrdered === true ? data?.dictionary : undefined;
  return all && Buffer.from(values.pack(Array.from<unknown>(columnOf(all, 'a dictionary')))).toString('base64');
}
