// Divides a list of files among the jobs of a statement, and builds the query that reads each share.
import { badOptions } from '@muster/base';
import { ambiguousDates } from './file-advice.ts';
import { byColumn, isText, spellingOf } from './file-cells.ts';
import { optionsOf, printed, readerOf, type ReaderOptions, without } from './file-options.ts';
import type { Cells, FileList, Layout, ListedFile, Typed } from './messages.ts';
import { noRows, projection } from './schema.ts';
import { folded, literal, quoted } from './tree.ts';

export interface Piece {
  readonly file: ListedFile;
  /** The first row, and the one after the last. Undefined: all. */
  readonly rows?: readonly [number, number] | undefined;
}

/** Less than this is read faster than a job is sent. */
export const shareBytes = 2 ** 22;

export const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

/** Work for more than two shares is spread evenly over all nodes. */
export function shareCount({ files }: FileList, nodeCount = 1): number {
  const pieces = sum(files.map(({ length, groups }) => groups?.length ?? Math.sign(length)));
  const byBytes = Math.ceil(sum(files.map(({ length }) => length)) / shareBytes);
  return Math.min(pieces, byBytes > 2 ? Math.ceil(byBytes / nodeCount) * nodeCount : byBytes);
}

/** Shares are consecutive, so their rows together have the order of the files. A file or row group belongs to the share that has its middle. */
export function rangeOf(files: readonly ListedFile[], index: number, count: number): Piece[] {
  const total = sum(files.map(({ length }) => length));
  const pieces: Piece[] = [];
  let offset = 0;
  for (const file of files) {
    const { length } = file;
    const groups = file.groups?.map(Number) ?? [1];
    const all = sum(groups);
    let first: number | undefined;
    let end = 0;
    let row = 0;
    for (const rows of groups) {
      const middle = offset + (length * (row + rows / 2)) / all;
      if (Math.min(count - 1, Math.floor((middle / total) * count)) === index) {
        first ??= row;
        end = row + rows;
      }
      row += rows;
    }
    if (first !== undefined) pieces.push({ file, rows: end - first === all ? undefined : [first, end] });
    offset += length;
  }
  return pieces;
}

export const partitioning = (partitions: readonly Typed[]): ReaderOptions => ({
  hive_partitioning: partitions.length > 0,
  hive_types: partitions.length > 0 ? new Map(partitions.map(({ name, type }) => [name, type])) : undefined,
});

/** The columns that the reader adds to those of a file. */
export function addedBy(given: ReaderOptions, partitions: readonly Typed[]): Typed[] {
  const filename = given['filename'] === true ? 'filename' : given['filename'];
  return [
    ...(typeof filename === 'string' ? [{ name: filename, type: 'VARCHAR' }] : []),
    ...(given['file_row_number'] ? [{ name: 'file_row_number', type: 'BIGINT' }] : []),
    ...partitions,
  ];
}

/** `copy`: it is read in place of `path`. `isBounded`: only its listed rows are read, since more may follow. */
export type PlacedPiece = Piece & {
  readonly path: string;
  readonly copy: string | undefined;
  readonly isBounded: boolean;
};

/** The query that reads these pieces in order, with the columns of the list. */
export function queryOf(
  table: string,
  list: FileList,
  pieces: readonly PlacedPiece[],
  given: ReaderOptions,
  isRead: (column: string) => boolean,
): string {
  const { kind, columns } = list;
  if (columns.length === 0) return 'SELECT NULL WHERE false';
  for (const { type } of columns) checkType(type);
  const isWhole = pieces.filter(({ rows }) => !rows).length === list.files.filter(({ length }) => length > 0).length;
  const options = { ...given, ...partitioning(list.partitions) };
  const filename = given['filename'] === true ? 'filename' : given['filename'];
  const byLayout = list.layouts.map((layout) => readingFor(table, list, layout, options, isRead));
  const texts = byLayout.map((each) => [...printed(each.options), ...each.conversions].join());
  const isRenamed = ({ copy }: PlacedPiece): boolean => copy !== undefined && typeof filename === 'string';
  // Neighbours share a reader if they can.
  const runs: [PlacedPiece, ...PlacedPiece[]][] = [];
  let previous: unknown;
  for (const piece of pieces) {
    const key = piece.rows || piece.isBounded || isRenamed(piece) ? piece : (texts[piece.file.layout ?? -1] ?? '');
    if (key === previous) runs.at(-1)?.push(piece);
    else runs.push([piece]);
    previous = key;
  }
  const readers = runs.map((run) => {
    const [first] = run;
    const paths = run.map(({ copy, path }) => copy ?? path);
    const own = byLayout[first.file.layout ?? -1] ?? { options: { union_by_name: true, ...options }, conversions: [] };
    // The listed rows are known to fit, so only a later one can have an error.
    const lenient = first.isBounded && { ignore_errors: true, ...(kind === 'csv' && { parallel: false }) };
    let from = `FROM ${readerOf(kind, paths, { ...own.options, ...lenient })}`;
    if (first.isBounded) from = `FROM (${from} LIMIT ${Number(first.file.rows)})`;
    if (first.rows) return `${from} WHERE file_row_number >= ${first.rows[0]} AND file_row_number < ${first.rows[1]}`;
    const replaced = [...own.conversions];
    if (isRenamed(first)) replaced.push(`${literal(first.path)} AS ${quoted(filename as string)}`);
    return replaced.length > 0 ? `SELECT * REPLACE (${replaced.join(', ')}) ${from}` : from;
  });
  if (readers.length === 0) return noRows(columns);
  if (kind === 'parquet' && isWhole && readers.length === 1) return readers.join();
  const select = projection(columns, ({ name }) => quoted(name));
  const missing = noRows(columns.map(({ name }) => ({ name, type: '"NULL"' })));
  const all = readers.map((reader) => `${select} FROM (${reader} UNION ALL BY NAME ${missing})`).join(' UNION ALL ');
  // Without a limit, DuckDB feeds an aggregate from the parts of a union in any order. Shares of a table send their rows in order anyway.
  return isWhole && readers.length > 1 ? `${all} LIMIT ${2n ** 61n}` : all;
}

interface LayoutReading {
  readonly options: ReaderOptions;
  /** For the columns that DuckDB's reader must give as text. */
  readonly conversions: readonly string[];
}

/** Cells are read with the type of the whole table. A number that became text afterwards would have lost its zeros. */
function readingFor(
  table: string,
  list: FileList,
  layout: Layout,
  given: ReaderOptions,
  isRead: (column: string) => boolean = () => true,
): LayoutReading {
  const options = { ...formatsOf(layout, list.layouts), ...given };
  const added = new Set(addedBy(given, list.partitions).map(({ name }) => folded(name)));
  const wanted = new Map(list.columns.map(({ name, type }) => [folded(name), type]));
  const variants = new Map(layout.variants?.map((variant) => [folded(variant.name), variant]));
  const cells = byColumn(list.cells ?? []);
  const hasFormats = 'dateformat' in options || 'timestampformat' in options;
  const conversions: string[] = [];
  const typed = layout.columns.map(({ name, type: own }) => {
    const type = wanted.get(folded(name)) ?? 'VARCHAR';
    const variant = variants.get(folded(name));
    // A format applies to its own type only.
    if (`${own.toLowerCase()}format` in options && type.startsWith('TIMESTAMP')) return { name, type: own };
    if (variant === undefined || isText(type) || added.has(folded(name))) return { name, type };
    const column = cells.get(folded(name)) ?? [];
    const spelling = spellingOf(variant, column);
    const isPlain = spelling && !spelling.read && !(hasFormats && spelling.family === 'date');
    if (isPlain && !variant.hasBlank) return { name, type };
    const cell = variant.hasBlank ? `nullif(trim(${quoted(name)}), '')` : quoted(name);
    const culprit = column.find(({ fits }) => String(fits) === String(variant.fits)) as Cells;
    // DuckDB would move the cast of a bare column into its reader, where the given format applies.
    const value = spelling
      ? (spelling.read?.(cell) ?? `trim(${cell})`)
      : `CASE WHEN ${quoted(name)} IS NOT NULL THEN error(${literal(ambiguousDates(table, culprit))}) END`;
    // To count the rows of a union, DuckDB computes its first column.
    conversions.push(`CAST(${spelling || isRead(name) ? value : 'NULL'} AS ${type}) AS ${quoted(name)}`);
    return { name, type: 'VARCHAR' };
  });
  // The list of version 0.6 has only the fields of a sample, and a field of other files may appear in this one later.
  const own = new Set([...added, ...typed.map(({ name }) => folded(name))]);
  const isSampled = list.kind === 'json' && typed.length > 0 && layout.variants === undefined;
  const columns = isSampled ? [...typed, ...list.columns.filter(({ name }) => !own.has(folded(name)))] : typed;
  const dialect = without(layout.dialect, new RegExp(`^${newNodeMark}$`));
  return { options: optionsOf({ dialect, columns }, options), conversions };
}

/** For a list of version 0.6: the formats of dates that this file or another one proves, or else DuckDB's choice. */
function formatsOf({ formats }: Layout, all: readonly Layout[]): ReaderOptions {
  const dayOf = (format: string): string => format.slice(0, '%d-%m-%y'.length);
  const provenBy = (own: Layout['formats']): string[] =>
    Object.values(own).flatMap((fitting) => (fitting.length === 1 ? fitting.map(dayOf) : []));
  const chosen = Object.entries(formats).map(([option, fitting]) => {
    const among = (days: readonly string[]): string | undefined => fitting.find((each) => days.includes(dayOf(each)));
    return [option, among(provenBy(formats)) ?? among(all.flatMap((each) => provenBy(each.formats))) ?? fitting[0]];
  });
  return Object.fromEntries(chosen) as ReaderOptions;
}

/** A node of version 0.6 refuses this option by name. It would ignore conversions and counts of rows, and so give other values. */
const newNodeMark = 'needs_a_node_newer_than_0_6';

/** The layouts of the list, with a mark on those that such a node would misread. */
export function markedLayouts(list: FileList, given: ReaderOptions): Layout[] {
  const cut = new Set(list.files.flatMap(({ layout, length, cutFrom }) => (cutFrom === length ? layout : [])));
  return list.layouts.map((layout, at) =>
    cut.has(at) || readingFor('', list, layout, given).conversions.length > 0
      ? { ...layout, dialect: { ...layout.dialect, [newNodeMark]: true } }
      : layout,
  );
}

/** Rejects text that is not a type. Any caller can send a list, and its types become part of a query. */
export function checkType(type: string): void {
  let rest = type.replace(/"[^"]*"|(?<!\w)'[^']*'/g, '');
  for (const innermost = /\([\w ,[\]]*\)/g; innermost.test(rest);) rest = rest.replace(innermost, '');
  if (!/^[\w [\]]*$/.test(rest)) throw badOptions(`${type} is no type.`);
}
