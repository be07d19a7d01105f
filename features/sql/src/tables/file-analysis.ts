// Analyses one CSV or JSON file: its dialect, columns and rows. DuckDB reads a file only to its end, so one that may grow is given to it in
// small pieces, and later only the pieces that are new.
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
import { sampleRows, scan, type Scanned, type Scanner, scanTogether, shapesOf } from './file-scan.ts';
import { isFaultOfStatement, Stale } from './messages.ts';

export interface Analyser extends Scanner {
  readonly table: string;
  /** Whether the user has stated its format. */
  readonly hasFormat: boolean;
  readonly tmpDir: string;
  /** By their header: the shapes of the small files that were analysed. To sniff such a file costs more than to read it. */
  readonly shapes: Map<string, Shape>;
}

/** The result of scanning the first `length` bytes of a file. */
export interface Analysed extends Scanned {
  readonly shape: Shape;
  readonly length: number;
}

/** The cached result of analysing a file. */
export interface Analysis {
  /** Changes with the file. */
  readonly stamp: string;
  readonly size: number;
  /** Up to the last line break. */
  readonly body: Analysed;
  /** Tells a file that has grown from one that was written anew. Undefined: it is small, or has no lines. */
  readonly mark: string | undefined;
  /** With a last line that has no line break. */
  readonly whole: Analysed;
  /** That line, if it is left out. */
  readonly rest?: string | undefined;
}

/** Milliseconds without a change, after which a last line that lacks only its line break counts as a row. */
const restingTime = 2000;

const pieceBytes = 2 ** 23;

/** A smaller file is analysed again when it grows, since its first few lines may have misled the sniffer. */
const sniffedBytes = 2 ** 16;

const smallBytes = 2 ** 20;

/** How many short files one statement scans. */
const filesAtOnce = 256;

/** With these options, the types that the sniffer finds in each file count. */
const sniffedOptions = ['dateformat', 'timestampformat', 'auto_type_candidates'];

/** This many lines after an opening quote show that no writer will close it. */
const maxOpenLines = 20;

const stampOf = ({ ino, size, ctimeMs }: Pick<LocalFile, 'ino' | 'size' | 'ctimeMs'>): string =>
  `${ino} ${size} ${ctimeMs}`;

/**
 * A hash of the first `length` bytes of a file. It covers all of them, since an editor may change one cell and add a
 * row.
 */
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

const nothing = (shape: Shape): Analysed => ({ shape, length: 0, rows: 0, lastFilled: 0, cells: [] });

/** Undefined: it is empty or unfinished. @throws ClusterError `bad_options` with the line that does not fit */
export async function analyse(analyser: Analyser, file: LocalFile, known?: Analysis): Promise<Analysis | undefined> {
  if (known?.stamp === stampOf(file) && !known.rest?.includes('\n')) return known;
  if (file.size === 0) return undefined;
  const digest = known?.mark && known.size < file.size ? await digestOf(file, known.body.length) : undefined;
  if (digest && known?.mark && known.mark === markOf(digest)) {
    // After a misfit, another dialect may fit the whole file.
    const grown = await inPieces(analyser, file, known.body, digest).catch(() => undefined);
    if (grown) return grown;
  }
  const isLined = hasLines(file);
  if (!isLined && (await isUnfinished(file))) return undefined;
  const isAtRest = !isLined || (!isBeingWritten(file) && /[\r\n]/.test(textAt(file.path, file.size - 1, file.size)));
  const analyseAs = (shape: Shape): Promise<Analysis> =>
    isAtRest ? inPlace(analyser, file, shape, isLined) : inPieces(analyser, file, nothing(shape));
  const header = isLined ? headerOf(analyser, file) : undefined;
  const usual = header === undefined ? undefined : analyser.shapes.get(header);
  const alike = usual && (await analyseAs(usual).catch(() => undefined));
  if (alike) return alike;
  let failure: unknown;
  for (const shape of await shapesFor(analyser, file, isAtRest)) {
    try {
      const analysis = await analyseAs(shape);
      const { header: hasHeader, skip, quote, escape } = shape.dialect;
      // A backslash that escapes in one file may be a character in the next.
      const hasUsualQuotes = quote === '"' && escape === '"';
      const isUsual = hasHeader === true && skip === 0 && hasUsualQuotes && shape.columns.length > 1;
      if (header !== undefined && isUsual) analyser.shapes.set(header, shape);
      return analysis;
    } catch (error) {
      failure ??= error;
    }
  }
  throw failure;
}

/**
 * Analyses the short CSV files that have the same header together, since DuckDB needs far longer for a statement than for
 * their rows. It leaves out all that it cannot do so, such as the neighbours of a faulty file: `analyse` does those.
 */
export async function analyseAlike(
  analyser: Analyser,
  files: readonly LocalFile[],
  known: ReadonlyMap<string, Analysis>,
): Promise<Map<string, Analysis>> {
  const groups = new Map<string, LocalFile[]>();
  for (const file of files) {
    const header = known.get(file.path)?.stamp === stampOf(file) ? undefined : headerOfShort(analyser, file);
    if (header !== undefined && !groups.get(header)?.push(file)) groups.set(header, [file]);
  }
  const found = new Map<string, Analysis>();
  for (const [header, [first, ...others]] of groups) {
    if (first === undefined || others.length === 0) continue;
    const analysis = await analyse(analyser, first).catch(() => undefined);
    if (analysis) found.set(first.path, analysis);
    const shape = analyser.shapes.get(header);
    if (shape === undefined) continue;
    while (others.length > 0) {
      const some = others.splice(0, filesAtOnce);
      const paths = some.map(({ path }) => path);
      for (const [at, scanned] of (await scanTogether(analyser, paths, shape).catch(() => [])).entries()) {
        const file = some[at] as LocalFile;
        const stamp = stampOf(file);
        const body = { ...scanned, shape, length: file.size };
        const now = statSync(file.path, { throwIfNoEntry: false });
        if (now && stampOf(now) === stamp)
          found.set(file.path, { stamp, size: file.size, body, whole: body, mark: undefined });
      }
    }
  }
  return found;
}

/** Undefined: it has more rows than a sample, or its last row may be unfinished. */
function headerOfShort(analyser: Analyser, file: LocalFile): string | undefined {
  if (analyser.kind !== 'csv' || file.size >= sniffedBytes || !hasLines(file)) return undefined;
  const text = textAt(file.path, 0, file.size);
  const isFinished = finishedLength(text, { quote: '"' }) === file.size;
  return isFinished && text.split(/\r\n?|\n/).length <= sampleRows ? headerOf(analyser, file, text) : undefined;
}

function headerOf({ kind, given }: Analyser, { path, size }: LocalFile, text?: string): string | undefined {
  const mayShare = kind === 'csv' && size <= smallBytes && !sniffedOptions.some((option) => option in given);
  return mayShare ? headerIn(text ?? textAt(path, 0, size)) : undefined;
}

function shapesFor(analyser: Analyser, file: LocalFile, isAtRest: boolean): Promise<Shape[]> {
  if (isAtRest) return naming(analyser, file, file.path, 0, () => shapesOf(analyser, file.path));
  const head = textAt(file.path, 0, Math.min(file.size, pieceBytes));
  const text = head.slice(0, finishedLength(head, { quote: '"', ...analyser.given }) || undefined);
  return withPiece(analyser, file, text, 0, (piece) => shapesOf(analyser, piece));
}

async function inPlace(analyser: Analyser, file: LocalFile, shape: Shape, isLined: boolean): Promise<Analysis> {
  const scanned = await naming(analyser, file, file.path, 0, () => scan(analyser, file.path, shape, true));
  const body = { ...scanned, shape, length: file.size };
  const stamp = stampOf(file);
  const mark = isLined ? markOf(await digestOf(file, file.size)) : undefined;
  if (stampOf(statSync(file.path)) !== stamp) throw new Stale();
  return { stamp, size: file.size, body, whole: body, mark };
}

async function inPieces(analyser: Analyser, file: LocalFile, start: Analysed, digest?: Digest): Promise<Analysis> {
  const stamped = async (body: Analysed): Promise<Analysis> => ({
    stamp: stampOf(file),
    size: file.size,
    body,
    mark: markOf(await digestOf(file, body.length, digest)),
    whole: body,
  });
  const body = await withFinishedRows(analyser, file, start);
  const rest = textAt(file.path, body.length, file.size);
  const whole = await withLastLine(analyser, file, body, rest);
  if (whole === undefined) return { ...(await stamped(body)), rest: rest.slice(0, 200) };
  // Only time tells 12 from the beginning of 123.
  const isOutdated = rest !== '' && analyser.kind === 'csv' && (await changesSoon(file));
  if (!isOutdated) return { ...(await stamped(body)), whole };
  return stamped(await withFinishedRows(analyser, { ...file, size: statSync(file.path).size }, body));
}

async function withFinishedRows(analyser: Analyser, file: LocalFile, start: Analysed): Promise<Analysed> {
  const dialect = { ...start.shape.dialect, ...analyser.given };
  let analysed = start;
  for (let bytes = pieceBytes; ;) {
    const end = Math.min(file.size, analysed.length + bytes);
    const text = textAt(file.path, analysed.length, end);
    if (analysed.length + text.length < end) throw new Stale();
    const length = finishedLength(text, dialect);
    if (length > 0) analysed = await withText(analyser, file, analysed, text.slice(0, length));
    if (end === file.size) return analysed;
    if (length > 0) continue;
    // No row is that long, so DuckDB will name the fault.
    if (bytes > 4 * pieceBytes) analysed = await withText(analyser, file, analysed, text);
    else bytes *= 2;
  }
}

/** Undefined: that line does not fit. */
async function withLastLine(
  analyser: Analyser,
  file: LocalFile,
  body: Analysed,
  line: string,
): Promise<Analysed | undefined> {
  if (line === '') return body;
  const breaks = line.split('\n').length - 1;
  if (breaks > (isBeingWritten(file) ? maxOpenLines : 0)) return withText(analyser, file, body, line);
  const whole = await withText(analyser, file, body, line).catch((error: unknown) => {
    const { cause, message } = error as Error;
    const [, expected, found] = /Columns: (\d+) Found: (\d+)/.exec(message) ?? [];
    // A line with too many cells is not the beginning of a row.
    if (!isFaultOfStatement(cause) || Number(found) > Number(expected)) throw error;
  });
  const lastType = ({ cells }: Analysed): string => spelledType(cells.slice(-1)) ?? '';
  const isCutInTime = whole && /^(DATE|TIME)/.test(lastType(body)) && lastType(whole) === 'VARCHAR';
  return whole && !(isCutInTime && analyser.kind === 'csv') ? whole : undefined;
}

async function changesSoon({ path, size, mtimeMs }: LocalFile): Promise<boolean> {
  const deadline = Math.min(Date.now(), mtimeMs) + restingTime;
  while (statSync(path).size === size) {
    if (Date.now() >= deadline) return false;
    await sleep(20);
  }
  return true;
}

async function withText(analyser: Analyser, file: LocalFile, before: Analysed, text: string): Promise<Analysed> {
  const { shape, length, rows } = before;
  const added = await withPiece(analyser, file, text, length, (piece) => scan(analyser, piece, shape, length === 0));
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
  analyser: Analyser,
  file: LocalFile,
  text: string,
  offset: number,
  use: (piece: string) => Promise<Result>,
): Promise<Result> {
  const piece = join(analyser.tmpDir, `piece-${crypto.randomUUID()}`);
  writeFileSync(piece, text, 'latin1');
  return naming(analyser, file, piece, offset, () => use(piece)).finally(() => rmSync(piece));
}

/** Gives DuckDB's complaint about `source` the name and the line of the file, in which `source` begins at `offset`. */
async function naming<Result>(
  { table, kind }: Analyser,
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
