// Formats queues and their jobs as lines of text, for `muster queue`.
import { duration, printable, shortened, table } from '@muster/base/text';
import type { Attempt, JobInfo, JobSummary, QueueStats } from '@muster/queue';
import { inspect } from 'node:util';

export const states = ['waiting', 'delayed', 'running', 'completed', 'failed', 'cancelled'] as const;

export type NamedStats = QueueStats & { readonly name: string };

/** A line for each queue. */
export function queueLines(queues: readonly NamedStats[]): string[] {
  return table<NamedStats>(
    [
      { head: 'QUEUE', of: ({ name }) => name },
      ...states.map((state) => ({ head: state.toUpperCase(), of: (one: NamedStats) => one[state], right: true })),
      { head: 'OLDEST', of: ({ waiting, oldest }) => (waiting === 0 ? '' : duration(oldest)), right: true },
      { head: 'NODES', of: ({ nodes }) => nodes.length, right: true },
      { head: '', of: noteOf },
    ],
    queues,
  );
}

function noteOf({ isPaused, heldUntil, heldKeys, unserved, inboxError, isTemporary, renamedTo }: QueueStats): string {
  const notes = [
    isPaused && 'paused',
    heldUntil && 'held by later()',
    heldKeys && `keys held: ${heldKeys}`,
    renamedTo && `renamed to ${renamedTo}`,
    !isPaused && !renamedTo && unserved.length > 0 && `no node takes ${unserved.join(', ')}`,
    isTemporary && 'temporary',
    inboxError && `its inbox cannot be read: ${inboxError}`,
  ];
  return notes.filter(Boolean).join('; ');
}

/** One queue with its nodes and schedules. */
export function statsLines(stats: NamedStats, now: number): string[] {
  const nodes = table<QueueStats['nodes'][number]>(
    [
      { head: 'NODE', of: ({ node }) => node },
      { head: 'RUNNING', of: ({ running }) => running, right: true },
    ],
    stats.nodes,
  );
  const schedules = table<QueueStats['schedules'][number]>(
    [
      { head: 'SCHEDULE', of: ({ name }) => name },
      { head: 'JOB', of: ({ job }) => job },
      { head: 'NEXT', of: ({ nextAt }) => (nextAt === undefined ? 'never' : moment(nextAt, now)) },
    ],
    stats.schedules,
  );
  return [
    ...queueLines([stats]),
    '',
    ...(stats.nodes.length > 0 ? nodes : ['No node works this queue off now.']),
    ...(stats.schedules.length > 0 ? ['', ...schedules] : []),
  ];
}

export function listLines(jobs: readonly JobSummary[], now: number): string[] {
  if (jobs.length === 0) return ['The queue has no such jobs.'];
  return table<JobSummary>(
    [
      { head: 'ID', of: ({ id }) => id },
      { head: 'JOB', of: ({ job }) => job },
      { head: 'KEY', of: ({ key = '' }) => key },
      { head: 'STATE', of: ({ state, runAt }) => (state === 'delayed' ? `due ${distance(runAt, now)}` : state) },
      { head: 'ADDED', of: ({ addedAt }) => distance(addedAt, now), right: true },
      { head: 'ENDED', of: ({ endedAt }) => (endedAt === undefined ? '' : distance(endedAt, now)), right: true },
      { head: 'ERROR', of: ({ error }) => shortened(error?.message ?? '', 80) },
    ],
    jobs,
  );
}

/** All that is known of one job. */
export function jobLines(job: JobInfo, now: number): string[] {
  const value = (one: unknown): string | undefined =>
    one === undefined ? undefined : inspect(one, { depth: 6, breakLength: Infinity, compact: true });
  const facts = {
    id: job.id,
    job: job.job,
    state: job.state,
    key: job.key,
    priority: job.priority,
    added: moment(job.addedAt, now),
    due: job.state === 'delayed' ? moment(job.runAt, now) : undefined,
    ended: job.endedAt === undefined ? undefined : moment(job.endedAt, now),
    args: value(job.args),
    progress: value(job.progress),
    result: value(job.result),
    error: job.error?.message,
  };
  return [
    ...Object.entries(facts).flatMap(([name, said]) => (said === undefined ? [] : `${name.padEnd(9)} ${said}`)),
    ...job.attempts.flatMap((attempt) => attemptLines(attempt, now)),
    ...(job.logs.length === 0 ? [] : ['', 'Log:']),
    ...job.logs.map(({ at, message, fields }) => `  ${moment(at, now)}  ${message} ${value(fields) ?? ''}`.trimEnd()),
  ].map(printable);
}

function attemptLines({ node, startedAt, endedAt, outcome, error }: Attempt, now: number): string[] {
  const took = duration(Math.max(0, (endedAt ?? now) - startedAt));
  const how = outcome === undefined ? `running for ${took}` : `${outcome} after ${took}`;
  const head = `Attempt on ${node} at ${moment(startedAt, now)}: ${how}${error?.code === undefined ? '' : ` (${error.code})`}`;
  if (error === undefined) return ['', head];
  const { name, message, stack = '' } = error;
  const text = stack !== '' && stack.includes(message) ? stack : `${name}: ${message}\n${stack}`;
  return [
    '',
    head,
    ...text
      .trimEnd()
      .split('\n')
      .map((line) => `  ${line}`),
  ];
}

function distance(at: number, now: number): string {
  return at > now ? `in ${duration(at - now)}` : `${duration(now - at)} ago`;
}

function moment(at: number, now: number): string {
  // A delay may reach beyond the last date, for which toJSON gives null and toISOString throws.
  // oxlint-disable-next-line no-restricted-globals -- it reads no clock
  return `${new Date(at).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? at} (${distance(at, now)})`;
}

/** A value of a job as JSON can have it. One with a cycle becomes a text. */
export function plain(value: unknown): unknown {
  const replace = (_: string, one: unknown): unknown => {
    if (typeof one === 'bigint') return String(one);
    return one instanceof Map || one instanceof Set ? [...one] : one;
  };
  try {
    return value === undefined ? undefined : JSON.parse(JSON.stringify(value, replace));
  } catch {
    return inspect(value, { depth: 6 });
  }
}
