// The facts: the entries of a queue's log. They say what has happened, never why, so a later activation gets the same
// state whatever its declaration says. This is a stored format: a kind keeps its fields, and is never reused. Earlier
// builds ignore the optional fields.
import type { Carrier } from '@muster/base';
import type { AddAnswer, AttemptError, Outcome, Retrying, ScheduleSpec } from '../protocol.ts';

/** A packed value, or the key of a stored one. */
export type Value = Uint8Array | string;
export type Finished = 'completed' | 'failed' | 'cancelled';

/** The fences of attempts that turn out to wait at their node, and of waiting ones that begin. */
export type Gates = readonly [at: number, closed: readonly number[], opened: readonly number[]];

export type Fact =
  | readonly [
      kind: 'add',
      id: string,
      job: string,
      key: string | undefined,
      priority: number,
      addedAt: number,
      runAt: number,
      args: Value,
      retrying: Retrying | undefined,
      unique: string | undefined,
      carrier?: Carrier | undefined,
    ]
  /** Until then, jobs of this unique name are dropped. */
  | readonly [kind: 'reserve', unique: string, id: string, until: number]
  | readonly [kind: 'answered', sender: string, serial: number, answer: AddAnswer]
  /** `holdMs`: how long the runner's jobs may run after it was last heard. */
  | readonly [kind: 'lease', runner: string, node: string, holdMs: number, gates?: Gates]
  /** Fences go on above this one. */
  | readonly [kind: 'fence', fence: number]
  /** The jobs get the next fences, in order. `serial`: of the runner's message. `isGated`: they wait for a permission to begin. */
  | readonly [kind: 'start', runner: string, serial: number, at: number, ids: readonly string[], isGated?: boolean]
  /** `next`: how the job has finished, or when it is tried again. */
  | readonly [
      kind: 'end',
      id: string,
      at: number,
      outcome: Outcome['is'],
      next: Finished | number,
      result: Value | undefined,
      error: AttemptError | undefined,
    ]
  /** A job that does not run has finished. */
  | readonly [kind: 'finish', id: string, at: number, state: Finished, error: AttemptError | undefined]
  /** A running job is to be killed. */
  | readonly [kind: 'cancel', id: string]
  /** `isEarly`: a delayed job is due now, and keeps its counts. */
  | readonly [kind: 'retry', id: string, at: number, isEarly?: true]
  | readonly [kind: 'remove', ids: readonly string[]]
  | readonly [kind: 'left', runner: string]
  | readonly [kind: 'pause', isPaused: boolean]
  /** A runner has these jobs. */
  | readonly [kind: 'names', names: readonly string[]]
  /** All occurrences up to `last` are dealt with. Without a form: the schedule is forgotten. */
  | readonly [kind: 'schedule', name: string, form: string | undefined, last: number]
  /** A client has set a schedule, or removed it. */
  | readonly [kind: 'spec', name: string, spec: ScheduleSpec | undefined]
  /** These rows of the inbox are jobs by now, and may not have been deleted yet. */
  | readonly [kind: 'inbox', ids: readonly string[]]
  /** A value may be stored under this key, and no job has it yet. */
  | readonly [kind: 'storing', key: string]
  | readonly [kind: 'evicted', keys: readonly string[]];
