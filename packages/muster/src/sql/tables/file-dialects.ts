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
