// Reads a summary of a queue for the dashboard and other observers.
import { inspect } from 'node:util';
import type { Attempt, JobSummary, QueueStats } from '../protocol.ts';
import type { Queue } from './queue.ts';

/** A job as the dashboard sees it: without arguments and result, and without its key, since keys are often customers. */
export type SeenJob = Omit<JobSummary, 'key' | 'priority' | 'error'> & {
  readonly error: string;
  readonly attempts?: readonly Attempt[];
  readonly progress?: string | undefined;
  readonly logs?: readonly { readonly at: number; readonly text: string }[] | undefined;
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
    if (job === undefined) return { jobs: [] };
    const progress = job.progress === undefined ? undefined : textOf(job.progress);
    const logs = job.logs.map(({ at, message, fields }) => ({
      at,
      text: fields ? `${message} ${textOf(fields)}` : message,
    }));
    return { jobs: [{ ...seen(job), attempts: job.attempts, progress, logs }] };
  }
  const jobs: SeenJob[] = [];
  const filter = { state: (state ?? 'failed') as JobSummary['state'], newest: true, limit: state ? 100 : 10 };
  for await (const job of queue.list(filter)) jobs.push(seen(job));
  if (state !== undefined) return { jobs };
  const stats = await queue.stats();
  return { jobs, stats: { ...stats, schedules: stats.schedules.slice(0, 100) } };
}

const textOf = (value: unknown): string => inspect(value, { depth: 6, breakLength: Infinity, compact: true });

function seen({ id, job, state, addedAt, runAt, endedAt, error }: JobSummary): SeenJob {
  return { id, job, state, addedAt, runAt, endedAt, error: error?.message ?? '' };
}
