// The simulation's invariants about membership: when coordinators and guardians use, retire and forget listed nodes.
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Time in ms for which a node must be missing in all lists before it is retired, minus the difference between clocks. */
const absence = 59_000;

/** Time in ms for a listed node to come up, if there are no faults. */
const comesUp = 20_000;

/** A node that answers is retired only after it was missing in all lists for a minute. */
export function answeringNodesStay(historyIndex: HistoryIndex): Finding[] {
  const lists = historyIndex.named('listed');
  return historyIndex.among('node-retired', 'node-forgotten').flatMap((event) => {
    const at = msOf(event);
    const has = lists.find(
      (list) =>
        list['life'] === event['life'] &&
        msOf(list) > at - absence &&
        msOf(list) <= at &&
        (list['nodes'] as string[]).includes(String(event.node)),
    );
    if (has === undefined || (event.event === 'node-forgotten' && hasLeft(historyIndex, event))) return [];
    const what = `${event.node} was ${event.event.slice(5)} ${(at - msOf(has)).toFixed(0)} ms after a list that contained it.`;
    return [{ at, what }];
  });
}

/** A node that runs, can be reached and is in all lists gets work. */
export function listedNodesWork(historyIndex: HistoryIndex): Finding[] {
  const lists = historyIndex.named('listed');
  const works = historyIndex.among('session-up', 'node-restored', 'session-down', 'node-retired', 'node-forgotten');
  return historyIndex.named('coordinator-up').flatMap((up) => {
    const life = up['life'];
    const own = lists.filter((list) => list['life'] === life);
    const over = historyIndex
      .among('coordinator-gone', 'closed', 'fenced', 'ending')
      .find((event) => event.seq > up.seq);
    const end = over === undefined ? historyIndex.end : msOf(over);
    return (own.length === 0 ? [] : historyIndex.nodes).flatMap((node) => {
      const isAbout = (event: HistoryEvent): boolean => event['life'] === life && event.node === node;
      const events = works.filter((event) => isAbout(event) && !historyIndex.rested(event, node));
      return idleFrom(events, msOf(up)).flatMap(([idle, until]) => {
        const has = (list: HistoryEvent): boolean => (list['nodes'] as string[]).includes(node);
        const from = msOf(own.find((list) => msOf(list) >= idle && has(list))) || Infinity;
        const limit = from + comesUp;
        const isListed = own.every((list) => msOf(list) < from || msOf(list) > limit || has(list));
        const targets = ['c', 'c2', 'g', 'g2', node, `net ${node}`];
        const isCalm = historyIndex.calm(targets, from - comesUp, limit);
        if (Math.min(until, end) <= limit || !isListed || !isCalm) return [];
        return [{ at: limit, what: `${node} is in every list, but got no work for ${comesUp} ms.` }];
      });
    });
  });
}

/** Invariant: a guardian keeps a node that its coordinator has forgotten until no lease can exist there. */
export function guardiansKeepForgottenNodes(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.named('guardian-forgotten').flatMap((event) => {
    const at = msOf(event);
    const nodeOf = (one: HistoryEvent): string => /\/\/(\w+):/.exec(String(one['address']))?.[1] ?? '';
    const node = nodeOf(event);
    const forgotten = historyIndex
      .named('node-forgotten')
      .findLast((one) => one.node === node && one.incarnation === event.incarnation && one.seq < event.seq);
    const { lease } = historyIndex.constants;
    const kept = at - msOf(forgotten);
    const isAlone = historyIndex.hitting([node], at - 60_000, at).every(({ kind }) => kind === 'unlisted');
    if (forgotten === undefined || kept >= lease || !isAlone) return [];
    // The node is listed again, and the guardian's new link to it has replaced the old one.
    const isLinkedAnew = historyIndex
      .named('guardian-linked')
      .some(
        (one) =>
          nodeOf(one) === node &&
          one.incarnation === event.incarnation &&
          one.seq > forgotten.seq &&
          one.seq < event.seq,
      );
    if (isLinkedAnew) return [];
    return [{ at, what: `The guardian forgot ${node} only ${kept.toFixed(0)} ms after its coordinator.` }];
  });
}

/** Whether the node's process has ended. Then the node may be forgotten as soon as it is missing in a list. */
function hasLeft(historyIndex: HistoryIndex, { node, seq }: HistoryEvent): boolean {
  return historyIndex.named('node-down').some((event) => event.on === node && event.seq < seq);
}

/** The periods in which a node got no work, according to its events. */
function idleFrom(events: readonly HistoryEvent[], begin: number): (readonly [from: number, until: number])[] {
  const spans: (readonly [number, number])[] = [];
  let idle: number | undefined = begin;
  for (const event of events) {
    const works = event.event === 'session-up' || event.event === 'node-restored';
    if (works && idle !== undefined) spans.push([idle, msOf(event)]);
    idle = works ? undefined : (idle ?? msOf(event));
  }
  return idle === undefined ? spans : [...spans, [idle, Infinity]];
}
