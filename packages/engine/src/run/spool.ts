/**
 * The lines of one attempt, in a file of its node. Each line is written at once, so that none is lost when the process is
 * killed, even in a busy loop. Most jobs are done before anybody reads the file: their last lines come with the result.
 */
import { pause, systemClock, wallClock, type Timer } from '@muster/base';
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { inspect } from 'node:util';
import type { JobLine, Level } from './lines.ts';
import { linesAtOnce } from './lines.ts';

/** Which attempt wrote the lines. */
export interface Attempt {
  readonly run: string;
  readonly checkpoint: string;
  readonly fence: number;
  readonly attempt: number;
}

/** The newest lines, which come with the result. */
const mostKept = 200;
/** Milliseconds after a line, before the engine hears that there are more. */
const noticeMs = 100;
/** The most lines that are parsed for one answer. */
const mostRead = 5_000;

export class Spool {
  readonly #path: string;
  readonly #notice: (count: number) => void;
  #file: number | undefined;
  #count: number = 0;
  #kept: JobLine[] = [];
  #timer: Timer | undefined;

  constructor(dataDir: string, attempt: Attempt, notice: (count: number) => void) {
    this.#path = pathOf(dataDir, attempt);
    this.#notice = notice;
  }

  write(level: Level, message: string, fields?: Readonly<Record<string, unknown>>): void {
    this.#count += 1;
    const line = { number: this.#count, time: wallClock(), level, message, ...(fields && { fields: plain(fields) }) };
    this.#file ??= begin(this.#path);
    writeSync(this.#file, `${JSON.stringify(line)}\n`);
    this.#kept.push(line);
    if (this.#kept.length >= 2 * mostKept) this.#kept = this.#kept.slice(-mostKept);
    this.#timer ??= systemClock.after(noticeMs, () => {
      this.#timer = undefined;
      this.#notice(this.#count);
    });
  }

  /** The last lines; the file stays only if there are more. */
  end(): readonly JobLine[] {
    this.#timer?.cancel();
    if (this.#file === undefined) return [];
    writeSync(this.#file, `${ended}\n`);
    closeSync(this.#file);
    const kept = this.#kept.slice(-linesAtOnce(this.#kept.slice(-mostKept).toReversed()));
    if (kept.length === this.#count) rmSync(this.#path, { force: true });
    return kept;
  }
}

const ended = '"ended"';

/** The first line names the writer. */
function begin(path: string): number {
  mkdirSync(dirname(path), { recursive: true });
  const file = openSync(path, 'w', 0o600);
  // oxlint-disable-next-line no-restricted-globals -- the reader has to know whether the writer lives
  writeSync(file, `${process.pid}\n`);
  return file;
}

/** The next lines behind a number, as far as they are written. `isLast`: the writer has ended, so wait for that, and remove the file. */
export async function readSpool(
  dataDir: string,
  attempt: Attempt,
  after: number,
  isLast: boolean,
): Promise<readonly JobLine[]> {
  const path = pathOf(dataDir, attempt);
  for (let waited = 0; ; waited += noticeMs) {
    const texts = textsOf(path);
    const isOver = texts.at(-1) === ended || !isAlive(Number(texts[0]));
    const rest = texts.slice(1 + after).filter((text) => text !== ended);
    const read = rest.slice(0, mostRead).map((text) => JSON.parse(text) as JobLine);
    const lines = read.slice(0, linesAtOnce(read));
    if (!isLast || lines.length < rest.length) return lines;
    // A killed process lives for a moment.
    if (isOver || waited > 5_000) {
      rmSync(path, { force: true });
      return lines;
    }
    await pause(noticeMs, { clock: systemClock });
  }
}

/** Whole lines only: the last one may be cut. */
function textsOf(path: string): string[] {
  try {
    return readFileSync(path, 'utf8').split('\n').slice(0, -1);
  } catch {
    return [];
  }
}

function isAlive(pid: number): boolean {
  try {
    // oxlint-disable-next-line no-restricted-globals -- signal 0 only asks
    return pid > 0 && process.kill(pid, 0);
  } catch {
    return false;
  }
}

function pathOf(dataDir: string, { run, checkpoint, fence, attempt }: Attempt): string {
  return join(dataDir, 'runs', encodeURIComponent(`${run} ${checkpoint} ${fence} ${attempt}`));
}

/** Fields as people read them, whatever they are. */
function plain(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const simple = (value: unknown): unknown =>
    typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value) || value === null
      ? value
      : inspect(value, { depth: 4, breakLength: Infinity });
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, simple(value)]));
}
