import type { JSX } from 'preact';
import type { JobInfo, Listed } from '../../src/wire/answers.ts';
import { count, many, time } from '../format.ts';
import { Action } from '../parts/dialog.tsx';
import { Search } from '../parts/filters.tsx';
import { Listing } from '../parts/listing.tsx';
import type { Column } from '../parts/table.tsx';
import { filter, linkTo } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

/** Descriptions of the protocol's job states. */
const stateWords: Readonly<Record<string, string>> = {
  queued: 'waits for a slot',
  placing: 'waits for an executor',
  sent: 'starts',
  running: 'runs',
  waiting: 'waits for its start',
  resuming: 'waits for a slot',
  streaming: 'sends rows',
  parked: 'waits for its reader',
  dying: 'is being stopped',
};

const aboutQueued = 'A queued job starts again if it has attempts left. To end it, cancel it under Queues.';

/** The view that lists the current jobs of the cluster. */
export function Jobs(): JSX.Element {
  const search = filter('search');
  const coordinator = filter('coordinator');
  const asked = useAnswer<Listed<JobInfo>>('jobs', { search, coordinator }, 1_000);
  const list = asked.value?.list ?? [];
  const columns: Column<JobInfo>[] = [
    { name: 'Job', cell: ({ job }) => <strong>{job}</strong> },
    { name: 'State', cell: ({ state }) => <span class={`state ${state}`}>{stateWords[state] ?? state}</span> },
    { name: 'For', isNumber: true, cell: ({ age }) => time(age) },
    { name: 'Node', cell: ({ node }) => <a href={linkTo('node', node)}>{node}</a> },
    {
      name: 'Service',
      isExtra: true,
      cell: (job) => (
        <a href={linkTo('jobs', '', { coordinator: job.coordinator })} title={job.coordinator}>
          {job.name ?? 'gone'}
        </a>
      ),
    },
    { name: 'Rows', isNumber: true, isExtra: true, cell: ({ rows }) => (rows === 0 ? '' : count(rows)) },
    { name: 'Reference', isExtra: true, cell: ({ ref }) => <code>{ref}</code> },
    { name: 'Action', cell: (job) => <Kill {...job} /> },
  ];
  return (
    <Listing
      title="Jobs"
      hint="Under way, the oldest first."
      panel="running"
      asked={asked}
      columns={columns}
      keyOf={({ node, ref }) => `${node} ${ref}`}
      none={search === '' ? 'No job runs or waits.' : `No job under way fits “${search}”.`}
      tools={
        <>
          <Search label="Search jobs" placeholder="Job, service, reference, trace" />
          {coordinator !== '' && search === '' && asked.isCurrent && list.length > 0 && (
            <KillAll coordinator={coordinator} jobs={list} more={asked.value?.more ?? 0} />
          )}
        </>
      }
    >
      {coordinator !== '' && (
        <p class="filter">
          Only of the service {list[0]?.name ?? ''} <code>{coordinator}</code> <a href={linkTo('jobs')}>Show all</a>
        </p>
      )}
    </Listing>
  );
}

function Kill({ ref, job, node, age }: JobInfo): JSX.Element {
  return (
    <Action
      label="Kill"
      action="kill"
      fields={{ refs: [ref] }}
      title={`Kill ${job}?`}
      effect={`It has run on ${node} for ${time(age)}. Its caller gets an error. ${aboutQueued}`}
      button="Kill the job"
      hits={1}
      takesReason
    />
  );
}

interface KillAllProps {
  readonly coordinator: string;
  readonly jobs: readonly JobInfo[];
  /** The number of jobs that are not listed. */
  readonly more: number;
}

/** Names each job, so that it spares those that begin while the operator reads the question. */
function KillAll({ coordinator, jobs, more }: KillAllProps): JSX.Element {
  const rest = more > 0 ? `, with ${many(more, 'more job')}` : '';
  const nodes = new Set(jobs.map(({ node }) => node)).size;
  return (
    <Action
      label="Kill all"
      action="kill"
      fields={{ refs: jobs.map(({ ref }) => ref) }}
      title={`Kill the listed jobs of ${jobs[0]?.name ?? coordinator}?`}
      effect={`This kills ${many(jobs.length, 'job')} on ${many(nodes, 'node')}. The service itself continues${rest}. ${aboutQueued}`}
      button={`Kill ${many(jobs.length, 'job')}`}
      hits={jobs.length}
      takesReason
    />
  );
}
