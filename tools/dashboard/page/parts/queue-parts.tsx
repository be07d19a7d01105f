// What the views of queues share: the marks of a queue, and the tables of jobs and schedules.

import type { JSX } from 'preact';
import type { QueueStats } from '@muster/queue';
import type { SeenJob } from '../../src/wire/answers.ts';
import { many, moment, time } from '../format.ts';
import { linkTo } from '../state/place.ts';
import { JobActions } from './queue-actions.tsx';
import { Table, type Column } from './table.tsx';

/** Why the jobs of a queue may not start, or not last. */
export function QueueMarks({ isPaused, heldUntil, heldKeys, isTemporary, renamedTo }: QueueStats): JSX.Element {
  return (
    <>
      {isPaused && <span class="state warn">paused</span>}
      {heldUntil !== undefined && <span class="state warn">held until {moment(heldUntil)}</span>}
      {heldKeys !== undefined && <span class="state warn">{many(heldKeys, 'key')} held</span>}
      {isTemporary && <span class="state warn">temporary</span>}
      {renamedTo && <span class="state">renamed to {renamedTo}</span>}
    </>
  );
}

export function JobState({ state }: Pick<SeenJob, 'state'>): JSX.Element {
  return <span class={state === 'failed' ? 'bad' : state === 'completed' ? 'state good' : ''}>{state}</span>;
}

interface JobTableProps {
  readonly queue: string;
  readonly jobs: readonly SeenJob[];
  readonly title?: string;
}

export function JobTable({ queue, jobs, title = 'Job' }: JobTableProps): JSX.Element {
  const columns: (Column<SeenJob> | false)[] = [
    { name: title, cell: ({ id, job }) => <a href={linkTo('queues', queue, { id })}>{job}</a> },
    { name: 'State', cell: ({ state }) => <JobState state={state} /> },
    jobs.some(({ key }) => key !== undefined) && {
      name: 'Key',
      cell: ({ key }) => key && <span class="clamp">{key}</span>,
    },
    jobs.some(({ error }) => error !== '') && {
      name: 'Error',
      cell: ({ error }) => error && <span class="bad clamp">{error}</span>,
    },
    { name: 'Ended or due', isNumber: true, isExtra: true, cell: ({ endedAt, runAt }) => moment(endedAt ?? runAt) },
    { name: 'ID', cell: ({ id }) => <code class="clamp">{id}</code> },
    { name: 'Actions', cell: (job) => <JobActions queue={queue} job={job} /> },
  ];
  return <Table rows={jobs} keyOf={({ id }) => id} columns={columns.filter((column) => column !== false)} />;
}

export function ScheduleTable({
  queue,
  schedules,
}: { readonly queue: string } & Pick<QueueStats, 'schedules'>): JSX.Element {
  const next = (at: number): string => `${moment(at)}, in ${time(Math.max(0, at - Date.now()))}`;
  return (
    <Table
      rows={schedules}
      keyOf={(_, index) => String(index)}
      columns={[
        { name: 'Schedule', cell: ({ name }) => <strong class="clamp">{name}</strong> },
        { name: 'Job', cell: ({ job }) => <a href={linkTo('queues', queue, { job })}>{job}</a> },
        { name: 'Next', cell: ({ nextAt }) => (nextAt === undefined ? 'never' : next(nextAt)) },
      ]}
    />
  );
}
