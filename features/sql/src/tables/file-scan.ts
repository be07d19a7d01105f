// Lets DuckDB read every row of one file of CSV or JSON, or of a piece of it, to find out what the cells of each column are.
import type { Session } from './engine.ts';
import { patternsOf, recounted, spellingsFor, withValues } from './file-cells.ts';
import {
  attemptsFor,
  beginsWithLabels,
  choose,
  hasDecimalCommas,
  isPlain,
  isSpaced,
  withoutOddQuote,
} from './file-dialects.ts';
import { textAt } from './file-ends.ts';
import {
  escaped,
  type FileKind,
  optionsOf,
  printed,
  readerOf,
  type ReaderOptions,
  type Shape,
  without,
} from './file-options.ts';
import type { Spelling } from './file-spellings.ts';
import { type Cells, isFaultOfStatement, type Typed } from './messages.ts';
import { folded, literal } from './tree.ts';

/** The session and the options with which all files of a table are read. */
export interface Scanner {
  readonly session: Session;
  readonly kind: FileKind;
  readonly given: ReaderOptions;
}

export interface Scanned {
  readonly rows: number;
  /** The number of the last row that has a value. */
  readonly lastFilled: number;
  readonly cells: readonly Cells[];
  /** Of JSON whose columns DuckDB must find itself whenever it reads the file. */
  readonly isOpaque?: boolean;
}

/** Options that a scan does not pass to DuckDB: they concern all files together, or are applied here. */
const ofTable = /^(hive_.*|file.*|union_by_name|auto_detect|types)$/;

/** This many rows are examined in JavaScript. DuckDB then searches all rows for values that are unlike them. */
export const sampleRows = 512;

/** The shapes that a file may have, to be tried in order. */
export async function shapesOf({ session, kind, given }: Scanner, path: string): Promise<Shape[]> {
  if (kind === 'json') return [{ dialect: { format: 'auto' }, columns: [] }];
  const options = without(given, ofTable);
  const reader = readerOf(kind, [path], { ...options, auto_detect: given['auto_detect'], hive_partitioning: false });
  const stated = given['columns'] ? await session.describe(`FROM ${reader}`) : undefined;
  if (stated && given['auto_detect'] === false) return [{ dialect: { delim: ',', quote: '"' }, columns: stated }];
  // A guessed mark for comments would drop rows that begin with it.
  const asked = { comment: '', ...options, columns: undefined };
  const { dialect, columns } = await withSpaces(session, path, asked, await bestShape(session, path, asked));
  const readerFor = (own: ReaderOptions): string => {
    const texts = (stated ?? columns).map(({ name }) => ({ name, type: 'VARCHAR' }));
    return readerOf(
      kind,
      [path],
      optionsOf({ dialect: own, columns: texts }, { ...options, hive_partitioning: false }),
    );
  };
  if (dialect['header'] === false && !namesColumns(given)) {
    const first = await unlessFaulty(session.run(`FROM ${readerFor(dialect)} LIMIT 20`));
    if (beginsWithLabels((await first?.getRows()) ?? []))
      return shapesOf({ session, kind, given: { ...given, header: true } }, path);
  }
  const unquoted = 'quote' in given ? undefined : withoutOddQuote(dialect);
  const rowsWith = async (own: ReaderOptions): Promise<number> =>
    (await unlessFaulty(session.value<number>(`SELECT count(*)::DOUBLE FROM ${readerFor(own)}`))) ?? 0;
  // If every line fits without them, two stray quotes have swallowed the lines between them.
  if (unquoted && (await rowsWith(unquoted)) > (await rowsWith(dialect)))
    return [{ dialect: unquoted, columns: stated ?? columns }];
  return attemptsFor({ dialect, columns: stated ?? columns });
}

/** Whether the user has said where the names of the columns come from. */
export const namesColumns = (given: ReaderOptions): boolean =>
  ['header', 'names', 'columns'].some((option) => option in given);

const unlessFaulty = <Result>(work: Promise<Result>): Promise<Result | undefined> =>
  work.catch((error: Error) => (isFaultOfStatement(error) ? undefined : Promise.reject(error)));

async function bestShape(session: Session, path: string, asked: ReaderOptions): Promise<Shape> {
  if (!('delim' in asked) && hasDecimalCommas(textAt(path, 0, 4096))) {
    const european = await unlessFaulty(sniff(session, path, { ...asked, delim: ';' }));
    if (european && isPlain(european, asked)) return european;
  }
  const strict = await unlessFaulty(sniff(session, path, asked));
  if (strict && isPlain(strict, asked)) return strict;
  return choose(strict, await sniff(session, path, { ...asked, ignore_errors: true }));
}

/** DuckDB trims names and numbers, but would keep the space before a text. A later line without the spaces then fails by its number. */
async function withSpaces(session: Session, path: string, asked: ReaderOptions, shape: Shape): Promise<Shape> {
  const { delim, skip } = shape.dialect as { delim: string; skip: number };
  if ('delim' in asked || !isSpaced(textAt(path, 0, 2 ** 16), delim, skip)) return shape;
  const spaced = await unlessFaulty(sniff(session, path, { ...asked, delim: `${delim} `, skip, ignore_errors: true }));
  return spaced && spaced.columns.length > 1 ? spaced : shape;
}

async function sniff(session: Session, path: string, options: ReaderOptions): Promise<Shape> {
  const json = await session.value(`SELECT to_json({
    dialect: { delim: Delimiter, quote: Quote, escape: Escape, new_line: NewLineDelimiter, skip: SkipRows, header: HasHeader },
    columns: Columns
  }) FROM sniff_csv(${[literal(escaped(path)), ...printed(options)].join(', ')})`);
  return JSON.parse(json, (key, value: unknown) =>
    value === '(empty)' && key !== 'name' ? '' : (value ?? undefined),
  ) as Shape;
}

/** `isFirst`: it is the beginning of its file, so it has the header. */
export function scan(scanner: Scanner, path: string, shape: Shape, isFirst: boolean): Promise<Scanned> {
  if (scanner.kind === 'json') return scanJson(scanner, path, { ...shape.dialect, ...passedOn(scanner.given) });
  const { start, options } = csvScanOf(scanner, shape);
  const all = { ...options, ...(!isFirst && { header: false, skip: 0 }) };
  return scanRows(scanner, readerOf('csv', [path], all), start, isUntyped);
}

/** Gives what `scan` gives for each of these CSV files, with one statement. Each must have fewer than `sampleRows` rows. */
export async function scanTogether(scanner: Scanner, paths: readonly string[], shape: Shape): Promise<Scanned[]> {
  const { start, options } = csvScanOf(scanner, shape);
  const { from, sample } = sampling(readerOf('csv', paths, options), start, isUntyped);
  // One text of JSON for each column of a file arrives far sooner than its cells would.
  const lists = sample.map((cell) => `to_json(list(${cell} ORDER BY n))::VARCHAR`);
  const result = await scanner.session.run(
    `SELECT file::INTEGER, ${lists.join(', ')} FROM (SELECT *, file_index AS file, row_number() OVER () AS n FROM ${from}) GROUP BY file`,
  );
  const byFile = new Map((await result.getRows()).map(([file, ...columns]) => [file, columns as string[]]));
  const allowed = spellingsFor('csv', scanner.given);
  return paths.map((_, file) => {
    const columns = byFile.get(file)?.map((json) => JSON.parse(json) as unknown[]) ?? [];
    return scannedFrom(columns, start, 'csv', allowed);
  });
}

const passedOn = (given: ReaderOptions): ReaderOptions => ({ ...without(given, ofTable), hive_partitioning: false });

const isUntyped = ({ type }: Cells): boolean => type === undefined;

/** The cells of each column before any was seen, and the options that read the untyped ones as text. */
function csvScanOf({ given }: Scanner, shape: Shape): { start: Cells[]; options: ReaderOptions } {
  const start = shape.columns.map((column, at) => newCells(column.name, statedType(column, at, given)));
  const columns = start.map(({ name, type = 'VARCHAR' }) => ({ name, type }));
  return { start, options: optionsOf({ ...shape, columns }, passedOn(given)) };
}

const newCells = (name: string, type?: string): Cells => ({ name, type, quantities: 0, texts: 0 });

/** The type that the user's options give to a column of CSV. */
function statedType({ name, type }: Typed, at: number, given: ReaderOptions): string | undefined {
  const types = (given['types'] ?? {}) as Record<string, string> | string[];
  const own = Array.isArray(types)
    ? types[at]
    : Object.entries(types).find(([key]) => folded(key) === folded(name))?.[1];
  const isStated = ['columns', 'all_varchar', 'auto_type_candidates'].some((option) => given[option]);
  return own ?? (isStated || hasFormat(type, given) ? type : undefined);
}

const hasFormat = (type: string, given: ReaderOptions): boolean =>
  /^(DATE|TIME)/.test(type) && (type === 'DATE' ? 'dateformat' : 'timestampformat') in given && type !== 'TIME';

const keyOf = (name: string): string => folded(name).replace(/_\d+$/, '');

/** Of the keys id and Id in JSON, the second becomes the column Id_1. */
const isRenamed = (name: string, columns: readonly Typed[]): boolean =>
  /_\d+$/.test(name) && columns.some((other) => keyOf(name) === folded(other.name) && !name.startsWith(other.name));

/** Options with which DuckDB looks at all rows, and guesses no order of day and month. */
export const thoroughly: ReaderOptions = { sample_size: -1, dateformat: 'iso' };

async function scanJson(scanner: Scanner, path: string, options: ReaderOptions): Promise<Scanned> {
  const { session, given } = scanner;
  const readerWith = (more: ReaderOptions): string => readerOf('json', [path], { ...thoroughly, ...more, ...options });
  // Values that are no objects make one column of that name. So do objects with many or rare keys, as a map.
  const isOneValue = (all: readonly Typed[]): boolean =>
    !given['columns'] && all.length === 1 && all[0]?.name === 'json';
  let columns = await session.describe(`FROM ${readerWith({})}`);
  if (isOneValue(columns) && columns[0]?.type.startsWith('MAP('))
    columns = await session.describe(
      `FROM ${readerWith({ map_inference_threshold: -1, field_appearance_threshold: 0 })}`,
    );
  if (isOneValue(columns) || columns.some(({ name }) => isRenamed(name, columns))) {
    const start = columns.map(({ name, type }) => newCells(name, type));
    return { ...(await scanRows(scanner, readerWith({}), start, () => false)), isOpaque: true };
  }
  const isString = (type: string): boolean =>
    /^(VARCHAR|DATE|TIME[\w ]*|"NULL")$/.test(type) && !hasFormat(type, given);
  const isObserved = ({ type }: Cells): boolean => !given['columns'] && /^(U?BIGINT|DOUBLE|JSON|)$/.test(type ?? '');
  const scanAs = (all: readonly Typed[]): Promise<Scanned> => {
    const start = all.map(({ name, type }) => newCells(name, isString(type) && !given['columns'] ? undefined : type));
    const read = start.map((cells) => ({ ...cells, type: isObserved(cells) ? 'VARCHAR' : (cells.type as string) }));
    const reader = readerOf('json', [path], optionsOf({ dialect: { records: 'true' }, columns: read }, options));
    return scanRows(scanner, reader, start, isObserved);
  };
  // Inside of objects and lists, DuckDB also finds times that it cannot read without a guess. They stay text.
  const withoutTimes = columns.map(({ name, type }) => ({
    name,
    type: type.replace(/\bTIMESTAMP(?=[,)[])/g, 'VARCHAR'),
  }));
  return scanAs(columns).catch((error: unknown) =>
    isFaultOfStatement(error) && !given['columns'] ? scanAs(withoutTimes) : Promise.reject(error as Error),
  );
}

/**
 * The parts of a query for a sample. `sample`: whether a row has a value, and then its cells.
 * `isObserved`: the reader gives that column as text.
 */
function sampling(reader: string, start: readonly Cells[], isObserved: (cells: Cells) => boolean) {
  const names = start.map((_, at) => `c${at}`);
  // It names every column, so that DuckDB checks them all.
  const isFilled = names.map((name) => `${name} IS NOT NULL`).join(' OR ');
  const listed = start.map((cells, at) => (isObserved(cells) ? `c${at}` : 'NULL'));
  return { from: `${reader} AS t(${names.join(', ')})`, isFilled, sample: [isFilled, ...listed] };
}

/** What the columns of a sample show. */
function scannedFrom(
  [filled = [], ...sample]: readonly (readonly unknown[])[],
  start: readonly Cells[],
  kind: FileKind,
  allowed: readonly Spelling[],
): Scanned {
  const cells = start.map((each, at) => observed(each, sample[at] ?? [], kind, allowed));
  return { rows: filled.length, lastFilled: filled.lastIndexOf(true) + 1, cells };
}

async function scanRows(
  { session, kind, given }: Scanner,
  reader: string,
  start: readonly Cells[],
  isObserved: (cells: Cells) => boolean,
): Promise<Scanned> {
  const { from, isFilled, sample } = sampling(reader, start, isObserved);
  const allowed = spellingsFor(kind, given);
  const first = await session.run(`SELECT ${sample.join(', ')} FROM ${from} LIMIT ${sampleRows}`);
  const sampled = scannedFrom(await first.getColumns(), start, kind, allowed);
  if (sampled.rows < sampleRows) return sampled;
  const cells = [...sampled.cells];
  const misfitIn = (at: number): string | undefined =>
    patternsOf(cells[at] as Cells)
      ?.map((pattern) => `NOT regexp_full_match(c${at}, ${literal(pattern)})`)
      .join(' OR ');
  const untyped = [...start.keys()].filter((at) => start[at]?.type === undefined);
  const countOf = (at: number): string => `count_if(${misfitIn(at) ?? 'false'})`;
  const spreadOf = (at: number): string => `min_by(c${at}, hash(n), ${sampleRows})`;
  const outline = ['count(*)', `max(n) FILTER (${isFilled})`, ...untyped.map(countOf), ...untyped.map(spreadOf)];
  const all = await session.run(`SELECT ${outline.join(', ')} FROM (SELECT *, row_number() OVER () AS n FROM ${from})`);
  const [rows, lastFilled, ...found] = (await all.getRowsJS()).flat();
  for (const [place, at] of untyped.entries()) {
    for (let hasMisfits = Number(found[place]) > 0; hasMisfits;) {
      const misfit = misfitIn(at);
      const odd = await session.run(`SELECT c${at} FROM ${from} WHERE ${misfit} LIMIT ${sampleRows}`);
      cells[at] = observed(cells[at] as Cells, (await odd.getRows()).flat(), kind, allowed);
      hasMisfits = odd.rowCount === sampleRows && ![undefined, misfit].includes(misfitIn(at));
    }
    const own = cells[at] as Cells;
    const spread = ((found[untyped.length + place] ?? []) as unknown[]).filter((value) => typeof value === 'string');
    cells[at] = own.fits?.length === 0 ? recounted(own, spread) : observed(own, spread, kind, allowed);
  }
  return { rows: Number(rows), lastFilled: Number(lastFilled), cells };
}

function observed(cells: Cells, values: readonly unknown[], kind: FileKind, allowed: readonly Spelling[]): Cells {
  const texts = values.filter((value) => typeof value === 'string');
  if (cells.type !== undefined) return withValues(cells, texts, []);
  const found = withValues(cells, texts, allowed);
  // JSON has quotes around digits that are an id.
  const isId = kind === 'json' && texts.length > 0 && texts.every((text) => /^\d+$/.test(text));
  return isId ? { ...found, hasCode: true } : found;
}
