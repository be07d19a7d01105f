// Records that the workflows of a cancelled job are cancelled. The job cannot do that itself: it is killed, or waits for
// its next attempt. The handlers are those of the workflows' actor, `runs`.
import { untracedActor } from '@muster/actor/builtin';
import { actorKey, type PackedInfo } from '../protocol.ts';
import type { QueueHost } from './link.ts';

/** The list of workflows may be on an unavailable node, which must not hold up a cancel for long. */
const timeout = 5_000;

/** An entry in the list of workflows. */
interface Entry {
  readonly name: string;
  readonly job: { readonly id: string; readonly addedAt: number };
}

export function hasWorkflows(nodes: readonly { readonly jobs: readonly string[] }[]): boolean {
  return nodes.some(({ jobs }) => jobs.includes('runs.ofJobs'));
}

/**
 * For those of `jobs` that are cancelled, and for those with `addedAt` that are gone: the caller has removed them before
 * they finished. Never fails: a workflow that it misses keeps its status.
 */
export async function cancelWorkflows(
  host: Pick<QueueHost, 'actor'>,
  queue: string,
  jobs: readonly { readonly id: string; readonly addedAt?: number }[],
): Promise<void> {
  const call = (kind: string, key: string, handler: string, args: unknown): Promise<unknown> =>
    untracedActor(host.actor(kind, key)).call(handler, args, { timeout });
  const cancel = async (from: Entry): Promise<void> => {
    const { id, addedAt } = from.job;
    // After the entry was read, so that it is not from a retry after the cancel.
    const job = (await call(queue, actorKey, 'ask', { op: 'get', id })) as PackedInfo | undefined;
    const isCancelled =
      job?.addedAt === addedAt
        ? job.state === 'cancelled'
        : jobs.some((removed) => removed.id === id && removed.addedAt === addedAt);
    if (!isCancelled) return;
    const { value: to } = (await call('runs', from.name, 'jobCancelled', from)) as { readonly value?: Entry };
    if (to !== undefined) await call('runs', '*', 'relist', { from, to });
  };
  try {
    const ids = jobs.map(({ id }) => id);
    for (const entry of (await call('runs', '*', 'ofJobs', { queue, ids })) as Entry[]) await cancel(entry);
  } catch {
    // The jobs are cancelled all the same.
  }
}
