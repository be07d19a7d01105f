// The output of `muster-worker`: log lines, and events such as `ready`, which form the node's history.
import { channel } from 'node:diagnostics_channel';
import { readerOf, standardError, standardOutput } from './descriptors.ts';
import { LineStream } from './line-stream.ts';
import type { WorkerOptions } from './options.ts';
import { now } from './wall-clock.ts';

/** Time in ms to write the remaining lines when the node has ended. */
const flushMs = 200;

/** Publishes each event synchronously, so that a chaos test can act on it before the node continues. */
const history = channel('muster:history');

/** Writes a node's log lines and its history. No reader of either can block the node. */
export class Output {
  readonly #options: WorkerOptions;
  readonly #log: LineStream;
  /** Undefined: standard output is a file, which takes each line at once. */
  readonly #history: LineStream | undefined;

  constructor(options: WorkerOptions) {
    const { 'json-fd': jsonFd } = options;
    const reader = readerOf(standardOutput);
    this.#options = options;
    this.#log = new LineStream(jsonFd ?? standardError);
    // Two streams into one pipe, as after `2>&1` or under systemd, would tear each other's lines.
    if (jsonFd !== undefined || (reader !== undefined && reader === readerOf(standardError))) this.#history = this.#log;
    // Opening `process.stdout` makes its pipe non-blocking, so that a stuck reader holds no thread.
    else if (reader !== undefined) this.#history = new LineStream(process.stdout.fd);
  }

  readonly log = (line: string): void => this.#log.write(line);

  /** Prints an event: as JSON if that is wanted, or else as a sentence. */
  say(event: string, facts: Record<string, unknown>, sentence: string): void {
    if (history.hasSubscribers) history.publish({ event, ...facts });
    const line = this.#options.json ? JSON.stringify({ event, at: now(), ...facts }) : sentence;
    (this.#history ?? process.stdout).write(`${line}\n`);
  }

  /** Reports a problem, whatever the log level. A descriptor for JSON lines gets nothing else. */
  complain(msg: string): void {
    const { id, 'json-fd': jsonFd } = this.#options;
    const line = { level: 'error', time: now(), node: id, msg };
    this.log(jsonFd === undefined ? `muster-worker: ${msg}\n` : `${JSON.stringify(line)}\n`);
  }

  /** Resolves with whether the process can exit. */
  async close(): Promise<boolean> {
    const streams = new Set([this.#log, this.#history ?? this.#log]);
    return (await Promise.all([...streams].map((stream) => stream.close(flushMs)))).every(Boolean);
  }
}
