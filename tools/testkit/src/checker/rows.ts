// The simulation's invariants about streams: rows arrive in order and once, and credit windows are respected.
import { defaults } from '@muster/rexi';
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** A request, and the rows that its caller got. */
interface Request {
  readonly asked: HistoryEvent;
  /** The next expected row number of each reference. */
  readonly next: Map<string, number>;
  rows: number;
  highest: number;
  answered: HistoryEvent | undefined;
}

function follow(
  historyIndex: HistoryIndex,
  look: (request: Request, event: HistoryEvent) => string | undefined,
): Finding[] {
  const requests = new Map<unknown, Request>();
  const findings: Finding[] = [];
  for (const event of historyIndex.among('asked', 'row', 'answered')) {
    if (event.on !== 'caller') continue;
    if (event.event === 'asked') {
      requests.set(event['request'], { asked: event, next: new Map(), rows: 0, highest: -1, answered: undefined });
      continue;
    }
    const request = requests.get(event['request']);
    if (request === undefined) continue;
    const what = look(request, event);
    const name = `Request ${String(event['request'])} (${String(request.asked['kind'])})`;
    if (what !== undefined) findings.push({ at: msOf(event), what: `${name} ${what}` });
    if (event.event === 'answered') request.answered = event;
  }
  return findings;
}

/**
 * Invariant: the rows of each part are a prefix of the rows of one of its jobs: in order, without gaps and repetitions. If the
 * request is complete, they are all of them.
 */
export function rowsArePrefix(historyIndex: HistoryIndex): Finding[] {
  return follow(historyIndex, (request, event) => {
    const { next, asked } = request;
    if (event.event === 'answered') return incomplete(request, event);
    const ref = event.ref ?? '';
    const n = Number(event['n']);
    const due = next.get(ref) ?? 0;
    next.set(ref, due + 1);
    request.rows += 1;
    if (n !== due) return `got row ${n} of ${ref} instead of row ${due}.`;
    if (next.size > Number(asked['parts']))
      return `got rows of ${next.size} jobs for ${String(asked['parts'])} parts: ${ref} has repeated its part.`;
    if (asked['merged'] === true && n < request.highest) return `got row ${n} after row ${request.highest}.`;
    request.highest = n;
    return undefined;
  });
}

function incomplete({ asked, next, rows }: Request, event: HistoryEvent): string | undefined {
  // A cover is complete if every hash was answered for. Another invariant checks that.
  const isOther = asked['kind'] === 'partial' || asked['kind'] === 'cover';
  if (event['how'] !== 'complete' || isOther) return undefined;
  const count = Number(asked['count']);
  const short = [...next].find(([, got]) => got !== count && Number(asked['parts']) > 1);
  if (short !== undefined) return `is complete with ${short[1]} of ${count} rows of ${short[0]}.`;
  const all = Number(asked['parts']) * count;
  return rows === all || asked['limited'] === true ? undefined : `is complete with ${rows} rows of ${all}.`;
}

/** Nothing follows the end: an answered request gets no row and no second answer, and an ended job makes no row. */
export function nothingAfterTheEnd(historyIndex: HistoryIndex): Finding[] {
  const callers = follow(historyIndex, ({ answered }, event) =>
    answered === undefined ? undefined : `got another ${event.event} after its answer.`,
  );
  const over = new Set<string>();
  const jobs: Finding[] = [];
  for (const event of historyIndex.among('job-over', 'job-rows')) {
    if (event.event === 'job-over') over.add(event.ref ?? '');
    else if (event.event === 'job-rows' && over.has(event.ref ?? '')) {
      jobs.push({ at: msOf(event), what: `${event.ref} made rows after its end.` });
    }
  }
  return [...callers, ...jobs];
}

/** The sent rows of a stream, and its window. */
interface Ledger {
  window: { readonly rows: number; readonly bytes: number };
  sent: { rows: number; bytes: number };
  credited: { readonly rows: number; readonly bytes: number };
}

/** Unacknowledged rows and bytes never exceed the window. A single row may have more bytes. */
export function windowRespected(historyIndex: HistoryIndex): Finding[] {
  const findings: Finding[] = [];
  const none = { rows: 0, bytes: 0 };
  const streams = new Map<string, Ledger>();
  for (const event of historyIndex.among('job-start', 'job-window', 'job-credit', 'job-rows')) {
    const { ref = '' } = event;
    const rows = Number(event['rows']);
    const bytes = Number(event['bytes']);
    if (event.event === 'job-start') streams.set(ref, { window: { rows, bytes }, sent: { ...none }, credited: none });
    const stream = streams.get(ref);
    if (stream === undefined) continue;
    if (event.event === 'job-window') stream.window = { rows, bytes };
    if (event.event === 'job-credit') stream.credited = { rows, bytes };
    if (event.event !== 'job-rows') continue;
    const { sent, credited, window } = stream;
    sent.rows += Number(event['count']);
    sent.bytes += bytes;
    const open = { rows: sent.rows - credited.rows, bytes: sent.bytes - credited.bytes };
    if (open.rows > window.rows || (open.bytes > window.bytes && open.rows > 1)) {
      findings.push({
        at: msOf(event),
        what: `${ref} has ${open.rows} rows and ${open.bytes} bytes unacknowledged, with a window of ${window.rows} and ${window.bytes}.`,
      });
    }
  }
  return findings;
}

/** A coordinator never grants more than the configured window. The default window may grow. */
export function windowGranted(historyIndex: HistoryIndex): Finding[] {
  const { windowRows, windowBytes, windowBudget } = historyIndex.constants;
  const follows = windowRows === defaults.windowRows && windowBytes === defaults.windowBytes;
  const [rows, bytes] = follows ? [Infinity, windowBudget / 8] : [windowRows, windowBytes];
  return [...historyIndex.named('job-start'), ...historyIndex.named('job-window')]
    .filter((event) => Number(event['rows']) > rows || Number(event['bytes']) > bytes)
    .map((event) => ({
      at: msOf(event),
      what: `${event.ref} was granted ${String(event['rows'])} rows and ${String(event['bytes'])} bytes, more than ${rows} and ${bytes}.`,
    }));
}

/** All windows of a coordinator together stay within its budget. */
export function windowsWithinBudget(historyIndex: HistoryIndex): Finding[] {
  const findings: Finding[] = [];
  const windows = new Map<string, number>();
  const granted = new Map<string, number>();
  for (const event of historyIndex.among('job-start', 'job-window', 'job-over')) {
    const { ref = '' } = event;
    const [incarnation = ''] = ref.split('-');
    const bytes = event.event === 'job-over' ? 0 : Number(event['bytes']);
    const sum = (granted.get(incarnation) ?? 0) + bytes - (windows.get(ref) ?? 0);
    windows.set(ref, bytes);
    granted.set(incarnation, sum);
    if (sum <= historyIndex.constants.windowBudget) continue;
    findings.push({
      at: msOf(event),
      what: `${incarnation} has granted ${sum} bytes to its streams, more than its budget.`,
    });
  }
  return findings;
}

/** A row is acknowledged only after the consumer has taken it. */
export function ackedWasDelivered(historyIndex: HistoryIndex): Finding[] {
  const findings: Finding[] = [];
  const delivered = new Map<string, number>();
  for (const event of historyIndex.among('row', 'job-credit')) {
    const { ref = '' } = event;
    if (event.event === 'row') delivered.set(ref, (delivered.get(ref) ?? 0) + 1);
    else if (event.event === 'job-credit' && Number(event['rows']) > (delivered.get(ref) ?? 0)) {
      findings.push({
        at: msOf(event),
        what: `${ref} got an ack for ${String(event['rows'])} rows after ${delivered.get(ref) ?? 0} were delivered.`,
      });
    }
  }
  return findings;
}
