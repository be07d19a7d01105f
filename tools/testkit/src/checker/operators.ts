import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Invariant: observers cannot change anything, and no node carries out their commands. */
export function observersChangeNothing(historyIndex: HistoryIndex): Finding[] {
  return [...historyIndex.named('operator'), ...historyIndex.named('operator-told')].flatMap((event) => {
    const did =
      event.event === 'operator'
        ? event['by'] === 'observer'
        : event['role'] === 'observer' && event['how'] === 'killed';
    return did
      ? [{ at: msOf(event), what: `${event.on}: an observer has killed ${event.refs?.join(', ') ?? 'a job'}.` }]
      : [];
  });
}
