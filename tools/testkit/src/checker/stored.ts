// The simulation's invariant about the shared `Store`: it returns what was put, and fails only because of a fault.
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** The errors of store calls, with the faults that cause them. */
const reasons: Readonly<Record<string, string>> = {
  lost: 'store-failing',
  full: 'store-full',
  timeout: 'store-slow',
};

/** Invariant: a store returns what was put into it, or an error that has a cause. */
export function storedIsAsPut(historyIndex: HistoryIndex): Finding[] {
  const sizes = new Map<unknown, unknown>();
  const dropped = new Set<unknown>();
  const gone = new Map<unknown, number>();
  return historyIndex.among('stored-told', 'stored-drop').flatMap((event) => {
    const key = event['key'];
    if (event.event === 'stored-drop') dropped.add(key);
    else if (event['what'] === 'put' && event['refused'] === undefined) sizes.set(key, event['size']);
    else if (event['refused'] !== undefined) return unreasonable(historyIndex, event, dropped.has(key));
    else if (event['what'] === 'drop') gone.set(key, Math.min(gone.get(key) ?? Infinity, msOf(event)));
    else if (Number(event['began']) > (gone.get(key) ?? Infinity))
      return [{ at: msOf(event), what: `${String(key)} still exists, although it was dropped.` }];
    else if (event['what'] === 'get' && (event['whole'] !== true || event['size'] !== sizes.get(key)))
      return [{ at: msOf(event), what: `${String(key)} is not what was put.` }];
    return [];
  });
}

function unreasonable(historyIndex: HistoryIndex, event: HistoryEvent, isDropped: boolean): Finding[] {
  const at = msOf(event);
  const refused = String(event['refused']);
  // Any fault during the call counts. The call may have been long, because its process may have been stopped.
  const began = Number(event['began'] ?? at);
  const since = (kind: string, ms: number): boolean =>
    historyIndex.faults.some((fault) => fault.kind === kind && fault.at <= at && fault.until + ms >= began);
  const isFair =
    refused === 'missing'
      ? isDropped || since('store-lost', Infinity)
      : refused === 'full'
        ? event['what'] === 'put' && since('store-full', 0)
        : since(reasons[refused] ?? 'nothing', 0);
  return isFair ? [] : [{ at, what: `A ${String(event['what'])} failed with ${refused} without a reason.` }];
}
