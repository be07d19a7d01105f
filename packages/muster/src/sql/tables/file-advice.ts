// An error about a type or a column often comes from how a file was read. These sentences say that, and what helps.
import { badOptions, ClusterError, messageOf } from '@muster/base';
import { provenBy } from './file-layouts.ts';
import { printed, type ReaderOptions } from './file-options.ts';
import { type Description, type FileList, isFaultOfStatement, type Reading } from './messages.ts';

const optionsFor = (table: string, example = '…'): string => `files: { ${table}: { path, options: { ${example} } } }`;

export function readingOf({ kind, layouts }: FileList, given: ReaderOptions): Reading {
  const { delim, header, skip } = layouts[0]?.dialect ?? {};
  return { kind, options: printed({ delim, header, skip, ...given }).join(', '), proven: provenBy(layouts) };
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
      : `A field that only later rows have needs ${optionsFor(table, 'sample_size: -1')}.`;
  if (!/VARCHAR|convert string|field format/.test(text)) return undefined;
  return kind === 'csv'
    ? `One cell that is no number or date makes text of its column. Say how cells are written: ${optionsFor(table, "decimal_separator: ',', nullstr: ['', 'N/A']")}, or thousands, dateformat or types.`
    : `Give the types as ${optionsFor(table, "columns: { price: 'DOUBLE' }")}, or a dateformat.`;
}

/** For an error of DuckDB's first look at the files. */
export function withReaderAdvice(error: unknown, table: string): unknown {
  if (!(error instanceof Error && isFaultOfStatement(error))) return error;
  const advice = /magic bytes|too small/i.test(error.message)
    ? 'A file counts as Parquet unless its name ends in .csv, .tsv, .json, .jsonl or .ndjson.'
    : `Give DuckDB's options as ${optionsFor(table)}.`;
  error.message = `${withOriginals(error.message)}\n${advice}`;
  return error;
}

/** The path of a temporary copy ends with that of its file. */
const withOriginals = (text: string): string => text.replace(/[^\s"']*copy-[\da-f-]{36}/g, '');
