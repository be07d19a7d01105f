// Checks the user's options for `read_csv`, `read_json` and `read_parquet`, and prints the calls of these readers.
import { badOptions, isObject } from '@muster/base';
import { literal } from './tree.ts';

export type FileKind = 'csv' | 'json' | 'parquet';

export type ReaderOptions = Readonly<Record<string, unknown>>;

/** How a file is written, and its columns. */
export interface Shape {
  readonly dialect: ReaderOptions;
  readonly columns: readonly { readonly name: string; readonly type: string }[];
}

/** The options that users may give. All others name files, tables or keys, or are DuckDB's internals. */
const allowed =
  `all_varchar allow_quoted_nulls auto_detect auto_type_candidates binary_as_string buffer_size can_have_nan columns
  comment compression convert_strings_to_integers dateformat decimal_separator delim encoding escape field_appearance_threshold
  file_row_number filename files_to_sniff force_not_null format header hive_partitioning hive_types hive_types_autocast ignore_errors
  int96_as map_inference_threshold max_line_size maximum_depth maximum_object_size maximum_sample_files names new_line normalize_names
  null_padding nullstr parallel quote records sample_size skip strict_mode thousands timestampformat types union_by_name
  utf8_validation`.split(/\s+/);

const aliases = new Map([
  ['sep', 'delim'],
  ['delimiter', 'delim'],
  ['column_types', 'types'],
  ['dtypes', 'types'],
  ['column_names', 'names'],
  ['date_format', 'dateformat'],
  ['timestamp_format', 'timestampformat'],
  ['maximum_line_size', 'max_line_size'],
]);

/** Gives each option its main name, and drops those that are undefined. */
export function checkedOptions(options: ReaderOptions): ReaderOptions {
  const entries = Object.entries(options).map(([given, value]) => {
    const name = aliases.get(given) ?? given;
    if (!allowed.includes(name))
      throw badOptions(`A table of files cannot have the option "${given}"; it can have ${allowed.join(', ')}.`);
    return [name, value] as const;
  });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** A rotation adds a number or a date, as in sales.csv.1 or sales.csv-2025-03-01.gz. */
const ending = /\.(csv|tsv|txt|jsonl?|ndjson|parquet)([._-]\d[\dT._-]*)?(\.gz|\.zst)?$/i;

/** Undefined: its name does not tell. */
export function kindOf(path: string): FileKind | undefined {
  const extension = ending.exec(path)?.[1]?.toLowerCase();
  if (extension === undefined || extension === 'parquet') return extension;
  return extension.includes('json') ? 'json' : 'csv';
}

export const without = (options: ReaderOptions, names: RegExp): ReaderOptions =>
  Object.fromEntries(Object.entries(options).filter(([name]) => !names.test(name)));

/** Options that only serve to find the columns, and are dropped once those are known. */
const ofColumns = /^(names|normalize_names|all_varchar|auto_type_candidates|union_by_name|types)$/;

/** The options with which DuckDB reads a file of this shape without sniffing it again. With no columns, it finds them itself. */
export function optionsOf({ dialect, columns }: Shape, given: ReaderOptions): ReaderOptions {
  return {
    ...dialect,
    ...without(given, ofColumns),
    ...(columns.length > 0 && { auto_detect: false, columns: new Map(columns.map(({ name, type }) => [name, type])) }),
  };
}

/** DuckDB takes each path for a pattern. */
export const escaped = (path: string): string => path.replace(/[*?[]/g, '[$&]');

function constantOf(value: unknown): string {
  if (typeof value === 'number' || typeof value === 'boolean') return String(value);
  if (Array.isArray(value)) return `[${value.map(constantOf).join(', ')}]`;
  if (!isObject(value)) return literal(String(value));
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  return `{${entries.map((entry) => entry.map(constantOf).join(': ')).join(', ')}}`;
}

export const printed = (options: ReaderOptions): string[] =>
  Object.entries(checkedOptions(options)).map(([name, value]) => `${name} = ${constantOf(value)}`);

export const readerOf = (kind: FileKind, paths: readonly string[], options: ReaderOptions): string =>
  `read_${kind}(${[constantOf(paths.map(escaped)), ...printed(options)].join(', ')})`;
