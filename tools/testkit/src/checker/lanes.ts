// The simulation's invariants about lanes whose executors keep dying: when they go down, and when they return.
import { laneIntensity, laneRules } from '@muster/worker/testing';
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

const { maxRestarts, withinMs } = laneIntensity;
const { firstMs, mostMs: maxMs } = laneRules.backoff;

/** Time in ms until a running agent has noticed the death of an executor. */
const settles = 100;

function nameOf(event: HistoryEvent): string {
  return String(event['lane'] ?? event['died']);
}

/** The key of a lane in one incarnation of a node. */
function laneOf(event: HistoryEvent): string {
  return `${String(event['life'])} ${nameOf(event)}`;
}

/** Whether the node's agent was not stopped recently, so that it has noticed each death at once. */
function hears(historyIndex: HistoryIndex, event: HistoryEvent): boolean {
  return historyIndex.calm([event.on, `x ${event.on}`], msOf(event) - withinMs, msOf(event) + settles);
}

/** A lane goes down with exactly the first death above its limit. So a crash loop costs a known number of processes. */
export function laneRespectsItsLimit(historyIndex: HistoryIndex): Finding[] {
  /** For each lane, the executors that died under its jobs since it came up, with the time of their death. */
  const deaths = new Map<string, Map<unknown, number>>();
  return historyIndex.among('job-over', 'lane-down').flatMap((event) => {
    const isDeath = event.event === 'job-over' && event['died'] !== undefined;
    if (!isDeath && event.event !== 'lane-down') return [];
    const lane = laneOf(event);
    const at = msOf(event);
    const all = deaths.get(lane) ?? new Map<unknown, number>();
    const recent = [...all.values()].filter((then) => then > at - withinMs);
    deaths.set(lane, isDeath ? all.set(event['executor'], at) : new Map());
    // The agent may not have noticed the latest deaths yet.
    const heard = recent.filter((then) => then < at - settles);
    const isWrong = isDeath ? heard.length > maxRestarts : recent.length <= maxRestarts;
    if (!isWrong || !hears(historyIndex, event)) return [];
    const what = isDeath ? 'is still up' : 'went down';
    return [{ at, what: `The lane "${nameOf(event)}" of ${event.on} ${what} after ${recent.length} deaths.` }];
  });
}

/** Invariant: no job starts in a lane that is down. */
export function downLaneStartsNothing(historyIndex: HistoryIndex): Finding[] {
  const down = new Set<string>();
  return historyIndex.among('job-begun', 'lane-down', 'lane-up').flatMap((event) => {
    if (event.event === 'lane-down') down.add(laneOf(event));
    else if (event.event === 'lane-up') down.delete(laneOf(event));
    if (event.event !== 'job-begun' || !down.has(laneOf(event))) return [];
    return [
      {
        at: msOf(event),
        what: `${event.ref} started at ${event.on} in the lane "${String(event['lane'])}", which is down.`,
      },
    ];
  });
}

/** A lane that is down comes up again after a second, and after twice as long each further time. */
export function downLaneReturns(historyIndex: HistoryIndex): Finding[] {
  const falls = new Map<string, number>();
  const ups = [...historyIndex.named('lane-up'), ...historyIndex.named('node-down')];
  return historyIndex.named('lane-down').flatMap((event) => {
    const lane = laneOf(event);
    const fell = falls.get(lane) ?? 0;
    falls.set(lane, fell + 1);
    const from = msOf(event);
    const limit = from + Math.min(maxMs, firstMs * 2 ** fell) + settles;
    const isBack = ups.some((up) => {
      const isIt = up.event === 'node-down' ? up['life'] === event['life'] : laneOf(up) === lane;
      return isIt && msOf(up) >= from && msOf(up) <= limit;
    });
    if (isBack || limit > historyIndex.end || !historyIndex.calm([event.on], from, limit)) return [];
    return [
      {
        at: limit,
        what: `The lane "${String(event['lane'])}" of ${event.on} did not come up again within ${Math.round(limit - from)} ms.`,
      },
    ];
  });
}
