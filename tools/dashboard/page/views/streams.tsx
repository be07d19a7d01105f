// The view of the jobs that stream rows: how full their windows are, and whether the job or its reader is slower.

import type { JSX } from 'preact';
import type { JobInfo, Listed, ServiceLoad } from '../../src/wire/answers.ts';
import { bytes, count, many, percent, time } from '../format.ts';
import { Listing } from '../parts/listing.tsx';
import { linkTo } from '../state/place.ts';
import { hello } from '../state/server.ts';
import { useAnswer } from '../state/use-answer.ts';

/** Says which side is slow: the job that makes rows, or the service that reads them. */
function verdictOf({ parked = 0, ran = 0, state, open, window }: JobInfo): string {
  const share = parked / Math.max(1, ran);
  if (state === 'waiting') return 'waits for its start';
  if (share > 0.5) return 'its reader is slow';
  const fill = Math.max(
    (open?.rows ?? 0) / Math.max(1, window?.rows ?? 1),
    (open?.bytes ?? 0) / Math.max(1, window?.bytes ?? 1),
  );
  return fill < 0.5 && share < 0.05 ? 'the job is slower than its reader' : 'both keep up';
}

/** The view that lists the jobs that stream rows. */
export function Streams(): JSX.Element {
  const asked = useAnswer<Listed<JobInfo>>('streams', {}, 1_000);
  return (
    <Listing
      title="Streams"
      hint="Those with the most unread rows first. A full window stops the job until its reader has caught up."
      panel="streams"
      asked={asked}
      keyOf={({ node, ref }) => `${node} ${ref}`}
      none="No stream is open."
      columns={[
        { name: 'Job', cell: ({ job }) => <strong>{job}</strong> },
        { name: 'Node', cell: ({ node }) => <a href={linkTo('node', node)}>{node}</a> },
        { name: 'Service', isExtra: true, cell: ({ name }) => name ?? 'gone' },
        {
          name: 'Unread',
          cell: ({ open, window }) => (
            <span class="fill">
              <span class="meter" style={{ '--load': (open?.rows ?? 0) / Math.max(1, window?.rows ?? 1) }} />
              {count(open?.rows ?? 0)} of {count(window?.rows ?? 0)} rows, {bytes(open?.bytes ?? 0)}
            </span>
          ),
        },
        { name: 'Rows', isNumber: true, isExtra: true, cell: ({ rows }) => count(rows) },
        { name: 'For', isNumber: true, isExtra: true, cell: ({ age }) => time(age) },
        { name: 'Stopped', isNumber: true, cell: ({ parked = 0, ran = 0 }) => percent(parked / Math.max(1, ran)) },
        { name: 'In words', cell: verdictOf },
      ]}
    >
      {hello.value?.isInService === true && <Budget />}
    </Listing>
  );
}

/** The memory that the streams of this service share. */
function Budget(): JSX.Element | null {
  const { value } = useAnswer<ServiceLoad>('load', {}, 1_000);
  if (value === undefined) return null;
  const { streams, granted, held, peak, budget } = value;
  return (
    <dl class="budget">
      <div>
        <dt>Given to {many(streams, 'stream')} of this service</dt>
        <dd class="fill">
          <span class="meter" style={{ '--load': granted / budget }} />
          {bytes(granted)} of {bytes(budget)}
        </dd>
      </div>
      <div>
        <dt>Of it unread</dt>
        <dd class="fill">
          <span class="meter" style={{ '--load': held / budget }} />
          {bytes(held)}; at most {bytes(peak)} so far
        </dd>
      </div>
    </dl>
  );
}
