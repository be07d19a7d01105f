// Reads a queue for the dashboard: its counts, a page of its jobs or schedules, or one job.
import { ClusterError } from '@muster/base';
import type { QueueRequest } from '@muster/rexi';
import { inspect } from 'node:util';
import type { Attempt, JobState, JobSummary, ListPage, PackedInfo, QueueStats, SearchFilter } from '../protocol.ts';
import type { JobInfo, Queue } from './queue.ts';

/** The values of a job, as text. */
export interface JobData {
  readonly args: string;
  readonly result: string | undefined;
  readonly progress: string | undefined;
  readonly logs: readonly { readonly at: number; readonly text: string }[];
}

/** A job as the dashboard sees it. It has `key` and `data` only for a request `withData`: keys are often customers. */
export type SeenJob = Omit<JobSummary, 'error'> & {
  readonly error: string;
  readonly attempts?: readonly Attempt[] | undefined;
  readonly data?: JobData | undefined;
};

export interface QueueOverview extends Pick<ListPage, 'total' | 'names'> {
  readonly stats?: QueueStats;
  /** The number of all schedules, of which `stats` has only some. */
  readonly scheduled?: number;
  readonly jobs: readonly SeenJob[];
}

const pageSize = 100;
/** The most characters of one value. */
const maxText = 100_000;

/** Answers a request of the dashboard. Without `id`, `state` and `page`: the counts, the latest failures and the next schedules. */
export async function overviewOf(queue: Queue, request: QueueRequest): Promise<QueueOverview> {
  const { id, state, page, withData = false } = request;
  if (id !== undefined) return { jobs: await oneJob(queue, id, withData) };
  const stats = await queue.stats();
  const counts = (schedules: QueueStats['schedules']): QueueOverview => ({
    jobs: [],
    stats: { ...stats, schedules },
    scheduled: stats.schedules.length,
  });
  const skip = ((page ?? 1) - 1) * pageSize;
  if (request.ofSchedules === true) {
    const found = schedulesOf(stats, request.search);
    return { ...counts(found.slice(skip, skip + pageSize)), total: found.length };
  }
  if (state !== undefined || page !== undefined) return { ...counts([]), ...(await pageOf(queue, request, skip)) };
  const { jobs } = await queue.ask<ListPage>({ op: 'list', state: 'failed', newest: true, limit: 10 });
  return { ...counts(schedulesOf(stats).slice(0, 10)), jobs: jobs.map((job) => seen(job, false)) };
}

async function pageOf(queue: Queue, request: QueueRequest, skip: number): Promise<QueueOverview> {
  const { job, key, search, withData = false } = request;
  // The answer would confirm a guess.
  if (key !== undefined && !withData)
    throw new ClusterError('bad_options', 'Only those who see keys can filter by one. Search for an id or a job name.');
  const filter = { state: request.state as JobState | undefined, job, key, search, searchesKeys: withData };
  const page = await searchPage(queue, filter, skip);
  return { ...page, jobs: page.jobs.map((one) => seen(one, withData)) };
}

/** @throws ClusterError `bad_options` if the queue has ignored the search or `skip` */
export async function searchPage(queue: Queue, filter: SearchFilter, skip: number): Promise<ListPage> {
  const page = await queue.ask<ListPage>({ op: 'list', ...filter, newest: true, limit: pageSize, skip });
  if (page.total === undefined && (skip > 0 || filter.search !== undefined))
    throw new ClusterError('bad_options', 'The node that keeps this queue is too old to search or page. Upgrade it.');
  return page;
}

/** Those whose name or job contains `search`, the next one first. */
function schedulesOf({ schedules }: QueueStats, search = ''): QueueStats['schedules'] {
  const part = search.toLowerCase();
  return schedules
    .filter(({ name, job }) => name.toLowerCase().includes(part) || job.toLowerCase().includes(part))
    .sort((a, b) => (a.nextAt ?? Number.MAX_VALUE) - (b.nextAt ?? Number.MAX_VALUE));
}

async function oneJob(queue: Queue, id: string, withData: boolean): Promise<SeenJob[]> {
  if (withData) {
    const job = await queue.get(id);
    return job === undefined ? [] : [{ ...seen(job, true), attempts: job.attempts, data: dataOf(job) }];
  }
  const job = await queue.ask<PackedInfo | undefined>({ op: 'get', id });
  return job === undefined ? [] : [{ ...seen(job, false), attempts: job.attempts }];
}

function dataOf({ state, args, result, progress, logs }: JobInfo): JobData {
  return {
    args: textOf(args),
    result: state === 'completed' ? textOf(result) : undefined,
    progress: progress === undefined ? undefined : textOf(progress),
    logs: logs.map(({ at, message, fields }) => ({
      at,
      text: fields ? `${message} ${textOf(fields, Infinity)}` : message,
    })),
  };
}

function textOf(value: unknown, breakLength = 100): string {
  const text = inspect(value, { depth: 10, breakLength, compact: 10 });
  return text.length > maxText ? `${text.slice(0, maxText)}… ${text.length - maxText} more characters` : text;
}

function seen(
  { id, job, state, key, priority, addedAt, runAt, endedAt, error }: JobSummary,
  withKey: boolean,
): SeenJob {
  return {
    id,
    job,
    state,
    key: withKey ? key : undefined,
    priority,
    addedAt,
    runAt,
    endedAt,
    error: error?.message ?? '',
  };
}
