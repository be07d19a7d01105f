// Asks DuckDB for the columns, layouts and row groups of a table's files.
import { writeFileSync } from 'node:fs';
import { LruCache } from '@muster/base';
import type { Session } from './engine.ts';
import { hasLines, isBeingWritten, textAt } from './file-ends.ts';
import { isRenamed, keyOf, sniff, type Sniffed, withRows } from './file-layouts.ts';
import { partitioning, shareBytes, sum } from './file-list.ts';
import { escaped, kindOf, printed, readerOf, type ReaderOptions } from './file-options.ts';
import type { LocalFile } from './file-paths.ts';
import type { FileList, Layout, ListedFile, Typed } from './messages.ts';
import { folded } from './tree.ts';

/** `source`: the file, or a copy of its first `length` bytes. */
export type Measured = LocalFile & { readonly length: number; readonly source: string };

/** `found` is null for a file without rows. `mark`: see `markOf`. */
type Look = Measured & { readonly found: Sniffed | null; readonly mark?: string | undefined };

/** By path and options. So a file that grows or arrives costs no look at the others. */
const sniffed = new LruCache<string, Look>(2 ** 25);

/** Beyond so many bytes, further rows hardly ever reach DuckDB's sample. */
const sampleBytes = 2 ** 24;

export async function listOf(session: Session, all: readonly Measured[], given: ReaderOptions): Promise<FileList> {
  const kind = kindOf(all[0]?.path ?? '');
  const files: ListedFile[] = [];
  const layouts = new Map<string, { at: number; layout: Layout }>();
  /** Enough files to give the table its columns and types. */
  const examples = new Map<string, string>();
  const total = sum(all.map(({ length }) => length));
  for (const file of all) {
    const { name, length, source } = file;
    const found = kind !== 'parquet' && length > 0 && (await sniffOnce(session, file, given));
    if (found) {
      const key = JSON.stringify(found.layout);
      if (!layouts.has(key)) layouts.set(key, { at: layouts.size, layout: found.layout });
      if (!examples.has(found.signature)) examples.set(found.signature, source);
      files.push({ name, length, layout: layouts.get(key)?.at });
    } else if (kind === 'parquet' && !isLeftOut(file)) {
      examples.set(name, source);
      const isLarge = length > Math.max(shareBytes, total / 64);
      files.push({ name, length, groups: isLarge ? await groupsOf(session, source) : undefined });
    } else files.push({ name, length: 0 });
  }
  const hasRows = examples.size > 0;
  const sources = hasRows
    ? [...examples.values()]
    : all.flatMap((file) => (isLeftOut(file) && !hasLines(file.path) ? [] : file.source));
  const partitions = await partitionsOf(session, all, given);
  const reader = readerOf(kind, sources, { union_by_name: true, ...given, ...partitioning(partitions) });
  const described = sources.length === 0 ? [] : await session.describe(`FROM ${reader}`);
  const distinct = [...layouts.values()].map(({ layout }) => layout);
  const columns = kind === 'json' ? withoutTwins(described, distinct) : described;
  // A column of that name hides the numbers by which a share finds its row groups.
  const hidesRowNumber = !given['file_row_number'] && columns.some(({ name }) => /^file_row_number$/i.test(name));
  return {
    kind,
    files: hidesRowNumber ? files.map((file) => ({ ...file, groups: undefined })) : files,
    layouts: distinct,
    columns: hasRows || given['columns'] ? columns : columns.map(({ name }) => ({ name, type: '"NULL"' })),
    partitions,
  };
}

/** DuckDB makes userID_1 of one file's userID if another has userId. They are read as one column, as in other kinds of files. */
function withoutTwins(columns: readonly Typed[], layouts: readonly Layout[]): readonly Typed[] {
  // Such a file may have both.
  if (layouts.some((layout) => layout.columns.length === 0)) return columns;
  const keys = new Set(layouts.flatMap((layout) => layout.columns.map(({ name }) => name)));
  const twins = columns.filter(({ name }) => !keys.has(name) && isRenamed(name, columns));
  return columns.flatMap((column) => {
    const differs = twins.some(({ name, type }) => keyOf(name) === folded(column.name) && type !== column.type);
    return twins.includes(column) ? [] : { name: column.name, type: differs ? 'JSON' : column.type };
  });
}

/** An empty Parquet file that nobody writes is damaged, and DuckDB says so. */
const isLeftOut = (file: Measured): boolean => file.length === 0 && (file.size > 0 || isBeingWritten(file));

async function sniffOnce(session: Session, file: Measured, given: ReaderOptions): Promise<Sniffed | null> {
  const { path, source, length } = file;
  const key = JSON.stringify([path, printed(given)]);
  const last = sniffed.get(key);
  if (last?.length === length && last.ctimeMs === file.ctimeMs) return last.found;
  const isLarge = length > sampleBytes && kindOf(path) === 'csv' && hasLines(path) && !('sample_size' in given);
  const growth = length - (last?.length ?? 0);
  let found;
  // To tell days from months may take all rows, so a large file is not searched again whenever it grows.
  if (
    last?.found &&
    source !== path &&
    growth > 0 &&
    growth < sampleBytes &&
    last.mark === markOf(source, last.length)
  ) {
    writeFileSync(`${source}.added`, textAt(source, last.length, length), 'latin1');
    found = await withRows(session, last.found, `${source}.added`, given);
  } else found = (await sniff(session, kindOf(path), source, given)) ?? null;
  const look = { ...file, found, mark: isLarge ? markOf(source, length) : undefined };
  sniffed.set(key, look, JSON.stringify(look).length);
  return found;
}

/** Tells a file that has grown from one that was written anew. */
const markOf = (path: string, length: number): string => textAt(path, 0, 4096) + textAt(path, length - 4096, length);

async function groupsOf(session: Session, path: string): Promise<number[]> {
  const groups = await session.rows<{ rows: number }>(
    'SELECT any_value(row_group_num_rows)::DOUBLE AS rows FROM parquet_metadata($1) GROUP BY row_group_id ORDER BY row_group_id',
    [escaped(path)],
  );
  return groups.map(({ rows }) => rows);
}

/** All paths decide which partitions there are, and their types. With given columns, DuckDB looks at nothing else. */
async function partitionsOf(session: Session, files: readonly Measured[], given: ReaderOptions): Promise<Typed[]> {
  const paths = files.map(({ path }) => path);
  if (!paths.some((path) => path.includes('='))) return [];
  const { hive_partitioning, hive_types, hive_types_autocast } = given;
  const options = {
    auto_detect: false,
    columns: { muster: 'VARCHAR' },
    hive_partitioning,
    hive_types,
    hive_types_autocast,
  };
  return (await session.describe(`FROM ${readerOf('csv', paths, options)}`)).slice(1);
}
