import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Invariant: a session has one link. The old link is destroyed before the session is resumed over another one. */
export function oneLinkPerSession(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.named('session-resumed').flatMap((event) => {
    const links = Number(event['links'] ?? 1);
    const what = `Session ${event.session} of ${event.incarnation} with ${event.node} was resumed with ${links} open links.`;
    return links > 1 ? [{ at: msOf(event), what }] : [];
  });
}
