import type { JSX } from 'preact';
import type { Listed, RunInfo, StepInfo } from '../../src/wire/answers.ts';
import { Alone } from '../parts/alone.tsx';
import { Frame } from '../parts/frame.tsx';
import { Rest } from '../parts/listing.tsx';
import { useAnswer } from '../state/use-answer.ts';

const good = new Set(['running', 'completed', 'done']);

/** The view of workflow runs, each with the progress of its steps. */
export function Runs(): JSX.Element {
  const asked = useAnswer<Listed<RunInfo>>('runs', {}, 1_000);
  const { value } = asked;
  return (
    <Frame
      title="Runs"
      hint="The newest first. “muster runs” pauses, resumes and cancels them."
      panel="runs"
      asked={asked}
    >
      <Alone what="runs" />
      {value?.list.length === 0 && <p class="empty">There are no runs.</p>}
      <ul class="errors">
        {value?.list.map((run) => (
          <One key={run.name} {...run} />
        ))}
      </ul>
      <Rest of={value} />
    </Frame>
  );
}

function One({ name, status, by, time, percent, steps, error }: RunInfo): JSX.Element {
  return (
    <li>
      <details open={status !== 'completed'}>
        <summary>
          <span class="times">{Math.floor(percent)} %</span>
          <span class="what">
            <strong>{name}</strong>{' '}
            <span class={`state ${good.has(status) ? 'good' : status === 'failed' ? 'bad' : 'warn'}`}>{status}</span>
            <span class="text">
              by {by}, {new Date(time).toLocaleString()}
            </span>
          </span>
        </summary>
        {error !== undefined && <p class="cause bad">{error}</p>}
        <ul class="steps">
          {steps.map((step) => (
            <Step key={step.name} {...step} />
          ))}
        </ul>
      </details>
    </li>
  );
}

function Step({ name, state, percent, node = '', attempt = 0, text = '' }: StepInfo): JSX.Element {
  const facts = [state, node === '' ? '' : `on ${node}`, attempt > 1 ? `attempt ${attempt}` : '', text];
  return (
    <li>
      <span>{name}</span>
      <span class="meter" style={{ '--load': percent / 100 }} />
      <span class={state === 'failed' ? 'bad' : 'hint'}>{facts.filter(Boolean).join(', ')}</span>
    </li>
  );
}
