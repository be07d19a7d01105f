// The simulation's invariants about reloads: removed jobs do not start, and coordinators learn about added ones.
import { echo } from './bounds.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Time in ms until a coordinator has learned about reloaded jobs. The message may wait behind rows, and take several frames. */
const settles = 5_000;

/** The job that reloads add and remove. */
const job = 'seasonal';

/** A job that was removed from the jobs module does not start after the reload. */
export function removedJobsDoNotStart(historyIndex: HistoryIndex): Finding[] {
  const has = new Map<unknown, unknown>();
  return historyIndex.among('reloaded', 'job-begun').flatMap((event) => {
    if (event.event === 'reloaded') has.set(event['life'], event['has']);
    if (event.event !== 'job-begun' || event['job'] !== job || has.get(event['life']) !== false) return [];
    return [{ at: msOf(event), what: `${event.ref} started at ${event.on}, which no longer has this job.` }];
  });
}

/** Invariant: coordinators learn which jobs a node has loaded. */
export function reloadsAreAnnounced(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.named('jobs-known').flatMap((event) => {
    const { node = '', known, has } = event;
    const at = msOf(event);
    // The message about another reload may still be on its way.
    const isNews = historyIndex.named('reloaded').some((one) => one.on === node && msOf(one) > at - settles + 1);
    const isCalm = historyIndex.calm(['c', 'g', node, `net ${node}`], at - 2 * settles, at);
    if (known === undefined || known === has || isNews || !isCalm) return [];
    return [
      { at, what: `${node} has ${has === true ? 'added' : 'removed'} a job, and its coordinator does not know it.` },
    ];
  });
}

/** A request for a loaded job does not fail with `unknown_job`. */
export function loadedJobsAreFound(historyIndex: HistoryIndex): Finding[] {
  const asked = new Map(historyIndex.named('asked').map((event) => [event['request'], msOf(event)]));
  return historyIndex.named('answered').flatMap((event) => {
    if (event['code'] !== 'unknown_job') return [];
    const at = msOf(event);
    const from = (asked.get(event['request']) ?? at) - settles;
    const isTroubled = historyIndex.faults.some(
      ({ kind, at: began, until }) => kind !== 'reload' && began <= at && until + echo >= from,
    );
    const host = historyIndex.nodes.find((node) => hasAllTheTime(historyIndex, node, from, at));
    if (isTroubled || host === undefined) return [];
    return [{ at, what: `Request ${String(event['request'])} failed with unknown_job, although ${host} has the job.` }];
  });
}

function hasAllTheTime(historyIndex: HistoryIndex, node: string, from: number, to: number): boolean {
  const reloads = historyIndex.named('reloaded').filter(({ on }) => on === node);
  const before = reloads.findLast((event) => msOf(event) <= from);
  const up = historyIndex.named('node-up').findLast((event) => event.on === node && msOf(event) <= from);
  const isLoaded = before === undefined || before['has'] === true || before['life'] !== up?.['life'];
  return up !== undefined && isLoaded && !reloads.some((event) => msOf(event) > from && msOf(event) <= to);
}
