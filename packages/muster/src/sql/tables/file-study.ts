// Studies one file of CSV or JSON. DuckDB reads a file only to its end, so one that may grow is given to it in small pieces, and later
// only the pieces that are new.
import { createHash, type Hash } from 'node:crypto';
import { createReadStream, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { badOptions } from '@muster/base';
import { misfitOf } from './file-advice.ts';
import { merged, spelledType } from './file-cells.ts';
import { headerIn } from './file-dialects.ts';
import { finishedLength, hasLines, isBeingWritten, isUnfinished, type LocalFile, textAt } from './file-ends.ts';
import type { Shape } from './file-options.ts';
import { scan, type Scanned, type Scanner, shapesOf } from './file-scan.ts';
import { isFaultOfStatement, Stale } from './messages.ts';

export interface Student extends Scanner {
  readonly table: string;
  /** Whether the user has stated its format. */
  readonly hasFormat: boolean;
  readonly tmpDir: string;
  /** By their header: the shapes of the small files that were studied. To sniff such a file costs more than to read it. */
  readonly shapes: Map<string, Shape>;
}

/** What the first `length` bytes of a file have shown. */
export interface Studied extends Scanned {
  readonly shape: Shape;
  readonly length: number;
}

/** What is remembered of a file. */
export interface Knowledge {
  /** Changes with the file. */
  readonly stamp: string;
  readonly size: number;
  /** Up to the last line break. */
  readonly body: Studied;
  /** Tells a file that has grown from one that was written anew. Undefined: it is small, or has no lines. */
  readonly mark: string | undefined;
  /** With a last line that has no line break. */
  readonly whole: Studied;
  /** That line, if it is left out. */
  readonly rest?: string | undefined;
}

/** Milliseconds without a change, after which a last line that lacks only its line break counts as a row. */
const restingTime = 2000;

const pieceBytes = 2 ** 23;

/** A smaller file is studied anew when it grows, since its first few lines may have misled the sniffer. */
const sniffedBytes = 2 ** 16;

const smallBytes = 2 ** 20;

/** With them, the types that the sniffer finds in each file count. */
const sniffedOptions = ['dateformat', 'timestampformat', 'auto_type_candidates'];

/** So many lines after an opening quote show that no writer will close it. */
const maxOpenLines = 20;

const stampOf = ({ ino, size, ctimeMs }: Pick<LocalFile, 'ino' | 'size' | 'ctimeMs'>): string =>
  `${ino} ${size} ${ctimeMs}`;

/** Of the first `length` bytes of a file. It has all of them, since an editor may change one cell and add a row. */
interface Digest {
  readonly hash: Hash;
  readonly length: number;
}

/** It reads only the bytes that `before` lacks. */
async function digestOf({ path, ino }: LocalFile, length: number, before?: Digest): Promise<Digest | undefined> {
  if (length < sniffedBytes) return undefined;
  const hash = before?.hash.copy() ?? createHash('sha256').update(String(ino));
  const start = before?.length ?? 0;
  if (start < length)
    for await (const bytes of createReadStream(path, { start, end: length - 1, highWaterMark: smallBytes }))
      hash.update(bytes as Buffer);
  return { hash, length };
}

const markOf = (digest: Digest | undefined): string | undefined => digest?.hash.copy().digest('base64');

const nothing = (shape: Shape): Studied => ({ shape, length: 0, rows: 0, lastFilled: 0, cells: [] });

/** Undefined: it is empty or unfinished. @throws ClusterError `bad_options` with the line that does not fit */
export async function study(student: Student, file: LocalFile, known?: Knowledge): Promise<Knowledge | undefined> {
  if (known?.stamp === stampOf(file) && !known.rest?.includes('\n')) return known;
  if (file.size === 0) return undefined;
  const digest = known?.mark && known.size < file.size ? await digestOf(file, known.body.length) : undefined;
  if (digest && known?.mark && known.mark === markOf(digest)) {
    // After a misfit, another dialect may fit the whole file.
    const grown = await inPieces(student, file, known.body, digest).catch(() => undefined);
    if (grown) return grown;
  }
  const isLined = hasLines(file);
  if (!isLined && (await isUnfinished(file))) return undefined;
  const isAtRest = !isLined || (!isBeingWritten(file) && /[\r\n]/.test(textAt(file.path, file.size - 1, file.size)));
  const studyAs = (shape: Shape): Promise<Knowledge> =>
    isAtRest ? inPlace(student, file, shape, isLined) : inPieces(student, file, nothing(shape));
  const header = isLined ? headerOf(student, file) : undefined;
  const usual = header === undefined ? undefined : student.shapes.get(header);
  const alike = usual && (await studyAs(usual).catch(() => undefined));
  if (alike) return alike;
  let failure: unknown;
  for (const shape of await shapesFor(student, file, isAtRest)) {
    try {
      const knowledge = await studyAs(shape);
      const { header: hasHeader, skip, quote, escape } = shape.dialect;
      // A backslash that escapes in one file may be a character in the next.
      const hasUsualQuotes = quote === '"' && escape === '"';
      const isUsual = hasHeader === true && skip === 0 && hasUsualQuotes && shape.columns.length > 1;
      if (header !== undefined && isUsual) student.shapes.set(header, shape);
      return knowledge;
    } catch (error) {
      failure ??= error;
    }
  }
  throw failure;
}

function headerOf({ kind, given }: Student, { path, size }: LocalFile): string | undefined {
  const mayShare = kind === 'csv' && size <= smallBytes && !sniffedOptions.some((option) => option in given);
  return mayShare ? headerIn(textAt(path, 0, size)) : undefined;
}

function shapesFor(student: Student, file: LocalFile, isAtRest: boolean): Promise<Shape[]> {
  if (isAtRest) return naming(student, file, file.path, 0, () => shapesOf(student, file.path));
  const head = textAt(file.path, 0, Math.min(file.size, pieceBytes));
  const text = head.slice(0, finishedLength(head, { quote: '"', ...student.given }) || undefined);
  return withPiece(student, file, text, 0, (piece) => shapesOf(student, piece));
}

async function inPlace(student: Student, file: LocalFile, shape: Shape, isLined: boolean): Promise<Knowledge> {
  const scanned = await naming(student, file, file.path, 0, () => scan(student, file.path, shape, true));
  const body = { ...scanned, shape, length: file.size };
  const stamp = stampOf(file);
  const mark = isLined ? markOf(await digestOf(file, file.size)) : undefined;
  if (stampOf(statSync(file.path)) !== stamp) throw new Stale();
  return { stamp, size: file.size, body, whole: body, mark };
}

async function inPieces(student: Student, file: LocalFile, start: Studied, digest?: Digest): Promise<Knowledge> {
  const stamped = async (body: Studied): Promise<Knowledge> => ({
    stamp: stampOf(file),
    size: file.size,
    body,
    mark: markOf(await digestOf(file, body.length, digest)),
    whole: body,
  });
  const body = await withFinishedRows(student, file, start);
  const rest = textAt(file.path, body.length, file.size);
  const whole = await withLastLine(student, file, body, rest);
  if (whole === undefined) return { ...(await stamped(body)), rest: rest.slice(0, 200) };
  // Only time tells 12 from the beginning of 123.
  const isOutdated = rest !== '' && student.kind === 'csv' && (await changesSoon(file));
  if (!isOutdated) return { ...(await stamped(body)), whole };
  return stamped(await withFinishedRows(student, { ...file, size: statSync(file.path).size }, body));
}

async function withFinishedRows(student: Student, file: LocalFile, start: Studied): Promise<Studied> {
  const dialect = { ...start.shape.dialect, ...student.given };
  let studied = start;
  for (let bytes = pieceBytes; ;) {
    const end = Math.min(file.size, studied.length + bytes);
    const text = textAt(file.path, studied.length, end);
    if (studied.length + text.length < end) throw new Stale();
    const length = finishedLength(text, dialect);
    if (length > 0) studied = await withText(student, file, studied, text.slice(0, length));
    if (end === file.size) return studied;
    if (length > 0) continue;
    // No row is that long, so DuckDB will name the fault.
    if (bytes > 4 * pieceBytes) studied = await withText(student, file, studied, text);
    else bytes *= 2;
  }
}

/** Undefined: that line does not fit. */
async function withLastLine(
  student: Student,
  file: LocalFile,
  body: Studied,
  line: string,
): Promise<Studied | undefined> {
  if (line === '') return body;
  const breaks = line.split('\n').length - 1;
  if (breaks > (isBeingWritten(file) ? maxOpenLines : 0)) return withText(student, file, body, line);
  const whole = await withText(student, file, body, line).catch((error: unknown) => {
    const { cause, message } = error as Error;
    const [, expected, found] = /Columns: (\d+) Found: (\d+)/.exec(message) ?? [];
    // A line with too many cells is not the beginning of a row.
    if (!isFaultOfStatement(cause) || Number(found) > Number(expected)) throw error;
  });
  const lastType = ({ cells }: Studied): string => spelledType(cells.slice(-1)) ?? '';
  const isCutInTime = whole && /^(DATE|TIME)/.test(lastType(body)) && lastType(whole) === 'VARCHAR';
  return whole && !(isCutInTime && student.kind === 'csv') ? whole : undefined;
}

async function changesSoon({ path, size, mtimeMs }: LocalFile): Promise<boolean> {
  const deadline = Math.min(Date.now(), mtimeMs) + restingTime;
  while (statSync(path).size === size) {
    if (Date.now() >= deadline) return false;
    await sleep(20);
  }
  return true;
}

async function withText(student: Student, file: LocalFile, before: Studied, text: string): Promise<Studied> {
  const { shape, length, rows } = before;
  const added = await withPiece(student, file, text, length, (piece) => scan(student, piece, shape, length === 0));
  return {
    shape,
    length: length + text.length,
    rows: rows + added.rows,
    lastFilled: added.lastFilled > 0 ? rows + added.lastFilled : before.lastFilled,
    cells: added.rows === 0 && length > 0 ? before.cells : merged([...before.cells, ...added.cells], () => []),
    isOpaque: Boolean(before.isOpaque || (added.isOpaque && added.rows > 0)),
  };
}

async function withPiece<Result>(
  student: Student,
  file: LocalFile,
  text: string,
  offset: number,
  use: (piece: string) => Promise<Result>,
): Promise<Result> {
  const piece = join(student.tmpDir, `piece-${crypto.randomUUID()}`);
  writeFileSync(piece, text, 'latin1');
  return naming(student, file, piece, offset, () => use(piece)).finally(() => rmSync(piece));
}

/** Gives DuckDB's complaint about `source` the name and the line of the file, in which `source` begins at `offset`. */
async function naming<Result>(
  { table, kind }: Student,
  { path }: LocalFile,
  source: string,
  offset: number,
  read: () => Promise<Result>,
): Promise<Result> {
  try {
    return await read();
  } catch (error) {
    if (!isFaultOfStatement(error)) throw error;
    const complaint = (error as Error).message.replaceAll(source, path);
    const linesBefore = await linesIn(path, offset);
    throw badOptions(misfitOf({ table, kind, path, complaint, linesBefore }), { cause: error });
  }
}

async function linesIn(path: string, length: number): Promise<number> {
  let lines = 0;
  if (length > 0)
    for await (const bytes of createReadStream(path, { end: length - 1 }) as AsyncIterable<Buffer>)
      for (let at = bytes.indexOf(10); at >= 0; at = bytes.indexOf(10, at + 1)) lines += 1;
  return lines;
}
