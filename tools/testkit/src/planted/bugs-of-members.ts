import { internals as coordinator } from '@muster/coordinator/testing';
import type { Planted } from './breaking.ts';
import { all, fix, override } from './breaking.ts';

const { ClusterNode, GuardianCore, GuardianSupervisor, MemberList } = coordinator;

/** Bugs in how a coordinator learns which nodes exist. They are planted to test the simulation's checker. */
export const bugsOfMembers: readonly Planted[] = [
  {
    name: 'absent-means-gone',
    breaks: 'If a node disappears from the lists but still answers, it stays in use for a minute.',
    plant: absentMeansGone,
  },
  {
    name: 'new-nodes-are-ignored',
    breaks: 'A node is dialled as soon as a list contains it, even if it was forgotten before.',
    plant: () =>
      all(
        absentMeansGone(),
        override(MemberList.prototype, 'take', function (real, list, now) {
          const isFirst = this.members.length === 0;
          return real(list, now).filter((effect) => isFirst || effect.do !== 'add');
        }),
      ),
  },
  {
    name: 'guardian-forgets-node-at-once',
    breaks: 'A guardian keeps a node that its coordinator has forgotten until none of their jobs can run there.',
    plant: () =>
      all(
        absentMeansGone(),
        override(GuardianCore.prototype, 'told', function (real, message, now) {
          const effects = real(message, now);
          return message.do === 'forget' ? [...effects, ...this.replaced(message.address)] : effects;
        }),
      ),
  },
  {
    name: 'returns-unguarded',
    breaks: 'After a rest, a session opens only when the guardian has a link to the node again.',
    plant: () => {
      const guarded = new WeakMap<object, Set<string>>();
      return override(GuardianSupervisor.prototype, 'guard', async function (real, address, node, addresses) {
        const known = guarded.get(this) ?? new Set();
        guarded.set(this, known);
        if (known.has(node)) return;
        await real(address, node, addresses);
        known.add(node);
      });
    },
  },
  {
    name: 'rests-with-jobs',
    breaks: 'A session that has a job does not end, however long nobody says anything there.',
    plant: () => fix(ClusterNode.prototype, 'load', () => 0),
  },
];

/** Drops nodes that are missing in a list a minute too early. */
function absentMeansGone(): () => void {
  return override(MemberList.prototype, 'check', (real, now, standingOf) => real(now + 60_000, standingOf));
}
