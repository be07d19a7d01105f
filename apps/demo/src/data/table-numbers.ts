import { UsageError } from '../usage-error.ts';

export type DecimalMark = '.' | ',';

interface Question {
  /** Undefined: the numbers tell. */
  readonly decimal: DecimalMark | undefined;
  /** Of the file's cells. */
  readonly delimiter: string;
  /** Names a cell for people, by its index. */
  readonly where: (row: number) => string;
}

/** What people and spreadsheets write where there is no number. */
const missing = /^(?:|[-–—−]|n\/?a|null|nan|#(?:n\/a|div\/0!|ref!|value!|name\?|num!|null!))$/i;

/**
 * The cells of one column. Where most of them are numbers, these become numbers, and what else stands among them stays a text;
 * otherwise all are texts. Empty ones are undefined.
 * @throws UsageError where the same digits may be two numbers
 */
export function numbersOf(
  cells: readonly string[],
  { decimal, delimiter, where }: Question,
): (string | number | undefined)[] {
  const filled = cells.filter((cell) => !missing.test(cell));
  const marks: readonly DecimalMark[] = decimal === undefined ? ['.', ','] : [decimal];
  const counts = marks.map((mark) => ({
    mark,
    numbers: filled.filter((cell) => numberIn(cell, mark) !== null).length,
  }));
  const most = Math.max(...counts.map(({ numbers }) => numbers));
  // One postal code with a leading zero tells that the others are codes as well.
  if (most * 2 <= filled.length || filled.some((cell) => code.test(narrow(cell))))
    return cells.map((cell) => (cell === '' ? undefined : cell));
  const [first, second] = counts.filter(({ numbers }) => numbers === most).map(({ mark }) => mark);
  const read = (cell: string, mark = first ?? '.'): string | number | undefined =>
    missing.test(cell) ? undefined : (numberIn(cell, mark) ?? cell);
  const unclear = second === undefined ? -1 : cells.findIndex((cell) => read(cell) !== read(cell, second));
  // Who separates cells by commas writes decimals with a point.
  if (unclear < 0 || delimiter === ',') return cells.map((cell) => read(cell));
  const cell = cells[unclear] ?? '';
  throw new UsageError(
    `${where(unclear)}: "${cell}" may be ${read(cell)} or ${read(cell, second)}. Say --decimal . or --decimal ,`,
  );
}

/** Digits that would not stay as they are written if they were a number. */
const code = /^(?:0\d+|\d{16,})$/;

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
  return Number(digits.replace(mark, '.'));
}
