// The logger of a node: writes JSON or readable lines through pino, which is loaded on first use.

import { createRequire } from 'node:module';
import type * as Pino from 'pino';
import { escaped } from './log.ts';
import type { LogLevel } from '@muster/rexi';
import type { Log } from './log.ts';
import { truncate, tidy } from './tidy.ts';

export interface PinoLogOptions {
  /** The node's name, in each line. */
  readonly node: string;
  readonly level: LogLevel;
  /** One JSON object per line. Otherwise: readable text. */
  readonly json: boolean;
  /** In ms since the epoch. */
  readonly now: () => number;
  /** Strings that must never appear in a line. */
  readonly secrets?: readonly string[];
  /** Receives one line including its newline. */
  write(line: string): void;
}

interface PinoLog extends Log {
  /** Loads pino, which takes as long as starting an empty process. Otherwise the first use of the log does that. */
  readonly load: () => void;
}

/** A log based on pino. Each value has at most 2 KiB, no control characters and no secrets. */
export function pinoLog(options: PinoLogOptions): PinoLog {
  let made: Pino.Logger | undefined;
  let { secrets = [] } = options;
  const logger = (): Pino.Logger => (made ??= newLogger(options, () => secrets));
  return {
    load: () => void logger(),
    withhold: (all) => void (secrets = all),
    get level() {
      return logger().level as LogLevel;
    },
    set level(next) {
      logger().level = next;
    },
    has: (level) => logger().isLevelEnabled(level),
    write(level, message, facts = {}) {
      if (logger().isLevelEnabled(level)) logger()[level](tidy(facts), truncate(message));
    },
  };
}

function newLogger({ node, level, json, now, write }: PinoLogOptions, secrets: () => readonly string[]): Pino.Logger {
  const { pino } = createRequire(import.meta.url)('pino') as typeof Pino;
  return pino(
    {
      level,
      base: { node },
      timestamp: () => `,"time":${now()}`,
      formatters: { level: (label) => ({ level: label }) },
    },
    {
      write(text: string) {
        const hidden = secrets().flatMap((secret) => secret.trim() || []);
        // In the JSON form, each secret has only one spelling.
        const line = hidden.reduce((rest, secret) => rest.replaceAll(inJson(secret), '[withheld]'), text.trimEnd());
        write(`${json ? escaped(line) : readable(JSON.parse(line) as Record<string, unknown>)}\n`);
      },
    },
  );
}

function inJson(text: string): string {
  return JSON.stringify(text).slice(1, -1);
}

/** The fields at the beginning of each line. */
const leadingFields: ReadonlySet<string> = new Set(['level', 'time', 'node', 'msg']);

/** Formats a log line for people: `12:00:00.000 info  a: counted job=count ref=… files=3`. */
function readable(line: Readonly<Record<string, unknown>>): string {
  const { level, time, node, msg } = line;
  const facts = Object.entries(line).flatMap(([name, value]) =>
    leadingFields.has(name) ? [] : `${name}=${formatValue(value)}`,
  );
  return escaped(
    [timeOfDay(Number(time)), String(level).padEnd(5), `${String(node)}: ${String(msg)}`, ...facts].join(' '),
  );
}

/** `hh:mm:ss.mmm`, UTC. */
function timeOfDay(time: number): string {
  const ms = Math.floor(time) % 86_400_000;
  const parts = [ms / 3_600_000, (ms / 60_000) % 60, (ms / 1_000) % 60];
  const [h, m, s] = parts.map((part) => String(Math.floor(part)).padStart(2, '0'));
  return `${h}:${m}:${s}.${String(ms % 1_000).padStart(3, '0')}`;
}

/** Text without white space is written as it is, anything else as JSON. */
function formatValue(value: unknown): string {
  return typeof value === 'string' && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}
