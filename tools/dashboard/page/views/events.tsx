import type { JSX } from 'preact';
import type { GroupInfo, Listed, TopicInfo } from '../../src/wire/answers.ts';
import { count, many } from '../format.ts';
import { Alone } from '../parts/alone.tsx';
import { Listing } from '../parts/listing.tsx';
import { useAnswer } from '../state/use-answer.ts';

/** The view of event topics: what the service has sent and read, and how far behind its consumers are. */
export function Events(): JSX.Element {
  const asked = useAnswer<Listed<TopicInfo>>('topics', {}, 2_000);
  return (
    <Listing
      title="Events"
      hint="What this service has sent and read since its start."
      panel="events"
      asked={asked}
      keyOf={({ topic }) => topic}
      none="This service has sent and read no events."
      columns={[
        { name: 'Topic', cell: ({ topic }) => <strong>{topic}</strong> },
        { name: 'Sent', isNumber: true, cell: ({ sent }) => count(sent) },
        { name: 'Read', isNumber: true, cell: ({ received }) => count(received) },
        { name: 'Done', isNumber: true, isExtra: true, cell: ({ acknowledged }) => count(acknowledged) },
        { name: 'Tried again', isNumber: true, isExtra: true, cell: ({ retried }) => count(retried) },
        {
          name: 'Given up',
          isNumber: true,
          cell: ({ dead }) => (
            <span class={dead > 0 ? 'bad' : ''} title="They are among the dead letters.">
              {count(dead)}
            </span>
          ),
        },
        {
          name: 'Waiting',
          cell: ({ groups }) =>
            groups.length > 0 && (
              <ul class="owners">
                {groups.map((one, at) => (
                  <li key={one.group ?? at}>
                    <Group {...one} />
                  </li>
                ))}
              </ul>
            ),
        },
      ]}
    >
      <Alone what="its events" />
    </Listing>
  );
}

function Group({ group, consumers, behind }: GroupInfo): JSX.Element {
  return (
    <>
      {behind === undefined ? <span class="bad">The broker does not answer</span> : count(behind)}{' '}
      <span class="hint">
        {group === undefined ? 'for a consumer without a group' : `for ${group}`}
        {consumers > 1 && `, ${many(consumers, 'consumer')} here`}
      </span>
    </>
  );
}
