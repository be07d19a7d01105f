import type { JSX } from 'preact';
import type { FailedJob, Listed, QueueLook } from '../../src/wire/answers.ts';
import { brief, count, many, time } from '../format.ts';
import { Alone } from '../parts/alone.tsx';
import { give, mayAct } from '../parts/dialog.tsx';
import { Frame } from '../parts/frame.tsx';
import { More, Rest } from '../parts/listing.tsx';
import { Chart } from '../parts/numbers.tsx';
import { Table, type Column } from '../parts/table.tsx';
import { hello } from '../state/server.ts';
import { useAnswer } from '../state/use-answer.ts';

const cards = [
  ['Waiting', 'waiting'],
  ['Running', 'running'],
  ['Delayed', 'delayed'],
  ['Failed', 'failed'],
] as const;

/** The queues of background jobs. */
export function Queues(): JSX.Element {
  const asked = useAnswer<Listed<QueueLook>>('queues', {}, 2_000);
  const { value } = asked;
  return (
    <Frame
      title="Queues"
      hint="Background jobs. “muster queue” shows their arguments, attempts and stacks."
      panel="queues"
      asked={asked}
    >
      <Alone what="queues" />
      {hello.value?.isInService === true && value?.list.length === 0 && value.missing.length === 0 && (
        <p class="empty">No node has a queue.</p>
      )}
      {value?.list.map((queue) => (
        <Queue key={queue.name} {...queue} />
      ))}
      <Rest of={value} />
    </Frame>
  );
}

function Queue(queue: QueueLook): JSX.Element {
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
        <p class="hint">{facts.filter(Boolean).join(', ')}</p>
        {mayAct() && <Buttons {...queue} />}
      </header>
      {!isPaused && unserved.length > 0 && <p class="warning">No node takes these jobs: {unserved.join(', ')}</p>}
      <div class="numbers">
        {cards.map(([title, state]) => (
          <figure key={state} class="card">
            <figcaption>{title}</figcaption>
            <p class={state === 'failed' && queue.failed > 0 ? 'bad' : ''}>{brief(queue[state])}</p>
            <Chart name={title} at={history.at} values={history[state]} isBad={state === 'failed'} />
          </figure>
        ))}
      </div>
      {failures.length > 0 && <Table rows={failures} keyOf={({ id }) => id} columns={failureColumns(name)} />}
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

function failureColumns(queue: string): Column<FailedJob>[] {
  const retry = ({ id, job }: FailedJob): JSX.Element => (
    <Ask queue={queue} op="retry" id={id} button="Retry" what={job} effect="The job gets all its attempts again." />
  );
  return [
    { name: 'Failed lately', cell: ({ job }) => <strong>{job}</strong> },
    { name: 'Error', cell: ({ error }) => <span class="bad reason">{error}</span> },
    { name: 'When', isExtra: true, cell: ({ endedAt }) => new Date(endedAt).toLocaleString() },
    { name: 'ID', isExtra: true, cell: ({ id }) => <code>{id}</code> },
    ...(mayAct() ? [{ name: 'Action', cell: retry }] : []),
  ];
}

function Buttons({ name, isPaused, failed }: QueueLook): JSX.Element {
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

type AskProps = Readonly<Record<'queue' | 'op' | 'button' | 'what' | 'effect', string>> & {
  readonly id?: string;
  readonly hits?: number;
};

function Ask({ button, what, effect, hits = 1, ...fields }: AskProps): JSX.Element {
  const ask = (): void => give({ action: 'queue', fields, title: `${button} ${what}?`, effect, button, hits });
  return <button onClick={ask}>{button} …</button>;
}
