import { surelyDeadAfter } from '@muster/rexi';
import { calmBefore, slack } from './bounds.ts';
import { drift } from '../simulation/drift.ts';
import type { HistoryIndex, JobStory } from './history-index.ts';
import type { Finding } from './violation.ts';

/**
 * Invariant: no child outlives its parent. Without faults, the coordinator kills the child as soon as it learns of the parent's
 * end. If a node is lost, that takes the bound of a lost session, and the child's session may be lost afterwards. Faults of the
 * coordinator are not judged here, because its guardian and the leases then end both jobs.
 */
export function noChildOutlivesItsParent(historyIndex: HistoryIndex): Finding[] {
  return [...historyIndex.jobs.values()].flatMap((child) => {
    const parent = child.parent === undefined ? undefined : historyIndex.jobs.get(child.parent);
    if (parent?.over === undefined) return [];
    const limit = limitOf(historyIndex, parent, child, Math.max(parent.over, child.begun[0] ?? 0));
    if (limit === undefined || (child.over ?? Infinity) <= limit || limit > historyIndex.end) return [];
    return [
      {
        at: limit,
        what: `${child.ref} (${child.job}) at ${child.node} still ran after its parent ${parent.ref} had ended at ${parent.over.toFixed(1)} ms.`,
      },
    ];
  });
}

function limitOf(historyIndex: HistoryIndex, parent: JobStory, child: JobStory, from: number): number | undefined {
  const { kill, killGrace } = historyIndex.constants;
  const own = historyIndex.coordinatorOf(child.incarnation);
  const around = [...own, ...[parent, child].flatMap(({ node }) => [node, `net ${node}`, `x ${node}`])];
  const soon = from + killGrace + kill + slack;
  if (historyIndex.calm(around, from - calmBefore, soon)) return soon;
  const late = from + 2 * surelyDeadAfter(historyIndex.constants) * (1 + drift) + slack;
  return historyIndex.calm(own, from - calmBefore, late) ? historyIndex.withStops(child.node, late, 0) : undefined;
}
