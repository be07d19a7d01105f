// The facts: the entries of a queue's log. They say what has happened, never why, so a later activation gets the same
// state whatever its declaration says. This is a stored format: a kind keeps its fields, and is never reused. Earlier
// builds ignore the optional fields.
import type { Carrier } from '@muster/base';
import type {
  AddAnswer,
  AttemptError,
  FailedJob,
  LogLine,
  Origin,
  Outcome,
  ParentName,
  Retrying,
  ScheduleSpec,
} from '../protocol.ts';

/** A packed value, or the key of a stored one. */
export type Value = Uint8Array | string;
export type Finished = 'completed' | 'failed' | 'cancelled';

/** The fences of attempts that turn out to wait at their node, and of waiting ones that begin. */
export type Gates = readonly [at: number, closed: readonly number[], opened: readonly number[]];

/**
 * The options that a job keeps. If the arguments of a failed job are large, the job that `onFailed` adds
 * shares them, and has the rest of its argument in `failure`.
 */
export interface KeptOptions extends Retrying, Origin {
  readonly failure?: Omit<FailedJob, 'args'>;
}

/** The first and last of a schedule's times that have run one after the other. */
export type Span = readonly [first: number, last: number];

/** Facts that a queue works without. Release 0.6 refuses unknown kinds, so they are a field of `names`, which it ignores. */
export type Note =
  | readonly [kind: 'child', parent: ParentName, id: string]
  /** The job `instead` stands for the child that the parent has added as `id`. */
  | readonly [kind: 'stand-in', parent: ParentName, id: string, instead: string]
  /** This job was cancelled while it waited for another queue. */
  | readonly [kind: 'cancelled', id: string]
  | readonly [
      kind: 'wait',
      parent: ParentName,
      change: {
        readonly fence: number;
        readonly chain: readonly ParentName[];
        readonly begun: readonly string[];
        readonly ended: readonly string[];
        readonly waitsElsewhere: boolean;
      },
    ]
  /** A parent in another queue has finished. */
  | readonly [kind: 'release', parent: ParentName]
  /** No job of this key starts until then. Without a key: no job at all. */
  | readonly [kind: 'hold', key: string | undefined, until: number, since: number]
  | readonly [kind: 'progress', id: string, value: Uint8Array]
  /** `count`: of all lines of the running attempt. */
  | readonly [kind: 'lines', id: string, lines: readonly LogLine[], count: number]
  /** The job loses its log lines and progress. */
  | readonly [kind: 'forget', id: string];

export const noted = (note: Note): Fact => ['names', [], note];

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
      retrying: KeptOptions | undefined,
      unique: string | undefined,
      carrier?: Carrier | undefined,
    ]
  /** Until then, jobs of this unique name are dropped, if they have the name `job`. */
  | readonly [kind: 'reserve', unique: string, id: string, until: number, job?: string | undefined]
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
  /** To resume also ends all holds. */
  | readonly [kind: 'pause', isPaused: boolean]
  /** A runner has these jobs. */
  | readonly [kind: 'names', names: readonly string[], note?: Note]
  /** All occurrences up to `last` are dealt with. Without a form: the schedule is forgotten. */
  | readonly [kind: 'schedule', name: string, form: string | undefined, last: number, ran?: readonly Span[] | undefined]
  /** A client has set a schedule, or removed it. */
  | readonly [kind: 'spec', name: string, spec: ScheduleSpec | undefined]
  /** These rows of the inbox are jobs by now, and may not have been deleted yet. */
  | readonly [kind: 'inbox', ids: readonly string[]]
  /** A value may be stored under this key, and no job has it yet. */
  | readonly [kind: 'storing', key: string]
  | readonly [kind: 'evicted', keys: readonly string[]];
