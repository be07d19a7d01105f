// Logging for the nodes that Muster starts itself: their lines go to the service's logger or to standard error.
import { CallerContext } from '@muster/base';
import { warnOnce } from '@muster/base/files';
import { printable } from '@muster/base/text';
import type { NodeOwner } from '@muster/coordinator';
import { logLevels } from '@muster/rexi';
import type { Facts, Log } from '@muster/worker';

/** The part of pino's interface that `Cluster.local` uses. Fastify's `app.log` and `console` have it too. */
export interface Logger {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/**
 * The async context in which Muster was imported, for lines that belong to no request. A pipe's or socket's context is
 * that of the request that happened to start the cluster.
 */
const noRequest = new CallerContext();

/** A line of a node's log, or about a node. */
export interface LogLine {
  readonly level: string;
  readonly msg: string;
  [fact: string]: unknown;
}

export type Warn = (message: string, facts: object) => void;

/**
 * Forwards the log lines of nodes to the service's logger, or else to its standard error. It selects them by code,
 * never by text.
 */
export class ServiceLog {
  readonly logger: Logger | undefined;
  /** For the service's handle, which has warnings of its own, and knows whose request a line is about. */
  readonly hooks: Pick<NodeOwner, 'warn' | 'findsCallers'>;
  #findCaller: ((ref: string) => CallerContext | undefined) | undefined;

  constructor(logger: Logger | undefined) {
    this.logger = logger;
    this.hooks = logger
      ? { warn: (text, code) => this.warn(text, { code }), findsCallers: (find) => (this.#findCaller = find) }
      : {};
  }

  readonly warn: Warn = (msg, facts) => this.write({ level: 'warn', msg, ...facts });

  /** Passes on warnings and errors, and to a logger also what jobs log. `key`: warnings of the process with the same key count as one. */
  write(line: LogLine, key: string = line.msg): void {
    const { level, msg, ...facts } = line;
    const { logger } = this;
    if (logger === undefined && isWarningOfProcess(line)) return warnOnce(key, msg, line.code);
    delete facts['time']; // A logger adds its own.
    const isProblem = level === 'warn' || level === 'error';
    // The node's own line about a failed job has a reference too, and a code.
    if (!isProblem && !('ref' in facts && !('code' in facts))) return;
    // In the context of its request, a logger can add the id of that request.
    const caller = typeof facts['ref'] === 'string' ? this.#findCaller?.(facts['ref']) : undefined;
    try {
      if (logger !== undefined) return (caller ?? noRequest).run(() => logger[isProblem ? level : 'info'](facts, msg));
    } catch {
      // Its stream may have ended before the cluster. That must not crash the service.
    }
    if (isProblem) printProblem(msg, facts);
  }
}

/**
 * Whether the line is a process warning (code `MUSTER_*`), such as a missing system feature or a file that others can
 * read.
 */
export function isWarningOfProcess(line: LogLine): line is LogLine & { readonly code: string } {
  return typeof line['code'] === 'string' && line['code'].startsWith('MUSTER_');
}

function printProblem(message: string, facts: Record<string, unknown>): void {
  if (facts['code'] === 'actor_crashed') {
    // Its callers get the error, and programs let actors crash on purpose.
    if (facts['unheard'] !== true) return;
    delete facts['code'];
  }
  if ('queue' in facts) delete facts['stack']; // It is unreadable in one line, and the queue keeps it.
  const details = Object.entries(facts).map(([name, value]) => ` ${name}=${JSON.stringify(value)}`);
  print(`muster: ${printable(message + details.join(''))}\n`);
}

/** The log of a node in this process. */
export function nodeLog(minLevel: Log['level'], write: (level: string, message: string, facts: Facts) => void): Log {
  return {
    level: minLevel,
    has(level) {
      return logLevels.indexOf(level) >= logLevels.indexOf(this.level);
    },
    write(level, message, facts = {}) {
      if (this.has(level)) write(level, message, facts);
    },
  };
}

/** Prints text and ignores write errors. Without an error listener, a closed pipe would end the service. */
export function print(text: string, to: 'stdout' | 'stderr' = 'stderr'): void {
  // oxlint-disable-next-line no-restricted-globals -- this shell prints what nodes and jobs say
  const stream = process[to];
  stream.write(text, (error) => {
    if (error && stream.listenerCount('error') === 0) stream.once('error', () => undefined);
  });
}
