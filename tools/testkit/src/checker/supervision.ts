// The simulation's invariants about supervisors: restart limits, and the order and time in which children stop.
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Maximum delay of a timer, in ms. */
const settles = 100;

/** The key of one start of a child, in one incarnation of the process. */
function runOf(event: HistoryEvent): string {
  return [event['life'], event['of'], event['child'], event['run']].map(String).join(' ');
}

function nameOf(event: HistoryEvent): string {
  return `${String(event['child'])} of ${String(event['of'])}`;
}

/** A supervisor restarts its children at most `maxRestarts` times in any period of `withinMs`. */
export function restartsLimited(historyIndex: HistoryIndex): Finding[] {
  const restarts = new Map<string, number[]>();
  return historyIndex.named('child-exited').flatMap((event) => {
    if (event['restarts'] !== true) return [];
    const supervisor = `${String(event['life'])} ${String(event['of'])}`;
    const at = msOf(event);
    const recent = (restarts.get(supervisor) ?? []).filter((then) => then > at - Number(event['withinMs']) + settles);
    restarts.set(supervisor, [...recent, at]);
    if (recent.length < Number(event['maxRestarts'])) return [];
    return [{ at, what: `${nameOf(event)} was restarted after ${recent.length} other restarts.` }];
  });
}

/** The existing children of each supervisor. */
class SupervisorChildren {
  readonly #up: Map<string, HistoryEvent> = new Map();

  read(event: HistoryEvent): void {
    if (event.event === 'child-up') this.#up.set(runOf(event), event);
    if (event.event === 'child-gone') this.#up.delete(runOf(event));
  }

  /** The children of a supervisor. */
  of(life: unknown, supervisor: string): HistoryEvent[] {
    return [...this.#up.values()].filter((event) => event['life'] === life && event['of'] === supervisor);
  }
}

/** Invariant: children stop in reverse order of their start. Each is asked to stop only after the later ones have ended. */
export function stopsInReverse(historyIndex: HistoryIndex): Finding[] {
  const supervisors = new SupervisorChildren();
  return historyIndex.among('child-up', 'child-gone', 'child-asked').flatMap((event) => {
    supervisors.read(event);
    if (event.event !== 'child-asked') return [];
    const behind = supervisors
      .of(event['life'], String(event['of']))
      .find((one) => Number(one['place']) > Number(event['place']));
    return behind === undefined
      ? []
      : [{ at: msOf(event), what: `${nameOf(event)} was asked to stop while ${nameOf(behind)} still existed.` }];
  });
}

/** A child that does not stop in time is killed. */
export function stopsInTime(historyIndex: HistoryIndex): Finding[] {
  const over = new Map<string, number>();
  for (const event of [...historyIndex.named('child-gone'), ...historyIndex.named('child-killed')])
    over.set(runOf(event), Math.min(over.get(runOf(event)) ?? Infinity, msOf(event)));
  const lives = new Map(historyIndex.named('coordinator-gone').map((event) => [event['life'], msOf(event)]));
  return historyIndex.named('child-asked').flatMap((event) => {
    const from = msOf(event);
    const limit = from + Number(event['shutdown'] ?? Infinity) + settles;
    const end = Math.min(historyIndex.end, lives.get(event['life']) ?? Infinity);
    if ((over.get(runOf(event)) ?? Infinity) <= limit || limit > end || !historyIndex.calm(['c'], from, limit))
      return [];
    return [{ at: limit, what: `${nameOf(event)} was not killed after its ${String(event['shutdown'])} ms to stop.` }];
  });
}

/** A supervisor ends only after all its children have ended. */
export function endsAfterItsChildren(historyIndex: HistoryIndex): Finding[] {
  const supervisors = new SupervisorChildren();
  /** The latest start of each supervisor that is itself a child. */
  const names = new Map<string, string>();
  return historyIndex.among('child-up', 'child-gone', 'child-asked').flatMap((event) => {
    supervisors.read(event);
    const key = `${String(event['life'])} ${String(event['child'])}`;
    if (event.event === 'child-up')
      names.set(`${String(event['life'])} ${String(event['of']).split(' ')[0]}`, String(event['of']));
    if (event.event !== 'child-gone') return [];
    const [left] = supervisors.of(event['life'], names.get(key) ?? '');
    return left === undefined
      ? []
      : [{ at: msOf(event), what: `${nameOf(event)} has ended, but ${nameOf(left)} still exists.` }];
  });
}
