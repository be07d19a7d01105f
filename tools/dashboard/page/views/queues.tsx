// The view of the queues of background jobs: counts with charts, recent failures, schedules, and buttons to pause or
// retry.

import type { JSX } from 'preact';
import type { Listed, QueueInfo } from '../../src/wire/answers.ts';
import { brief, count, many, time } from '../format.ts';
import { Frame } from '../parts/frame.tsx';
import { Rest } from '../parts/listing.tsx';
import { Chart } from '../parts/numbers.tsx';
import { BulkActions, PauseActions } from '../parts/queue-actions.tsx';
import { JobTable, QueueMarks, ScheduleTable } from '../parts/queue-parts.tsx';
import { filter, linkTo, place } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';
import { QueuedJob } from './queued-job.tsx';
import { QueuedJobs } from './queued-jobs.tsx';

const cards = [
  ['Waiting', 'waiting'],
  ['Running', 'running'],
  ['Delayed', 'delayed'],
  ['Failed', 'failed'],
] as const;

/** Shows all queues, or the queue or job that the address names. */
export function Queues(): JSX.Element {
  const { name } = place.value;
  const id = filter('id');
  if (name === '') return <AllQueues />;
  return id === '' ? <QueuedJobs queue={name} /> : <QueuedJob key={id} queue={name} id={id} />;
}

function AllQueues(): JSX.Element {
  const asked = useAnswer<Listed<QueueInfo> & { readonly others: readonly string[] }>('queues', {}, 2_000);
  const { value } = asked;
  return (
    <Frame title="Queues" hint="Background jobs. Open a queue to search its jobs." panel="queues" asked={asked}>
      {value?.list.length === 0 && value.missing.length === 0 && <p class="empty">No node has a queue.</p>}
      {value?.list.map((queue) => (
        <Queue key={queue.name} {...queue} />
      ))}
      {value?.others[0] && (
        <p class="tabs">
          {value.others.map((name) => (
            <a key={name} href={linkTo('queues', name)}>
              {name}
            </a>
          ))}
        </p>
      )}
      <Rest of={value} />
    </Frame>
  );
}

function Queue(queue: QueueInfo): JSX.Element {
  const { name, isPaused, unserved, waiting, oldest, completed, cancelled, nodes, history, failures, schedules } =
    queue;
  const facts = [
    `${many(nodes.length, 'node')} at work`,
    waiting > 0 ? `the oldest job has waited ${time(oldest)}` : '',
    `${count(completed)} completed and ${count(cancelled)} cancelled jobs are kept`,
  ];
  return (
    <section class="queue" aria-label={name}>
      <header>
        <h2>
          <a href={linkTo('queues', name)}>{name}</a>
        </h2>
        <QueueMarks {...queue} />
        <p class="hint">{facts.filter(Boolean).join(', ')}</p>
        <div class="tools">
          <BulkActions selection={{ queue: name, state: 'failed' }} total={queue.failed} only={['retry']} />
          <PauseActions queue={name} stats={queue} />
        </div>
      </header>
      {queue.inboxError && <p class="warning">Its inbox cannot be read: {queue.inboxError}</p>}
      {!isPaused && !queue.renamedTo && unserved.length > 0 && (
        <p class="warning">No node takes these jobs: {unserved.join(', ')}</p>
      )}
      <div class="numbers">
        {cards.map(([title, state]) => (
          <figure key={state} class="card">
            <figcaption>
              <a href={linkTo('queues', name, { state })}>{title}</a>
            </figcaption>
            <p class={state === 'failed' && queue.failed > 0 ? 'bad' : ''}>{brief(queue[state])}</p>
            <Chart name={title} at={history.at} values={history[state]} isBad={state === 'failed'} />
          </figure>
        ))}
      </div>
      {failures.length > 0 && <JobTable queue={name} jobs={failures} title="Failed lately" />}
      {queue.failed > failures.length && (
        <a href={linkTo('queues', name, { state: 'failed' })}>All {count(queue.failed)} failed jobs</a>
      )}
      {schedules.length > 0 && <ScheduleTable queue={name} schedules={schedules} />}
      {queue.scheduled > schedules.length && (
        <a href={linkTo('queues', name, { show: 'schedules' })}>All {count(queue.scheduled)} schedules</a>
      )}
    </section>
  );
}
