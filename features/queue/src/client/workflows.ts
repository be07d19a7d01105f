// Records that the workflows of a cancelled job are cancelled. The job cannot do that itself: it is killed, or waits for
// its next attempt. The handlers are those of the workflows' actor, `runs`.
import { untracedActor } from '@muster/actor/builtin';
import { actorKey, type PackedInfo } from '../protocol.ts';
import type { QueueHost } from './link.ts';

/** The list of workflows may be on an unavailable node, which must not hold up a cancel for long. */
const timeout = 5_000;

export function hasWorkflows(nodes: readonly { readonly jobs: readonly string[] }[]): boolean {
  return nodes.some(({ jobs }) => jobs.includes('runs.ofJob'));
}

/** Does nothing unless the job is cancelled. Never fails: a workflow that it misses stays interrupted. */
export async function cancelWorkflows(host: Pick<QueueHost, 'actor'>, queue: string, id: string): Promise<void> {
  const call = (kind: string, key: string, handler: string, args: unknown): Promise<unknown> =>
    untracedActor(host.actor(kind, key)).call(handler, args, { timeout });
  try {
    const entries = (await call('runs', '*', 'ofJob', { queue, id })) as { readonly name: string }[];
    if (entries.length === 0) return;
    // In this order, no entry is from a retry after the cancel.
    const job = (await call(queue, actorKey, 'ask', { op: 'get', id })) as PackedInfo | undefined;
    if (job?.state !== 'cancelled') return;
    for (const from of entries) {
      const to = await call('runs', from.name, 'jobCancelled', from);
      if (to !== undefined) await call('runs', '*', 'relist', { from, to });
    }
  } catch {
    // The job is cancelled all the same.
  }
}
