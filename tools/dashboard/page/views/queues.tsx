// The view of the queues of background jobs: counts with charts, recent failures, schedules, and buttons to pause or
// retry.

import type { JSX } from 'preact';
import type { Listed, QueueInfo } from '../../src/wire/answers.ts';
import { brief, count, many, time } from '../format.ts';
import { Frame } from '../parts/frame.tsx';
import { More, Rest } from '../parts/listing.tsx';
import { Chart } from '../parts/numbers.tsx';
import { Table } from '../parts/table.tsx';
import { linkTo, place } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';
import { Ask, jobColumns, mayChange, QueuedJobs } from './queued-jobs.tsx';

const cards = [
  ['Waiting', 'waiting'],
  ['Running', 'running'],
  ['Delayed', 'delayed'],
  ['Failed', 'failed'],
] as const;

/** Shows all queues, or the jobs of the queue that the address names. */
export function Queues(): JSX.Element {
  const { name, query } = place.value;
  return name === '' ? <AllQueues /> : <QueuedJobs key={String(query)} queue={name} query={query} />;
}

function AllQueues(): JSX.Element {
  const asked = useAnswer<Listed<QueueInfo>>('queues', {}, 2_000);
  const { value } = asked;
  return (
    <Frame title="Queues" hint="Background jobs. Open one for its attempts and stacks." panel="queues" asked={asked}>
      {value?.list.length === 0 && value.missing.length === 0 && <p class="empty">No node has a queue.</p>}
      {value?.list.map((queue) => (
        <Queue key={queue.name} {...queue} />
      ))}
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
        <h2>{name}</h2>
        {isPaused && <span class="state warn">paused</span>}
        {queue.isTemporary && <span class="state warn">temporary</span>}
        {queue.renamedTo && <span class="state">renamed to {queue.renamedTo}</span>}
        <p class="hint">{facts.filter(Boolean).join(', ')}</p>
        {mayChange() && <Buttons {...queue} />}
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
      {failures.length > 0 && (
        <Table rows={failures} keyOf={({ id }) => id} columns={jobColumns(name, 'Failed lately')} />
      )}
      {failures.length > 0 && <More left={queue.failed - failures.length} />}
      {schedules.length > 0 && (
        <Table
          rows={schedules}
          keyOf={(schedule) => schedule.name}
          columns={[
            { name: 'Schedule', cell: (schedule) => <strong>{schedule.name}</strong> },
            { name: 'Job', cell: ({ job }) => job },
            {
              name: 'Next',
              cell: ({ nextAt }) => (nextAt === undefined ? 'never' : new Date(nextAt).toLocaleString()),
            },
          ]}
        />
      )}
    </section>
  );
}

function Buttons({ name, isPaused, failed }: QueueInfo): JSX.Element {
  const all = `Each of ${many(failed, 'failed job')} gets all its attempts again.`;
  return (
    <div class="tools">
      {failed > 0 && (
        <Ask queue={name} op="retry-all" button="Retry all" what={`of ${name}`} effect={all} hits={failed} />
      )}
      {isPaused ? (
        <Ask queue={name} op="resume" button="Resume" what={name} effect="Its jobs start again." />
      ) : (
        <Ask queue={name} op="pause" button="Pause" what={name} effect="No job starts. Running ones go on." />
      )}
    </div>
  );
}
