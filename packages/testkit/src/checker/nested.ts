import { surelyDeadAfter } from '@muster/rexi';
import { calmBefore, slack } from './bounds.ts';
import { drift } from '../simulation/drift.ts';
import type { Chronicle, JobStory } from './chronicle.ts';
import type { Finding } from './violation.ts';

/**
 * No child outlives its parent. Without faults, the coordinator kills the child as soon as it learns of the parent's end. If a
 * node is lost, that takes the bound of a lost session, and the child's session may be lost afterwards. Faults of the coordinator
 * are not judged here, because its guardian and the leases then end both jobs.
 */
export function noChildOutlivesItsParent(chronicle: Chronicle): Finding[] {
  return [...chronicle.jobs.values()].flatMap((child) => {
    const parent = child.parent === undefined ? undefined : chronicle.jobs.get(child.parent);
    if (parent?.over === undefined) return [];
    const limit = limitOf(chronicle, parent, child, Math.max(parent.over, child.begun[0] ?? 0));
    if (limit === undefined || (child.over ?? Infinity) <= limit || limit > chronicle.end) return [];
    return [
      {
        at: limit,
        what: `${child.ref} (${child.job}) at ${child.node} still ran after its parent ${parent.ref} had ended at ${parent.over.toFixed(1)} ms.`,
      },
    ];
  });
}

function limitOf(chronicle: Chronicle, parent: JobStory, child: JobStory, from: number): number | undefined {
  const { kill, killGrace } = chronicle.constants;
  const own = chronicle.coordinatorOf(child.incarnation);
  const around = [...own, ...[parent, child].flatMap(({ node }) => [node, `net ${node}`, `x ${node}`])];
  const soon = from + killGrace + kill + slack;
  if (chronicle.calm(around, from - calmBefore, soon)) return soon;
  const late = from + 2 * surelyDeadAfter(chronicle.constants) * (1 + drift) + slack;
  return chronicle.calm(own, from - calmBefore, late) ? chronicle.withStops(child.node, late, 0) : undefined;
}
