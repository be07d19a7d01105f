// The view of one queue: a page of its jobs or schedules, with filters, and buttons for all jobs that match.

import type { JSX } from 'preact';
import { jobStates } from '../../src/wire/actions.ts';
import type { QueueOverview } from '../../src/wire/answers.ts';
import { count, many } from '../format.ts';
import { NoRows, pageNumber, Pager, Search } from '../parts/filters.tsx';
import { Frame } from '../parts/frame.tsx';
import { BulkActions, PauseActions } from '../parts/queue-actions.tsx';
import { JobTable, QueueMarks, ScheduleTable } from '../parts/queue-parts.tsx';
import { filter, linkTo, linkWith, setFilters } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

const pageSize = 100;

export function QueuedJobs({ queue }: { readonly queue: string }): JSX.Element {
  const show = filter('show');
  const selection = { queue, state: filter('state'), job: filter('job'), key: filter('key'), search: filter('search') };
  const asked = useAnswer<QueueOverview>('queued-jobs', { ...selection, show, page: String(pageNumber()) }, 2_000);
  const { jobs = [], stats, total, names = [] } = asked.value ?? {};
  const isOfSchedules = show === 'schedules';
  const rows = isOfSchedules ? (stats?.schedules ?? []) : jobs;
  const thing = isOfSchedules ? 'schedule' : 'job';
  return (
    <Frame
      title={`Queue ${queue}`}
      tools={
        stats && (
          <>
            <QueueMarks {...stats} />
            <PauseActions queue={queue} stats={stats} />
          </>
        )
      }
      asked={asked}
    >
      <Tabs queue={queue} overview={asked.value} />
      <div class="filters">
        <Search label={`Search ${thing}s`} placeholder={isOfSchedules ? 'Name or job' : 'ID, job or key'} />
        {!isOfSchedules && (
          <>
            <JobChoice names={names} />
            <Search name="key" label="Key" placeholder="Exact key" />
            <BulkActions selection={selection} total={asked.isCurrent ? total : undefined} />
          </>
        )}
      </div>
      {total !== undefined && (
        <p class="hint">
          {many(total, thing)}, {isOfSchedules ? 'the next' : 'the newest'} first
        </p>
      )}
      {asked.value && asked.isCurrent && rows.length === 0 && (
        <NoRows total={total} none={`There is no such ${thing}.`} />
      )}
      {jobs.length > 0 && <JobTable queue={queue} jobs={jobs} />}
      {stats?.schedules[0] && <ScheduleTable queue={queue} schedules={stats.schedules} />}
      {total === undefined && jobs.length === pageSize && <p class="hint">Muster 0.6 lists only the newest jobs.</p>}
      {total !== undefined && <Pager total={total} size={pageSize} />}
    </Frame>
  );
}

function Tabs({
  queue,
  overview,
}: {
  readonly queue: string;
  readonly overview: QueueOverview | undefined;
}): JSX.Element {
  const { stats, scheduled } = overview ?? {};
  const current = filter('show') || filter('state') || 'all';
  const tab = (name: string, href: string, size?: number): JSX.Element => (
    <a key={name} href={href} aria-current={name === current ? 'true' : undefined}>
      {name} {size !== undefined && <small>{count(size)}</small>}
    </a>
  );
  const ofState = (state: string): string =>
    current === 'schedules' ? linkTo('queues', queue, { state }) : linkWith({ state });
  return (
    <p class="tabs">
      {tab('all', ofState(''))}
      {jobStates.map((state) => tab(state, ofState(state), stats?.[state]))}
      {tab('schedules', linkTo('queues', queue, { show: 'schedules' }), scheduled)}
    </p>
  );
}

function JobChoice({ names }: { readonly names: readonly string[] }): JSX.Element {
  const chosen = filter('job');
  return (
    <select aria-label="Job name" value={chosen} onChange={(event) => setFilters({ job: event.currentTarget.value })}>
      {[...new Set(['', ...names, chosen])].map((name) => (
        <option key={name} value={name}>
          {name || 'All job names'}
        </option>
      ))}
    </select>
  );
}
