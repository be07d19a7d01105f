import type * as Api from '@duckdb/node-api';
import { badOptions } from '@muster/base';
import { checkNames, isoTime } from './columns.ts';
import type { Column, Row } from './driver.ts';
import type { Sql } from './statement.ts';

type Reader = readonly [kind: Column['kind'], read: (value: never) => unknown];

const same = (value: unknown): unknown => value;

/** The driver's own `toString` divides bigints, which is slow. */
function decimalText({ value, scale }: Api.DuckDBDecimalValue): string {
  if (scale === 0) return String(value);
  const digits = String(value < 0n ? -value : value).padStart(scale + 1, '0');
  return `${value < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

function readerOf(api: typeof Api, name: string, type: Api.DuckDBType): Reader {
  const id = api.DuckDBTypeId[type.typeId];
  if (/^(U?(TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|FLOAT|DOUBLE|BOOLEAN|SQLNULL)$/.test(id)) return ['plain', same];
  if (id === 'VARCHAR') return ['text', same];
  if (id === 'DECIMAL') return ['decimal', decimalText];
  if (id === 'UUID' || id === 'TIME') return ['plain', String];
  if (id === 'ENUM' || id === 'INTERVAL') return ['opaque', String];
  if (id === 'BLOB') return ['plain', ({ bytes }: Api.DuckDBBlobValue) => Buffer.from(bytes)];
  if (id === 'DATE')
    return [
      'plain',
      (date: Api.DuckDBDateValue) =>
        Math.abs(date.days) === 2 ** 31 - 1 ? `${date.days < 0 ? '-' : ''}infinity` : isoTime(String(date)),
    ];
  if (/^TIMESTAMP(_[MN]?S)?$/.test(id))
    return ['plain', (time) => isoTime(String(time), id === 'TIMESTAMP_NS' ? 9 : 6)];
  // The driver would print it in the zone of this machine.
  if (id === 'TIMESTAMP_TZ')
    return [
      'plain',
      ({ micros }: Api.DuckDBTimestampTZValue) => isoTime(String(api.timestampValue(micros))).replace(/\d$/, '$&Z'),
    ];
  if (type.typeId !== api.DuckDBTypeId.LIST && type.typeId !== api.DuckDBTypeId.ARRAY)
    throw badOptions(`The column "${name}" has the type ${id}, which cannot travel; cast it to text or JSON.`);
  const [, read] = readerOf(api, name, type.valueType);
  return [
    'opaque',
    ({ items }: Api.DuckDBListValue) => items.map((item) => (item === null ? null : read(item as never))),
  ];
}

export function columnsOf(api: typeof Api, result: Api.DuckDBResult): (Column & { readonly read: Reader[1] })[] {
  checkNames(result.columnNames());
  return result.columnNames().map((name, at) => {
    const [kind, read] = readerOf(api, name, result.columnType(at));
    return { name, kind, read, cast: result.columnType(at).toString() };
  });
}

export async function* batchesOf(api: typeof Api, result: Api.DuckDBResult): AsyncGenerator<Row[]> {
  const columns = columnsOf(api, result);
  for await (const chunk of result) {
    const rows: Row[] = [];
    for (let left = chunk.rowCount; left > 0; left--) rows.push({});
    for (const [at, { name, read }] of columns.entries()) {
      const vector = chunk.getColumnVector(at);
      for (let index = 0; index < rows.length; index++) {
        const value = vector.getItem(index);
        (rows[index] as Row)[name] = value === null ? null : read(value as never);
      }
    }
    yield rows;
  }
}

/** The values, and the types of those that the driver would cut to fit an integer. */
export function parametersOf(api: typeof Api, { values }: Sql): [Api.DuckDBValue[]?, Api.DuckDBType[]?] {
  if (values.length === 0) return [];
  const bound = values.map((value) => {
    if (value instanceof Date) return api.timestampValue(BigInt(value.getTime()) * 1_000n);
    if (typeof value === 'bigint' && value !== BigInt.asIntN(128, value)) return String(value);
    if (Number.isSafeInteger(value) && Math.abs(value as number) >= 2 ** 31) return BigInt(value as number);
    return value instanceof Uint8Array ? api.blobValue(value) : (value as Api.DuckDBValue);
  });
  const types = bound.map((value) => {
    if (typeof value === 'bigint' && value === BigInt.asIntN(64, value)) return api.BIGINT;
    return typeof value === 'number' && !Number.isSafeInteger(value) ? api.DOUBLE : undefined;
  });
  return [bound, types as Api.DuckDBType[]];
}
