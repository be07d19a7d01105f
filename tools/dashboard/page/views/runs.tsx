// The view that lists and searches workflows.
import type { JSX } from 'preact';
import type { RunInfo, RunPage } from '../../src/wire/runs.ts';
import { runsPerPage, runStatuses } from '../../src/wire/runs.ts';
import { count } from '../format.ts';
import { Alone } from '../parts/alone.tsx';
import { NoRows, pageNumber, Pager, Search } from '../parts/filters.tsx';
import { Frame } from '../parts/frame.tsx';
import { Rest } from '../parts/listing.tsx';
import { Table, type Column } from '../parts/table.tsx';
import { filter, linkTo, linkWith, place } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';
import { RunView, Status } from './run.tsx';

const columns: readonly Column<RunInfo>[] = [
  {
    name: 'Workflow',
    cell: ({ name }) => (
      <a class="long" href={linkTo('runs', name)}>
        {name}
      </a>
    ),
  },
  { name: 'Status', cell: (run) => <Status {...run} /> },
  { name: 'Since', cell: ({ time }) => time && new Date(time).toLocaleString() },
  { name: 'Process', isExtra: true, cell: ({ by }) => by },
];

export function Runs(): JSX.Element {
  const { name } = place.value;
  return name === '' ? <RunList /> : <RunView name={name} />;
}

function RunList(): JSX.Element {
  const query = { search: filter('search'), status: filter('status'), page: String(pageNumber()) };
  const asked = useAnswer<RunPage>('runs', query, 2_000);
  const { list, total = 0, counts } = asked.value ?? {};
  const tools = (
    <>
      {['', ...runStatuses].map((status) => (
        <a key={status} href={linkWith({ status })} aria-current={status === query.status || undefined}>
          {status || 'all'} {status !== '' && counts && count(counts[status] ?? 0)}
        </a>
      ))}
      <Search label="Search workflows" placeholder="Name" />
    </>
  );
  const none = query.search === '' && query.status === '' ? 'There are no workflows.' : 'No workflow matches.';
  return (
    <Frame title="Workflows" hint="The newest first." panel="runs" asked={asked} tools={tools}>
      <Alone what="workflows" />
      {list?.length === 0 && <NoRows total={total} none={none} />}
      {list?.[0] && <Table columns={columns} rows={list} keyOf={({ name }) => name} />}
      <Rest of={asked.value} />
      {list && <Pager total={total} size={runsPerPage} />}
    </Frame>
  );
}
