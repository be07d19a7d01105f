// The view of one workflow: its steps with their errors, and the buttons that pause, cancel and resume it.
import type { JSX } from 'preact';
import type { RunDetails, RunError, RunInfo, RunJob, StepInfo } from '../../src/wire/runs.ts';
import { Alone } from '../parts/alone.tsx';
import { Action } from '../parts/dialog.tsx';
import { Frame } from '../parts/frame.tsx';
import { linkTo } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';

const buttons = [
  ['pause', 'Pause', 'Running steps are completed, and no other starts.'],
  ['cancel', 'Cancel', 'Running steps are killed, and their changes are discarded. Completed steps stay.'],
  ['resume', 'Resume', 'The steps that are not completed run.'],
] as const;

export function RunView({ name }: { readonly name: string }): JSX.Element {
  const asked = useAnswer<RunDetails>('run', { name }, 1_000);
  const run = asked.value?.status === 'unknown' ? undefined : asked.value;
  const hint = run && (
    <>
      <Status {...run} /> {run.time && `since ${new Date(run.time).toLocaleString()}, `}by {run.by}
    </>
  );
  const tools = (
    <>
      <a href={linkTo('runs')}>All workflows</a>
      {run &&
        buttons.map(([op, button, effect]) => (
          <Action
            key={op}
            action="run"
            fields={{ run: name, op }}
            title={`${button} ${name}?`}
            effect={op === 'cancel' && run.job?.continues ? `${effect} Its queued job is cancelled too.` : effect}
            button={button}
            hits={1}
            whyNot={run.whyNot[op]}
          />
        ))}
    </>
  );
  return (
    <Frame title={name} hint={hint} asked={asked} tools={tools}>
      <Alone what="workflows" />
      {asked.value?.status === 'unknown' && <p class="empty">There is no workflow of this name.</p>}
      {run?.job && <Job {...run.job} />}
      {run?.error && <Failure {...run.error} />}
      <ul class="steps">
        {run?.steps.map((step) => (
          <Step key={step.name} {...step} />
        ))}
      </ul>
    </Frame>
  );
}

export function Status({ status, percent }: Pick<RunInfo, 'status' | 'percent'>): JSX.Element {
  const level = status === 'running' || status === 'completed' ? 'good' : status === 'failed' ? 'bad' : 'warn';
  return (
    <span class={`state ${level}`}>
      {status}
      {percent !== undefined && `, ${Math.floor(percent)} %`}
    </span>
  );
}

function Job({ queue, id, state, continues }: RunJob): JSX.Element {
  return (
    <p>
      Its job{' '}
      <a class="long" href={linkTo('queues', queue, { id })}>
        {id}
      </a>{' '}
      in the queue {queue} is {state}
      {continues && state !== 'running' && ', and will continue it'}.
    </p>
  );
}

function Step({ name, state, percent, node = '', attempt = 0, text = '', error }: StepInfo): JSX.Element {
  const facts = [state, node === '' ? '' : `on ${node}`, attempt > 1 ? `attempt ${attempt}` : '', text];
  return (
    <li>
      <span>{name}</span>
      <span class="meter" style={{ '--load': percent / 100 }} />
      <span class={state === 'failed' ? 'bad' : 'hint'}>{facts.filter(Boolean).join(', ')}</span>
      {error && <Failure {...error} />}
    </li>
  );
}

function Failure({ message, time, todo, stack }: RunError): JSX.Element {
  return (
    <div class="cause">
      <p class="bad">{message}</p>
      <p class="hint">
        {new Date(time).toLocaleString()}. {todo}
      </p>
      {stack !== undefined && (
        <details>
          <summary>Stack</summary>
          <pre>{stack}</pre>
        </details>
      )}
    </div>
  );
}
