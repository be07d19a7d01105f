// An error about a type or a column often comes from how a file was read. These sentences say that, and what helps.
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
    'Mend the line. null_padding fills short lines, and skip passes over a title. To leave out such lines',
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

export const strangerError = (table: string, subject: string, names: readonly string[]): Error =>
  badOptions(
    `${subject} shares no column with the rest of the table "${table}": line 1 gives it ${names.slice(0, 20).join(', ')}. Mend its header, or give skip or names. If it belongs to the table as it is: ${optionsFor(table, 'union_by_name: true')}.`,
  );

export const titleError = (table: string, path: string, columns: readonly Typed[]): Error =>
  badOptions(
    `The file ${path} has values in a column without a name: its first line gives the columns ${columns.map(({ name }) => name).join(', ')}. If a title is above the header, skip its lines: ${optionsFor(table, 'skip: 1')}. If that line is the header, say header: true.`,
  );

export const totalError = (table: string, path: string, column: string): Error =>
  badOptions(
    `The last line of ${path} is labelled as a total, so its amounts would count twice. Remove it. If it is an ordinary row: ${optionsFor(table, typesOption(column, 'VARCHAR'))}.`,
  );

export const ambiguousDates = (table: string, { name, example, file }: Cells): string =>
  `The dates in the column "${name}" of "${table}" fit several formats, such as ${example} in ${file}. Give their dateformat: ${optionsFor(table, "dateformat: '%m/%d/%Y'")}, or '%d/%m/%Y'.`;

/** For a column of numbers or times that is text because of these cells. */
export function doubtAbout(table: string, kind: FileKind, { name, fits = [], example, file }: Cells): string {
  const value = JSON.stringify(example);
  const ambiguity = `${value} in ${file} can be read in several ways. Give the dateformat, or the mark: ${optionsFor(table, "decimal_separator: ','")}.`;
  const misfit = `${value} in ${file} is not like its other numbers or times. If it stands for a missing value: ${optionsFor(table, `nullstr: ['', ${value}]`)}.`;
  const mix = `${file} has another kind of values than other files.`;
  const inJson = `it has values such as ${value} in ${file}, which are no numbers of JSON and no clear times.`;
  const why =
    example === undefined || fits.length === 1 ? mix : fits.length > 1 ? ambiguity : kind === 'json' ? inJson : misfit;
  const asText = kind === 'csv' ? `give ${typesOption(name, 'VARCHAR')}` : 'cast it to VARCHAR';
  return `The column "${name}" of "${table}" cannot be ordered, compared or computed with, since ${why} A statement can also convert it, as in TRY_CAST(${quoted(name)} AS DOUBLE). To compare it as text, ${asText}.`;
}

/** For an error of a statement. */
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
      ? `If a title is above the header, skip its lines: ${optionsFor(table, 'skip: 1')}. The options header, delim and names may help too.`
      : 'No row has that field.';
  if (!/VARCHAR|convert string|field format/.test(text)) return undefined;
  return kind === 'csv'
    ? `Words and codes make text of their column. Say how cells are written: ${optionsFor(table, "nullstr: ['', 'unknown']")}, or dateformat or types.`
    : `Give the types as ${optionsFor(table, "columns: { price: 'DOUBLE' }")}, or a dateformat.`;
}

/** For an error of DuckDB's first look at the files. */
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
