// Finds out how one file of CSV or JSON is written, so that it can be read without another look.
import { statSync } from 'node:fs';
import type { Session } from './engine.ts';
import { hasLines, textAt } from './file-ends.ts';
import { escaped, type FileKind, printed, readerOf, type ReaderOptions } from './file-options.ts';
import type { Layout, Typed } from './messages.ts';
import { folded, literal, quoted } from './tree.ts';

export interface Sniffed {
  readonly layout: Layout;
  /** Files with equal signatures add the same columns and types to a table. */
  readonly signature: string;
}

type Shape = Omit<Layout, 'formats'>;

/** What `sniff_csv` looks at by default. */
const sampleRows = 20_480;

/** They concern all files together, or are part of a layout. */
const ofTable = /^(hive_.*|file.*|union_by_name|auto_detect|types)$/;
const ofColumns = /^(names|normalize_names|all_varchar|auto_type_candidates|union_by_name|types)$/;

const without = (options: ReaderOptions, names: RegExp): ReaderOptions =>
  Object.fromEntries(Object.entries(options).filter(([name]) => !names.test(name)));

/** Undefined: it has no rows. A header alone would make text of every column, also for the other files. */
export async function sniff(
  session: Session,
  kind: FileKind,
  path: string,
  given: ReaderOptions,
): Promise<Sniffed | undefined> {
  const options = without(given, ofTable);
  const { dialect, columns } = await shapeOf(session, kind, path, given);
  const lenient = { ...options, hive_partitioning: false, ...(kind === 'csv' && { ignore_errors: true }) };
  const texts = textsOf(kind, path, { dialect, columns }, lenient);
  // A column without values is text for DuckDB, but yields to its type in other files.
  const filled = columns.filter(({ type }) => type === 'VARCHAR').map(({ name }) => `count(${quoted(name)}) > 0`);
  const flags = await session.value(
    `SELECT [${['count(*) > 0', ...filled].join(', ')}]::VARCHAR FROM (FROM ${texts} LIMIT ${sampleRows})`,
  );
  if (flags.startsWith('[false')) return undefined;
  const formats: Record<string, string[]> = {};
  for (const type of ['DATE', 'TIMESTAMP']) {
    const option = `${type.toLowerCase()}format`;
    const names = namesFor(option, columns);
    const guesses =
      kind === 'csv' ? [dialect[option]] : jsonFormats.map((day) => (type === 'DATE' ? day : `${day} %H:%M:%S`));
    const candidates = option in options || names.length === 0 ? [] : guesses.flatMap(ordersOf);
    const fitting = await formatsThatFit(session, texts, names, candidates, kind === 'csv');
    if (fitting.length > 0) formats[option] = fitting;
  }
  const layout = { dialect, columns, formats };
  const signature = JSON.stringify([columns, flags]);
  const isExact = kind === 'csv' || (await readsJsonExactly(session, path, layout, lenient));
  return { layout: isExact ? layout : { dialect: { union_by_name: true }, columns: [], formats: {} }, signature };
}

/** What is known of CSV once the rows in the file `added` have been appended, far beyond its sample. */
export async function withRows(
  session: Session,
  before: Sniffed,
  added: string,
  given: ReaderOptions,
): Promise<Sniffed> {
  const { layout } = before;
  const options = { ...without(given, ofTable), header: false, skip: 0, ignore_errors: true };
  const texts = textsOf('csv', added, layout, options);
  const formats: Record<string, string[]> = {};
  for (const [option, candidates] of Object.entries(layout.formats))
    formats[option] = await formatsThatFit(session, texts, namesFor(option, layout.columns), candidates, true);
  return { ...before, layout: { ...layout, formats } };
}

/** A reader of the cells as text. */
function textsOf(kind: FileKind, path: string, { dialect, columns }: Shape, options: ReaderOptions): string {
  const asText = columns.map(({ name }) => ({ name, type: 'VARCHAR' }));
  return readerOf(kind, [path], optionsOf({ dialect, columns: asText, formats: {} }, options));
}

const namesFor = (option: string, columns: readonly Typed[]): string[] =>
  columns.filter(({ type }) => `${type.toLowerCase()}format` === option).map(({ name }) => quoted(name));

export const keyOf = (name: string): string => folded(name).replace(/_\d+$/, '');

/** Of the keys id and Id in JSON, the second becomes the column Id_1. */
export const isRenamed = (name: string, columns: readonly Typed[]): boolean =>
  /_\d+$/.test(name) && columns.some((other) => keyOf(name) === folded(other.name) && !name.startsWith(other.name));

/** DuckDB finds more in JSON than its options can name, such as a format of dates for each field. */
async function readsJsonExactly(
  session: Session,
  path: string,
  layout: Layout,
  options: ReaderOptions,
): Promise<boolean> {
  if (layout.dialect['records'] === 'false' || layout.columns.some(({ name }) => isRenamed(name, layout.columns)))
    return false;
  if (!layout.columns.some(({ type }) => /DATE|TIMESTAMP/.test(type))) return true;
  const reader = readerOf('json', [path], optionsOf(layout, options));
  return session.run(`SELECT count(COLUMNS(*)) FROM (FROM ${reader} LIMIT ${sampleRows})`).then(
    () => true,
    () => false,
  );
}

async function shapeOf(session: Session, kind: FileKind, path: string, given: ReaderOptions): Promise<Shape> {
  const options = without(given, ofTable);
  if (kind === 'csv' && !options['columns']) return sniffCsv(session, path, options);
  const reader = readerOf(kind, [path], { ...options, auto_detect: given['auto_detect'], hive_partitioning: false });
  const columns = await session.describe(`FROM ${reader}`);
  // Values that are no objects make one column of that name.
  if (kind === 'json')
    return { columns, dialect: { format: 'auto', records: String(columns.length > 1 || columns[0]?.name !== 'json') } };
  if (given['auto_detect'] === false) return { columns, dialect: {} };
  return { ...(await sniffCsv(session, path, { ...options, columns: undefined })), columns };
}

async function sniffCsv(session: Session, path: string, options: ReaderOptions): Promise<Shape> {
  const { size } = statSync(path);
  const text = hasLines(path) && size < 2 ** 22 ? textAt(path, 0, size) : undefined;
  const likely = text && Object.keys(options).length === 0 && likelyDialect(text);
  const quick = likely && (await askSniffer(session, path, likely).catch(() => undefined));
  if (quick && quick.dialect['skip'] === 0 && quick.columns.length > 1) return quick;
  const { dialect, columns } = await askSniffer(session, path, options);
  // Files that happen to need no quotes or escapes can share a reader with those that do.
  const isUsual = dialect['quote'] === '"' || (dialect['quote'] === '' && text?.includes('"') === false);
  return { columns, dialect: isUsual ? { ...dialect, quote: '"', escape: dialect['escape'] || '"' } : dialect };
}

/** In a small file, DuckDB spends most of its time on dialects of which the text shows no sign. Undefined: it shows several. */
function likelyDialect(text: string): ReaderOptions | undefined {
  const [delim, other] = new Set(text.split(/[\r\n]/, 1)[0]?.match(/[,;|\t]/g));
  if (delim === undefined || other !== undefined || /#|[\\']"|(^|[,;|\t]) *'/m.test(text)) return undefined;
  return { delim, quote: '"', escape: '"', comment: '' };
}

async function askSniffer(session: Session, path: string, options: ReaderOptions): Promise<Shape> {
  const json = await session.value(`SELECT to_json({
    dialect: {
      delim: Delimiter, quote: Quote, escape: Escape, new_line: NewLineDelimiter, comment: Comment, skip: SkipRows,
      header: HasHeader, dateformat: DateFormat, timestampformat: TimestampFormat
    },
    columns: Columns
  }) FROM sniff_csv(${[literal(escaped(path)), ...printed(options)].join(', ')})`);
  return JSON.parse(json, (key, value: unknown) =>
    value === '(empty)' && key !== 'name' ? '' : (value ?? undefined),
  ) as Shape;
}

/** DuckDB knows these in JSON, but does not tell which it has found. */
const jsonFormats = ['%y-%m-%d', '%d-%m-%Y'];

/** The format, and those that differ from it only in the order of day, month and year. */
function ordersOf(format: unknown): string[] {
  const [, day, separator = '', time = ''] = /^(%[dmy](.)%[dm].%[dyY])(.*)/.exec(String(format)) ?? [];
  if (day === undefined) return [];
  const orders = day.endsWith('Y') ? ['%d-%m-%Y', '%m-%d-%Y'] : ['%y-%m-%d', '%d-%m-%y', '%m-%d-%y'];
  return [...new Set([day, ...orders.map((order) => order.replaceAll('-', separator))])].map((each) => each + time);
}

async function formatsThatFit(
  session: Session,
  texts: string,
  columns: readonly string[],
  candidates: readonly string[],
  isFirstSniffed: boolean,
): Promise<string[]> {
  const fitting = [];
  for (const format of candidates.toReversed()) {
    // A misfit is found at once, but a fit takes the whole file.
    if (isFirstSniffed && format === candidates[0] && fitting.length === 0) return [format];
    // %Y would take the 25 of 03/11/25 for a year.
    const misfits = columns.map((name) => `(${name} NOT NULL AND coalesce(year(try_strptime(${name}, $1)), 0) < 100)`);
    if (await session.value<boolean>(`NOT EXISTS (FROM ${texts} WHERE ${misfits.join(' OR ')})`, [format]))
      fitting.unshift(format);
  }
  return fitting;
}

const dayOf = (format: string): string => format.slice(0, '%d-%m-%y'.length);

/** The formats of days that some file has no alternative to. */
export function provenBy(layouts: readonly Layout[]): string[] {
  const all = layouts.flatMap(({ formats }) => Object.values(formats));
  return [...new Set(all.flatMap((fitting) => (fitting.length === 1 ? fitting.map(dayOf) : [])))];
}

/** The options with which DuckDB reads a file of this layout. `proven`: what the other files of the table prove. */
export function optionsOf(layout: Layout, given: ReaderOptions, proven: readonly string[] = []): ReaderOptions {
  const chosen = Object.entries(layout.formats).map(([option, fitting]) => {
    const among = (days: readonly string[]): string | undefined => fitting.find((each) => days.includes(dayOf(each)));
    return [option, among(provenBy([layout])) ?? among(proven) ?? fitting[0]] as const;
  });
  return {
    ...layout.dialect,
    ...Object.fromEntries(chosen),
    ...without(given, ofColumns),
    ...(layout.columns.length > 0 && {
      auto_detect: false,
      columns: new Map(layout.columns.map(({ name, type }) => [name, type])),
    }),
  };
}
