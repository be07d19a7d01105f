/**
 * The log of a workflow run: the types of its lines, their size limits, and `Lines`, which keeps the newest in memory.
 */
import { fitting } from '@muster/base';

/** The levels of log lines, from the lowest to the highest. */

export const levels = ['debug', 'info', 'warn', 'error'] as const;
/** The level of a line in a workflow's log. */
export type Level = (typeof levels)[number];

/** A line as its job wrote it. */
export interface JobLine {
  /** Counted from 1 in each attempt, without gaps. */
  readonly number: number;
  /** Milliseconds since 1970, on the clock of its node. */
  readonly time: number;
  readonly level: Level;
  readonly message: string;
  readonly fields?: Readonly<Record<string, unknown>> | undefined;
}

/** A line of the run's log. Errors have the level `error`, and say what to do. */
export interface LogLine extends JobLine {
  /** Empty: the engine itself. */
  readonly checkpoint: string;
  readonly attempt: number;
  readonly node: string;
  /** Advice for the reader of an error. */
  readonly todo?: string | undefined;
  /** A dry run has written it. */
  readonly isDryRun?: boolean;
}

/** A conflict after which the checkpoint runs again is no error. */
export const repeated = { level: 'warn', todo: 'The checkpoint runs again.' } as const;

/** A line of a workflow's log, with its position there. */
export interface RunLine extends LogLine {
  /** Its position in the log, counted from 1. */
  readonly position: number;
}

/** Which lines of a workflow's log to read. */
export interface LineFilter {
  /** Begin behind this position. */
  readonly after?: number | undefined;
  /** The maximum number of lines. Default 1000. */
  readonly count?: number | undefined;
  readonly checkpoint?: string | undefined;
  /** This level and those above it. Default: all. */
  readonly level?: Level | undefined;
}

export const defaultLines = 1_000;

/** The most lines that a run keeps. The oldest go first. */
export const maxLines = 100_000;

/** The maximum number of characters in all kept lines. */
const maxCharacters = 2 ** 28;

/** Lines and bytes that share a message, at most. A longer line travels alone. */
const atOnce = { lines: 5_000, bytes: 2 ** 20 };

/** How many of the first lines share a message. */
export function linesAtOnce(lines: readonly JobLine[]): number {
  return fitting(lines.slice(0, atOnce.lines), atOnce.bytes, (line) => Buffer.byteLength(JSON.stringify(line)));
}

/** Whether the lines are few and short enough to travel beside something else. */
export function areLight(lines: readonly JobLine[]): boolean {
  return lines.length <= atOnce.lines && lines.reduce((sum, line) => sum + sizeOf(line), 0) <= 2 ** 16;
}

/** Roughly, in characters. */
function sizeOf({ message, fields }: JobLine): number {
  const texts: unknown[] = [message, ...Object.entries(fields ?? {}).flat()];
  return texts.reduce((sum: number, text) => sum + (typeof text === 'string' ? text.length : 8), 64);
}

/** Keeps the newest lines. Removing in steps makes it cheap. */
export class Lines {
  #lines: LogLine[];
  /** The position of the first line. */
  #first: number;
  #size: number;

  constructor(lines: readonly LogLine[] = [], first: number = 1) {
    this.#lines = [...lines];
    this.#first = first;
    this.#size = lines.reduce((sum, line) => sum + sizeOf(line), 0);
  }

  get first(): number {
    return this.#first;
  }

  get end(): number {
    return this.#first + this.#lines.length - 1;
  }

  all(): readonly LogLine[] {
    return this.#lines;
  }

  add(lines: readonly LogLine[]): void {
    for (const line of lines) {
      this.#lines.push(line);
      this.#size += sizeOf(line);
    }
    if (this.#lines.length <= maxLines * 1.1 && this.#size <= maxCharacters * 1.1) return;
    let surplus = 0;
    for (const line of this.#lines) {
      if (this.#lines.length - surplus <= maxLines && this.#size <= maxCharacters) break;
      this.#size -= sizeOf(line);
      surplus += 1;
    }
    this.#lines = this.#lines.slice(surplus);
    this.#first += surplus;
  }

  /** A warning stands in the place of lines that were dropped. */
  read({ after = 0, count = defaultLines, checkpoint, level = 'debug' }: LineFilter): RunLine[] {
    const found: RunLine[] = [];
    const position = this.#first - 1;
    if (after < position && count > 0 && isAtLeast('warn', level)) {
      const message = `The first ${position} lines of this run were dropped. A run keeps its newest ${maxLines} lines, and 256 MiB of them.`;
      const time = this.#lines[0]?.time ?? 0;
      found.push({ position, number: 0, time, level: 'warn', message, checkpoint: '', attempt: 0, node: '' });
    }
    for (let at = Math.max(0, after + 1 - this.#first); at < this.#lines.length && found.length < count; at += 1) {
      const line = this.#lines[at];
      if (line === undefined || !isAtLeast(line.level, level)) continue;
      if (checkpoint === undefined || checkpoint === line.checkpoint)
        found.push({ position: this.#first + at, ...line });
    }
    return found;
  }
}

export function isAtLeast(level: Level, min: Level): boolean {
  return levels.indexOf(level) >= levels.indexOf(min);
}
