// The view that searches actors, whether they are in memory or only stored.
import type { JSX } from 'preact';
import type { ActorInfo, ActorPage } from '../../src/wire/actors.ts';
import { count, time } from '../format.ts';
import { Search } from '../parts/filters.tsx';
import { Frame } from '../parts/frame.tsx';
import { Rest } from '../parts/listing.tsx';
import { Table, type Column } from '../parts/table.tsx';
import { filter, linkTo, linkWith } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

const orders = [
  ['', 'All'],
  ['busiest', 'Busiest'],
] as const;

/** A stored actor has no such value. */
function ifInMemory(cell: Column<ActorInfo>['cell']): Column<ActorInfo>['cell'] {
  return (actor) => actor.phase !== 'stored' && cell(actor);
}

const columns: readonly Column<ActorInfo>[] = [
  {
    name: 'Actor',
    cell: ({ kind, key }) => (
      <span class="long">
        {kind}/<strong>{key}</strong>
      </span>
    ),
  },
  { name: 'State', cell: ({ phase, linked }) => `${phase}${linked ? ', linked' : ''}` },
  { name: 'Waiting', isNumber: true, cell: ifInMemory(({ waiting }) => count(waiting)) },
  { name: 'Running', isNumber: true, isExtra: true, cell: ifInMemory(({ running }) => count(running)) },
  { name: 'Node', cell: ifInMemory(({ node, copy }) => copy ?? <a href={linkTo('node', node)}>{node}</a>) },
  { name: 'In memory', isNumber: true, isExtra: true, cell: ifInMemory(({ age }) => time(age)) },
  {
    name: 'Restarts',
    isNumber: true,
    cell: ifInMemory(({ restarts }) => <span class={restarts > 0 ? 'bad' : ''}>{restarts}</span>),
  },
  { name: 'Last crash', isExtra: true, cell: ({ cause }) => cause && <span class="long">{cause}</span> },
];

export function Actors(): JSX.Element {
  const query = { search: filter('search'), order: filter('order'), page: filter('page') };
  const isByLoad = query.order === 'busiest';
  // Each answer by name lists the stores.
  const asked = useAnswer<ActorPage>('actors', query, isByLoad ? 2_000 : 5_000);
  const { list, next } = asked.value ?? {};
  const hint = isByLoad
    ? 'Those in memory, the longest mailbox first.'
    : 'By name. A stopped actor that has only a snapshot is found by its whole key.';
  const tools = (
    <>
      {orders.map(([order, text]) => (
        <a key={order} href={linkWith({ order })} aria-current={order === query.order || undefined}>
          {text}
        </a>
      ))}
      <Search label="Search actors" placeholder="Kind or key" />
    </>
  );
  return (
    <Frame title="Actors" hint={hint} panel="actors" asked={asked} tools={tools}>
      {list?.length === 0 && <p class="empty">{query.search === '' ? 'No actor is listed.' : 'No actor matches.'}</p>}
      {list?.[0] && <Table columns={columns} rows={list} keyOf={(_, index) => String(index)} />}
      <Rest of={asked.value} />
      {(next !== undefined || query.page !== '') && (
        <p class="pager">
          {query.page !== '' && (
            <a class="button" href={linkWith({})}>
              First
            </a>
          )}
          {next !== undefined && (
            <a class="button" href={linkWith({ page: next })}>
              Next
            </a>
          )}
        </p>
      )}
    </Frame>
  );
}
