// Compares what DuckDB's sniffer says about CSV files. To make every line fit, it may skip rows or take whole lines for one column.
import type { ReaderOptions, Shape } from './file-options.ts';
import { folded } from './tree.ts';

/** Whether it needs no second opinion. */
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

/** The dialects to try in turn. The usual quotes come first, since they may appear only after the sample. */
export function attemptsFor({ dialect, columns }: Shape): Shape[] {
  if (dialect['quote'] !== '' && dialect['escape'] !== '') return [{ dialect, columns }];
  const quote = dialect['quote'] || '"';
  return [
    { dialect: { ...dialect, quote, escape: quote }, columns },
    { dialect, columns },
  ];
}

const isYear = (cell: unknown): boolean => /^ *(19|20)\d\d$/.test(String(cell));

/** Whether the only numbers of the first row are years, above cells that are not. The sniffer takes such a header for a row. */
export function beginsWithYears([first = [], ...below]: readonly (readonly unknown[])[]): boolean {
  const places = [...first.keys()].filter((at) => /^[-+ ]*\d/.test(first[at] as string));
  const isAboveOthers = (at: number): boolean => below.some((row) => row[at] !== null && !isYear(row[at]));
  return places.length > 0 && places.every((at) => isYear(first[at]) && isAboveOthers(at));
}

/** Amounts do not count up or down like that. */
export function areSuccessiveYears(names: readonly string[]): boolean {
  const steps = new Set(names.slice(1).map((name, at) => Number(name) - Number(names[at])));
  return names.every(isYear) && steps.size === 1 && [...steps].every((step) => Math.abs(step) <= 10);
}

/** The sniffer may split such lines at their decimal commas. */
export const hasDecimalCommas = (head: string): boolean => /^.*;/.test(head) && /;[-+]?[\d.]+,\d/.test(head);

/** The dialect without a quote that may be a mere character, as in 's-Hertogenbosch. Undefined: it has no such quote. */
export function withoutOddQuote(dialect: ReaderOptions): ReaderOptions | undefined {
  if (dialect['quote'] === "'") return { ...dialect, quote: '"', escape: '"' };
  return dialect['quote'] === '"' && dialect['delim'] === '\t' ? { ...dialect, quote: '', escape: '' } : undefined;
}

/** The first line, if another file with that line shows how this text is written. Odd quotes need a look of their own. */
export function headerIn(text: string): string | undefined {
  const hasOddQuote = /[\n,;|\t]'/.test(text) || (text.includes('\t') && text.includes('"'));
  return hasOddQuote ? undefined : /^.+\r?\n/.exec(text)?.[0];
}

/** Whether DuckDB has made up the name of the column at this place. */
export const isUnnamed = (name: string, at: number): boolean => Number(/^column(\d+)$/.exec(name)?.[1]) === at;

export function overlap(some: readonly string[], others: readonly string[]): boolean {
  const names = new Set(others.map(folded));
  return some.some((name) => names.has(folded(name)));
}

/** The one that shares no column with any other: its header is missing, or it is another table. Undefined: there is none. */
export function strangerAmong<File extends { readonly names: readonly string[] }>(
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
