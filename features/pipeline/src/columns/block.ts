import { isInteger } from '@muster/base';
import type { BlockFacts, ColumnForm } from '../catalog/ops.ts';
import { countOf, eachOf, isRuns, type Runs } from '../catalog/runs.ts';
import { BatchError } from '../errors.ts';
import { cellsOf, formOf, isArray, partsOf, sizeOf, type Cells, type Column, type Columns } from './column.ts';
import { typeOf } from './source-type.ts';

/**
 * Encodes and decodes blocks, the objects that a storage keeps. Each has the cells of some columns for some rows.
 *
 *     c1 4d 42 VERSION | length of the header | first row | header as JSON | columns, each at a multiple of 8
 */
const magic = 0x01424dc1;
const fixed = 16;

interface Header {
  readonly count: number;
  /** The rows, if they are not neighbours from the first row on. */
  readonly rows?: Runs | undefined;
  readonly columns: readonly (ColumnForm & { readonly at: number; readonly bytes: number })[];
}

export interface Block extends Omit<BlockFacts, 'bytes'> {
  readonly bytes: Uint8Array;
}

/** Columns of fewer bytes share a block, since a store has a fixed cost per object. */
const smallColumn = 64 * 1024;
/** A block with more runs of rows than this gets an index instead of a linear search. */
const fewRuns = 16;
const aligned = (length: number): number => Math.ceil(length / 8) * 8;

export interface BlockOptions {
  readonly forms: readonly ColumnForm[];
  readonly count: number;
  /** A larger column is cut into blocks of about this size. */
  readonly blockBytes: number;
}

/** Encodes columns as blocks. `giveRows` adds the row numbers later, when the catalog has assigned them. */
export function blocksOf(columns: Columns, { forms, count, blockBytes }: BlockOptions): Block[] {
  const small: ColumnForm[] = [];
  const blocks: Block[] = [];
  for (const form of forms) {
    const bytes = sizeOf(form, columns[form.name] as Column);
    if (bytes < smallColumn) {
      small.push(form);
      continue;
    }
    const rows = Math.max(1, Math.ceil(count / Math.ceil(bytes / blockBytes)));
    for (let start = 0; start < count; start += rows)
      blocks.push(blockOf(columns, [form], start, Math.min(count, start + rows)));
  }
  if (small.length > 0) blocks.push(blockOf(columns, small, 0, count));
  return blocks;
}

function blockOf(columns: Columns, forms: readonly ColumnForm[], start: number, end: number): Block {
  let at = 0;
  const parts: { readonly at: number; readonly part: Uint8Array }[] = [];
  const described = forms.map((form) => {
    // A column whose cells are of one length in this block is stored so, even if others of its cells differ.
    const column = columns[form.name] as Column;
    const own = isArray(column) ? form : formOf(form.name, column.slice(start, end));
    const stored = own.type === form.type ? own : form;
    const first = at;
    for (const part of partsOf(stored, column, start, end)) {
      parts.push({ at, part });
      at += part.length;
      if (stored.width === -1 && parts.at(-1)?.at === first) at = aligned(at);
    }
    const length = at - first;
    at = aligned(at);
    return { ...stored, arrow: typeOf(column), at: first, bytes: length };
  });
  const header = Buffer.from(JSON.stringify({ count: end - start, columns: described } satisfies Header));
  const bodyBytes = aligned(header.length);
  const bytes = Buffer.allocUnsafe(fixed + bodyBytes + at);
  bytes.writeUInt32LE(magic, 0);
  bytes.writeUInt32LE(header.length, 4);
  bytes.fill(0, 8, fixed);
  bytes.set(header, fixed);
  // The gaps would otherwise carry old memory of this process into a storage.
  let filled = fixed + header.length;
  for (const { at, part } of parts) {
    bytes.fill(0, filled, fixed + bodyBytes + at).set(part, fixed + bodyBytes + at);
    filled = fixed + bodyBytes + at + part.length;
  }
  bytes.fill(0, filled);
  return { columns: forms.map(({ name }) => name), start, count: end - start, bytes };
}

/** Writes the row numbers into a block's header. Returns the block's bytes. */
export function giveRows({ bytes }: Block, rows: Runs): Uint8Array {
  if (rows.length === 2) {
    new DataView(bytes.buffer, bytes.byteOffset).setFloat64(8, rows[0] as number, true);
    return bytes;
  }
  const old = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const length = old.readUInt32LE(4);
  const known = JSON.parse(old.toString('utf8', fixed, fixed + length)) as Header;
  const header = Buffer.from(JSON.stringify({ ...known, rows } satisfies Header));
  const start = Buffer.alloc(fixed + aligned(header.length));
  start.writeUInt32LE(magic, 0);
  start.writeUInt32LE(header.length, 4);
  start.set(header, fixed);
  return Buffer.concat([start, old.subarray(fixed + aligned(length))]);
}

/** A block that was read. */
export interface ReadBlock {
  readonly columns: ReadonlyMap<string, { readonly form: ColumnForm; readonly cells: Cells }>;
  /** Where a row is in the block. -1: it is not there. */
  indexOf(row: number): number;
}

/** @throws BatchError `storage` if the bytes are no block; `cells` throws it for a damaged column */
export function readBlock(bytes: Uint8Array, name: string): ReadBlock {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const header = headerOf(text);
  if (header === undefined) throw new BatchError('storage', `the object ${name} is no block of this version`);
  const start = fixed + aligned(text.readUInt32LE(4));
  const { count, rows = [text.readDoubleLE(8), count] } = header;
  const columns = new Map(
    header.columns.map(({ at, bytes: length, ...form }) => {
      let cells: Cells | undefined;
      const read = (): Cells => {
        try {
          return (cells ??= cellsOf(form, bytes.subarray(start + at, start + at + length), count));
        } catch (cause) {
          const why = (cause as Error).message.replace(/\.$/, '');
          throw new BatchError('storage', `the column "${form.name}" of the object ${name} is damaged: ${why}`, {
            cause,
          });
        }
      };
      // Only columns that somebody reads are decoded.
      return [form.name, { form, get cells() { return read(); } }] as const; // prettier-ignore
    }),
  );
  if (rows.length <= 2 * fewRuns) return { columns, indexOf: (row) => indexIn(rows, row) };
  const places = new Map(Array.from(eachOf(rows), (row, at) => [row, at]));
  return { columns, indexOf: (row) => places.get(row) ?? -1 };
}

function headerOf(text: Buffer): Header | undefined {
  if (text.length < fixed || text.readUInt32LE(0) !== magic) return undefined;
  const length = text.readUInt32LE(4);
  if (fixed + length > text.length) return undefined;
  try {
    const header = JSON.parse(text.toString('utf8', fixed, fixed + length)) as Header;
    return Number.isSafeInteger(text.readDoubleLE(8)) && isSound(header, text.length - fixed - aligned(length))
      ? header
      : undefined;
  } catch {
    return undefined;
  }
}

/** Validates a header. `bodyBytes` is the number of bytes after it. */
function isSound({ count, rows, columns }: Header, bodyBytes: number): boolean {
  const isSize = (size: number): boolean => isInteger(size);
  const fits = ({ name, at, bytes }: Header['columns'][number]): boolean =>
    typeof name === 'string' && isSize(at) && isSize(bytes) && at + bytes <= bodyBytes;
  return isSize(count) && (rows === undefined || (isRuns(rows) && countOf(rows) === count)) && columns.every(fits);
}

/** If a put has named a row twice, its last cell counts. */
function indexIn(rows: Runs, row: number): number {
  let passed = 0;
  let index = -1;
  for (let at = 0; at < rows.length; at += 2) {
    const [first, count] = [rows[at] as number, rows[at + 1] as number];
    if (row >= first && row < first + count) index = passed + row - first;
    passed += count;
  }
  return index;
}
