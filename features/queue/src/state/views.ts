// Builds the summaries, details and pages that clients get of a queue's jobs. Nothing here changes the table.
import { hasAttachments } from '@muster/rexi';
import { inlineBytes, messageBytes } from '../protocol.ts';
import type {
  FinishedAnswer,
  JobState,
  JobSummary,
  ListPage,
  ListQuestion,
  PackedInfo,
  Question,
} from '../protocol.ts';
import { isDelayed, isStored, type Job, type Kept } from './job.ts';
import type { Table } from './table.ts';

/** A small value itself. `true`: it is fetched by a message of its own. */
export function inline(value: Kept): Uint8Array | true {
  if (typeof value !== 'string' || isStored(value) || value.length > inlineBytes) return true;
  const bytes = Buffer.from(value, 'latin1');
  // That message says whether its sender can read blobs and streams.
  return hasAttachments(bytes) || bytes;
}

export function stateOf(job: Job, now: number): JobState {
  const { history } = job;
  if (history?.finished !== undefined) return history.finished;
  // A caller that cancels a job waits for its end only if it is running.
  if (history?.run !== undefined)
    return history.run.gate === 'closed' && !history.run.isCancelled ? 'waiting' : 'running';
  return isDelayed(job, now) ? 'delayed' : 'waiting';
}

export function summaryOf(job: Job, now: number): JobSummary {
  const { id, name, key, priority, addedAt, runAt, history } = job;
  const error = history?.error ?? history?.attempts.at(history.run?.gate === 'closed' ? -2 : -1)?.error;
  return { id, job: name, state: stateOf(job, now), key, priority, addedAt, runAt, endedAt: history?.endedAt, error };
}

export function versionOf(job: Job, now: number): string {
  const { run, attempts = [] } = job.history ?? {};
  const attempt = run?.gate === 'closed' ? attempts.at(-2)?.endedAt : (run?.fence ?? attempts.at(-1)?.endedAt);
  return `${stateOf(job, now)} ${job.serial} ${job.runAt} ${attempt} ${run?.progresses}`;
}

export function infoOf(job: Job, now: number): PackedInfo {
  const { attempts = [], result, run, progress, logs } = job.history ?? {};
  // An attempt that has begun does not show the progress of the one before.
  const isOutdated = run !== undefined && run.gate !== 'closed' && run.progresses === undefined;
  return {
    ...summaryOf(job, now),
    attempts: run?.gate === 'closed' ? attempts.slice(0, -1) : [...attempts],
    args: inline(job.args),
    result: result === undefined ? undefined : inline(result),
    progress: progress === undefined || isOutdated ? undefined : Buffer.from(progress, 'latin1'),
    logs,
    version: versionOf(job, now),
  };
}

/** Finished jobs without arguments and attempts, which a caller that waits for a result does not need. */
export function finishedOf(
  table: Table,
  { ids, isInquiry }: Extract<Question, { op: 'finished' }>,
  now: number,
): FinishedAnswer {
  const found: FinishedAnswer[number][] = [];
  let bytes = 0;
  for (const id of ids) {
    const job = table.find(id);
    if (job === undefined && isInquiry && table.families.cancelled.has(id)) found.push('cancelled');
    else if (job?.history?.finished === undefined) found.push(job === undefined ? 'unknown' : 'open');
    else {
      const info = infoOf(job, now);
      found.push({ ...info, args: true, attempts: [], progress: undefined, logs: undefined });
      bytes += Math.min(job.history.result?.length ?? 0, inlineBytes) + (info.error === undefined ? 0 : maxErrorBytes);
      if (bytes > messageBytes) break;
    }
  }
  return found;
}

const maxErrorBytes = 24_000;
export const maxPage = 500;
const randomId = /^[\da-f]{24}$/;
/** Fewer characters are in many random ids by chance. */
const minRandomPart = 8;

/** Jobs in the order in which they were added, or have finished. A job that finishes between two pages may be on both. */
export function pageOf(table: Table, question: ListQuestion, now: number): ListPage {
  const { state, job: name, key, skip, searchesKeys = false, newest = false, after = newest ? Infinity : 0 } = question;
  const limit = Math.min(question.limit, maxPage);
  const part = question.search?.toLowerCase() ?? '';
  const has = (text = ''): boolean => text.toLowerCase().includes(part);
  const isInId = (id: string): boolean => has(id) && (part.length >= minRandomPart || !randomId.test(id));
  const isFound = (job: Job): boolean => isInId(job.id) || has(job.name) || (searchesKeys && has(job.key));
  const fits = (job: Job): boolean =>
    (newest ? job.serial < after : job.serial > after) &&
    (name === undefined || job.name === name) &&
    (key === undefined || job.key === key) &&
    (state === undefined || stateOf(job, now) === state) &&
    (part === '' || isFound(job));
  if (skip !== undefined) {
    const all = jobsIn(table, state).flatMap((jobs) => firstOf(jobs, fits, Infinity));
    all.sort((a, b) => b.serial - a.serial);
    const jobs = all.slice(skip, skip + limit).map((job) => summaryOf(job, now));
    return { jobs, next: undefined, total: all.length, names: [...table.names].sort() };
  }
  const found = jobsIn(table, state).flatMap((jobs) =>
    newest ? lastOf(jobs, fits, limit) : firstOf(jobs, fits, limit),
  );
  const page = found.sort((a, b) => (newest ? b.serial - a.serial : a.serial - b.serial)).slice(0, limit);
  return { jobs: page.map((job) => summaryOf(job, now)), next: page.length < limit ? undefined : page.at(-1)?.serial };
}

/** Lists that have all jobs of a state, each in the order of their serials. */
function jobsIn(table: Table, state: JobState | undefined): Iterable<Job>[] {
  if (state === undefined) return table.lists.map((list) => list.values());
  if (state === 'running')
    return [[...table.leases.values()].flatMap(({ jobs }) => [...jobs.values()]).sort((a, b) => a.serial - b.serial)];
  if (state === 'failed') return [table.failed.values()];
  return [(state === 'waiting' || state === 'delayed' ? table.open : table.completed).values()];
}

function firstOf(jobs: Iterable<Job>, fits: (job: Job) => boolean, limit: number): Job[] {
  const found: Job[] = [];
  for (const job of jobs) if (fits(job) && found.push(job) >= limit) break;
  return found;
}

function lastOf(jobs: Iterable<Job>, fits: (job: Job) => boolean, limit: number): Job[] {
  const found: Job[] = [];
  for (const job of jobs) if (fits(job) && found.push(job) >= 2 * limit) found.splice(0, limit);
  return found.slice(-limit);
}
