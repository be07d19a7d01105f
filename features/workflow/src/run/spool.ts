/**
 * Keeps the log lines of one attempt in a file of its node. Each line is written at once, so that none is lost when the process is
 * killed, even in a busy loop. Most jobs are done before anybody reads the file: their last lines come with the result.
 *
 * The first line of the file names its writer. The others are numbered by their place, since two threads append them.
 */
import { isObject, orUndefined, pause, systemClock, wallClock } from '@muster/base';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { startMarkOf } from '@muster/base/os';
import { canBeKey, isPlain } from '../document/values.ts';
import { propertyOf, shown } from './failure.ts';
import type { JobLine, Level } from './lines.ts';
import { levels } from './lines.ts';
import { masked } from './mask.ts';

/** Which attempt wrote the lines. */
export interface Attempt {
  readonly run: string;
  /** Tells the run from a removed one of the same name. Earlier releases have none. */
  readonly id?: string | undefined;
  readonly checkpoint: string;
  readonly fence: number;
  readonly attempt: number;
  /** Only the file says so, for the execution that finds it. */
  readonly isDryRun?: boolean;
}

/** A line on its way to the engine. */
export interface SpooledLine extends JobLine {
  /** Where the next line begins in the file. The last line of a page has it. */
  readonly offset?: number;
  /** An attempt of an earlier execution has written it, with this number. */
  readonly of?: Pick<Attempt, 'checkpoint' | 'attempt' | 'isDryRun'> & { readonly number: number };
}

/** A place in a spool: behind the line with this number. */
export interface Cursor {
  readonly after: number;
  /** Absent: the lines have to be counted. */
  readonly offset?: number | undefined;
}

interface Header extends Attempt {
  readonly pid: number;
  readonly start: string | undefined;
}

/** Bytes of the lines that come with a notice or the result, and of those in an answer. A longer line is an answer of its own. */
const pageBytes = { carried: 2 ** 18, asked: 2 ** 20 };
/** A longer message continues in the next line, so that each line can travel. */
const maxCharacters = 2 ** 21;
/** Milliseconds that a reader waits for the end of a killed writer. */
const dyingMs = 5_000;
/** Milliseconds after which the file of a dead writer is removed, if no execution of its run has taken it. */
const keptMs = 7 * 86_400_000;

const ended = '"ended"';

export class Spool {
  /** The spellings of the secrets that no line may show. */
  readonly forms: readonly string[];
  readonly #attempt: Attempt;
  readonly #dataDir: string;
  #path: string | undefined;
  #file: number | undefined;
  #isOver: boolean = false;
  #cursor: Cursor = { after: 0 };
  /** The first lines that the file did not take, their bytes, and the number of the others. */
  readonly #unwritten: Omit<JobLine, 'number'>[] = [];
  #unwrittenBytes: number = 0;
  #lost: number = 0;

  constructor(dataDir: string, attempt: Attempt, forms: readonly string[] = []) {
    this.#dataDir = dataDir;
    this.forms = forms;
    this.#attempt = attempt;
  }

  /** Takes two hashes, which a silent attempt is spared. */
  get path(): string {
    return (this.#path ??= pathOf(this.#dataDir, this.#attempt));
  }

  /** Never throws, whatever it gets. */
  write(level: Level, message: unknown, given?: unknown): void {
    let text = masked(shown(message), this.forms);
    let fields = given === undefined || given === null ? undefined : plain(given, this.forms);
    const asText = JSON.stringify(fields ?? '');
    if (asText.length > maxCharacters / 2 || !Object.keys(fields ?? {}).every(canBeKey))
      [text, fields] = [`${text} ${asText}`, undefined];
    const line = { time: wallClock(), level: levels.includes(level) ? level : 'info' };
    for (let at = 0, end; at === 0 || at < text.length; at = end) {
      end = at + maxCharacters;
      if ((text.codePointAt(end - 1) ?? 0) > 0xff_ff) end += 1;
      this.#append({ ...line, message: text.slice(at, end), ...(at === 0 && fields && { fields }) });
    }
  }

  /** Counts lines that could not be written. */
  lose(count: number): void {
    this.#lost += count;
  }

  /** The file, to append to. @throws the system's error */
  open(): number {
    if (this.#file !== undefined) return this.#file;
    fs.mkdirSync(dirname(this.path), { recursive: true });
    fs.rmSync(this.path, { force: true });
    this.#file = fs.openSync(this.path, 'a', 0o600);
    // oxlint-disable-next-line no-restricted-globals -- the reader has to know whether the writer lives
    const { pid } = process;
    fs.writeFileSync(
      this.#file,
      `${JSON.stringify({ ...this.#attempt, pid, start: startMarkOf(pid) } satisfies Header)}\n`,
    );
    return this.#file;
  }

  /** The next lines that it has not returned yet, as far as a notice can carry them, and the number of the last one. */
  news(): { readonly lines: readonly SpooledLine[]; readonly count: number } {
    const lines = this.#next();
    return { lines: isCarried(lines) ? lines : [], count: this.#cursor.after };
  }

  /** The last `count` of the lines that `news` has not returned yet. It still will. */
  unread(count: number): readonly SpooledLine[] {
    let last: readonly SpooledLine[] = [];
    if (this.#file === undefined) return last;
    for (
      let cursor = this.#cursor, page;
      (page = readPage(this.path, cursor, pageBytes.asked).lines).length > 0;
      cursor = behind(page)
    )
      last = [...last, ...page].slice(-count);
    return last;
  }

  /** The last lines. The file stays if there are more, or if it is still `needed`. */
  end(isNeeded: boolean = false): readonly SpooledLine[] {
    let last: readonly SpooledLine[] =
      this.#file === undefined ? [] : readPage(this.path, { after: 0 }, pageBytes.carried).lines;
    for (let page; (page = this.#next()).length > 0;) if (this.#cursor.after > (last.at(-1)?.number ?? 0)) last = page;
    const count = this.#cursor.after;
    // The result could be too large with these lines, and the number of this one says that the file has more.
    if (!isCarried(last) || (last.at(-1)?.number ?? 0) < count)
      last = [{ number: count + 1, time: wallClock(), level: 'debug', message: 'The attempt has ended.' }];
    this.#isOver = true;
    const file = this.#file;
    if (file !== undefined) {
      orUndefined(() => fs.writeFileSync(file, `${ended}\n`));
      orUndefined(() => fs.closeSync(file));
      if (!isNeeded && (last[0]?.number ?? 1) === 1) orUndefined(() => fs.rmSync(this.path));
    }
    const message = `${this.#lost} lines are missing, since the node cannot write ${this.path}. Is its disk full?`;
    if (this.#lost > 0) this.#unwritten.push({ time: wallClock(), level: 'warn', message });
    const after = last.at(-1)?.number ?? 0;
    return [...last, ...this.#unwritten.map((line, at) => ({ ...line, number: after + 1 + at }))];
  }

  /** Copies the lines that earlier executions of the run have left on this node, because their process was killed. */
  async takeLeft(): Promise<void> {
    const { run, id, fence } = this.#attempt;
    const dir = folderIn(this.#dataDir);
    if (!fs.existsSync(dir)) return;
    const prefix = hashOf(run);
    for (const name of orUndefined(() => fs.readdirSync(dir)) ?? []) {
      const found = join(dir, name);
      const header = name.startsWith(prefix) ? headerOf(found) : undefined;
      if (header === undefined || (id !== undefined && header.id !== undefined && header.id !== id)) {
        orUndefined(() => sweep(found));
        continue;
      }
      if (header.fence >= fence || name.endsWith(`.${fence}`)) continue;
      // Of several checkpoints that begin together, one gets the file.
      const path = join(dir, `${name.split('.')[0]}.${fence}`);
      if (orUndefined(() => (fs.renameSync(found, path), true)) === undefined) continue;
      const { checkpoint, attempt, isDryRun } = header;
      for (let cursor: Cursor = { after: 0 }, lines; (lines = await readRest(path, cursor)).length > 0;) {
        for (const { number, offset: _, ...line } of lines)
          this.#append({ of: { checkpoint, attempt, number, ...(isDryRun && { isDryRun }) }, ...line });
        cursor = behind(lines);
      }
    }
  }

  #next(): readonly SpooledLine[] {
    if (this.#file === undefined) return [];
    const { lines } = readPage(this.path, this.#cursor, pageBytes.carried);
    if (lines.length > 0) this.#cursor = behind(lines);
    return lines;
  }

  #append(line: Omit<SpooledLine, 'number'>): void {
    if (this.#isOver) return;
    const text = `${JSON.stringify(line)}\n`;
    if (this.#unwrittenBytes === 0 && orUndefined(() => (fs.writeFileSync(this.open(), text), true))) return;
    this.#unwrittenBytes += text.length;
    if (this.#unwrittenBytes <= pageBytes.carried) this.#unwritten.push(line);
    else this.#lost += 1;
  }
}

/** The next lines, as far as they are written. `isLast`: the writer has ended, so wait for that, and remove the file behind its last line. */
export async function readSpool(
  dataDir: string,
  attempt: Attempt,
  cursor: Cursor,
  isLast: boolean,
): Promise<readonly SpooledLine[]> {
  const path = pathOf(dataDir, attempt);
  return isLast ? await readRest(path, cursor) : readPage(path, cursor, pageBytes.asked).lines;
}

async function readRest(path: string, cursor: Cursor): Promise<readonly SpooledLine[]> {
  for (let waited = 0; ; waited += 50) {
    // A killed process lives for a moment.
    const isDead = waited > dyingMs || !isAlive(headerOf(path));
    const { lines, hasEnded } = readPage(path, cursor, pageBytes.asked);
    if (lines.length > 0) return lines;
    if (isDead || hasEnded) break;
    await pause(50, { clock: systemClock });
  }
  orUndefined(() => fs.rmSync(path));
  return [];
}

function behind(lines: readonly SpooledLine[]): Cursor {
  return { after: lines.at(-1)?.number ?? 0, offset: lines.at(-1)?.offset };
}

function isCarried(lines: readonly SpooledLine[]): boolean {
  return lines.length !== 1 || JSON.stringify(lines).length <= pageBytes.carried;
}

function readPage(path: string, { after, offset }: Cursor, bytes: number): { lines: SpooledLine[]; hasEnded: boolean } {
  const lines: SpooledLine[] = [];
  let [number, end, size, hasEnded] = [offset === undefined ? -1 : after, offset ?? 0, 0, false];
  for (const text of textsOf(path, end)) {
    hasEnded = text.length === ended.length && text.toString() === ended;
    if (hasEnded || (lines.length > 0 && size + text.length > bytes)) break;
    number += 1;
    end += text.length + 1;
    if (number <= after) continue;
    size += text.length;
    const line = orUndefined(() => JSON.parse(text.toString()) as JobLine);
    lines.push({ ...(line ?? { time: wallClock(), level: 'warn', message: text.toString() }), number });
  }
  const last = lines.pop();
  return { lines: last === undefined ? [] : [...lines, { ...last, offset: end }], hasEnded };
}

/** Whole lines only: the last one may be cut. */
function* textsOf(path: string, offset: number): Generator<Buffer> {
  const file = orUndefined(() => fs.openSync(path, 'r'));
  if (file === undefined) return;
  try {
    const begun: Buffer[] = [];
    for (let at = offset; ;) {
      const buffer = Buffer.allocUnsafe(2 ** 16);
      let chunk = buffer.subarray(0, orUndefined(() => fs.readSync(file, buffer, 0, buffer.length, at)) ?? 0);
      if (chunk.length === 0) return;
      at += chunk.length;
      for (let end; (end = chunk.indexOf(10)) >= 0; chunk = chunk.subarray(end + 1))
        yield Buffer.concat([...begun.splice(0), chunk.subarray(0, end)]);
      begun.push(chunk);
    }
  } finally {
    fs.closeSync(file);
  }
}

function headerOf(path: string): Header | undefined {
  // A pipe whose maker was killed would block its reader.
  if (path.endsWith('-pipe')) return undefined;
  const [text] = textsOf(path, 0);
  const header = orUndefined((): unknown => JSON.parse(String(text)));
  return isObject(header) ? (header as Header) : undefined;
}

function sweep(path: string): void {
  if (wallClock() - fs.statSync(path).mtimeMs > keptMs && !isAlive(headerOf(path))) fs.rmSync(path);
}

/** In another container, another process may have the writer's id. Without /proc, a reused id costs a reader `dyingMs`. */
function isAlive(writer: Header | undefined): boolean {
  return writer?.start !== undefined && startMarkOf(writer.pid) === writer.start;
}

function folderIn(dataDir: string): string {
  return join(dataDir, 'runs');
}

function pathOf(dataDir: string, { run, id = '', checkpoint, fence, attempt }: Attempt): string {
  return join(folderIn(dataDir), `${hashOf(run)}-${fence}-${hashOf(id + checkpoint)}-${attempt}`);
}

/** Hashes a name, which may be too long for a file name. */
function hashOf(name: string): string {
  return createHash('sha256').update(name).digest('hex').slice(0, 24);
}

/** Fields as people read them, whatever they are. */
function plain(fields: unknown, forms: readonly string[]): Readonly<Record<string, unknown>> {
  const simple = (value: unknown): unknown => {
    const text = masked(shown(value), forms);
    const isSimple = typeof value === 'boolean' || Number.isFinite(value) || value === null;
    return isSimple && text === shown(value) ? value : text;
  };
  const isRecord = isObject(fields) && !(fields instanceof Error) && !ArrayBuffer.isView(fields);
  const names = isRecord ? orUndefined(() => Object.keys(fields)) : undefined;
  // A Map or a Date has no keys.
  if (names === undefined || (names.length === 0 && !isPlain(fields))) return { value: simple(fields) };
  // No value with this key can travel.
  const keyOf = (name: string): string => (name === '__proto__' ? '[__proto__]' : masked(name, forms));
  return Object.fromEntries(names.map((name) => [keyOf(name), simple(propertyOf(fields, name))]));
}
