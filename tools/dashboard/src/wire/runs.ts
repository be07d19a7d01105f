// The server's answers about workflows.
import type { JobState } from '@muster/queue';
import type { Listed } from './answers.ts';

export const runsPerPage = 50;

/** The statuses by which the list can be filtered. */
export const runStatuses = ['running', 'interrupted', 'failed', 'paused', 'cancelled', 'completed'] as const;

export interface RunInfo {
  readonly name: string;
  /** `interrupted`: the process that has executed it is gone. `unknown`: there is no such workflow. */
  readonly status: string;
  readonly by: string;
  /** When it got its status, in milliseconds since 1970. */
  readonly time?: number | undefined;
  /** Only while a process executes it. */
  readonly percent?: number | undefined;
}

export interface RunPage extends Listed<RunInfo> {
  /** The number of matches on all pages. */
  readonly total: number;
  /** How many workflows of each status match the search. */
  readonly counts: Readonly<Record<string, number>>;
}

export interface StepInfo {
  readonly name: string;
  /** A state of the engine, `interrupted`, or `not completed` if the log says no more. */
  readonly state: string;
  readonly percent: number;
  readonly node?: string | undefined;
  readonly attempt?: number | undefined;
  /** Its latest text with `ctx.progress`. */
  readonly text?: string | undefined;
  /** Its last error, unless it was completed since. */
  readonly error?: RunError | undefined;
}

export interface RunError {
  readonly message: string;
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly todo: string;
  readonly stack?: string | undefined;
}

/** The queued job that has executed a workflow. */
export interface RunJob {
  readonly queue: string;
  readonly id: string;
  readonly state: JobState;
  /** It has not finished, and the workflow is not completed. */
  readonly continues: boolean;
}

export interface RunDetails extends RunInfo {
  readonly job?: RunJob | undefined;
  readonly steps: readonly StepInfo[];
  /** Why it has failed, if no step has, as in a rollback. */
  readonly error?: RunError | undefined;
  /** Why it cannot be paused, cancelled or resumed. Undefined: it can. */
  readonly whyNot: { readonly [op in 'pause' | 'cancel' | 'resume']?: string | undefined };
}
