// How much of a file that is being written can be read.
import { closeSync, createReadStream, openSync, readSync, statSync } from 'node:fs';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { createGunzip } from 'node:zlib';
import { kindOf } from './file-options.ts';
import type { LocalFile } from './file-paths.ts';

/** Milliseconds after its last change in which a file may be unfinished. After that it is damaged. */
export const writingTime = 5000;

/** Milliseconds without a change, after which a last line that lacks only its line break counts as a row. */
const restingTime = 2000;

/** DuckDB's default limit for a line of CSV. */
const longestLine = 2 ** 21;

/** So many whole rows after an opening quote show that it opens nothing. */
const provingRows = 20;

export const isBeingWritten = ({ mtimeMs }: LocalFile): boolean => Math.abs(Date.now() - mtimeMs) < writingTime;

/** The newest files that together have at most so many bytes. */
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

/** Whether its first lines can be read without the rest. */
export const hasLines = (path: string): boolean => kindOf(path) !== 'parquet' && !/\.(gz|zst)$/i.test(path);

/** One character for each byte. */
export function textAt(path: string, start: number, end: number): string {
  const bytes = Buffer.allocUnsafe(end - Math.max(0, start));
  const file = openSync(path, 'r');
  try {
    return bytes.toString('latin1', 0, readSync(file, bytes, 0, bytes.length, Math.max(0, start)));
  } finally {
    closeSync(file);
  }
}

/** How many of its bytes a statement reads. With 0, the file is left out. */
export async function finishedLength(file: LocalFile, hasQuotes: boolean): Promise<number> {
  const { path, size } = file;
  if (!isBeingWritten(file)) return size;
  if (!hasLines(path)) return (await isCutShort(file)) ? 0 : size;
  const head = textAt(path, 0, Math.min(size, longestLine));
  const tail = size > longestLine ? textAt(path, size - longestLine, size) : head;
  // In UTF-16, a line break is no single byte.
  if (head.includes('\0')) return size;
  if (kindOf(path) === 'json') return size - unfinishedJson(head, tail, size);
  const last = unfinishedRecord(tail, head, hasQuotes);
  if (last === '' || !looksComplete(last, head)) return size - last.length;
  // Only time tells 12 from the beginning of 123.
  const deadline = Math.min(Date.now(), file.mtimeMs) + restingTime;
  for (;;) {
    const now = statSync(path).size;
    if (now !== size) return now - unfinishedRecord(textAt(path, now - longestLine, now), head, hasQuotes).length;
    if (Date.now() >= deadline) return size;
    await sleep(20);
  }
}

async function isCutShort({ path, size }: LocalFile): Promise<boolean> {
  if (kindOf(path) === 'parquet')
    return 'PAR1'.startsWith(textAt(path, 0, 4)) && (size < 12 || textAt(path, size - 4, size) !== 'PAR1');
  const nowhere = new Writable({ write: (_bytes, _encoding, done) => done() });
  return pipeline(createReadStream(path, { end: Math.max(0, size - 1) }), createGunzip(), nowhere).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'Z_BUF_ERROR',
  );
}

const lineStart = (text: string, at: number): number =>
  Math.max(text.lastIndexOf('\n', at), text.lastIndexOf('\r', at)) + 1;

/** What follows the last line break of CSV that is not inside quotes. */
function unfinishedRecord(tail: string, head: string, hasQuotes: boolean): string {
  const text = hasQuotes ? tail.replaceAll('""', '__') : tail.replaceAll('"', '_');
  let start = lineStart(text, text.length);
  for (;;) {
    const quote = text.lastIndexOf('"', start - 1);
    const opensField =
      start > 0 &&
      quote >= 0 &&
      /^[,;|\t\r\n]"[^,;|\t\r\n]/.test((text[quote - 1] ?? ',') + text.slice(quote, quote + 2));
    if (!opensField) return tail.slice(start);
    // Where whole rows follow, the quote is an ordinary character, as it usually is between tabs. A few lines of prose can look like rows.
    const [opening = '', ...rows] = text
      .slice(lineStart(text, quote), start)
      .split(/[\r\n]+/)
      .filter(Boolean);
    if ((opening.includes('\t') || rows.length >= provingRows) && rows.every((row) => looksComplete(row, head)))
      return tail.slice(start);
    start = lineStart(text, quote);
  }
}

/** Whether it has no open quote, and as many fields as the first line. */
function looksComplete(record: string, head: string): boolean {
  const unquoted = (text: string): string => text.replace(/"[^"]*"/g, '');
  const first = unquoted(head.split(/[\r\n]/, 1)[0] ?? '');
  const fields = (line: string, delimiter: string): number => line.split(delimiter).length;
  const delimiter = [',', ';', '\t', '|'].reduce((a, b) => (fields(first, b) >= fields(first, a) ? b : a));
  const last = unquoted(record);
  return !/(^|[,;|\t])"/.test(last) && fields(last, delimiter) >= fields(first, delimiter);
}

/** How many bytes at the end are unfinished: a last line, or all of a document that has no value on each line. */
function unfinishedJson(head: string, tail: string, size: number): number {
  const text = head.replace(/^\xEF\xBB\xBF/, '').trimStart();
  const last = tail.slice(lineStart(tail, tail.length));
  if (isJson(text.split('\n', 1)[0] ?? '')) return isJson(last) ? 0 : last.length;
  if (size > longestLine) return tail.trimEnd().endsWith(text.startsWith('[') ? ']' : '}') ? 0 : size;
  const outline = text.replace(/"(?:[^"\\]|\\.)*"/g, '');
  return outline.split(/[[{]/).length > outline.split(/[\]}]/).length ? size : 0;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
