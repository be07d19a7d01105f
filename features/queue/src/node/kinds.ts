// Tells a node's agent how to run queued jobs and their child jobs: in which isolation, and when to reply.
import type { FailureFacts, QueuedPart } from '@muster/rexi';
import { isQueuedPart, queuedOf, runsAlone } from '@muster/rexi';
import type { Extension, Gate, Job, JobKind } from '@muster/worker/extension';
import { clipped, decoded } from '@muster/worker/extension';

/** A job that descends from a queued one. It needs a process that can be killed, and the next attempt must not meet its late work. */
const descendant: JobKind = {
  leavesOneFree: true,
  isolationOf: ({ isolation }) => (isolation === 'inline' ? 'shared' : undefined),
  repliesWhenClean: (_job, goesOn) => goesOn,
};

/** Finds the kinds of queued jobs and of their descendants. A node can get both without having a queue. */
export function queueKinds(gate?: Gate): Extension['kindOf'] {
  const queued: JobKind = {
    isBackground: true,
    leavesOneFree: true,
    gate,
    isolationOf: ({ isolation }, { shard }) => (isolation === 'exclusive' || runsAlone(shard) ? 'exclusive' : 'shared'),
    // The reply lets the next job of its key start.
    repliesWhenClean: ({ isolation }, goesOn) => goesOn || isolation === 'exclusive',
    attemptOf,
  };
  return (_entry, part, cast) => (isQueuedPart(part) ? queued : cast?.ofQueue === true ? descendant : undefined);
}

function attemptOf({ task }: Job): FailureFacts['attempt'] {
  const part = decoded(task.shard);
  if (!Array.isArray(part)) return undefined;
  const { queue, id, attempt, attempts } = queuedOf(part as unknown as QueuedPart);
  // Any coordinator may have sent this part.
  if (typeof queue !== 'string' || typeof id !== 'string' || typeof attempt !== 'number') return undefined;
  return {
    number: attempt,
    ...(Number.isFinite(attempts) && { of: attempts }),
    series: clipped(`${queue}/${id}`, 512),
  };
}
