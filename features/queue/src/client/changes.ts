// Selects jobs for an operator of the dashboard, and retries, cancels, starts or removes those that were confirmed.
import type { JobState, JobSummary, ListPage, PackedInfo, SearchFilter } from '../protocol.ts';
import { searchPage } from './overview.ts';
import type { Queue } from './queue.ts';

export type JobChange = 'retry' | 'cancel' | 'run-now' | 'remove';

/** `time` tells the job from a later one with its id, and its end from a later end. */
export type SelectedJob = readonly [id: string, time: number];

const timeOf = ({ addedAt, endedAt = addedAt }: JobSummary): number => endedAt;

/** The oldest first, so that retried jobs keep their order. */
export async function selectJobs(queue: Queue, filter: SearchFilter): Promise<SelectedJob[]> {
  // A queue of 0.6 would ignore the search, and list all jobs.
  if (filter.search !== undefined) await searchPage(queue, filter, 0);
  const selected: SelectedJob[] = [];
  let after: number | undefined = Infinity;
  while (after !== undefined) {
    // From the newest, so that the list ends although further jobs come.
    const page: ListPage = await queue.ask({ op: 'list', ...filter, newest: true, limit: Infinity, after });
    selected.push(...page.jobs.map((job) => [job.id, timeOf(job)] as const));
    after = page.next;
  }
  return selected.toReversed();
}

/** Changes those of the selected jobs that still have `state`. Returns how many. */
export async function changeJobs(
  queue: Queue,
  change: JobChange,
  state: JobState,
  selected: readonly SelectedJob[],
): Promise<number> {
  const present = await Promise.all(selected.map(([id]) => queue.ask<PackedInfo | undefined>({ op: 'get', id })));
  const jobs = present.filter(
    (job, index): job is PackedInfo => job?.state === state && timeOf(job) === selected[index]?.[1],
  );
  if (change === 'remove') return queue.removeIf(jobs, state);
  if (change === 'retry') {
    await queue.ask({ op: 'retry', jobs: jobs.map((job) => [job.id, timeOf(job)]) });
    return jobs.length;
  }
  const changed = await Promise.all(
    jobs.map(({ id }) => (change === 'cancel' ? cancel(queue, id, state) : queue.runNow(id))),
  );
  return changed.filter(Boolean).length;
}

async function cancel(queue: Queue, id: string, state: JobState): Promise<boolean> {
  if (state === 'running') return queue.cancel(id);
  return (await queue.requestCancel(id, state))?.state === 'cancelled';
}
