// Makes the list of a table's files, with the columns and types that hold for all their rows.
import { badOptions } from '@muster/base';
import type { Session } from './engine.ts';
import { headerError, unrelatedFileError, titleError } from './file-advice.ts';
import { byColumn, isCaption, isLikeCell, merged, spelledType, withMark } from './file-cells.ts';
import { areSuccessiveYears, blankLinesIn, isUnnamed, overlap, unrelatedAmong } from './file-dialects.ts';
import { type LocalFile, textAt } from './file-ends.ts';
import { mixOf } from './file-folders.ts';
import { addedBy, checkType, markedLayouts, partitioning, shareBytes, sum } from './file-list.ts';
import { recall, remember } from './file-cache.ts';
import { escaped, type FileKind, kindOf, readerOf, type ReaderOptions } from './file-options.ts';
import { kindIn } from './file-paths.ts';
import { namesColumns, shapesOf, thoroughly } from './file-scan.ts';
import { type Analysis, type Analyser, analyse, analyseAlike } from './file-analysis.ts';
import { type Cells, type FileList, isFaultOfStatement, type Layout, type ListedFile, type Typed } from './messages.ts';
import { noRows } from './schema.ts';
import { folded } from './tree.ts';

export async function parquetList(
  analyser: Analyser,
  all: readonly LocalFile[],
  unfinished: ReadonlySet<LocalFile>,
): Promise<FileList> {
  const { session, given } = analyser;
  const others = all.filter(({ isCandidate, path }) => isCandidate && kindIn(path) !== 'parquet');
  const unread = new Set([...unfinished, ...others]);
  const read = all.filter((file) => !unread.has(file));
  const partitions = await partitionsOf(session, all, given);
  const paths = read.map(({ path }) => path);
  const reader = readerOf('parquet', paths, { union_by_name: true, ...given, ...partitioning(partitions) });
  const columns = read.length === 0 ? [] : await session.describe(`FROM ${reader}`);
  await admit(
    analyser,
    others,
    columns.map(({ name }) => name),
  );
  // A column of that name hides the numbers by which a share finds its row groups.
  const hidesRowNumber = !given['file_row_number'] && columns.some(({ name }) => /^file_row_number$/i.test(name));
  const total = sum(read.map(({ size }) => size));
  const files: ListedFile[] = [];
  for (const file of all) {
    const length = unread.has(file) ? 0 : file.size;
    const isSplit = !hidesRowNumber && length > Math.max(shareBytes, total / 64);
    files.push({ name: file.name, length, groups: isSplit ? await groupsOf(session, file.path) : undefined });
  }
  const leftOut = [...unfinished].map(({ path }) => `${path}, which is unfinished`);
  return { kind: 'parquet', files, layouts: [], columns, partitions, leftOut };
}

/** Lists CSV or JSON files. `cachePath`: where their analysis is kept. */
export async function textList(analyser: Analyser, all: readonly LocalFile[], cachePath: string): Promise<FileList> {
  const before = await recall(cachePath);
  const known = new Map<string, Analysis>();
  const studyAll = async (files: readonly LocalFile[]): Promise<void> => {
    const alike = await analyseAlike(analyser, files, before);
    for (const file of files) {
      const analysis = alike.get(file.path) ?? (await analyse(analyser, file, before.get(file.path)));
      if (analysis) known.set(file.path, analysis);
    }
  };
  const members = new Set(all.filter(({ isCandidate }) => !isCandidate));
  const admitFurther = async (): Promise<void> => {
    const names = new Set([...known.values()].flatMap(({ whole }) => whole.cells.map(({ name }) => name)));
    const others = all.filter((file) => !members.has(file));
    const admitted = await admit(analyser, others, [...names], before);
    for (const file of admitted) members.add(file);
    await studyAll(admitted);
  };
  try {
    await studyAll([...members]);
    // If no name tells, the first tables that are found give the columns for the rest.
    if (known.size === 0) await admitFurther();
    await admitFurther();
  } catch (error) {
    // Once the faulty file is mended, the others are not read again.
    await remember(cachePath, before, new Map([...before, ...known]));
    throw error;
  }
  await remember(cachePath, before, known);
  const unread = all.filter(({ path, size }) => size > 0 && !known.has(path));
  if (members.size === 0 && unread[0])
    throw badOptions(
      `The table "${analyser.table}" has only files such as ${unread[0].path}, in which no table was found. Say what they are: { path, format: 'csv' }.`,
    );
  const why = unread.map((file) => `${file.path}, which ${members.has(file) ? 'is unfinished' : 'has other columns'}`);
  const list = await listOf(analyser, all, known);
  return { ...list, leftOut: [...why, ...list.leftOut] };
}

/** The candidates that have the table's columns. @throws if one of them is in another format */
async function admit(
  analyser: Analyser,
  all: readonly LocalFile[],
  names: readonly string[],
  known: ReadonlyMap<string, unknown> = new Map(),
): Promise<LocalFile[]> {
  const admitted = [];
  for (const file of all.filter(({ size }) => size > 0)) {
    const kind = kindOf(file.path) === 'json' ? 'json' : kindIn(file.path);
    const isOfTable =
      known.has(file.path) || (await hasColumns({ ...analyser, kind }, file.path, names, analyser.kind));
    if (isOfTable && kind === analyser.kind) admitted.push(file);
    else if (isOfTable && !analyser.hasFormat)
      throw badOptions(`The table "${analyser.table}" ${mixOf(file.path, analyser.kind)}.`);
  }
  return admitted;
}

/** Without `names`, any table counts. So does one without a header, if it has as many columns. */
async function hasColumns(
  analyser: Analyser,
  path: string,
  names: readonly string[],
  usual: FileKind,
): Promise<boolean> {
  const { session, kind } = analyser;
  const given = kind === usual ? analyser.given : {};
  try {
    const [shape] = kind === 'csv' ? await shapesOf({ session, kind, given }, path) : [];
    const reader = readerOf(kind, [path], kind === 'json' ? { ignore_errors: true } : {});
    const own = (shape?.columns ?? (await session.describe(`FROM ${reader}`))).map(({ name }) => name);
    if (names.length === 0) return kind === usual && (own.length > 1 || analyser.hasFormat);
    // One object describes the other files, and may well have a key such as id.
    if (kind === 'json' && usual !== 'json' && (await session.value<boolean>(`SELECT count(*) < 2 FROM ${reader}`)))
      return false;
    const shared = own.filter((name) => overlap([name], names));
    // A list of codes beside the table has its key too.
    const hasMost = shared.length > Math.min(own.length, names.length) / 2;
    if (hasMost || (shape?.dialect['header'] === false && own.length === names.length)) return true;
  } catch (error) {
    if (!isFaultOfStatement(error)) throw error;
  }
  // DuckDB misses a header below a title, or in another encoding. To read the file then names that fault.
  const lines = textAt(path, 0, 4096)
    .replaceAll('\0', '')
    .split(/[\r\n]/);
  const isHeader = (line: string): boolean =>
    names.filter((name) => overlap(line.split(/["',;|\t]/), [name])).length > names.length / 2;
  return kind === 'csv' && lines.some(isHeader);
}

async function listOf(
  analyser: Analyser,
  all: readonly LocalFile[],
  known: ReadonlyMap<string, Analysis>,
): Promise<FileList & { readonly leftOut: readonly string[] }> {
  const { session, kind, given, table } = analyser;
  const files: ListedFile[] = [];
  const layouts = new Map<string, { at: number; layout: Layout }>();
  const read: { path: string; names: string[]; cells: Cells[] }[] = [];
  const leftOut: string[] = [];
  for (const { name, path, size } of all) {
    const analysis = known.get(path);
    if (analysis?.rest) leftOut.push(`the last line of ${path}: ${Buffer.from(analysis.rest, 'latin1').toString()}`);
    if (analysis === undefined || analysis.whole.rows === 0) {
      files.push({ name, length: 0 });
      continue;
    }
    const { shape, length, rows, lastFilled } = analysis.whole;
    // A spreadsheet saves the rows below its data that were once used.
    const used = kind === 'csv' && shape.columns.length > 1 && lastFilled > 0 ? lastFilled : rows;
    const skipped = 'skip' in given ? 0 : Number(shape.dialect['skip'] ?? 0);
    if (used < rows) leftOut.push(`${rows - used} rows without values at the end of ${path}`);
    if (skipped > 0) leftOut.push(`${skipped} lines above the header of ${path}`);
    const cells = cellsOf(analyser, path, analysis);
    const layout = layoutOf(kind, analysis, cells);
    const key = JSON.stringify(layout);
    if (!layouts.has(key)) layouts.set(key, { at: layouts.size, layout });
    const isCut = used < rows || analysis.rest !== undefined;
    files.push({ name, length, layout: layouts.get(key)?.at, rows: used, cutFrom: isCut ? size : undefined });
    read.push({ path, names: cells.map((each) => each.name), cells });
  }
  const unrelated = kind === 'csv' && !given['union_by_name'] ? unrelatedAmong(read) : undefined;
  if (unrelated) throw unrelatedFileError(table, `The file ${unrelated.path}`, unrelated.names);
  const cells = merged(
    read.flatMap((file) => file.cells),
    ({ fits, favoursComma: comma }) => [fits, comma],
  );
  const partitions = await partitionsOf(session, all, given);
  const own = read.length > 0 ? await columnsOf(analyser, cells) : await emptyColumnsOf(analyser, [...known.values()]);
  const byName = new Map([...own, ...addedBy(given, partitions)].map((column) => [folded(column.name), column]));
  const distinct = [...layouts.values()].map(({ layout }) => layout);
  const list = { kind, files, layouts: distinct, columns: [...byName.values()], partitions, cells, leftOut };
  return { ...list, layouts: markedLayouts(list, given) };
}

/** @throws if a title or a row stands where the header is expected */
function cellsOf({ kind, table, given }: Analyser, path: string, { whole }: Analysis): Cells[] {
  const { shape, cells } = whole;
  const all = withMark(shape.dialect['delim'], cells).map((each) => ({ ...each, file: path }));
  if (kind !== 'csv') return all;
  const unnamed = all.filter(({ name }, at) => isUnnamed(name, at));
  if (namesColumns(given) || 'null_padding' in given) return all;
  const skip = Number(given['skip'] ?? shape.dialect['skip'] ?? 0);
  const pastBlanks = (lines: number): number => lines + blankLinesIn(textAt(path, 0, 4096), lines);
  if (unnamed.length === all.length) {
    // Below a line of only delimiters, the header would count as a row.
    if (all.length > 1 && pastBlanks(skip) > skip) throw titleError(table, path, shape.columns, pastBlanks(skip));
    return all;
  }
  const named = all.filter((each) => !unnamed.includes(each));
  if (!named.some(isCaption)) {
    const numbered = named.filter(({ name }) => /\d/.test(name));
    const value = numbered.find((each) => isLikeCell(each.name, each));
    const numbers = numbered.map(({ name }) => name).filter((name) => /^\d/.test(name));
    if (value && !areSuccessiveYears(numbers)) throw headerError(table, path, value.name);
    // pandas and R write the numbers of the rows in a first column without a name.
    if (unnamed.some((each) => each.fits && each !== all[0]))
      throw titleError(table, path, shape.columns, pastBlanks(skip + 1));
  }
  return all.filter((each) => each.fits || each.type || !unnamed.includes(each));
}

function layoutOf(kind: FileKind, { whole }: Analysis, cells: readonly Cells[]): Layout {
  if (whole.isOpaque) return { dialect: { union_by_name: true, ...thoroughly }, columns: [], formats: {} };
  const columns = [...byColumn(whole.cells).values()].map((all) => ({
    name: (all[0] as Cells).name,
    type: all.find(({ type }) => type)?.type ?? 'VARCHAR',
  }));
  const spelled = cells.filter(({ fits, type }) => fits?.length && type === undefined);
  return {
    dialect: kind === 'json' ? { format: 'auto', records: 'true' } : whole.shape.dialect,
    columns,
    formats: {},
    variants: spelled.map(({ name, fits, favoursComma, hasBlank }) => ({ name, fits, favoursComma, hasBlank })),
  };
}

async function columnsOf({ session, kind, table, given }: Analyser, cells: readonly Cells[]): Promise<Typed[]> {
  const all = byColumn(cells);
  const types = given['types'] ?? [];
  const unknown = Array.isArray(types) ? undefined : Object.keys(types).find((name) => !all.has(folded(name)));
  if (unknown !== undefined)
    throw badOptions(`The option types names "${unknown}", but "${table}" has ${[...all.keys()].join(', ')}.`);
  const columns = [];
  for (const column of all.values()) {
    const own = new Set([spelledType(column), ...column.map(({ type }) => type)].filter((type) => type !== undefined));
    columns.push({ name: (column[0] as Cells).name, type: await commonType(session, kind, [...own]) });
  }
  for (const { type } of columns) checkType(type);
  // DuckDB has its own name for a type that the user has written.
  return 'types' in given ? session.describe(noRows(columns)) : columns;
}

/** A union would make text of a number beside a string. JSON keeps them apart. */
async function commonType(session: Session, kind: FileKind, types: readonly string[]): Promise<string> {
  if (types.length < 2) return types[0] ?? (kind === 'json' ? '"NULL"' : 'VARCHAR');
  const text = kind === 'json' ? 'JSON' : 'VARCHAR';
  if (types.some((type) => /^(VARCHAR|JSON|BOOLEAN)$/.test(type)))
    return types.every((type) => /^(VARCHAR|UUID)$/.test(type)) ? 'VARCHAR' : text;
  const union = types.map((type) => noRows([{ name: 'value', type }])).join(' UNION ALL ');
  const [common] = await session.describe(union).catch(() => []);
  return common?.type ?? text;
}

/** Files without rows show no types. */
async function emptyColumnsOf({ session, given }: Analyser, known: readonly Analysis[]): Promise<Typed[]> {
  const stated = Object.entries((given['columns'] ?? {}) as Record<string, string>);
  if (stated.length > 0) return session.describe(noRows(stated.map(([name, type]) => ({ name, type }))));
  const names = known.flatMap(({ whole }) => whole.cells.map(({ name }) => name));
  return (names.length > 0 ? names : ['column0']).map((name) => ({ name, type: '"NULL"' }));
}

async function groupsOf(session: Session, path: string): Promise<number[]> {
  const groups = await session.rows<{ rows: number }>(
    'SELECT any_value(row_group_num_rows)::DOUBLE AS rows FROM parquet_metadata($1) GROUP BY row_group_id ORDER BY row_group_id',
    [escaped(path)],
  );
  return groups.map(({ rows }) => rows);
}

/** All paths decide which partitions there are, and their types. With given columns, DuckDB looks at nothing else. */
async function partitionsOf(session: Session, files: readonly LocalFile[], given: ReaderOptions): Promise<Typed[]> {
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
