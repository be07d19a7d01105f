// The simulation's invariants about actors: single instances, mailboxes, monitors, links and restarts.
import { echo } from './bounds.ts';
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** The key of an actor in one incarnation of a node. */
function actorOf(event: HistoryEvent): string {
  return `${String(event['life'])} ${event.ref ?? String(event['actor'])}`;
}

/** Time in ms until a node has noticed the end of an actor. */
const settles = 100;

/** A node runs at most one instance of each actor. The next one starts only after the previous one has ended. */
export function oneActorPerName(historyIndex: HistoryIndex): Finding[] {
  const alive = new Map<string, unknown>();
  return historyIndex.among('actor-begun', 'actor-gone').flatMap((event) => {
    const actor = actorOf(event);
    const other = alive.get(actor);
    if (event.event === 'actor-begun') alive.set(actor, event['task']);
    else if (other === event['task']) alive.delete(actor);
    if (event.event === 'actor-gone' || other === undefined) return [];
    return [
      { at: msOf(event), what: `${event.ref} started at ${event.on} while its previous instance was still there.` },
    ];
  });
}

/** Without faults, the cluster runs one instance of each actor. It starts on a node only after it has left the old one. */
export function oneActorInTheCluster(historyIndex: HistoryIndex): Finding[] {
  const homes = new Map<string, HistoryEvent>();
  return historyIndex.among('actor-begun', 'actor-gone').flatMap((event) => {
    const { ref = '' } = event;
    const home = homes.get(ref);
    if (event.event === 'actor-gone' && home?.['life'] === event['life']) homes.delete(ref);
    if (event.event !== 'actor-begun') return [];
    homes.set(ref, event);
    const at = msOf(event);
    const isCalm = historyIndex.faults.every((fault) => fault.at > at || fault.until + echo < at);
    if (home === undefined || home['life'] === event['life'] || !isCalm) return [];
    return [{ at, what: `${ref} started at ${event.on} while it was at ${home.on}.` }];
  });
}

/** An actor handles one message at a time, except for jobs that are declared as concurrent. */
export function oneMessageAtATime(historyIndex: HistoryIndex): Finding[] {
  const handled = new Map<string, string>();
  const actors = new Map<string, string>();
  return historyIndex.among('job-begun', 'job-over').flatMap((event) => {
    const { ref = '' } = event;
    if (event.event === 'job-over') handled.delete(actors.get(ref) ?? '');
    if (event.event !== 'job-begun' || event['alone'] !== true) return [];
    const actor = `${String(event['life'])} ${String(event['actor'])}`;
    const other = handled.get(actor);
    handled.set(actor, ref);
    actors.set(ref, actor);
    return other === undefined
      ? []
      : [{ at: msOf(event), what: `${ref} started at ${event.on} while its actor handled ${other}.` }];
  });
}

/** The number of waiting messages never exceeds the size of a mailbox. */
export function mailboxLimited(historyIndex: HistoryIndex): Finding[] {
  return historyIndex
    .named('job-begun')
    .filter((event) => Number(event['waiting'] ?? 0) > Number(event['size'] ?? Infinity))
    .map((event) => ({
      at: msOf(event),
      what: `${String(event['waiting'])} messages wait at ${event.on} in a mailbox for ${String(event['size'])}.`,
    }));
}

/** A monitor reports the end of its actor exactly once, unless its coordinator has closed. */
export function monitorsReportOnce(historyIndex: HistoryIndex): Finding[] {
  const told = new Map<unknown, number>();
  for (const event of historyIndex.named('monitor-told'))
    told.set(event['monitor'], (told.get(event['monitor']) ?? 0) + 1);
  const closed = new Set(
    historyIndex.named('closed').flatMap((event) => (event['done'] === true ? [event['life']] : [])),
  );
  return historyIndex.named('monitored').flatMap((event) => {
    const count = told.get(event['monitor']) ?? 0;
    if (count === 1 || (count === 0 && !closed.has(event['life']))) return [];
    return [{ at: msOf(event), what: `Monitor ${String(event['monitor'])} has reported ${count} ends.` }];
  });
}

/** Reasons for the end of a link that are not the end of an actor, or have no known time. */
const noEnds: ReadonlySet<unknown> = new Set(['unlinked', 'none', 'unreachable']);
/** Time in ms for a linked actor to finish its message and stop. */
const together = 5_000;

/** Invariant: two linked actors end together. Without faults, the instance of the other actor ends soon. */
export function linkedActorsEndTogether(historyIndex: HistoryIndex): Finding[] {
  const lives = historyIndex.among('actor-begun', 'actor-gone');
  return historyIndex.named('link-told').flatMap((event) => {
    const at = msOf(event);
    const isCalm = historyIndex.faults.every((fault) => fault.at > at + together || fault.until + together < at);
    if (noEnds.has(event['reason']) || at + together > historyIndex.end || !isCalm) return [];
    const own = lives.filter(({ ref }) => ref === event['left']);
    // An instance that has just started may already be the next one.
    const before = own.findLast((one) => one.event === 'actor-begun' && msOf(one) < at - settles);
    const isOver = own.some(
      (one) =>
        one.event === 'actor-gone' &&
        one['task'] === before?.['task'] &&
        one.on === before?.on &&
        msOf(one) <= at + together,
    );
    if (before === undefined || isOver) return [];
    return [
      {
        at,
        what: `${String(event['left'])} still runs at ${before.on}, although the actor that it was linked to has ended.`,
      },
    ];
  });
}

/** An actor that keeps crashing restarts at most as often as its kind allows. Then it does not start for a while. */
export function actorRestartsLimited(historyIndex: HistoryIndex): Finding[] {
  const lives = new Map<string, { readonly withinMs: number; readonly begun: readonly number[] }>();
  const leftAlone = new Map<string, number>();
  return historyIndex.among('actor-begun', 'actor-over').flatMap((event) => {
    const actor = actorOf(event);
    const at = msOf(event);
    const life = lives.get(actor);
    if (event.event === 'actor-over') {
      lives.delete(actor);
      if (event['cause'] !== undefined) leftAlone.set(actor, at + (life?.withinMs ?? 0) - settles);
    }
    if (event.event !== 'actor-begun') return [];
    const withinMs = Number(event['withinMs']);
    const begun = life?.begun ?? [];
    lives.set(actor, { withinMs, begun: [...begun, at] });
    const isEarly = at < (leftAlone.get(actor) ?? 0);
    const recent = begun.slice(1).filter((then) => then > at - withinMs + settles).length;
    if (!isEarly && (begun.length === 0 || recent < Number(event['maxRestarts']))) return [];
    if (!historyIndex.calm([event.on, `x ${event.on}`], at - 2 * withinMs, at)) return [];
    const why = isEarly ? 'although its restarts were used up' : `after ${recent} other restarts`;
    return [{ at, what: `${event.ref} was restarted at ${event.on} ${why}.` }];
  });
}
