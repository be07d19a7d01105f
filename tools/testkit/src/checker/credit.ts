// The simulation's invariant about flow control: a stream whose reader waits does not starve for credit.
import { echo } from './bounds.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Time in ms after which a slow reader has read again, and a waiting job has got its slot again. */
const patience = 20_000;

/** The rows of a stream. */
interface Stream {
  sent: number;
  /** Number of rows that the reader has taken. */
  taken: number;
  /** Since when the job waits for credit. */
  parked: number | undefined;
  /** Since when the job waits for credit although its reader has taken all sent rows. */
  starved: number | undefined;
}

/** Invariant: if a reader has read everything and the job has another row, the reader gets it. */
export function awaitedRowsArrive(historyIndex: HistoryIndex): Finding[] {
  const findings: Finding[] = [];
  const streams = new Map<string, Stream>();
  const judge = (ref: string, { starved }: Stream, until: number): void => {
    if (starved === undefined || until - starved <= patience) return;
    const isHit = historyIndex.faults.some(
      ({ at, until: over, hits }) => hits.length > 0 && at <= until && over + echo >= starved,
    );
    if (isHit) return;
    findings.push({
      at: until,
      what: `${ref} got no credit for ${Math.round(until - starved)} ms, although its reader waited for the next row.`,
    });
  };
  for (const event of historyIndex.among('job-rows', 'row', 'job-parked', 'job-credit', 'job-over')) {
    const { ref = '' } = event;
    const stream = streams.get(ref) ?? { sent: 0, taken: 0, parked: undefined, starved: undefined };
    streams.set(ref, stream);
    const now = msOf(event);
    if (event.event === 'row') stream.taken += 1;
    else if (event.event === 'job-parked') stream.parked ??= now;
    else {
      judge(ref, stream, now);
      stream.parked = stream.starved = undefined;
      if (event.event === 'job-rows') stream.sent += Number(event['count']);
      if (event.event === 'job-over') streams.delete(ref);
    }
    if (stream.parked !== undefined && stream.taken >= stream.sent) stream.starved ??= now;
  }
  for (const [ref, stream] of streams) judge(ref, stream, historyIndex.end);
  return findings;
}
