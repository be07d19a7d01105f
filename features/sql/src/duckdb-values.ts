// Converts the values of DuckDB's results to JavaScript, by the type of their column.
import type * as Api from '@duckdb/node-api';
import { badOptions } from '@muster/base';
import { checkNames, isoTime } from './columns.ts';
import type { Column, Row } from './driver.ts';
import { decimalText } from './value-texts.ts';

type Reader = readonly [kind: Column['kind'], read: (value: never) => unknown];

const same = (value: unknown): unknown => value;

export function readerOf(api: typeof Api, name: string, type: Api.DuckDBType): Reader {
  const id = api.DuckDBTypeId[type.typeId];
  if (/^(U?(TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|FLOAT|DOUBLE|BOOLEAN|SQLNULL)$/.test(id)) return ['plain', same];
  if (id === 'VARCHAR') return ['text', same];
  if (id === 'DECIMAL') return ['decimal', ({ value, scale }: Api.DuckDBDecimalValue) => decimalText(value, scale)];
  if (id === 'UUID' || id === 'TIME') return ['plain', String];
  if (id === 'ENUM') return ['label', String];
  if (id === 'INTERVAL') return ['opaque', String];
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

function formOf(type: string): string {
  if (/^U?(BIG|HUGE)INT$/.test(type)) return 'bigint';
  if (/^(U?(TINYINT|SMALLINT|INTEGER)|FLOAT|DOUBLE)$/.test(type)) return 'number';
  if (type.startsWith('DECIMAL')) return `decimal with scale ${/(\d+)\)/.exec(type)?.[1]}`;
  return /^(TIMESTAMP|BOOLEAN|BLOB)/.test(type) ? type.replace(/_M?S$/, '').toLowerCase() : 'text';
}

export function columnsOf(api: typeof Api, result: Api.DuckDBResult): (Column & { readonly read: Reader[1] })[] {
  checkNames(result.columnNames());
  return result.columnNames().map((name, at) => {
    const [kind, read] = readerOf(api, name, result.columnType(at));
    const cast = result.columnType(at).toString();
    return { name, kind, read, cast, form: formOf(cast) };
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
