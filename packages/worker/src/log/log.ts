// The logger interface of a node, two simple implementations, and the escaping of untrusted text in log lines.

import type { LogLevel } from '@muster/rexi';
import { logLevels } from '@muster/rexi';

type LineLevel = Exclude<LogLevel, 'silent'>;

/** The context of a line: `job`, `ref`, `trace`, … */
export type Facts = Readonly<Record<string, unknown>>;

/** Receives the log lines of a node and its jobs. */
export interface Log {
  /** Lower levels are not written. Can be changed at any time. */
  level: LogLevel;
  /** Whether a line of this level would be written. Check it before building an expensive line. */
  has(level: LineLevel): boolean;
  write(level: LineLevel, message: string, facts?: Facts): void;
  /** Sets the secrets that no line may show from now on. @internal */
  withhold?(secrets: readonly string[]): void;
}

/** Discards everything. */
export const noLog: Log = { level: 'silent', has: () => false, write: () => undefined };

/** Passes on warnings as plain text, for nodes without a configured log. */
export function plainLog(tell: (line: string) => void): Log {
  return {
    level: 'warn',
    has(level) {
      return logLevels.indexOf(level) >= logLevels.indexOf(this.level);
    },
    write(level, message) {
      if (this.has(level)) tell(message);
    },
  };
}

/** Maximum length of a line in characters. */
const maxLength = 4_096;

const shortEscapes: ReadonlyMap<string, string> = new Map([
  ['\n', String.raw`\n`],
  ['\r', String.raw`\r`],
  ['\t', String.raw`\t`],
]);

/**
 * Escapes control characters, line separators and direction marks, so that external text can neither start a new log
 * line nor control a terminal.
 */
export function oneLine(text: string): string {
  return escaped(text.slice(0, maxLength));
}

/** The same without a maximum length. In JSON, the escapes keep their meaning. */
export function escaped(text: string): string {
  return text.replaceAll(/[\p{Cc}\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu, escape);
}

function escape(character: string): string {
  const code = character.charCodeAt(0).toString(16).padStart(4, '0');
  return shortEscapes.get(character) ?? `\\u${code}`;
}
