// Turns the result of the last stage into batches of plain values.
import { createHash } from 'node:crypto';
import { serialize } from 'node:v8';
import type * as Api from '@duckdb/node-api';
import { badOptions, ClusterError } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { readerOf } from '../duckdb-values.ts';
import type { Rows } from './messages.ts';

type Read = (value: unknown) => unknown;

const maxBatchBytes = 2 ** 19;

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

async function* piecesOf(
  api: typeof Api,
  result: Api.DuckDBResult,
): AsyncGenerator<readonly [rows: unknown[][], bytes: Buffer]> {
  const reads = result.columnTypes().map((type, at) => readOf(api, type, result.columnName(at)));
  for await (const chunk of result) {
    const rows = Array.from({ length: chunk.rowCount }, (): unknown[] => []);
    for (const [at, read] of reads.entries()) {
      const vector = chunk.getColumnVector(at);
      for (let index = 0; index < rows.length; index++) rows[index]?.push(read(vector.getItem(index)));
    }
    yield* bounded(rows);
  }
}

function* bounded(rows: unknown[][]): Generator<readonly [unknown[][], Buffer]> {
  const bytes = serialize(rows);
  if (bytes.length <= maxBatchBytes || rows.length === 1) return yield [rows, bytes];
  const length = Math.ceil(rows.length / Math.ceil(bytes.length / maxBatchBytes));
  for (let at = 0; at < rows.length; at += length) yield* bounded(rows.slice(at, at + length));
}

/** If this run continues another one, it leaves out the batches that the service has, provided that they are the same. */
export async function* batchesOf(
  api: typeof Api,
  result: Api.DuckDBResult,
  head: Rows['head'],
  ctx: JobContext,
  before = ctx.startAfter as Rows | undefined,
): AsyncGenerator<Rows, void> {
  const pieces = piecesOf(api, result);
  let [count, digest, next] = [0, '', await pieces.next()];
  do {
    const [rows, bytes] = next.done ? [[], Buffer.alloc(0)] : next.value;
    next = await pieces.next();
    // An interrupted result just ends.
    ctx.signal.throwIfAborted();
    count += 1;
    digest = createHash('sha1').update(digest).update(bytes).digest('base64');
    const isLast = next.done === true;
    if (before === undefined || count > before.count)
      yield { is: 'rows', rows, head: count === 1 ? head : undefined, count, digest, isLast };
    else if (count === before.count ? digest !== before.digest : isLast)
      throw new ClusterError(
        'unavailable',
        'The node of the last stage was lost, or a file has changed, and another run gets other rows, or another order; repeat the request.',
      );
  } while (!next.done);
}
