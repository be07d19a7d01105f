// The types of a queue's validated declaration, as its state machine reads it.
import type { ScheduleSpec } from '../protocol.ts';

/** At most `max` jobs start within any `ms` milliseconds. */
export interface Rate {
  readonly max: number;
  readonly ms: number;
}

export interface Limits {
  readonly concurrency: number;
  readonly rate: Rate | undefined;
}

export interface Keeping {
  readonly count: number;
  readonly ms: number;
}

export interface Schedule extends ScheduleSpec {
  /** Identifies the schedule's times, so that a change of them is noticed. */
  readonly form: string;
  /** The first occurrence after a time. Undefined: there is none. */
  readonly next: (after: number) => number | undefined;
}

/** The declaration of a queue, checked, with all defaults. It is never stored: the next activation may have another one. */
export interface Settings extends Limits {
  readonly perNode: number;
  readonly perKey: Limits;
  readonly attempts: number;
  readonly crashes: number;
  readonly backoff: { readonly first: number; readonly max?: number | undefined };
  readonly timeout: number;
  readonly onFailed: string | undefined;
  readonly keep: { readonly completed: Keeping; readonly failed: Keeping };
  readonly maxJobs: number;
  readonly maxBytes: number;
  readonly lease: number;
  /** The present name of a job, by an earlier one. */
  readonly renamedJobs: ReadonlyMap<string, string>;
  readonly schedules: ReadonlyMap<string, Schedule>;
}
