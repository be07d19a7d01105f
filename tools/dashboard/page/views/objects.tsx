import type { JSX } from 'preact';
import type { ObjectServerCoreStats } from '@muster/store';
import type { Listed, ObjectServerInfo, ObjectsInfo } from '../../src/wire/answers.ts';
import { bytes, count, many, percent } from '../format.ts';
import { Listing } from '../parts/listing.tsx';
import { linkTo } from '../state/place.ts';
import { hello } from '../state/server.ts';
import { useAnswer } from '../state/use-answer.ts';

/** The view of stored objects and the memory that they use. */
export function Objects(): JSX.Element {
  return (
    <>
      <OnNodes />
      {hello.value?.isInService === true && <Servers />}
    </>
  );
}

function OnNodes(): JSX.Element {
  const asked = useAnswer<Listed<ObjectsInfo>>('objects', {}, 5_000);
  return (
    <Listing
      title="Objects"
      hint="Large results stay on the node that made them, until their owner releases them."
      panel="objects"
      asked={asked}
      keyOf={({ node }) => node}
      none="No node has answered."
      columns={[
        { name: 'Node', cell: ({ node }) => <a href={linkTo('node', node)}>{node}</a> },
        {
          name: 'In use',
          cell: ({ bytes: used, budget }) => <Room used={used} budget={budget} />,
        },
        { name: 'Objects', isNumber: true, cell: ({ objects }) => count(objects) },
        {
          name: 'Refused',
          isNumber: true,
          cell: ({ refused }) => <span class={refused > 0 ? 'bad' : ''}>{count(refused)}</span>,
        },
        {
          name: 'Owners',
          cell: ({ owners, more }) => (
            <ul class="owners">
              {owners.slice(0, 5).map(({ coordinator, name, objects, bytes: size }) => (
                <li key={coordinator}>
                  {name ?? <code>{coordinator}</code>}: {bytes(size)} in {many(objects, 'object')}
                </li>
              ))}
              {owners.length + more > 5 && <li class="hint">and {owners.length + more - 5} more</li>}
            </ul>
          ),
        },
      ]}
    />
  );
}

/** The object servers whose stores this service has opened. */
function Servers(): JSX.Element | null {
  const asked = useAnswer<Listed<ObjectServerInfo>>('object-servers', {}, 5_000);
  if (asked.value?.list.length === 0) return null;
  return (
    <Listing
      title="Object servers"
      hint="Those behind the stores of this service, with the objects of all their clients."
      panel="objectServers"
      asked={asked}
      keyOf={({ store }) => store}
      none=""
      columns={[
        { name: 'Store', cell: ({ store }) => <strong>{store}</strong> },
        {
          name: 'In use',
          cell: ({ stats }) =>
            stats === undefined ? (
              <span class="bad">It does not answer</span>
            ) : (
              <Room used={stats.used} budget={stats.budget} />
            ),
        },
        ...numbers.map(([name, of, isExtra = false]) => ({
          name,
          isExtra,
          isNumber: true,
          cell: ({ stats }: ObjectServerInfo) => stats && count(stats[of]),
        })),
      ]}
    />
  );
}

const numbers: readonly (readonly [name: string, of: keyof ObjectServerCoreStats, isExtra?: boolean])[] = [
  ['Objects', 'objects'],
  ['Owned', 'owned'],
  ['Borrowed', 'borrows'],
  ['Leases', 'leases', true],
  ['Open futures', 'pending', true],
  ['Waiting for them', 'waiters', true],
];

function Room({ used, budget }: { readonly used: number; readonly budget: number }): JSX.Element {
  const share = used / Math.max(1, budget);
  return (
    <span class="fill">
      <span class="meter" style={{ '--load': share }} />
      {bytes(used)} of {bytes(budget)} ({percent(share)})
    </span>
  );
}
