// Writes a node's events, its jobs' lines and its refusals to its logger.
import type { Clock, Refusal, Trace } from '@muster/rexi';
import { warningIn } from '@muster/rexi';
import { lineCodec } from '../log/line-codec.ts';
import type { Facts, Log } from '../log/log.ts';
import type { Job } from './jobs/job.ts';

type Level = Parameters<Log['has']>[0];

/** The events that are logged, with level and text, and with a code if a program looks for the line. */
export type EventTexts = ReadonlyMap<string, readonly [Level, string, string?]>;

const logged: EventTexts = new Map([
  ['session-opened', ['info', 'a coordinator has opened a session']],
  ['session-ended', ['info', 'a session has ended']],
  ['session-resumed', ['info', 'a session was resumed over another link']],
  ['session-gone', ['debug', 'all jobs of a session have ended']],
  ['link-broke', ['info', 'the link of a session broke; it may be resumed']],
  ['link-ended', ['debug', 'a link has ended']],
  ['operator', ['info', 'an operator has changed something']],
  ['fence', ['info', 'a coordinator has ended, and so have its jobs']],
  ['start', ['debug', 'a job has started']],
  ['exit', ['info', 'a job has failed']],
  ['late-work-lost', ['warn', 'work that went on after the reply of a job was killed']],
  [
    'late-work-crowds',
    ['warn', "work of ctx.waitUntil holds slots that other jobs may need; use a queue, or isolation: 'shared'"],
  ],
  ['poisoned', ['warn', 'a job repeatedly killed its executors, and is refused with these arguments for a while']],
]);

/** Logs an event of the node, if `texts` has a line for it. */
export function recordEvent(log: Log, event: string, facts: Facts, texts: EventTexts = logged): void {
  const [level, sentence, code] = texts.get(event) ?? [];
  if (level === undefined || sentence === undefined || !log.has(level)) return;
  const { trace, ...rest } = facts as { trace?: Trace };
  log.write(level, sentence, { ...rest, ...(code && { code }), ...traceFacts(trace) });
}

/** Logs the lines of a job. They were checked, but not decoded yet. */
export function recordLines(log: Log, { task, entry }: Job, lines: readonly Uint8Array[]): void {
  if (lines.length === 0 || !log.has('info')) return;
  const about = { job: entry.name, ref: task.ref, ...traceFacts(task.trace) };
  for (const line of lines) {
    const { message, fields } = lineOf(line);
    // Each job repeats a warning, and its coordinator reports it once.
    if (warningIn({ message, fields }) === undefined) log.write('info', String(message), { ...about, fields });
  }
}

/** User code shares the executor, so a line may be any value. */
function lineOf(packed: Uint8Array): { readonly message: unknown; readonly fields?: unknown } {
  try {
    const line = lineCodec.unpack(packed) as { message?: unknown; fields?: unknown } | undefined;
    return typeof line?.message === 'string' ? { message: line.message, fields: line.fields } : noLine;
  } catch {
    return noLine;
  }
}

const noLine = { message: 'the job has logged an invalid line, or has more than 1024 entries in Maps and Sets' };

function traceFacts(trace: Trace | undefined): Facts {
  if (trace === undefined) return {};
  return { trace: trace.traceparent, tracestate: trace.tracestate, correlationId: trace.correlationId };
}

/** For this many ms, the same refusal is not logged again, since a client keeps retrying. */
const interval = 60_000;
/** Refusals that are remembered. A scanner may come from many hosts. */
const maxRemembered = 1_000;

/** Logs why clients were refused, each reason once a minute for each host. */
export class Refusals {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #logged: Map<string, number> = new Map();

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  add({ reason, text: why, from }: Refusal): void {
    const now = this.#clock.now();
    // The key omits the message, which may quote different text from the client each time.
    const key = `${reason} ${from}`;
    if (now - (this.#logged.get(key) ?? -Infinity) < interval) return;
    this.#logged.delete(key);
    if (this.#logged.size >= maxRemembered) this.#logged.clear();
    this.#logged.set(key, now);
    this.#log.write('warn', 'a link is refused', { why, from });
  }
}
