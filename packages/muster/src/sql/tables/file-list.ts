// The range of a list of files that each share takes, and the query that reads it.
import { badOptions } from '@muster/base';
import { optionsOf } from './file-layouts.ts';
import { printed, readerOf, type ReaderOptions } from './file-options.ts';
import type { FileList, Layout, ListedFile, Typed } from './messages.ts';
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

/** `copy`: it is read in place of `path`. */
export type PlacedPiece = Piece & { readonly path: string; readonly copy: string | undefined };

/** The query that reads these pieces in order, with the columns of the list. */
export function queryOf(
  list: FileList,
  pieces: readonly PlacedPiece[],
  given: ReaderOptions,
  proven: readonly string[],
): string {
  const { kind, columns } = list;
  if (columns.length === 0) return 'SELECT NULL WHERE false';
  for (const { type } of columns) checkType(type);
  const isWhole = pieces.filter(({ rows }) => !rows).length === list.files.filter(({ length }) => length > 0).length;
  const options = { ...given, ...partitioning(list.partitions) };
  const filename = given['filename'] === true ? 'filename' : given['filename'];
  const added = [filename, given['file_row_number'] && 'file_row_number', ...list.partitions.map(({ name }) => name)];
  const byLayout = list.layouts.map((layout) => optionsOf(typedFor(list, layout, added), options, proven));
  const texts = byLayout.map((each) => printed(each).join());
  const isRenamed = ({ copy }: PlacedPiece): boolean => copy !== undefined && typeof filename === 'string';
  // Neighbours share a reader if they can.
  const runs: [PlacedPiece, ...PlacedPiece[]][] = [];
  let previous: unknown;
  for (const piece of pieces) {
    const key = piece.rows || isRenamed(piece) ? piece : (texts[piece.file.layout ?? -1] ?? '');
    if (key === previous) runs.at(-1)?.push(piece);
    else runs.push([piece]);
    previous = key;
  }
  const readers = runs.map((run) => {
    const [first] = run;
    const paths = run.map(({ copy, path }) => copy ?? path);
    const from = `FROM ${readerOf(kind, paths, byLayout[first.file.layout ?? -1] ?? { union_by_name: true, ...options })}`;
    if (first.rows) return `${from} WHERE file_row_number >= ${first.rows[0]} AND file_row_number < ${first.rows[1]}`;
    return isRenamed(first)
      ? `SELECT * REPLACE (${literal(first.path)} AS ${quoted(filename as string)}) ${from}`
      : from;
  });
  if (readers.length === 0) return noRows(columns);
  if (kind === 'parquet' && isWhole && readers.length === 1) return readers.join();
  const select = projection(columns, ({ name }) => quoted(name));
  const missing = noRows(columns.map(({ name }) => ({ name, type: '"NULL"' })));
  const all = readers.map((reader) => `${select} FROM (${reader} UNION ALL BY NAME ${missing})`).join(' UNION ALL ');
  // Without a limit, DuckDB feeds an aggregate from the parts of a union in any order. Shares of a table send their rows in order anyway.
  return isWhole && readers.length > 1 ? `${all} LIMIT ${2n ** 61n}` : all;
}

/** Cells are read with the type of the whole table. A number that became text afterwards would have lost its zeros. `added`: by the reader. */
function typedFor({ kind, columns }: FileList, layout: Layout, added: readonly unknown[]): Layout {
  const wanted = new Map(columns.map(({ name, type }) => [folded(name), type]));
  const typed = layout.columns.map(({ name, type: own }) => {
    const type = wanted.get(folded(name)) ?? 'VARCHAR';
    // A format applies to its own type only.
    const needsFormat = `${own.toLowerCase()}format` in layout.formats && type.startsWith('TIMESTAMP');
    return { name, type: needsFormat ? own : type };
  });
  if (kind === 'csv' || typed.length === 0) return { ...layout, columns: typed };
  // A field of other files may appear in this one after its sample.
  const own = new Map(typed.map((column) => [folded(column.name), column]));
  const all = columns.flatMap((column) => own.get(folded(column.name)) ?? (added.includes(column.name) ? [] : column));
  return { ...layout, columns: all };
}

/** Any caller can send a list, and its types become part of a query. */
function checkType(type: string): void {
  let rest = type.replace(/"[^"]*"|(?<!\w)'[^']*'/g, '');
  for (const innermost = /\([\w ,[\]]*\)/g; innermost.test(rest);) rest = rest.replace(innermost, '');
  if (!/^[\w [\]]*$/.test(rest)) throw badOptions(`${type} is no type.`);
}
