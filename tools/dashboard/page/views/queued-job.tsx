// The view of one queued job: its arguments, result, attempts, progress and log lines.

import type { ComponentChildren, JSX } from 'preact';
import type { QueueOverview, SeenJob } from '../../src/wire/answers.ts';
import { moment, time } from '../format.ts';
import { Frame } from '../parts/frame.tsx';
import { JobActions } from '../parts/queue-actions.tsx';
import { JobState } from '../parts/queue-parts.tsx';
import { linkTo } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

export function QueuedJob({ queue, id }: { readonly queue: string; readonly id: string }): JSX.Element {
  const asked = useAnswer<QueueOverview & { readonly whyNoData?: string }>('queued-jobs', { queue, id }, 2_000);
  const job = asked.value?.jobs[0];
  return (
    <Frame
      title={job?.job ?? 'A job'}
      hint={<a href={linkTo('queues', queue)}>in the queue {queue}</a>}
      tools={job && <JobActions queue={queue} job={job} showsAll />}
      asked={asked}
    >
      {asked.value && !job && <p class="empty">The queue has no such job. It may have been removed.</p>}
      {job && <Details {...job} jobKey={job.key} whyNoData={asked.value?.whyNoData} />}
    </Frame>
  );
}

/** Preact keeps the property `key` for itself. */
type DetailsProps = SeenJob & Readonly<Record<'jobKey' | 'whyNoData', string | undefined>>;

function Details(job: DetailsProps): JSX.Element {
  const { id, state, jobKey, priority, addedAt, runAt, endedAt, error, attempts = [], data, whyNoData } = job;
  const facts: [string, ComponentChildren][] = [
    ['State', <JobState state={state} />],
    ['ID', <code>{id}</code>],
    ['Key', jobKey],
    // A node of 0.6 does not say it.
    ['Priority', Number.isFinite(priority) && String(priority)],
    ['Added', moment(addedAt)],
    endedAt === undefined ? ['Due', moment(runAt)] : ['Ended', moment(endedAt)],
  ];
  const log = data?.logs.map(({ at, text }) => `${new Date(at).toLocaleTimeString()}  ${text}`).join('\n');
  return (
    <>
      <dl class="job-facts">
        {facts
          .filter(([, value]) => value)
          .map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
      </dl>
      {data === undefined && <p class="hint">{whyNoData}</p>}
      <div class="columns">
        <Text title="Arguments" text={data?.args} />
        <Text title="Result" text={data?.result} />
        <Text title="Error" text={error} isBad />
        <Text title="Progress" text={data?.progress} />
      </div>
      <Text title="Log" text={log} />
      {attempts.toReversed().map((attempt) => (
        <Attempt key={attempt.startedAt} {...attempt} />
      ))}
    </>
  );
}

interface TextProps {
  readonly title: string;
  readonly text: string | undefined;
  readonly isBad?: boolean;
}

function Text({ title, text, isBad = false }: TextProps): JSX.Element | null {
  if (!text) return null;
  return (
    <section class="value" aria-label={title}>
      <h2>{title}</h2>
      <pre class={isBad ? 'bad' : ''} tabIndex={0}>
        {text}
      </pre>
    </section>
  );
}

function Attempt({ node, startedAt, endedAt, outcome, error }: NonNullable<SeenJob['attempts']>[number]): JSX.Element {
  const { message = '', stack = '' } = error ?? {};
  return (
    <section class="value attempt">
      <h2>
        Attempt on {node} at {moment(startedAt)}:{' '}
        {endedAt === undefined ? 'running' : `${outcome} after ${time(endedAt - startedAt)}`}
      </h2>
      {error && <pre tabIndex={0}>{stack.includes(message) ? stack : `${message}\n${stack}`}</pre>}
    </section>
  );
}
