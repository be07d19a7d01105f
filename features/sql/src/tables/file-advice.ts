// Writes the error messages for tables of files. An error about a type or a column often comes from how a file was read, so they say that, and
// name the option that helps.
import { badOptions, ClusterError, messageOf } from '@muster/base';
import { type FileKind, printed, type ReaderOptions } from './file-options.ts';
import {
  type Cells,
  type Description,
  type FileList,
  isFaultOfStatement,
  type Reading,
  type Typed,
} from './messages.ts';
import { isLikeTime } from './file-spellings.ts';
import { quoted } from './tree.ts';

const optionsFor = (table: string, example = '…'): string => `files: { ${table}: { path, options: { ${example} } } }`;

const typesOption = (column: string, type: string): string => `types: { ${JSON.stringify(column)}: '${type}' }`;

export function readingOf({ kind, layouts, cells, leftOut }: FileList, given: ReaderOptions): Reading {
  const { delim, header, skip } = layouts[0]?.dialect ?? {};
  return { kind, options: printed({ delim, header, skip, ...given }).join(', '), cells, leftOut };
}

/** By DuckDB's complaint: what is wrong, and the option that helps. */
const remedies: readonly (readonly [complaint: RegExp, advice: string, option: string])[] = [
  [/unicode|utf-?8|utf-?16/i, "Save it as UTF-8, or name its encoding, 'latin-1' or 'utf-16'", "encoding: 'latin-1'"],
  [/Original Line: #/, 'If such lines are comments, say so', "comment: '#'"],
  [
    /Columns: 1 Found/,
    'If that line is a row, give the delim. If a title is above the header, skip its lines',
    'skip: 1',
  ],
  [/unterminated quote/, 'Close the quote, or say how quotes are written, with escape or with', "quote: ''"],
  [/Maximum line size/i, 'Allow longer lines', 'max_line_size: 100_000_000'],
  [/maximum_object_size/, 'Allow larger objects', 'maximum_object_size: 100_000_000'],
  [
    /invalid state|sniffing/,
    'It may mix two kinds of line ends, or have stray quotes. Mend it, or allow that',
    'strict_mode: false',
  ],
  [
    /Expected Number of Columns/,
    'Mend the line, or give the delim. null_padding fills short lines, and skip passes over a title. To leave out such lines',
    'ignore_errors: true',
  ],
  [/^/, 'Mend the line, or leave out such lines', 'ignore_errors: true'],
];

interface Misfit {
  readonly table: string;
  readonly kind: FileKind;
  readonly path: string;
  /** DuckDB's, about a piece that begins after `linesBefore`. */
  readonly complaint: string;
  readonly linesBefore: number;
}

export function misfitOf({ table, kind, path, complaint, linesBefore }: Misfit): string {
  const cause = complaint
    .replace(/^[\w ]+ Error: /, '')
    .replace(/\s*(Possible (fix|solution)|The search space|This can happen|Column \S+ is being|\n\n).*/is, '')
    .replace(/(?<=Line: |in line )\d+/, (line) => String(Number(line) + linesBefore))
    .replace(/(?<=Original Line: .{200}).+/, '…');
  const [, advice, option] = remedies.find(([pattern]) => pattern.test(cause)) ?? [];
  const line = cause.replace(/^CSV Error on Line: (\d+)\s*Original Line:/, 'line $1 is');
  return `The file ${path} does not fit the table "${table}" as ${kind.toUpperCase()}: ${line}\n${advice}: ${optionsFor(table, option)}.`;
}

export const unrelatedFileError = (table: string, subject: string, names: readonly string[]): Error =>
  badOptions(
    `${subject} shares no column with the rest of the table "${table}": line 1 gives it ${names.slice(0, 20).join(', ')}. Mend its header, or give skip or names. If it belongs to the table as it is: ${optionsFor(table, 'union_by_name: true')}.`,
  );

export const titleError = (table: string, path: string, columns: readonly Typed[], skip: number): Error =>
  badOptions(
    `The file ${path} has values in a column without a name: its first line gives the columns ${columns.map(({ name }) => name).join(', ')}. If a title is above the header, skip its lines: ${optionsFor(table, `skip: ${skip}`)}. If that line is the header, say header: true.`,
  );

export const headerError = (table: string, path: string, value: string): Error =>
  badOptions(
    `The first line of ${path} may be a header or a row, since it has values such as ${value}. If it is the header: ${optionsFor(table, 'header: true')}. If it is a row, say header: false.`,
  );

/** The name of a spelling of dates begins with the letters of its format. */
function formatsFor({ fits = [], example = '' }: Cells): string[] {
  const mark = /[-./]/.exec(example)?.[0] ?? '/';
  const orders = fits.flatMap((name) => /^[dmyY]{3}\b/.exec(name) ?? []);
  return orders.map((order) => `'${order.replace(/./g, `${mark}%$&`).slice(1)}'`);
}

function whichFormat(table: string, cells: Cells): string {
  const [first, ...others] = formatsFor(cells);
  return `Give their dateformat: ${optionsFor(table, `dateformat: ${first}`)}, or ${others.join(' or ')}.`;
}

export const ambiguousDates = (table: string, cells: Cells): string =>
  `The dates in the column "${cells.name}" of "${table}" fit several formats, such as ${cells.example} in ${cells.file}. ${whichFormat(table, cells)}`;

/** For a column of numbers or times that is text because of these cells. */
export function doubtAbout(table: string, kind: FileKind, cells: Cells): string {
  const asText = kind === 'csv' ? `give ${typesOption(cells.name, 'VARCHAR')}` : 'cast it to VARCHAR';
  return `The column "${cells.name}" of "${table}" cannot be ordered, compared or computed with, since ${whyUnclear(table, kind, cells)} To compare it as text, ${asText}.`;
}

function whyUnclear(table: string, kind: FileKind, cells: Cells): string {
  const { name, fits = [], example, file } = cells;
  const column = quoted(name);
  if (example === undefined || fits.length === 1)
    return cells.width && /^(whole|comma)$/.test(String(fits))
      ? `its cells in ${file} are all equally long, so they may be codes. If they are numbers, a statement can remove their marks with replace and cast them.`
      : `${file} has another kind of values than other files. A statement can convert them with TRY_CAST.`;
  const cell = `${JSON.stringify(example)} in ${file}`;
  if (formatsFor(cells).length > 1) return `${cell} can be read in several ways. ${whichFormat(table, cells)}`;
  if (fits.length > 1) {
    const groupsWith = example.includes(',') ? ',' : '.';
    const other = groupsWith === ',' ? '.' : ',';
    return `${cell} can be read in several ways. If it is ${example.replace(groupsWith, '')}: ${optionsFor(table, `decimal_separator: '${other}'`)}. If it has decimals, give '${groupsWith}'.`;
  }
  if (!/\d/.test(example)) {
    const nullstr = optionsFor(table, `nullstr: ['', ${JSON.stringify(example)}]`);
    const asNull = kind === 'csv' ? ` If it stands for a missing value: ${nullstr}.` : '';
    return `${cell} is not like its other numbers or times.${asNull} A statement can make it null, as in TRY_CAST(${column} AS DOUBLE), or AS DATE.`;
  }
  if (isLikeTime(example)) {
    const option = /\d:\d|\d\.\d\d\.\d\d\./.test(example) ? 'timestampformat' : 'dateformat';
    return `${cell} is no time in a known format. If that is how all are written: ${optionsFor(table, `${option}: '…'`)}. A statement can also convert them, as in try_strptime(${column}, '…').`;
  }
  const how = /^-?[\d.]+$/.test(example) ? `as in TRY_CAST(${column} AS DOUBLE)` : 'with replace and TRY_CAST';
  return `${cell} is no plain number${kind === 'json' ? ' of JSON' : ''}. A statement can convert such cells, ${how}.`;
}

/** Adds advice about its files to the error of a statement. */
export function withAdvice(
  error: unknown,
  names: readonly string[],
  shards: readonly Pick<Description, 'tables'>[],
): unknown {
  const text = error instanceof ClusterError ? error.text : messageOf(error);
  if (!isFaultOfStatement(text)) return error;
  const lines = names.flatMap((name, at) => {
    const all = shards.flatMap(({ tables }) => tables[at] ?? []);
    const reading = all.find(({ columns }) => columns.length > 0)?.reading;
    if (!reading || reading.kind === 'parquet') return [];
    if (all.every(({ columns }) => columns.every(({ type }) => type === '"NULL"')))
      return `The files of the table "${name}" have no values yet that show its columns and types. Give them as ${optionsFor(name, "columns: { day: 'DATE' }")}.`;
    const advice = adviceOn(text, name, reading);
    if (!advice) return [];
    const how = `${reading.kind.toUpperCase()}${reading.options && ` with ${reading.options}`}`;
    const columns = [
      ...new Set(all.flatMap((facts) => facts.columns.map((column) => `${column.name} ${column.type}`))),
    ];
    return `The table "${name}" was read as ${how}, and has the columns ${columns.slice(0, 40).join(', ')}${columns.length > 40 ? ', …' : ''}. ${advice}`;
  });
  return lines.length === 0
    ? error
    : badOptions([withOriginals(text), ...lines].join('\n'), { cause: error, detail: 'sql' });
}

function adviceOn(text: string, table: string, { kind }: Reading): string | undefined {
  if (/CSV|JSON/.test(text)) return `Give DuckDB's options as ${optionsFor(table)}.`;
  if (/column.* not found|not have a column/i.test(text))
    return kind === 'csv'
      ? `If line 1 is the header but was read as a row, say header: true. If a title is above the header, skip its lines: ${optionsFor(table, 'skip: 1')}. The options delim and names may help too.`
      : 'No row has that field.';
  if (!/VARCHAR|convert string|field format/.test(text)) return undefined;
  return kind === 'csv'
    ? `Words and codes make text of their column. Say how cells are written: ${optionsFor(table, "nullstr: ['', 'unknown']")}, or dateformat or types.`
    : `Give the types as ${optionsFor(table, "columns: { price: 'DOUBLE' }")}, or a dateformat.`;
}

/** Adds advice to an error of DuckDB's first read of the files. */
export function withReaderAdvice(error: unknown, table: string): unknown {
  if (!(error instanceof Error && isFaultOfStatement(error))) return error;
  const advice = /magic bytes|too small/i.test(error.message)
    ? `A file counts as Parquet unless its name ends in .csv, .tsv, .txt, .json, .jsonl or .ndjson. Say what it is: files: { ${table}: { path, format: 'csv' } }.`
    : `Give DuckDB's options as ${optionsFor(table)}.`;
  error.message = `${withOriginals(error.message)}\n${advice}`;
  return error;
}

/** The path of a temporary copy ends with that of its file. */
const withOriginals = (text: string): string => text.replace(/[^\s"']*copy-[\da-f-]{36}/g, '');
