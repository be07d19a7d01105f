import { CsvError, parse } from 'csv-parse/sync';
import { UsageError } from '../usage-error.ts';
import type { Row } from './row.ts';
import { nameAmong } from './row.ts';
import type { Column, DecimalMark } from './table-numbers.ts';
import { numbersOf } from './table-numbers.ts';

/** A record of the file, and the line on which it ends. */
interface Line {
  readonly cells: readonly string[];
  readonly number: number;
}

interface Layout {
  readonly delimiter: string;
  /** Where the header is among the records. */
  readonly header: number;
  readonly columns: readonly string[];
}

const delimiters = [',', ';', '\t', '|'];
/** Titles, notes and empty lines above a header are rarely more. */
const linesAboveHeader = 50;

/** What is known of a file besides its name. */
export interface Reading {
  /** The field that names a row. Undefined: the error says which fields there are. */
  readonly key: string | undefined;
  /** Undefined: the numbers of the file tell. */
  readonly decimal?: DecimalMark | undefined;
  /** Gets a sentence about cells that were read, but perhaps not as they were meant. */
  readonly warn?: ((text: string) => void) | undefined;
}

/**
 * Reads a table as spreadsheets save it. The header is a line with the key among its cells, whatever stands above it,
 * and the separator is the one that finds it there.
 * @throws UsageError
 */
export function readTable(file: string, text: string, { key, decimal, warn }: Reading): Row[] {
  // Spreadsheets name the separator in a first line of their own, for other spreadsheets.
  const [hint = '', separator] = /^sep=(.)\r?\n/i.exec(text) ?? [];
  const body = text.slice(hint.length);
  const { delimiter, header, columns } = layoutOf(file, body, key, separator === undefined ? delimiters : [separator]);
  const above = hint === '' ? 0 : 1;
  const lines = recordsOf(file, body, delimiter)
    .slice(header + 1)
    .filter(({ cells }) => cells.some((cell) => cell !== ''))
    .map(({ cells, number }) => ({ cells, number: number + above }));
  const at = columns.indexOf(nameAmong(columns, key ?? '') ?? '');
  for (const line of lines) check(line, columns, at, file);
  if (columns[0] === '' && lines.some(({ cells }) => cells[0] !== ''))
    warn?.(`${file}: the first column has no name, and is left out.`);
  const values = columns.map((name, column) => {
    if (name === '') return [];
    const cells = lines.map((line) => line.cells[column] ?? '');
    const read = numbersOf(cells, { decimal, delimiter, file, name, lineOf: (row) => lines[row]?.number });
    if (column === at && losesKeys(read, cells)) return cells;
    for (const doubt of read.doubts ?? []) warn?.(`${file}: the column "${name}" ${doubt}.`);
    return read.values;
  });
  return lines.map((_, row) => {
    const fields = columns.map((name, column) => [name, values[column]?.[row]] as const);
    return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
  });
}

/** As numbers, the keys 1.10 and 1e3 would be other ones, and NA would be none. */
function losesKeys({ values }: Column, cells: readonly string[]): boolean {
  return values.some((value, row) => String(value) !== cells[row]);
}

/**
 * The index of the header, or -1. A title or a row may have the key in another case too, so the fullest line wins, up to
 * the first one that has it exactly.
 */
function headerAmong(lines: readonly Line[], key: string): number {
  const exact = lines.findIndex(({ cells }) => cells.includes(key));
  const widths = (exact < 0 ? lines : lines.slice(0, exact + 1)).map(({ cells }) =>
    nameAmong(cells, key) === undefined ? -1 : cells.filter((cell) => cell !== '').length,
  );
  return widths.indexOf(Math.max(0, ...widths));
}

function layoutOf(file: string, text: string, key: string | undefined, candidates: readonly string[]): Layout {
  const layouts = candidates.flatMap((delimiter) => {
    const lines = recordsOf(file, text, delimiter, linesAboveHeader);
    const header = key === undefined ? -1 : headerAmong(lines, key);
    const columns = trimmed(lines[header]?.cells ?? []);
    return header < 0 ? [] : [{ delimiter, header, columns }];
  });
  const [best] = layouts.toSorted((a, b) => b.columns.length - a.columns.length);
  if (best === undefined) {
    const what = key === undefined ? 'say with --key which column names a row' : `there is no column "${key}"`;
    throw new UsageError(`${file}: ${what}; ${columnsIn(file, text, candidates)}.`);
  }
  const twice = best.columns.find((name, at) => name !== '' && best.columns.indexOf(name) !== at);
  if (twice !== undefined) throw new UsageError(`${file} has two columns "${twice}"; give each a name of its own.`);
  return best;
}

/** The first of those lines that have the most cells with a text, which is probably the header. */
function columnsIn(file: string, text: string, candidates: readonly string[]): string {
  const lines = candidates
    .flatMap((delimiter) => recordsOf(file, text, delimiter, linesAboveHeader))
    .map(({ cells, number }) => ({ names: cells.filter((cell) => cell !== ''), number }));
  const [fullest] = lines.toSorted((a, b) => b.names.length - a.names.length);
  if (fullest === undefined || fullest.names.length === 0) return 'it is empty';
  return `line ${fullest.number} has ${fullest.names.slice(0, 20).join(', ')}`;
}

/** Spreadsheets save empty columns on the right as well. */
function trimmed(cells: readonly string[]): readonly string[] {
  return cells.slice(0, cells.findLastIndex((cell) => cell !== '') + 1);
}

function check({ cells, number }: Line, columns: readonly string[], key: number, file: string): void {
  const where = `${file}, line ${number}`;
  // pandas and R write the numbers of the rows in a first column without a name.
  const beyond = cells.find((cell, at) => at > 0 && cell !== '' && (columns[at] ?? '') === '');
  if (beyond !== undefined) throw new UsageError(`${where}: "${beyond}" stands in a column without a name.`);
  const filled = cells.filter((cell) => cell !== '');
  // A note has several words, or lacks the empty cells of a row.
  const isOnlyKey = cells.length >= columns.length && /^\S+$/.test(cells[key] ?? '');
  if (filled.length === 1 && columns.length > 2 && !isOnlyKey)
    throw new UsageError(`${where}: only "${filled[0]}" stands here. Delete the line if it is a note and no row.`);
  const name = cells[key] ?? '';
  if (name === '' || /^(?:grand total|subtotal|total|sum):?$/i.test(name))
    throw new UsageError(
      `${where}: the row has ${name === '' ? 'nothing' : `"${name}"`} as its "${columns[key]}". Delete the line if it is a sum, or choose another --key.`,
    );
}

/** @throws UsageError for a quote that nobody closes, and the like. */
function recordsOf(file: string, text: string, delimiter: string, most?: number): Line[] {
  const options = {
    delimiter,
    record_delimiter: ['\r\n', '\n', '\r'],
    info: true,
    relax_column_count: true,
    relax_quotes: true,
    ...(most !== undefined && { to: most }),
  };
  try {
    const records = parse(text, options) as unknown as { record: string[]; info: { lines: number } }[];
    return records.map(({ record, info }) => ({ cells: record.map((cell) => cell.trim()), number: info.lines }));
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    throw new UsageError(`${file} cannot be read as a table: ${error.message}`);
  }
}
