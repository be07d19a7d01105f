// The simulation's invariants about the start of jobs: at most once, never after a fence, and with exactly one end.
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Invariant: a reference starts at most once, across all nodes, incarnations and reconnects. */
export function startsOnce({ jobs }: HistoryIndex): Finding[] {
  return [...jobs.values()]
    .filter(({ begun }) => begun.length > 1)
    .map(({ ref, begun, node }) => ({
      at: begun[1] ?? 0,
      what: `${ref} was started ${begun.length} times, first at ${node}.`,
    }));
}

/** No job of an incarnation starts at a node that has fenced it. */
export function noStartAfterFence(historyIndex: HistoryIndex): Finding[] {
  const fences = new Map<string, number>();
  for (const event of historyIndex.named('fence')) {
    const key = `${String(event['life'])} ${event.incarnation}`;
    if (!fences.has(key)) fences.set(key, msOf(event));
  }
  return historyIndex.named('job-begun').flatMap((event) => {
    const [incarnation] = (event.ref ?? '').split('-');
    const fenced = fences.get(`${String(event['life'])} ${incarnation}`);
    if (fenced === undefined || msOf(event) <= fenced) return [];
    return [
      {
        at: msOf(event),
        what: `${event.ref} started at ${event.on}, which had fenced its incarnation at ${fenced.toFixed(1)} ms.`,
      },
    ];
  });
}

/** After a node has ended a session, no job of that coordinator starts there until another session is open. */
export function noStartAfterSession(historyIndex: HistoryIndex): Finding[] {
  const open = new Map<string, boolean>();
  return historyIndex.among('session-opened', 'session-ended', 'job-begun').flatMap((event) => {
    const of = event.event === 'job-begun' ? (event.ref ?? '').split('-')[0] : event.incarnation;
    const key = `${String(event['life'])} ${of}`;
    if (event.event === 'session-opened') open.set(key, true);
    if (event.event === 'session-ended') open.set(key, false);
    if (event.event !== 'job-begun' || open.get(key) !== false) return [];
    return [{ at: msOf(event), what: `${event.ref} started at ${event.on}, whose session with it had ended.` }];
  });
}

/** How long a node refuses a job that kills its executors, in ms. */
const refusal = 60_000;

/** If a job keeps killing its executors, its node does not run it with the same arguments for a while. */
export function poisonRefused(historyIndex: HistoryIndex): Finding[] {
  const keyOf = (event: HistoryEvent): string =>
    [event['life'], event['job'], event['args']].map((part) => String(part)).join(' ');
  const begun = historyIndex.named('job-begun');
  return historyIndex.named('poisoned').flatMap((poisoned) => {
    const death = begun.find(({ ref }) => ref === poisoned.ref);
    if (death === undefined) return [];
    const from = msOf(poisoned);
    const again = begun.find(
      (event) => msOf(event) > from && msOf(event) < from + refusal && keyOf(event) === keyOf(death),
    );
    if (again === undefined) return [];
    return [
      {
        at: msOf(again),
        what: `${again.ref} (${String(again['job'])}) started at ${again.on}, which should refuse it as poisoned.`,
      },
    ];
  });
}

/** A job is refused as poisoned only if it has killed executors. */
export function poisonHasAReason(historyIndex: HistoryIndex): Finding[] {
  const known = historyIndex.named('poisoned');
  return historyIndex.named('answered').flatMap((event) => {
    if (event['code'] !== 'poisoned') return [];
    const reason = known.some(
      (poisoned) => poisoned.on === event.node && poisoned['job'] === event['job'] && msOf(poisoned) <= msOf(event),
    );
    return reason
      ? []
      : [{ at: msOf(event), what: `Request ${String(event['request'])} was refused as poisoned without a reason.` }];
  });
}

/** A job is cast only after its guardian has acknowledged its counter. */
export function registeredBeforeCast(historyIndex: HistoryIndex): Finding[] {
  const findings: Finding[] = [];
  const registered = new Map<string, number>();
  for (const event of historyIndex.among('guardian-registered', 'cast')) {
    if (event.event === 'guardian-registered') {
      const incarnation = String(event.incarnation);
      registered.set(incarnation, Math.max(registered.get(incarnation) ?? 0, Number(event['to'])));
    }
    if (event.event !== 'cast') continue;
    for (const ref of event.refs ?? []) {
      const counter = Number.parseInt(ref.split('-')[1] ?? '', 16);
      if (counter <= (registered.get(String(event.incarnation)) ?? 0)) continue;
      findings.push({ at: msOf(event), what: `${ref} was cast before its guardian had acknowledged it.` });
    }
  }
  return findings;
}

/** Every cast ends in exactly one of value, last, exit and down, unless its coordinator has cancelled or killed it. */
export function oneEnd(historyIndex: HistoryIndex): Finding[] {
  const findings: Finding[] = [];
  const open = new Map<string, string>();
  const ended = new Map<string, string>();
  for (const event of historyIndex.among('cast', 'kill', 'cancel', 'ended')) {
    const refs = event.event === 'cast' || event.event === 'kill' ? (event.refs ?? []) : [event.ref ?? ''];
    if (event.event === 'cast') for (const ref of refs) open.set(ref, `${String(event['life'])} ${event.incarnation}`);
    else if (event.event === 'ended' || event.event === 'kill' || event.event === 'cancel') {
      for (const ref of refs) {
        const before = ended.get(ref);
        const how = event.event === 'ended' ? String(event['how']) : event.event;
        if (before !== undefined)
          findings.push({ at: msOf(event), what: `${ref} ended with ${how} after it had ended with ${before}.` });
        ended.set(ref, how);
        open.delete(ref);
      }
    }
  }
  for (const [ref, whose] of open) {
    const [, incarnation = ''] = whose.split(' ');
    const alive = !historyIndex
      .named('coordinator-gone')
      .some((event) => String(event['life']) === whose.split(' ')[0]);
    if (alive && historyIndex.named('left').length > 0 && historyIndex.silent.has(incarnation)) {
      findings.push({ at: historyIndex.end, what: `${ref} was cast and never ended.` });
    }
  }
  return findings;
}
