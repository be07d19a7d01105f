// Formats the rows of `muster sql` as a table, CSV or JSON lines. No format keeps all rows in memory.
import { many, printable, table } from '@muster/base/text';
import { jsonLine } from './call.ts';

type Row = Readonly<Record<string, unknown>>;
/** Returns the columns, which are known once the first read has returned. */
type Columns = () => readonly { readonly name: string; readonly type: string }[];

/** Both return the text to print. */
interface Format {
  add(rows: readonly Row[]): string;
  end(): string;
}

/** A table is aligned, and repeats its header, for this many rows at a time. */
const tableRows = 1_000;

const linesOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

function textOf(value: unknown): string {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  return typeof value === 'object' ? jsonOf(value) : String(value);
}

/** Formats a value as JSON, with bigints as numbers: counts are bigints, and scripts expect numbers. */
function jsonOf(value: unknown): string {
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return `[${value.map(jsonOf).join()}]`;
  return value?.constructor === Object ? objectOf(Object.entries(value)) : jsonLine(value);
}

const objectOf = (fields: readonly (readonly [string, unknown])[]): string =>
  `{${fields.map(([name, value]) => `${JSON.stringify(name)}:${jsonOf(value)}`).join()}}`;

/** As in PostgreSQL, null is an empty field, and an empty text has quotes. */
function fieldOf(value: unknown): string {
  if (value === null) return '';
  const text = textOf(value);
  return /^$|[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

function asTable(columns: Columns): Format {
  const held: Row[] = [];
  let count = 0;
  const draw = (rows: readonly Row[]): string => {
    const shown = columns().map(({ name, type }) => ({
      head: printable(name),
      of: (row: Row) => (row[name] === null ? 'NULL' : textOf(row[name])),
      right: /^(?:\w*INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL\(.*\))$/.test(type),
    }));
    return linesOf(table(shown, rows));
  };
  return {
    add(rows) {
      count += rows.length;
      for (const row of rows) held.push(row);
      let text = '';
      while (held.length > tableRows) text += `${draw(held.splice(0, tableRows))}\n`;
      return text;
    },
    end: () => `${draw(held)}(${many(count, 'row')})\n`,
  };
}

function asCsv(columns: Columns): Format {
  let hasHeader = false;
  const add = (rows: readonly Row[]): string => {
    const names = columns().map(({ name }) => name);
    const records = [...(hasHeader ? [] : [names]), ...rows.map((row) => names.map((name) => row[name]))];
    hasHeader = true;
    return linesOf(records.map((values) => values.map(fieldOf).join()));
  };
  return { add, end: () => add([]) };
}

const asJson = (columns: Columns): Format => ({
  add: (rows) => linesOf(rows.map((row) => objectOf(columns().map(({ name }) => [name, row[name]])))),
  end: () => '',
});

export const formats: Readonly<Record<'table' | 'csv' | 'json', (columns: Columns) => Format>> = {
  table: asTable,
  csv: asCsv,
  json: asJson,
};
