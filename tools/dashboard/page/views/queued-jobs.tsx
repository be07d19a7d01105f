// The view of one queue's jobs, and the table columns and action buttons that it shares with the view of all queues.

import type { JSX } from 'preact';
import type { Listed, SeenJob } from '../../src/wire/answers.ts';
import { time } from '../format.ts';
import { give, refusalOf } from '../parts/dialog.tsx';
import { Frame } from '../parts/frame.tsx';
import { Table, type Column } from '../parts/table.tsx';
import { linkTo } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

const states = ['waiting', 'delayed', 'running', 'completed', 'failed', 'cancelled'];

/** Whether the visitor may change queues. Only a service can send commands to a queue. */
export const mayChange = (): boolean => refusalOf('queue') === undefined;

/** The newest jobs of a state, or one job with its attempts, progress and log. */
export function QueuedJobs({ queue, query }: { readonly queue: string; readonly query: URLSearchParams }): JSX.Element {
  const asked = useAnswer<Listed<SeenJob>>('queued-jobs', { ...Object.fromEntries(query), queue }, 2_000);
  const jobs = asked.value?.list;
  const { progress, logs = [] } = jobs?.[0] ?? {};
  const title = query.has('id') ? `A job of ${queue}` : `The newest ${query.get('state') ?? 'failed'} jobs of ${queue}`;
  const links = states.map((state) => (
    <a key={state} href={linkTo('queues', queue, { state })}>
      {state}
    </a>
  ));
  return (
    <Frame title={title} tools={links} asked={asked}>
      {jobs?.length === 0 && <p class="empty">The queue has no such job.</p>}
      {jobs?.[0] && <Table rows={jobs} keyOf={({ id }) => id} columns={jobColumns(queue, 'Job')} />}
      {jobs?.[0]?.attempts?.map(({ node, startedAt, endedAt, outcome, error }, at) => (
        <section key={at} class="attempt">
          <h2>
            Attempt on {node} at {new Date(startedAt).toLocaleString()}:{' '}
            {endedAt === undefined ? 'running' : `${outcome} after ${time(endedAt - startedAt)}`}
          </h2>
          {error && (
            <pre>{error.stack?.includes(error.message) ? error.stack : `${error.message}\n${error.stack ?? ''}`}</pre>
          )}
        </section>
      ))}
      {progress !== undefined && (
        <section class="attempt">
          <h2>Progress</h2>
          <pre>{progress}</pre>
        </section>
      )}
      {logs.length > 0 && (
        <section class="attempt">
          <h2>Log</h2>
          <pre>{logs.map(({ at, text }) => `${new Date(at).toLocaleTimeString()}  ${text}`).join('\n')}</pre>
        </section>
      )}
    </Frame>
  );
}

export function jobColumns(queue: string, title: string): Column<SeenJob>[] {
  const action = ({ id, job, state }: SeenJob): JSX.Element | false =>
    state === 'delayed' ? (
      <Ask queue={queue} op="run-now" id={id} button="Run" what={`${job} now`} effect="Its delay ends." />
    ) : (
      (state === 'failed' || state === 'cancelled') && (
        <Ask queue={queue} op="retry" id={id} button="Retry" what={job} effect="The job gets all its attempts again." />
      )
    );
  return [
    { name: title, cell: ({ id, job }) => <a href={linkTo('queues', queue, { id })}>{job}</a> },
    { name: 'State', cell: ({ state }) => state },
    { name: 'Error', cell: ({ error }) => <span class="bad reason">{error}</span> },
    { name: 'Ended or due', isExtra: true, cell: ({ endedAt, runAt }) => new Date(endedAt ?? runAt).toLocaleString() },
    { name: 'ID', isExtra: true, cell: ({ id }) => <code>{id}</code> },
    ...(mayChange() ? [{ name: 'Action', cell: action }] : []),
  ];
}

type AskProps = Readonly<Record<'queue' | 'op' | 'button' | 'what' | 'effect', string>> & {
  readonly id?: string;
  readonly hits?: number;
};

export function Ask({ button, what, effect, hits = 1, ...fields }: AskProps): JSX.Element {
  const ask = (): void => give({ action: 'queue', fields, title: `${button} ${what}?`, effect, button, hits });
  return <button onClick={ask}>{button} …</button>;
}
