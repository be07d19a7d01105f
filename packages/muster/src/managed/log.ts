import { CallerContext } from '@muster/base';
import { printable } from '@muster/base/text';

/** The part of pino's interface that `Cluster.local` uses. Fastify's `app.log` and `console` have it too. */
export interface Logger {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** The context in which Muster was imported. That of a pipe or socket belongs to the request that happened to start the cluster. */
const nobody = new CallerContext();

/** Calls a logger in the async context of the request that a line is about, so that it can add the id of that request. */
export class CallersLogger implements Logger {
  readonly #logger: Logger;
  #find: ((ref: string) => CallerContext | undefined) | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** The seam of `connect`. */
  readonly findsCallers = (find: (ref: string) => CallerContext | undefined): void => void (this.#find = find);
  readonly info: Logger['info'] = (...line) => this.#write('info', ...line);
  readonly warn: Logger['warn'] = (...line) => this.#write('warn', ...line);
  readonly error: Logger['error'] = (...line) => this.#write('error', ...line);

  #write(level: keyof Logger, fields: { readonly ref?: unknown }, message: string): void {
    const context = typeof fields.ref === 'string' ? this.#find?.(fields.ref) : undefined;
    (context ?? nobody).run(() => this.#logger[level](fields, message));
  }
}

/** A line of a node's log, or about a node. */
export interface LogLine {
  readonly level: string;
  readonly msg: string;
  [fact: string]: unknown;
}

/** Passes on warnings and errors, and to a logger also what jobs log. */
export function report({ level, msg, ...facts }: LogLine, logger: Logger | undefined): void {
  delete facts['time']; // A logger adds its own.
  const isProblem = level === 'warn' || level === 'error';
  // The node's own line about a failed job has a reference too, and a code.
  if (!isProblem && !('ref' in facts && !('code' in facts))) return;
  // A local node comes back with its logs, so that advice would lose a queue for nothing.
  if ('queue' in facts && typeof facts['why'] === 'string')
    facts['why'] = facts['why'].split(' Bring the logs back')[0];
  try {
    if (logger !== undefined) return logger[isProblem ? level : 'info'](facts, msg);
  } catch {
    // Its stream may have ended before the cluster. That must not crash the service.
  }
  // Its callers get the error, and programs let actors crash on purpose.
  if (msg === 'an actor has crashed' && facts['unheard'] !== true) return;
  if ('queue' in facts) delete facts['stack']; // It is unreadable in one line, and the queue keeps it.
  const details = Object.entries(facts).map(([name, value]) => ` ${name}=${JSON.stringify(value)}`);
  if (isProblem) print(`muster: ${printable(msg + details.join(''))}\n`);
}

/** A service whose error stream nobody reads any more goes on. Without a listener, a failed write would end it. */
export function print(text: string): void {
  // oxlint-disable-next-line no-restricted-globals -- this shell prints what nodes and jobs say
  const { stderr } = process;
  stderr.write(text, (error) => {
    if (error && stderr.listenerCount('error') === 0) stderr.once('error', () => undefined);
  });
}
