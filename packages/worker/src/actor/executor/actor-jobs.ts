import type { LinkedEnd } from '../define/actor.ts';
import { trapOf } from '../define/orders.ts';
import type { LoadedJob } from '../../job/load.ts';

/** The additional jobs of actor kinds, beside their messages: the actor itself, and `trapExit` if it is defined. */
export function actorJobs(jobs: Iterable<LoadedJob>): ReadonlyMap<string, LoadedJob> {
  const found = new Map<string, LoadedJob>();
  for (const job of jobs) {
    const { actor } = job;
    if (actor === undefined || found.has(actor.kind)) continue;
    // The schema belongs to a message.
    found.set(actor.kind, { ...job, schema: undefined });
    const trap = trapExitJob(job);
    if (trap !== undefined) found.set(trap.name, trap);
  }
  return found;
}

/** `trapExit` is a message without a sender. */
function trapExitJob({ actor, message, ...job }: LoadedJob): LoadedJob | undefined {
  const { trapExit } = message?.actor.options ?? {};
  if (actor === undefined || message === undefined || trapExit === undefined) return undefined;
  const handler = async (state: unknown, ended: LinkedEnd): Promise<void> => void (await trapExit(state, ended));
  const role = { ...actor, concurrent: false };
  return {
    ...job,
    name: trapOf(actor.kind),
    stream: false,
    schema: undefined,
    actor: role,
    message: { ...message, handler },
  };
}
