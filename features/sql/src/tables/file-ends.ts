// Finds how much of a file can be read while another program still writes it.
import { closeSync, createReadStream, openSync, readSync } from 'node:fs';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import type { FileKind, ReaderOptions } from './file-options.ts';

export interface LocalFile {
  /** The same on all nodes, wherever they have mounted the files. */
  readonly name: string;
  readonly path: string;
  /** The kind of its table. */
  readonly kind: FileKind;
  /** Its name does not tell whether it belongs to the table. */
  readonly isCandidate: boolean;
  readonly ino: number;
  readonly size: number;
  readonly mtimeMs: number;
  readonly ctimeMs: number;
}

/** Milliseconds after its last change in which a file may be unfinished. After that it is damaged. */
export const writingTime = 5000;

/** DuckDB's default limit for a line of CSV. */
const longestLine = 2 ** 21;

export const isBeingWritten = ({ mtimeMs }: LocalFile): boolean => Math.abs(Date.now() - mtimeMs) < writingTime;

/** The newest files that together have at most `bytes` bytes. */
export function newestOf(files: readonly LocalFile[], bytes: number): Set<LocalFile> {
  const newest = new Set<LocalFile>();
  let left = bytes;
  for (const file of files.toSorted((a, b) => b.mtimeMs - a.mtimeMs)) {
    if (file.size > left) continue;
    newest.add(file);
    left -= file.size;
  }
  return newest;
}

/** Whether its first bytes can be read without the rest. */
export const isUnpacked = ({ kind, path }: LocalFile): boolean => kind !== 'parquet' && !/\.(gz|zst)$/i.test(path);

/** Whether a line break ends each of its rows. In UTF-16, that is no single byte. */
export function hasLines(file: LocalFile): boolean {
  if (!isUnpacked(file)) return false;
  const head = textAt(file.path, 0, Math.min(file.size, file.kind === 'csv' ? 4096 : longestLine));
  const isBinary = /^(\xFF\xFE|\xFE\xFF|.\x8B)/s.test(head) || head.slice(0, 2).includes('\0');
  return !isBinary && (file.kind === 'csv' || isJsonLine(head));
}

const withoutMark = (text: string): string => text.replace(/^\xEF\xBB\xBF/, '').trimStart();

function isJsonLine(head: string): boolean {
  try {
    return !Array.isArray(JSON.parse(withoutMark(head).split('\n', 1)[0] ?? ''));
  } catch {
    return false;
  }
}

/** Reads a range of a file as text, with one character for each byte. */
export function textAt(path: string, start: number, end: number): string {
  const bytes = Buffer.allocUnsafe(end - Math.max(0, start));
  const file = openSync(path, 'r');
  try {
    return bytes.toString('latin1', 0, readSync(file, bytes, 0, bytes.length, Math.max(0, start)));
  } finally {
    closeSync(file);
  }
}

const inPattern = (text: unknown): string =>
  Buffer.from(String(text))
    .toString('hex')
    .replace(/../g, String.raw`\x$&`);

/** How many characters the finished rows have, in a text that begins with a row. A line break inside quotes finishes none. */
export function finishedLength(text: string, dialect: ReaderOptions): number {
  const { quote = '', escape, delim, new_line: newLine } = dialect;
  const lineBreak = newLine === String.raw`\r` || (delim === undefined && !text.includes('\n')) ? '\r' : '\n';
  let end = text.lastIndexOf(lineBreak) + 1;
  if (quote === '') return end;
  const q = inPattern(quote);
  const e = inPattern(escape || quote);
  const opening = String.raw`${q}(?<=(?:^|^\xEF\xBB\xBF|[\r\n]|${delim === undefined ? '[,;|\t]' : inPattern(delim)}) ?.)`;
  const field = new RegExp(`${opening}[^${q}${e}]*(?:${e}${e === q ? q : '[^]?'}[^${q}${e}]*)*${q}?`, 'g');
  const withBreaks = [];
  for (const match of text.matchAll(field)) if (match[0].includes(lineBreak)) withBreaks.push(match);
  for (const { index, 0: quoted } of withBreaks.toReversed())
    if (index < end && end <= index + quoted.length) end = text.lastIndexOf(lineBreak, index) + 1;
  return end;
}

/** Whether the end of a file without lines is still missing. */
export async function isUnfinished(file: LocalFile): Promise<boolean> {
  const { kind, path, size } = file;
  if (!isBeingWritten(file)) return false;
  if (kind === 'parquet')
    return 'PAR1'.startsWith(textAt(path, 0, 4)) && (size < 12 || textAt(path, size - 4, size) !== 'PAR1');
  if (isUnpacked(file)) return kind === 'json' && isOpenDocument(file);
  const nowhere = new Writable({ write: (_bytes, _encoding, done) => done() });
  return pipeline(createReadStream(path, { end: Math.max(0, size - 1) }), createGunzip(), nowhere).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'Z_BUF_ERROR',
  );
}

function isOpenDocument({ path, size }: LocalFile): boolean {
  const text = withoutMark(textAt(path, 0, Math.min(size, longestLine)));
  if (size > longestLine)
    return !textAt(path, size - 4096, size)
      .trimEnd()
      .endsWith(text.startsWith('[') ? ']' : '}');
  const outline = text.replace(/"(?:[^"\\]|\\.)*"/g, '');
  return outline.split(/[[{]/).length > outline.split(/[\]}]/).length;
}
