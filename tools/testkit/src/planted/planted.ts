import { internals as coordinator } from '@muster/coordinator/testing';
import { internals as worker } from '@muster/worker/testing';
import type { Planted } from './breaking.ts';
import { all, castsTwice, override, swap, unsaid } from './breaking.ts';
import { bugsOfChildren } from './bugs-of-children.ts';
import { bugsOfEnds } from './bugs-of-ends.ts';
import { bugsOfIsolation } from './bugs-of-isolation.ts';
import { bugsOfLeases, guardianDeafTo } from './bugs-of-leases.ts';
import { bugsOfLinks } from './bugs-of-links.ts';
import { bugsOfLogs } from './bugs-of-logs.ts';
import { bugsOfMembers } from './bugs-of-members.ts';
import { bugsOfObjects } from './bugs-of-objects.ts';
import { bugsOfOperators } from './bugs-of-operators.ts';
import { bugsOfRows } from './bugs-of-rows.ts';
import { bugsOfShards } from './bugs-of-shards.ts';
import { bugsOfStores } from './bugs-of-stores.ts';
import { bugsOfSupervision } from './bugs-of-supervision.ts';

const { Casts, GuardianCore, GuardianSupervisor } = coordinator;
const { CastDeduplicator, Termination, Poison, Streams } = worker;

/**
 * All bugs that `muster-sim --planted` can plant in the real code. Each is a plausible mistake that the simulation's
 * checker must catch. The bugs in casts, kills and guardians are here, and the others in `bugs-of-*.ts`.
 */
export const plantedBugs: readonly Planted[] = [
  {
    name: 'no-tombstone',
    breaks: 'A kill above the highest counter leaves a tombstone.',
    plant: () => swap(CastDeduplicator.prototype, 'killed', () => () => undefined),
  },
  {
    name: 'tombstone-forgotten-early',
    breaks: 'A tombstone stays until the counter has passed it, even if other jobs are cast meanwhile.',
    plant: () => {
      const newest = new WeakMap<object, number>();
      return all(
        override(CastDeduplicator.prototype, 'killed', function (real, counter) {
          newest.set(this, counter);
          real(counter);
        }),
        override(CastDeduplicator.prototype, 'cast', function (real, counter) {
          const verdict = real(counter);
          const forgotten = newest.get(this) !== counter;
          newest.delete(this);
          return verdict === 'killed' && forgotten ? 'new' : verdict;
        }),
      );
    },
  },
  {
    name: 'no-counter',
    breaks: 'A cast at or below the highest counter is dropped as a duplicate. (This bug also sends every cast twice.)',
    plant: () =>
      all(
        swap(CastDeduplicator.prototype, 'cast', () => () => 'new'),
        castsTwice(),
      ),
  },
  {
    name: 'session-end-kills-nothing',
    breaks: 'When a session ends, its jobs are killed.',
    plant: () => swap(Termination.prototype, 'endSession', () => () => undefined),
  },
  {
    name: 'parked-keeps-slot',
    breaks: 'A job that waits for credit releases its slot.',
    plant: () => swap(Streams.prototype, 'park', () => () => undefined),
  },
  {
    name: 'killed-in-the-queue-starts',
    breaks: 'A job that is killed while it waits for a slot does not start.',
    plant: () =>
      override(Termination.prototype, 'end', (real, job, reason, grace) => {
        if (job.state !== 'queued') real(job, reason, grace);
      }),
  },
  {
    name: 'poisoned-job-runs',
    breaks: 'If a job keeps killing its executors, it is refused with these arguments.',
    plant: () => swap(Poison.prototype, 'refuses', () => () => undefined),
  },
  {
    name: 'cast-before-registration',
    breaks: 'A counter is cast only after the guardian has acknowledged its block.',
    plant: () => swap(GuardianSupervisor.prototype, 'has', () => () => true),
  },
  {
    name: 'guardian-exits-without-fencing',
    breaks: 'When its coordinator has died, a guardian fences the incarnation at every node before it exits.',
    plant: () => swap(GuardianCore.prototype, 'pipeEnded', () => () => [{ do: 'exit', code: 0 }]),
  },
  {
    name: 'guardian-stays',
    breaks: 'A guardian exits when every node has answered or its leases have expired.',
    plant: () =>
      all(
        swap(GuardianCore.prototype, 'tick', () => () => []),
        guardianDeafTo('fenced'),
      ),
  },
  {
    name: 'kill-not-sent',
    breaks: "A kill is sent over the session's own link.",
    plant: () => unsaid('kill'),
  },
  {
    name: 'exit-not-sent',
    breaks: 'Every cast ends. If the job throws, it ends with `exit`.',
    plant: () => unsaid('exit'),
  },
  {
    name: 'grace-of-a-minute',
    breaks: 'A job that ignores an abort is killed after its grace period.',
    plant: () =>
      override(Termination.prototype, 'end', (real, job, reason, grace) => {
        real(job, reason, grace === 0 ? 0 : 60_000);
      }),
  },
  {
    name: 'killed-refs-are-kept',
    breaks: 'The coordinator forgets a reference that it has cancelled or killed.',
    plant: () =>
      override(Casts.prototype, 'forget', function (_real, counter) {
        return this.has(counter);
      }),
  },
  {
    name: 'down-not-reported',
    breaks: 'Every reference of a lost session gets `down`.',
    plant: () => swap(Casts.prototype, 'down', () => () => undefined),
  },
  ...bugsOfLeases,
  ...bugsOfRows,
  ...bugsOfIsolation,
  ...bugsOfEnds,
  ...bugsOfLinks,
  ...bugsOfOperators,
  ...bugsOfObjects,
  ...bugsOfStores,
  ...bugsOfLogs,
  ...bugsOfSupervision,
  ...bugsOfShards,
  ...bugsOfChildren,
  ...bugsOfMembers,
];

/**
 * Returns a planted bug by its name. Planted bugs prove that the simulation's checks find real mistakes.
 * @throws Error for an unknown name.
 */
export function plantedBug(name: string): Planted {
  const bug = plantedBugs.find((one) => one.name === name);
  if (bug !== undefined) return bug;
  throw new Error(`Unknown planted bug "${name}"; known bugs: ${plantedBugs.map((one) => one.name).join(', ')}.`);
}
