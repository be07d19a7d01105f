// Retries, cancels, starts or removes the jobs that an operator has selected in the dashboard.
import type { JobState, JobSummary, ListPage, PackedInfo, SearchFilter } from '../protocol.ts';
import type { Queue } from './queue.ts';

export type JobChange = 'retry' | 'cancel' | 'run-now' | 'remove';

/** Jobs that the operator has seen in this state: one, or all that match. Others are left alone. */
export interface JobSelection extends SearchFilter {
  readonly state: JobState;
  readonly id?: string | undefined;
  /** The `latest` of the list that the operator has seen. Jobs that were added or have finished since are not meant. */
  readonly latest?: number | undefined;
}

const batchSize = 250;

/** Returns how many jobs it has changed. */
export async function changeJobs(queue: Queue, change: JobChange, selection: JobSelection): Promise<number> {
  // Oldest first, so that retried jobs keep their order.
  const jobs = (await selected(queue, selection)).toReversed();
  let count = 0;
  for (let at = 0; at < jobs.length; at += batchSize)
    count += await changeBatch(queue, change, jobs.slice(at, at + batchSize), selection.state);
  return count;
}

async function selected(queue: Queue, { id, latest = Infinity, ...filter }: JobSelection): Promise<JobSummary[]> {
  if (id !== undefined) {
    const job = await queue.ask<PackedInfo | undefined>({ op: 'get', id });
    // One that has begun meanwhile can still be cancelled.
    return job !== undefined && (job.endedAt === undefined || job.state === filter.state) ? [job] : [];
  }
  const jobs: JobSummary[] = [];
  for (let after: number | undefined = latest + 1; after !== undefined;) {
    const page: ListPage = await queue.ask({ op: 'list', ...filter, newest: true, limit: Infinity, after });
    jobs.push(...page.jobs);
    after = page.next;
  }
  return jobs;
}

async function changeBatch(queue: Queue, change: JobChange, jobs: JobSummary[], state: JobState): Promise<number> {
  const ids = jobs.map(({ id }) => id);
  if (change === 'remove') return queue.ask({ op: 'remove-all', ids, state });
  if (change === 'retry') {
    const ended = jobs.flatMap(({ id, endedAt }) => (endedAt === undefined ? [] : [[id, endedAt] as const]));
    await queue.ask({ op: 'retry', jobs: ended });
    return ended.length;
  }
  const changed = await Promise.all(ids.map((id) => (change === 'cancel' ? queue.cancel(id) : queue.runNow(id))));
  return changed.filter(Boolean).length;
}
