// The simulation's invariants about durable actors: what their logs contain, and which instance may write.
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** A durable actor replies only after its log contains what it has recorded. */
export function acknowledgedIsRecorded(historyIndex: HistoryIndex): Finding[] {
  const requests = new Set(
    historyIndex.named('asked').flatMap((event) => (event['job'] === 'ledger.add' ? [event['request']] : [])),
  );
  const recorded = new Set<unknown>();
  return historyIndex.among('log-entry', 'row').flatMap((event) => {
    if (event.event === 'log-entry') recorded.add(event.ref);
    if (event.event === 'log-entry' || !requests.has(event['request']) || recorded.has(event.ref)) return [];
    return [{ at: msOf(event), what: `${event.ref} was acknowledged, but is not in the log.` }];
  });
}

/** The log of an actor contains each message once, even if its answer was lost several times. */
export function recordedOnce(historyIndex: HistoryIndex): Finding[] {
  const events = historyIndex.named('log-entry').filter((event) => event['kind'] === 'event');
  const first = new Map<unknown, HistoryEvent>();
  for (const event of events) if (!first.has(event.ref)) first.set(event.ref, event);
  return events
    .filter((event) => first.get(event.ref) !== event)
    .map((event) => ({ at: msOf(event), what: `${event.ref} is in the log twice.` }));
}

/** Invariant: if there are several instances of a durable actor, only the one that started last can write. */
export function newestLifeWrites(historyIndex: HistoryIndex): Finding[] {
  const owners = new Map<unknown, string>();
  return historyIndex.named('log-entry').flatMap((event) => {
    const owner = owners.get(event['log']);
    if (event['kind'] === 'life') owners.set(event['log'], event.on);
    if (event['kind'] === 'life' || owner === event.on) return [];
    return [
      { at: msOf(event), what: `${event.on} has written to ${String(event['log'])}, which belongs to ${owner}.` },
    ];
  });
}
