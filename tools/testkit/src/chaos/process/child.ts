// `Child`, the base class of all processes that the chaos lab starts: it collects their output and records their end.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { within } from './wait.ts';

/** How and when a process has ended. `at` is in ms since the epoch. */
export interface Ending {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly at: number;
}

/** A process that a test has started. */
export class Child {
  readonly pid: number;
  /** Start time in ms since the epoch. */
  readonly begun: number = now();
  /** Resolves when it has ended, and `output` and `errors` have all that it wrote. */
  readonly ended: Promise<Ending>;
  ending: Ending | undefined;
  /** When it was first sent SIGKILL. Effects of its death may be visible before its end. */
  killedAt: number | undefined;
  output = '';
  errors = '';
  readonly #child: ChildProcess;

  constructor(child: ChildProcess) {
    this.#child = child;
    this.pid = child.pid ?? 0;
    child.stdout?.setEncoding('utf8').on('data', (chunk: string) => (this.output += chunk));
    child.stderr?.setEncoding('utf8').on('data', (chunk: string) => (this.errors += chunk));
    this.ended = this.#end();
  }

  /** Sends a signal. Returns the time in ms since the epoch. */
  signal(signal: NodeJS.Signals): number {
    const at = now();
    if (signal === 'SIGKILL') this.killedAt ??= at;
    this.#child.kill(signal);
    return at;
  }

  /** Resolves when it has ended. @throws with `what` if it is still running after `ms` milliseconds. */
  gone(what: string, ms = 10_000): Promise<Ending> {
    return within(`${what} has ended`, ms, this.ended);
  }

  /** Closes its output pipes, so that writing to them fails. */
  hangUp(): void {
    this.#child.stdout?.destroy();
    this.#child.stderr?.destroy();
  }

  /** Stops reading its error stream without closing it. */
  stopReading(): void {
    this.#child.stderr?.pause();
  }

  async #end(): Promise<Ending> {
    const [code, signal] = (await once(this.#child, 'exit')) as [number | null, NodeJS.Signals | null];
    const ending = { code, signal, at: now() };
    // Node may report the end before it has read the last output, and `close` never comes while a descendant holds a pipe. All of
    // that output is in the pipes by now, and one whole turn of the event loop reads it.
    await setImmediate();
    await setImmediate();
    this.ending = ending;
    return ending;
  }
}

/** ms since the epoch with fractions, like the times of files and other processes. */
export function now(): number {
  return performance.timeOrigin + performance.now();
}

/** Calls `take` with each complete line. */
export function eachLine(take: (line: string) => void): (chunk: string) => void {
  let rest = '';
  return (chunk) => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) take(line);
  };
}
