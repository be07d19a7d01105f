import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Invariant: an uncaught error is reported to the job that started the work, or to none. */
export function errorsReachTheirOwnJob(historyIndex: HistoryIndex): Finding[] {
  return historyIndex
    .among('job-blamed')
    .filter((event) => event['ref'] !== event['by'])
    .map((event) => ({
      at: msOf(event),
      what: `${String(event['ref'])} at ${event.on} got an error of ${String(event['by'])}.`,
    }));
}
