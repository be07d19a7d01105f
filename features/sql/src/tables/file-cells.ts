// Infers the type of a CSV or JSON column from its cells, in all files of a table.
import type { ReaderOptions } from './file-options.ts';
import {
  codePattern,
  missingPattern,
  notations,
  outlines,
  quantityPattern,
  type Spelling,
  spellings,
} from './file-spellings.ts';
import type { Cells, Restriction, Variant } from './messages.ts';
import { folded } from './tree.ts';

const compiled = new Map<string, RegExp>();

function matches(pattern: string, value: string): boolean {
  let regex = compiled.get(pattern);
  if (regex === undefined) compiled.set(pattern, (regex = new RegExp(`^(?:${pattern})$`, 'u')));
  return regex.test(value);
}

const isSpelledAs = ({ family, pattern }: Spelling, value: string): boolean =>
  outlines[family].test(value) && matches(pattern, value);

const named = (names: readonly string[]): Spelling[] => spellings.filter(({ name }) => names.includes(name));

const fitsAll = (spelling: Spelling, fits: readonly string[]): boolean =>
  [spelling, ...spelling.includes].some(({ name }) => fits.includes(name));

/**
 * Drops the spellings that include another one of `all`, and so give the same values. If several remain, the cells are
 * ambiguous.
 */
const narrowest = (all: readonly Spelling[]): string[] =>
  all.filter(({ includes }) => !includes.some((other) => all.includes(other))).map(({ name }) => name);

const commonTo = (all: readonly (readonly string[])[]): string[] =>
  narrowest(spellings.filter((spelling) => all.every((fits) => fitsAll(spelling, fits))));

/** The spellings of numbers and times that no other includes. As one pattern, they are too long for V8 to optimize. */
const widest = spellings.filter(
  (each) => each.family !== 'boolean' && !spellings.some(({ includes }) => includes.includes(each)),
);

const isQuantity = (value: string): boolean =>
  /[\d０-９]/.test(value) && (matches(quantityPattern, value) || widest.some((each) => isSpelledAs(each, value)));

/** Whether it is spelled like a cell of this column of numbers or times. */
export function isLikeCell(value: string, { fits = [] }: Cells): boolean {
  const family = named(fits)[0]?.family;
  return spellings.some((each) => each.family === family && isSpelledAs(each, value));
}

/** Whether it names a column of numbers or times, and cannot be one of its cells. */
export const isCaption = (cells: Cells): boolean =>
  named(cells.fits ?? []).some(({ family }) => family !== 'boolean') &&
  !isLikeCell(cells.name, cells) &&
  !matches(missingPattern, cells.name);

function widthOf(value: string): number | undefined {
  // IP addresses count as equally long.
  if (/^\d{1,3}(\.[12]\d\d){3}$/.test(value)) return '255.255.255.255'.length;
  if (/^\(?\d+( \d{3})*\)?$|^\d+(\.\d{3}){3}$/.test(value)) return value.length;
  return /\d[.,]\d|^[-−–]\d/.test(value) ? 0 : undefined;
}

const commonWidth = (a: number | undefined, b: number | undefined): number | undefined =>
  a === undefined || b === undefined || a === b ? (a ?? b) : 0;

/** Whether all cells have the same length, as postcodes and telephone numbers do, unlike amounts. */
export const isEven = (column: readonly Cells[]): boolean =>
  Boolean(column.map(({ width }) => width).reduce(commonWidth, undefined));

function notationOf(values: readonly string[], min = 0): number {
  const found = notations.findIndex(({ pattern }, at) => at >= min && values.every((each) => matches(pattern, each)));
  return found < 0 ? notations.length : found;
}

export const commonNotation = (column: readonly Cells[]): Restriction['notation'] =>
  notations[column.reduce((max, { notation = 0 }) => Math.max(max, notation), 0)]?.name;

/** Whether text of a statement is a number or day that cells of this notation may spell in another way. */
export function mayMiss(text: string, notation: Restriction['notation']): boolean {
  const isValue = /^(-?\d+(\.\d+)?|\d{4}-\d\d-\d\d([ T]\d.*)?|\d\d:\d\d(:\d\d)?)$/.test(text);
  return isValue && (notation === undefined || notationOf([text]) === notations.length);
}

/** The spellings that the user's options leave. A string of JSON is no number, since JSON has numbers. */
export function spellingsFor(kind: string, given: ReaderOptions): Spelling[] {
  const { decimal_separator: decimal, thousands, dateformat, timestampformat } = given;
  const mark = decimal ?? { ',': '.', '.': ',' }[thousands as string];
  const format = (dateformat ?? timestampformat) as string | undefined;
  const order = format?.match(/(?<=%-?)[dmyY]/g)?.join('');
  return spellings.filter(({ family, convention }) => {
    if (kind === 'json' && (family === 'number' || family === 'boolean')) return false;
    const wanted = family === 'number' ? mark : order?.toLowerCase();
    return convention === undefined || wanted === undefined || convention === wanted;
  });
}

/** Updates the statistics of a column with further values. */
export function withValues(before: Cells, all: readonly string[], allowed: readonly Spelling[]): Cells {
  if (all.length === 0) return before;
  const written = all.filter((value) => !/^ *$/.test(value));
  // Blanks alone show no type that would make them null.
  const values = written.length > 0 || before.fits?.length ? written : all;
  const distinct = [...new Set(values)];
  const width = distinct.map(widthOf).reduce(commonWidth, before.width);
  const notation = notationOf(all, before.notation);
  const cells = { ...before, width, notation, hasBlank: before.hasBlank || written.length < all.length || undefined };
  const fitting: Spelling[] = [];
  for (const spelling of allowed.filter((each) => !cells.fits || fitsAll(each, cells.fits)))
    if (
      spelling.includes.some((other) => fitting.includes(other)) ||
      distinct.every((value) => isSpelledAs(spelling, value))
    )
      fitting.push(spelling);
  const fits = narrowest(fitting);
  if (fits[0] === 'boolean') return { ...cells, fits, texts: cells.texts + values.length };
  if (fits.length > 0) {
    const isClear = (value: string): boolean =>
      named(fits)[0]?.includes.some(({ pattern }) => matches(pattern, value)) ?? true;
    const example = cells.example ?? (fits.length > 1 ? distinct.find((value) => !isClear(value)) : undefined);
    return { ...cells, fits, quantities: cells.quantities + values.length, example };
  }
  const present = new Set(distinct.filter((value) => !matches(missingPattern, value)));
  const words = new Set([...present].filter((value) => !isQuantity(value)));
  const filled = values.filter((value) => present.has(value));
  const others = filled.filter((value) => words.has(value));
  // A few words that stand for missing numbers may fill most rows.
  const areFew = 2 * words.size < present.size;
  const missing = distinct.find((value) => !present.has(value));
  const isSpelled = (value: string): boolean => allowed.some((spelling) => isSpelledAs(spelling, value));
  return {
    ...cells,
    fits,
    quantities: cells.quantities + filled.length - others.length,
    texts: cells.texts + (areFew ? words.size : others.length),
    hasCode: cells.hasCode || [...words].some((value) => matches(codePattern, value)),
    example: (others[0] ?? missing ?? distinct.find((value) => !isSpelled(value)) ?? distinct[0])?.slice(0, 40),
  };
}

/** Counts numbers and words anew, in `values` from all over the file. Its first rows may be unlike the rest. */
export function recounted(cells: Cells, values: readonly string[]): Cells {
  const { quantities, texts, hasCode, width, notation } = withValues({ ...cells, quantities: 0, texts: 0 }, values, []);
  return quantities + texts === 0 ? cells : { ...cells, quantities, texts, hasCode, width, notation };
}

/** The patterns that a further cell must match to show nothing new. Undefined: none can, since the column is text. */
export function patternsOf({ fits, quantities, texts, hasBlank, notation = 0 }: Cells): string[] | undefined {
  if (fits === undefined) return [String.raw`[^\s\S]`];
  if (fits.length > 0) return named(fits).map(({ pattern }) => (hasBlank ? `${pattern}| *` : pattern));
  if (quantities + texts === 0) return [missingPattern];
  const plain = quantities > 0 ? notations[notation] : undefined;
  return plain && [plain.pattern];
}

/** One entry for all with the same key. Its spellings are those that fit them all. */
export function merged(all: readonly Cells[], keyOf: (cells: Cells) => unknown[]): Cells[] {
  const byKey = new Map<string, Cells>();
  for (const cells of all) {
    const key = JSON.stringify([folded(cells.name), cells.type, ...keyOf(cells)]);
    const before = byKey.get(key);
    byKey.set(key, before ? sumOf(before, cells) : cells);
  }
  return [...byKey.values()];
}

function sumOf(a: Cells, b: Cells): Cells {
  return {
    ...a,
    fits: a.fits && b.fits && String(a.fits) !== String(b.fits) ? commonTo([a.fits, b.fits]) : (a.fits ?? b.fits),
    quantities: a.quantities + b.quantities,
    texts: a.texts + b.texts,
    hasCode: a.hasCode || b.hasCode,
    hasBlank: a.hasBlank || b.hasBlank,
    width: commonWidth(a.width, b.width),
    notation: Math.max(a.notation ?? 0, b.notation ?? 0),
    example: b.fits?.length === 0 && a.fits?.length !== 0 ? b.example : (a.example ?? b.example),
  };
}

/**
 * The columns of one file, with what they show about each other's decimal mark. Beside 1.5, the cell 1,200 has a comma for thousands.
 * Beside 1,5, the cell 1.200 is only in doubt, since programs write coordinates with a point in any country.
 */
export function withMark(delimiter: unknown, columns: readonly Cells[]): Cells[] {
  const proven = columns.flatMap(({ fits = [] }) => (fits.length === 1 ? named(fits)[0]?.convention : []));
  const favoursComma = delimiter === ';' || proven.includes(',');
  const hasPoints = proven.includes('.') && !favoursComma;
  return columns.map((cells) => {
    const fits =
      hasPoints && cells.fits?.length === 2 ? cells.fits.filter((name) => !name.startsWith('comma')) : cells.fits;
    return { ...cells, fits, favoursComma };
  });
}

/** How the cells of one file are read. Undefined: several spellings fit them and their column in the other files, or none. */
export function spellingOf(own: Variant, column: readonly Cells[]): Spelling | undefined {
  const [first, second] = named(own.fits ?? []);
  if (first === undefined || second === undefined) return first;
  const isNumber = first.family === 'number';
  if (isNumber && !own.favoursComma && first.name === 'decimal') return first;
  // Files from another country prove nothing about a decimal mark.
  const peers = column.filter(({ fits, favoursComma }) => fits && (!isNumber || favoursComma === own.favoursComma));
  const [common, rival] = named(commonTo([own, ...peers].map(({ fits = [] }) => fits)));
  return rival ? undefined : common;
}

/** Each type holds the values of the earlier ones of its family. */
const widths = ['BIGINT', 'HUGEINT', 'DOUBLE', 'DATE', 'TIMESTAMP', 'TIMESTAMP WITH TIME ZONE'];

/** The type for the cells that have no stated one. Undefined: there are none. Ambiguous dates fail only when they are read. */
export function spelledType(column: readonly Cells[]): string | undefined {
  const found = column
    .filter(({ fits, type }) => fits && type === undefined)
    .map((cells) => spellingOf(cells, column) ?? named(cells.fits ?? []).find(({ family }) => family === 'date'));
  if (found.length === 0) return undefined;
  const all = found.filter((spelling) => spelling !== undefined);
  const types = all.map(({ type }) => type).sort((a, b) => widths.indexOf(b) - widths.indexOf(a));
  const isMixed = all.length < found.length || new Set(all.map(({ family }) => family)).size > 1;
  const wouldRound = types[0] === 'DOUBLE' && all.some(({ name }) => name === 'long' || name === 'huge');
  const currencies = new Set(all.flatMap(({ name }) => /[$€£¥]/.exec(name) ?? []));
  // Such as 612 345 678, (1) or 192.168.100.200.
  const mayBeCodes = isEven(column) && all.some(({ name }) => name === 'whole' || name === 'comma');
  return isMixed || wouldRound || mayBeCodes || currencies.size > 1 ? 'VARCHAR' : types[0];
}

export const isText = (type: string): boolean => type === 'VARCHAR' || type === 'JSON';

/** For a column that is text although most of its cells are numbers or times: the cells that are to blame. */
export function culpritOf(column: readonly Cells[]): Cells | undefined {
  const lead = column.reduce((sum, { quantities, texts }) => sum + quantities - texts, 0);
  const areCodes = column.some(({ hasCode }) => hasCode) && isEven(column);
  if (lead <= 0 || areCodes) return undefined;
  const filled = column.filter(({ fits }) => fits).sort((a, b) => a.quantities - b.quantities);
  return (
    filled.find(({ fits, type }) => fits?.length === 0 && !type) ?? filled.find(({ example }) => example) ?? filled[0]
  );
}

export function byColumn(all: readonly Cells[]): Map<string, Cells[]> {
  const columns = new Map<string, Cells[]>();
  for (const cells of all) columns.set(folded(cells.name), [...(columns.get(folded(cells.name)) ?? []), cells]);
  return columns;
}
