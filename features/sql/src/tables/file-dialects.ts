// Chooses the dialect of a CSV file among the guesses of DuckDB's sniffer. To make every line fit, the sniffer may skip rows or take whole
// lines for one column.
import type { ReaderOptions, Shape } from './file-options.ts';
import { folded } from './tree.ts';

/** Whether a sniffed shape can be trusted without sniffing again. */
export const isPlain = ({ dialect, columns }: Shape, given: ReaderOptions): boolean =>
  columns.length > 1 && (dialect['skip'] === 0 || 'skip' in given);

/** Names above numbers or dates are certainly a header. */
const provesHeader = ({ dialect, columns }: Shape): boolean =>
  dialect['header'] === true && columns.some(({ type }) => type !== 'VARCHAR');

/** `lenient` was sniffed with `ignore_errors`, so it follows the first lines. Reading with it then names the line that does not fit. */
export function choose(strict: Shape | undefined, lenient: Shape): Shape {
  if (strict === undefined || strict.columns.length < 2 || provesHeader(lenient)) return lenient;
  const { skip, header, delim } = strict.dialect;
  const isUnlikeRows = lenient.columns.length === 1 || lenient.dialect['delim'] !== delim;
  return provesHeader(strict) || (skip === 1 && header === true && isUnlikeRows) ? strict : lenient;
}

/** The dialects to try, in order. The default quotes come first, since they may appear only after the sample. */
export function attemptsFor({ dialect, columns }: Shape): Shape[] {
  if (dialect['quote'] !== '' && dialect['escape'] !== '') return [{ dialect, columns }];
  const quote = dialect['quote'] || '"';
  return [
    { dialect: { ...dialect, quote, escape: quote }, columns },
    { dialect, columns },
  ];
}

const isYear = (cell: unknown): boolean => /^ *(19|20)\d\d$/.test(String(cell));

const isMonth = (cell: unknown): boolean => /^ *(19|20)\d\d(0[1-9]|1[0-2])$/.test(String(cell));

const stepsOf = (cells: readonly unknown[]): number[] => [
  ...new Set(cells.slice(1).map((cell, at) => Number(cell) - Number(cells[at]))),
];

/** Whether the numbers of the first row look like names, unlike those below: years, months, or 1, 2, 3. The sniffer takes them for a row. */
export function beginsWithLabels([first = [], ...below]: readonly (readonly unknown[])[]): boolean {
  const places = [...first.keys()].filter((at) => /^[-+ ]*\d/.test(first[at] as string));
  const areAll = (isLabel: (cell: unknown) => boolean): boolean =>
    places.every((at) => isLabel(first[at]) && below.some((row) => row[at] !== null && !isLabel(row[at])));
  const countsUp = (row: readonly unknown[]): boolean => String(stepsOf(places.map((at) => row[at]))) === '1';
  // Two numbers often count up by chance. pandas writes them after an empty cell.
  const isSeries = countsUp(first) && (first[0] === null || (places.length > 2 && !below.every(countsUp)));
  return isSeries || (places.length > 0 && areAll(isYear)) || (places.length > 1 && areAll(isMonth));
}

/**
 * Whether the names are years at equal steps, as amounts would not be. Two names must be neighbours, since any two have
 * equal steps.
 */
export function areSuccessiveYears(names: readonly string[]): boolean {
  const steps = stepsOf(names);
  const widest = names.length > 2 ? 10 : 1;
  return names.every(isYear) && steps.length === 1 && steps.every((step) => Math.abs(step) <= widest);
}

/** How many lines have no value, after the first `skip` lines of this text. */
export function blankLinesIn(head: string, skip: number): number {
  const lines = head.split(/\r?\n/).slice(skip);
  return Math.max(
    0,
    lines.findIndex((line) => /[^,;|\t" ]/.test(line)),
  );
}

/** Whether a space follows each delimiter in the first two lines, as in `1, Oslo`. */
export function isSpaced(head: string, delim: string, skip = 0): boolean {
  const lines = head
    .split('\n', skip + 2)
    .slice(skip)
    .filter(Boolean);
  const cellsOf = (line: string): string[] =>
    line
      .replaceAll(/"[^"]*"/g, '""')
      .trimEnd()
      .split(delim)
      .slice(1);
  const cells = lines.map(cellsOf);
  return cells.length > 0 && cells.every((all) => all.some(Boolean) && all.every((cell) => /^( |$)/.test(cell)));
}

/** The sniffer may split such lines at their decimal commas. */
export const hasDecimalCommas = (head: string): boolean => /^.*;/.test(head) && /;[-+]?[\d.]+,\d/.test(head);

/** The dialect without a quote that may be a mere character, as in 's-Hertogenbosch. Undefined: it has no such quote. */
export function withoutOddQuote(dialect: ReaderOptions): ReaderOptions | undefined {
  if (dialect['quote'] === "'") return { ...dialect, quote: '"', escape: '"' };
  return dialect['quote'] === '"' && dialect['delim'] === '\t' ? { ...dialect, quote: '', escape: '' } : undefined;
}

/** The first line, if another file with that line shows how this text is written. Odd quotes and spaces need a check of their own. */
export function headerIn(text: string): string | undefined {
  const hasOddQuote = /[\n,;|\t]'/.test(text) || (text.includes('\t') && text.includes('"'));
  const header = /^.+\r?\n/.exec(text)?.[0];
  const hasSpaces = [',', ';', '|'].some((delim) => isSpaced(text, delim));
  return hasOddQuote || hasSpaces ? undefined : header;
}

/** Whether DuckDB has made up the name of the column at this place. */
export const isUnnamed = (name: string, at: number): boolean => Number(/^column(\d+)$/.exec(name)?.[1]) === at;

export function overlap(some: readonly string[], others: readonly string[]): boolean {
  const names = new Set(others.map(folded));
  return some.some((name) => names.has(folded(name)));
}

/**
 * Returns the file that shares no column with any other: its header is missing, or it is another table. Undefined:
 * there is none.
 */
export function unrelatedAmong<File extends { readonly names: readonly string[] }>(
  files: readonly File[],
): File | undefined {
  const kinds = new Map<string, File[]>();
  for (const file of files) {
    const key = String(file.names.map(folded));
    if (!kinds.get(key)?.push(file)) kinds.set(key, [file]);
  }
  // The rarest and narrowest is most likely at fault.
  const firsts = [...kinds.values()]
    .sort((a, b) => a.length - b.length || (a[0] as File).names.length - (b[0] as File).names.length)
    .map(([first]) => first as File);
  if (firsts.length < 2) return undefined;
  return firsts.find((file) => firsts.every((other) => other === file || !overlap(file.names, other.names)));
}
