// Turns the result of the last stage into the batches that the service gets.
import { createHash } from 'node:crypto';
import { serialize } from 'node:v8';
import type * as Api from '@duckdb/node-api';
import { badOptions, ClusterError } from '@muster/base';
import { ValueCodec } from '@muster/rexi';
import { readerOf } from '../duckdb-values.ts';
import type { StatementContext } from './binding.ts';
import { packColumn, sliceOf } from './column-packing.ts';
import type { Rows } from './messages.ts';
import type { Batch, PackedColumn } from './packed-columns.ts';

type Read = (value: unknown) => unknown;

export const maxBatchBytes = 2 ** 19;

/**
 * Returns the converter for a column. Values arrive as in `db.select`. Types that `db.select` refuses become an object,
 * a Map, or DuckDB's text.
 */
function readOf(api: typeof Api, type: Api.DuckDBType, column: string): Read {
  const read = presentReadOf(api, type, column) as Read;
  return (value) => (value === null ? null : read(value));
}

function presentReadOf(api: typeof Api, type: Api.DuckDBType, column: string): (value: never) => unknown {
  const { DuckDBTypeId: ids } = api;
  const inner = (of: Api.DuckDBType): Read => readOf(api, of, column);
  if (type.typeId === ids.LIST || type.typeId === ids.ARRAY) {
    const read = inner(type.valueType);
    return ({ items }: Api.DuckDBListValue) => items.map(read);
  }
  if (type.typeId === ids.MAP) {
    const readKey = inner(type.keyType);
    const read = inner(type.valueType);
    return ({ entries }: Api.DuckDBMapValue) =>
      new Map(entries.map(({ key, value }) => [checkedKey(readKey(key), column), read(value)]));
  }
  if (type.typeId === ids.STRUCT) {
    const fields = type.entryNames.map((name, at) => [name, inner(type.entryTypes[at] as Api.DuckDBType)] as const);
    if (type.entryNames[0] === '')
      return ({ items }: Api.DuckDBListValue) => fields.map(([, read], at) => read(items[at]));
    return ({ entries }: Api.DuckDBStructValue) =>
      Object.fromEntries(fields.map(([name, read]) => [name, read(entries[name])]));
  }
  if (type.typeId === ids.UNION)
    return ({ tag, value }: Api.DuckDBUnionValue) => inner(type.memberTypeForTag(tag))(value);
  if (type.typeId === ids.VARIANT)
    return ({ value, type: held }: Api.DuckDBVariantValue) => (held ? inner(held)(value) : value);
  if (type.typeId === ids.BIGNUM) return (value) => value;
  try {
    const [, read] = readerOf(api, '', type);
    return /^(DATE|TIMESTAMP)/.test(ids[type.typeId]) ? (value) => orText(read, value) : read;
  } catch {
    return String;
  }
}

/** Only such keys of a Map can travel. */
function checkedKey(key: unknown, column: string): unknown {
  const isWide = typeof key === 'bigint' && key !== BigInt.asIntN(64, key) && key !== BigInt.asUintN(64, key);
  if (!isWide && (typeof key !== 'object' || key === null)) return key;
  throw badOptions(
    `The column "${column}" has a map whose keys are lists, structs, blobs or huge integers; select map_entries(…) of it, or cast it to text.`,
  );
}

/** ISO 8601 has no plain form for years before 1 and after 9999. */
function orText(read: (value: never) => unknown, value: never): unknown {
  try {
    return read(value);
  } catch {
    return String(value);
  }
}

/** A batch, and the bytes that decide its size and its digest. */
interface Piece {
  readonly batch: Batch;
  readonly bytes: readonly Uint8Array[];
}

async function* piecesOf(api: typeof Api, result: Api.DuckDBResult, isPacked: boolean): AsyncGenerator<Piece> {
  const types = result.columnTypes();
  const reads = types.map((type, at) => readOf(api, type, result.columnName(at)));
  for await (const chunk of result) {
    const valuesAt = (at: number): unknown[] => chunk.getColumnValues(at).map(reads[at] as Read);
    if (isPacked) {
      const columns = types.map(
        (type, at): PackedColumn => packColumn(api, chunk, at, type) ?? { is: 'values', values: valuesAt(at) },
      );
      yield* bounded(0, chunk.rowCount, (start, end) => packedPiece(columns, start, end));
    } else {
      const columns = types.map((_, at) => valuesAt(at));
      const rows = Array.from({ length: chunk.rowCount }, (): unknown[] => []);
      for (const values of columns) for (const [at, row] of rows.entries()) row.push(values[at]);
      yield* bounded(0, rows.length, (start, end) => plainPiece(rows.slice(start, end)));
    }
  }
}

/** Equal values give equal bytes. Those of `serialize` also depend on how V8 holds a number or an array. */
const codec = new ValueCodec({ limits: { bytes: 2 ** 30, items: 2 ** 26 } });

/** Its digest is that of version 0.6. */
const plainPiece = (rows: unknown[][]): Piece => ({ batch: { rows }, bytes: [serialize(rows)] });

function packedPiece(all: readonly PackedColumn[], start: number, end: number): Piece {
  const columns = all.map((column) => sliceOf(column, start, end));
  const bytes = columns.flatMap((column) => {
    if (column.is === 'values') return codec.pack(column.values, 'row');
    return column.is === 'texts' ? [column.nulls, column.lengths, column.bytes] : [column.nulls, column.bytes];
  });
  return { batch: { length: end - start, columns }, bytes };
}

/** Divides the rows from `start` up to `end`, until each piece is small enough or has one row. */
function* bounded(start: number, end: number, pieceOf: (start: number, end: number) => Piece): Generator<Piece> {
  const piece = pieceOf(start, end);
  const size = piece.bytes.reduce((sum, { length }) => sum + length, 0);
  if (size <= maxBatchBytes || end - start === 1) return yield piece;
  const length = Math.ceil((end - start) / Math.ceil(size / maxBatchBytes));
  for (let at = start; at < end; at += length) yield* bounded(at, Math.min(at + length, end), pieceOf);
}

/** If this run continues another one, it leaves out the batches that the service has, provided that they are the same. */
export async function* batchesOf(
  api: typeof Api,
  result: Api.DuckDBResult,
  head: Rows['head'],
  { request, ctx }: Pick<StatementContext, 'request' | 'ctx'>,
  before = ctx.startAfter as Rows | undefined,
): AsyncGenerator<Rows, void> {
  // The digests of the two forms differ, so a result that a node of 0.6 has begun keeps its form.
  const pieces = piecesOf(api, result, before ? 'columns' in before : request.takesColumns === true);
  let count = 0;
  let digest = '';
  let next = await pieces.next();
  do {
    const { batch, bytes } = next.done ? plainPiece([]) : next.value;
    next = await pieces.next();
    // An interrupted result just ends.
    ctx.signal.throwIfAborted();
    count += 1;
    digest = bytes.reduce((hash, each) => hash.update(each), createHash('sha1').update(digest)).digest('base64');
    const isLast = next.done === true;
    if (before === undefined || count > before.count)
      yield { is: 'rows', ...batch, head: count === 1 ? head : undefined, count, digest, isLast };
    else if (count === before.count ? digest !== before.digest : isLast)
      throw new ClusterError(
        'unavailable',
        'The node of the last stage was lost, or a file has changed, and another run gets other rows, or another order; repeat the request.',
      );
  } while (!next.done);
}
