// Reads a summary of a queue for the dashboard and other observers.
import type { Attempt, JobSummary, QueueStats } from '../protocol.ts';
import type { Queue } from './queue.ts';

/** A job as the dashboard sees it: without values, and without its key, since keys are often customers. */
export type SeenJob = Omit<JobSummary, 'key' | 'priority' | 'error'> & {
  readonly error: string;
  readonly attempts?: readonly Attempt[];
};

export interface QueueOverview {
  readonly stats?: QueueStats;
  readonly jobs: readonly SeenJob[];
}

/**
 * Reads a queue for observers such as the dashboard. With `id`, it returns that job and its attempts. With `state`, it returns the
 * newest such jobs. Otherwise it returns the counts and the latest failures.
 */
export async function overviewOf(
  queue: Pick<Queue, 'stats' | 'list' | 'get'>,
  { id, state }: { readonly id?: string | undefined; readonly state?: string | undefined },
): Promise<QueueOverview> {
  if (id !== undefined) {
    const job = await queue.get(id);
    return { jobs: job === undefined ? [] : [{ ...seen(job), attempts: job.attempts }] };
  }
  const jobs: SeenJob[] = [];
  const filter = { state: (state ?? 'failed') as JobSummary['state'], newest: true, limit: state ? 100 : 10 };
  for await (const job of queue.list(filter)) jobs.push(seen(job));
  if (state !== undefined) return { jobs };
  const stats = await queue.stats();
  return { jobs, stats: { ...stats, schedules: stats.schedules.slice(0, 100) } };
}

function seen({ id, job, state, addedAt, runAt, endedAt, error }: JobSummary): SeenJob {
  return { id, job, state, addedAt, runAt, endedAt, error: error?.message ?? '' };
}
