import { isIPv4 } from 'node:net';
import { UsageError } from '../usage-error.ts';

export type DecimalMark = '.' | ',';

interface Question {
  /** Undefined: the numbers tell. */
  readonly decimal: DecimalMark | undefined;
  /** Of the file's cells. */
  readonly delimiter: string;
  readonly file: string;
  /** Of the column. */
  readonly name: string;
  /** The line of a cell, by its index. */
  readonly lineOf: (row: number) => number | undefined;
}

type Value = string | number | undefined;

export interface Column {
  readonly values: readonly Value[];
  /** What may not be read as it was meant. Each continues a sentence that begins with the column. */
  readonly doubts?: readonly string[];
}

const maxNamedCells = 10;

/** What people and spreadsheets write where there is no number. */
const missing = /^(?:|[-–—−]|n\/?a|null|nan|#(?:n\/a|div\/0!|ref!|value!|name\?|num!|null!))$/i;

/**
 * The cells of one column. Where most of them are numbers, these become numbers, and what else stands among them stays a text;
 * otherwise all are texts. Empty ones are undefined.
 * @throws UsageError where the same digits may be two numbers
 */
export function numbersOf(cells: readonly string[], question: Question): Column {
  const { decimal, delimiter, file, name, lineOf } = question;
  const texts = cells.map((cell) => (cell === '' ? undefined : cell));
  const filled = cells.filter((cell) => !missing.test(cell));
  if (filled.filter((cell) => isIPv4(cell)).length * 2 > filled.length) return { values: texts };
  const marks: readonly DecimalMark[] = decimal === undefined ? ['.', ','] : [decimal];
  const counts = marks.map((mark) => ({
    mark,
    numbers: filled.filter((cell) => numberIn(cell, mark) !== null).length,
  }));
  const most = Math.max(...counts.map(({ numbers }) => numbers));
  const [first = '.', second] = counts.filter(({ numbers }) => numbers === most).map(({ mark }) => mark);
  const read = (cell: string, mark = first): Value => (missing.test(cell) ? undefined : (numberIn(cell, mark) ?? cell));
  const values = cells.map((cell) => read(cell));
  const noNumbers = rowsWith(values, (value) => typeof value === 'string');
  const named = (rows: readonly number[]): string => namesOf(rows, cells, lineOf);
  const are = noNumbers.length === 1 ? 'is no number' : 'are no numbers';
  const hasWords = noNumbers.some((row) => /\p{L}{3}|^\D*$/u.test(cells[row] ?? ''));
  if (most === 0 || (most * 3 < filled.length && hasWords)) return { values: texts };
  // One postal code with a leading zero tells that the others are codes as well.
  const codes = rowsWith(cells, (cell) => code.test(narrow(cell)));
  if (codes.length > 0)
    return { values: texts, doubts: [`stays text, because ${named(codes)} would change as a number`] };
  if (most * 2 <= filled.length) return { values: texts, doubts: [`stays text, because ${named(noNumbers)} ${are}`] };
  const unclear = second === undefined ? -1 : cells.findIndex((cell) => read(cell) !== read(cell, second));
  // Who separates cells by commas writes decimals with a point.
  if (unclear >= 0 && delimiter !== ',') {
    const cell = cells[unclear] ?? '';
    throw new UsageError(
      `${file}, line ${lineOf(unclear)}, "${name}": "${cell}" may be ${read(cell)} or ${read(cell, second)}. Say --decimal . or --decimal ,`,
    );
  }
  const doubts = decimal === undefined && second === undefined ? doubtsOfMark(cells, first, named) : [];
  if (noNumbers.length > 0)
    doubts.push(
      `has mostly numbers, but ${named(noNumbers)} ${are} and ${noNumbers.length === 1 ? 'stays' : 'stay'} text`,
    );
  return { values, doubts };
}

/** A few cells may decide the decimal mark for many that are numbers with either. */
function doubtsOfMark(cells: readonly string[], mark: DecimalMark, named: (rows: number[]) => string): string[] {
  const other = mark === '.' ? ',' : '.';
  const both = cells.map((cell) => [numberIn(cell, mark), numberIn(cell, other)] as const);
  const deciding = rowsWith(both, ([one, two]) => one !== null && two === null);
  const unclear = rowsWith(both, ([one, two]) => one !== null && two !== null && one !== two);
  const [row] = unclear;
  if (row === undefined || unclear.length <= deciding.length) return [];
  const reading = `"${cells[row]}" is read as ${both[row]?.[0]}, because of ${named(deciding)}`;
  return [`has an unclear decimal mark: ${reading}. Say --decimal ${other} if that is wrong`];
}

function rowsWith<T>(cells: readonly T[], holds: (cell: T) => boolean): number[] {
  return cells.flatMap((cell, row) => (holds(cell) ? [row] : []));
}

function namesOf(rows: readonly number[], cells: readonly string[], lineOf: Question['lineOf']): string {
  const named = rows.slice(0, maxNamedCells).map((row) => `${JSON.stringify(cells[row])} in line ${lineOf(row)}`);
  return named.join(', ') + (rows.length > named.length ? ` and ${rows.length - named.length} more` : '');
}

/** Digits that would not stay as they are written if they were a number. */
const code = /^(?:0\d+|\+\d{10,}|\d{16,}(?:[.,]\d+)?)$/;

/** Replaces full-width characters and typographic minus signs. Normalizing the whole text would turn 10² into 102. */
function narrow(text: string): string {
  return text.replaceAll(/[\uff01-\uff5e\uffe1\uffe5]/g, (wide) => wide.normalize('NFKC')).replaceAll(/[−–‐‑]/g, '-');
}

function withoutCurrency(text: string): string {
  return text.replace(/^[$€£¥]\s?|\s?[$€£¥]$/, '');
}

/** With a currency in front or behind. A negative number has a minus on either side, or parentheses. Null: no number. */
function numberIn(text: string, mark: DecimalMark): number | null {
  const cell = withoutCurrency(narrow(text));
  const [, enclosed, behindMinus, beforeMinus] = /^(?:\((.+)\)|-(.+)|(.+)-)$/.exec(cell) ?? [];
  const negated = enclosed ?? behindMinus ?? beforeMinus;
  if (negated === undefined) return unsignedIn(cell.replace(/^\+/, ''), mark);
  const amount = unsignedIn(withoutCurrency(negated.trim()), mark);
  return amount === null ? null : 0 - amount;
}

function unsignedIn(cell: string, mark: DecimalMark): number | null {
  const group = mark === '.' ? ',' : '.';
  const grouped = new RegExp(
    String.raw`^[1-9]\d{0,2}(?:([${group} '’\u00a0\u202f])\d{3})(?:\1\d{3})*(?:[${mark}]\d+)?$`,
  );
  const plain = new RegExp(String.raw`^(?!e)(?:0|[1-9]\d*)?(?:[${mark}]\d+)?(?:e[-+]?\d+)?$`, 'i');
  if (!/\d/.test(cell) || !(grouped.test(cell) || plain.test(cell))) return null;
  const digits = grouped.test(cell)
    ? cell.replaceAll(new RegExp(String.raw`[${group} '’\u00a0\u202f]`, 'g'), '')
    : cell;
  const number = Number(digits.replace(mark, '.'));
  const isRounded = /^[\d.,]+$/.test(digits) && number > Number.MAX_SAFE_INTEGER;
  return isRounded || !Number.isFinite(number) ? null : number;
}
