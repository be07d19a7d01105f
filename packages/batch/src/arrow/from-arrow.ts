import type { Data, DataType, Decimal, Dictionary, Vector } from 'apache-arrow';
import type { Column, TypedArray } from '../columns/column.ts';
import { BatchError } from '../errors.ts';

/** What an Arrow table has, without the types of its package, which may not be installed. */
export interface ArrowTable {
  readonly schema: { readonly fields: readonly { readonly name: string }[] };
  readonly numRows: number;
  getChild(name: string): unknown;
}

/**
 * The columns of an Arrow table, for `put`. Numbers stay typed arrays, and are not copied if the table has one part.
 * @example
 * await batches.put(fromArrow(tableFromIPC(await readFile('rows.arrow'))));
 * @throws BatchError `bad_request` for a column whose values would change
 */
export function fromArrow(table: ArrowTable): Record<string, Column> {
  const names = namesOf(table.schema.fields, 'the table');
  return Object.fromEntries(names.map((name) => [name, columnOf(table.getChild(name) as Vector, name)] as const));
}

function namesOf(fields: readonly { readonly name: string }[], owner: string): string[] {
  const names = fields.map(({ name }) => name);
  const twice = names.find((name, at) => names.indexOf(name) !== at);
  if (twice !== undefined) throw new BatchError('bad_request', `${owner} has the name "${twice}" twice; rename one`);
  return names;
}

const isList = /^(?:Large|FixedSize)?List/;

/** `path`: the name of the column, for errors. Types are told by their names, which need no import. */
function columnOf(vector: Vector, path: string): Column {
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
  if (name.startsWith('Map') && type.children[0]?.type.children.every(hasPlainType) === true)
    return each((entries: Iterable<[unknown, unknown]>) => new Map(entries));
  if (isPlain(type) || (isNanos(type) && vector.data.every(hasWholeMicros))) return each((cell) => cell);
  const what = isNanos(type) ? 'times that are finer than microseconds' : `the type ${name}, which cannot be read`;
  throw new BatchError('bad_request', `the column "${path}" has ${what}; cast it to another type`);
}

const isNanos = (type: DataType): boolean => String(type).startsWith('Timestamp<NANOSECOND');

/** Arrow gives a time as milliseconds in a double, which has room for microseconds. */
const hasWholeMicros = (data: Data): boolean =>
  (data.values as BigInt64Array).subarray(0, data.length).every((ns, at) => ns % 1_000n === 0n || !data.getValid(at));

const hasPlainType = ({ type }: { readonly type: DataType }): boolean => isPlain(type);

/** Whether what Arrow returns for a cell is its value, and can travel. */
function isPlain(type: DataType): boolean {
  const name = String(type);
  if (name.startsWith('Dictionary')) return isPlain((type as Dictionary).dictionary);
  if (name.includes('Union<') && !name.startsWith('Map')) return type.children.every(hasPlainType);
  return !isNanos(type) && !isList.test(name) && !/^(?:Decimal|Struct|Map)/.test(name);
}

/** `words`: an integer in two's complement, the lowest word first. */
function decimalText(words: Uint32Array, scale: number): string {
  const bits = Array.from(words).reduceRight((high, word) => (high << 32n) | BigInt(word), 0n);
  const units = BigInt.asIntN(32 * words.length, bits);
  if (scale <= 0) return String(units * 10n ** BigInt(-scale));
  const digits = String(units < 0n ? -units : units).padStart(scale + 1, '0');
  return `${units < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}
