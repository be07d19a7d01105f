import { drift } from '../simulation/drift.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** An invariant of the simulation: a node never renews a session whose lease has expired. */
export function noRenewalAfterExpiry(historyIndex: HistoryIndex): Finding[] {
  const ends = new Map<string, number>();
  return historyIndex.named('renewed').flatMap((event) => {
    const session = `${String(event['life'])} ${event.incarnation} ${event.session}`;
    const at = msOf(event);
    const end = ends.get(session) ?? Infinity;
    ends.set(session, at + Number(event['left']) * (1 + drift));
    if (at <= end) return [];
    return [
      {
        at,
        what: `${event.on} renewed session ${event.session} of ${event.incarnation}, whose lease had ended at ${end.toFixed(1)} ms.`,
      },
    ];
  });
}
