import type { JSX } from 'preact';
import type { ActorInfo, Listed } from '../../src/wire/answers.ts';
import { count, time } from '../format.ts';
import { Listing } from '../parts/listing.tsx';
import { linkTo } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

/** The view that lists the actors of the cluster. */
export function Actors(): JSX.Element {
  const asked = useAnswer<Listed<ActorInfo>>('actors', {}, 2_000);
  return (
    <Listing
      title="Actors"
      hint="The longest mailbox first."
      panel="actors"
      asked={asked}
      keyOf={({ node, kind, key }) => `${node} ${kind}/${key}`}
      none="No actor is in memory."
      columns={[
        {
          name: 'Actor',
          cell: ({ kind, key }) => (
            <span>
              {kind}/<strong>{key}</strong>
            </span>
          ),
        },
        { name: 'Waiting', isNumber: true, cell: ({ waiting }) => count(waiting) },
        { name: 'Running', isNumber: true, isExtra: true, cell: ({ running }) => count(running) },
        { name: 'State', cell: ({ phase, linked }) => `${phase}${linked ? ', linked' : ''}` },
        { name: 'Node', cell: ({ node }) => <a href={linkTo('node', node)}>{node}</a> },
        { name: 'In memory', isNumber: true, isExtra: true, cell: ({ age }) => time(age) },
        {
          name: 'Restarts',
          isNumber: true,
          cell: ({ restarts }) => <span class={restarts > 0 ? 'bad' : ''}>{restarts}</span>,
        },
        { name: 'Last crash', isExtra: true, cell: ({ cause }) => cause ?? '' },
      ]}
    />
  );
}
