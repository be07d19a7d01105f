// The buttons that change a queue or its jobs.

import type { JSX } from 'preact';
import type { QueueStats } from '@muster/queue';
import type { JobChange } from '@muster/queue/client';
import { changeableIn } from '../../src/wire/actions.ts';
import type { SeenJob } from '../../src/wire/answers.ts';
import { many } from '../format.ts';
import { Action } from './dialog.tsx';

const changes: Readonly<Record<JobChange, { verb: string; effect: string; rule: string }>> = {
  retry: {
    verb: 'Retry',
    effect: 'A retried job gets all its attempts again.',
    rule: 'Only failed and cancelled jobs can be retried.',
  },
  'run-now': {
    verb: 'Run now',
    effect: 'The delay ends. Limits and a pause still apply.',
    rule: 'Only delayed jobs can be brought forward.',
  },
  cancel: {
    verb: 'Cancel',
    effect: 'A running job is killed. A cancelled job can be retried.',
    rule: 'A job that has finished cannot be cancelled.',
  },
  remove: {
    verb: 'Remove',
    effect: 'A removed job is gone for good, with its arguments and result.',
    rule: 'A running job cannot be removed. Cancel it first.',
  },
};
const allChanges = Object.keys(changes) as JobChange[];

const allows = (state: string, op: JobChange): boolean => changeableIn[op].some((one) => one === state);

interface JobActionsProps {
  readonly queue: string;
  readonly job: SeenJob;
  /** Also shows the buttons that the job's state rules out. */
  readonly showsAll?: boolean;
}

export function JobActions({ queue, job: { id, job, state }, showsAll = false }: JobActionsProps): JSX.Element {
  return (
    <span class="actions">
      {allChanges
        .filter((op) => showsAll || allows(state, op))
        .map((op) => (
          <Action
            key={op}
            label={changes[op].verb}
            action="queue"
            fields={{ queue, op, id, state }}
            title={`${changes[op].verb}: ${job}?`}
            effect={changes[op].effect}
            button={`${changes[op].verb}: 1 job`}
            hits={1}
            whyNot={!allows(state, op) && changes[op].rule}
          />
        ))}
    </span>
  );
}

interface BulkActionsProps {
  /** The queue and the filters of the list. */
  readonly selection: { readonly queue: string; readonly state: string; readonly latest?: number | undefined };
  /** How many jobs match. Undefined: that is not known. */
  readonly total: number | undefined;
  readonly only?: readonly JobChange[];
}

/** Changes all jobs that match, on all pages. */
export function BulkActions({ selection, total, only = allChanges }: BulkActionsProps): JSX.Element {
  const { queue, state } = selection;
  const whyNot = (op: JobChange): string | false => {
    if (state === '') return 'Choose a state first.';
    if (!allows(state, op)) return changes[op].rule;
    return total === undefined ? 'The queue has not counted these jobs.' : total === 0 && 'No job matches.';
  };
  return (
    <span class="actions">
      {only.map((op) => (
        <Action
          key={op}
          label={op === 'run-now' ? 'Run all now' : `${changes[op].verb} all`}
          action="queue"
          fields={{ ...selection, op, isAll: true }}
          title={`${changes[op].verb}: ${many(total ?? 0, `${state} job`)} of ${queue}?`}
          effect={changes[op].effect}
          button={`${changes[op].verb}: ${many(total ?? 0, 'job')}`}
          hits={total ?? 0}
          whyNot={whyNot(op)}
        />
      ))}
    </span>
  );
}

/** Pauses a queue, or ends its pause or holds. */
export function PauseActions({ queue, stats }: { readonly queue: string; readonly stats: QueueStats }): JSX.Element {
  const { isPaused, heldUntil, heldKeys } = stats;
  const button = (op: string, verb: string, effect: string): JSX.Element => (
    <Action action="queue" fields={{ queue, op }} title={`${verb} ${queue}?`} effect={effect} button={verb} hits={1} />
  );
  return (
    <>
      {(isPaused || (heldUntil ?? heldKeys) !== undefined) &&
        button('resume', 'Resume', 'Its jobs start again, also those that later() holds.')}
      {!isPaused && button('pause', 'Pause', 'No job starts. Running ones go on.')}
    </>
  );
}
