// The buttons that change a queue or its jobs.

import type { JSX } from 'preact';
import type { QueueStats } from '@muster/queue';
import type { JobChange, SelectedJob } from '@muster/queue/client';
import { changeableIn, maxChangedJobs } from '../../src/wire/actions.ts';
import type { Changed, SeenJob, Selected } from '../../src/wire/answers.ts';
import { many } from '../format.ts';
import { act } from '../state/server.ts';
import { Action, ActionButton, type Order } from './dialog.tsx';

const changes: Readonly<Record<JobChange, { verb: string; done: string; effect: string; rule: string }>> = {
  retry: {
    verb: 'Retry',
    done: 'retried',
    effect: 'A retried job gets all its attempts again.',
    rule: 'Only failed and cancelled jobs can be retried.',
  },
  'run-now': {
    verb: 'Run now',
    done: 'brought forward',
    effect: 'The delay ends. Limits and a pause still apply.',
    rule: 'Only delayed jobs can be brought forward.',
  },
  cancel: {
    verb: 'Cancel',
    done: 'cancelled',
    effect: 'A running job is killed. A cancelled job can be retried.',
    rule: 'A job that has finished cannot be cancelled.',
  },
  remove: {
    verb: 'Remove',
    done: 'removed',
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

export function JobActions({ queue, job, showsAll = false }: JobActionsProps): JSX.Element {
  const { id, state, addedAt, endedAt = addedAt } = job;
  return (
    <span class="actions">
      {allChanges
        .filter((op) => showsAll || allows(state, op))
        .map((op) => (
          <Action
            key={op}
            {...orderOf({ queue, op, state, id }, [[id, endedAt]], job.job)}
            label={changes[op].verb}
            whyNot={!allows(state, op) && changes[op].rule}
          />
        ))}
    </span>
  );
}

/** A queue and the filters of its list. */
interface Selection {
  readonly queue: string;
  readonly state: string;
  readonly job?: string;
  readonly key?: string;
  readonly search?: string;
}

interface BulkActionsProps {
  readonly selection: Selection;
  /** How many jobs match. Undefined: that is not known. */
  readonly total: number | undefined;
  readonly only?: readonly JobChange[];
}

/** Changes all jobs that match when the button is pressed, on all pages. */
export function BulkActions({ selection, total, only = allChanges }: BulkActionsProps): JSX.Element {
  const { queue, state } = selection;
  const whyNot = (op: JobChange): string | false => {
    if (state === '') return 'Choose a state first.';
    if (!allows(state, op)) return changes[op].rule;
    return total === 0 && 'No job matches.';
  };
  const prepare = async (op: JobChange): Promise<Order> => {
    const { jobs } = await act<Selected>('select-jobs', { ...selection, op });
    if (jobs.length === 0) throw new Error('No job matches.');
    return orderOf({ queue, op, state }, jobs, `${many(jobs.length, `${state} job`)} ${inWords(selection)}`);
  };
  return (
    <span class="actions">
      {only.map((op) => (
        <ActionButton
          key={op}
          action="change-jobs"
          label={op === 'run-now' ? 'Run all now' : `${changes[op].verb} all`}
          whyNot={whyNot(op)}
          prepare={() => prepare(op)}
        />
      ))}
    </span>
  );
}

function inWords({ queue, job, key, search }: Selection): string {
  const filters = [job && `named "${job}"`, key && `with the key "${key}"`, search && `matching "${search}"`];
  return [`of ${queue}`, ...filters].filter(Boolean).join(', ');
}

interface Change {
  readonly queue: string;
  readonly op: JobChange;
  readonly state: string;
  /** Of a job whose own button was pressed. */
  readonly id?: string;
}

function orderOf(fields: Change, jobs: readonly SelectedJob[], what: string): Order {
  const { verb, effect } = changes[fields.op];
  return {
    action: 'change-jobs',
    fields,
    title: `${verb}: ${what}?`,
    effect,
    button: `${verb}: ${many(jobs.length, 'job')}`,
    hits: jobs.length,
    send: () => sendChange(fields, jobs),
  };
}

async function sendChange(change: Change, jobs: readonly SelectedJob[]): Promise<string> {
  let count = 0;
  const result = (): string => `${many(count, 'job')} ${changes[change.op].done}.`;
  try {
    for (let at = 0; at < jobs.length; at += maxChangedJobs)
      count += (await act<Changed>('change-jobs', { ...change, jobs: jobs.slice(at, at + maxChangedJobs) })).count;
  } catch (cause) {
    throw count === 0 ? cause : new Error(`${(cause as Error).message} Before that: ${result()}`, { cause });
  }
  return count === jobs.length ? result() : `${result()} ${many(jobs.length - count, 'job')} had changed meanwhile.`;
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
