// A supervisor's record of one child: its states and timeouts.
import type { ChildInfo, ChildSpec, Exit, Running } from './spec.ts';

/**
 * The states of a child. Times are of the supervisor's clock.
 *
 *     down <──> waiting ──> starting ──> running
 *      ^                        └──> stopping <┘
 *      └──────────(its run has ended)────┘
 */
export type Phase =
  | { readonly is: 'down' }
  /** It starts when its delay is over and it is its turn. */
  | { readonly is: 'waiting' }
  | { readonly is: 'starting'; readonly run: number; readonly until: number }
  | { readonly is: 'running'; readonly run: number; readonly since: number }
  | {
      readonly is: 'stopping';
      readonly run: number;
      /** The last step to end it: its start was aborted, it was asked to stop, or it was killed. */
      readonly by: 'abort' | 'stop' | 'kill';
      readonly until: number;
      /** The error, if it is ended because of its own failure. */
      readonly failure?: Exit | undefined;
    };

/** The next step after a child was ended by others. */
export type AfterEnd = 'start' | 'down' | 'remove';

/** The state of a child. */
export interface Child {
  readonly spec: ChildSpec;
  phase: Phase;
  /** It is being ended, and its errors do not count. The value says what follows. */
  afterEnd: AfterEnd | undefined;
  /**
   * It was started by a request. If that start fails, the supervisor ends (`boot`), the child is removed (`add`), or
   * stays down (`again`). Otherwise a failed start counts as another restart. As in OTP.
   */
  requestedBy: 'boot' | 'add' | 'again' | undefined;
  /** It does not start before this time. */
  notBefore: number;
  /** Number of successful starts. */
  starts: number;
  /** Number of consecutive restarts, for the backoff. */
  attempts: number;
}

export function newChild(spec: ChildSpec, requestedBy: 'boot' | 'add', now: number): Child {
  return { spec, requestedBy, phase: { is: 'waiting' }, afterEnd: undefined, notBefore: now, starts: 0, attempts: 0 };
}

/** The number of its current start, until that has ended completely. */
export function runOf({ phase }: Child): number | undefined {
  return 'run' in phase ? phase.run : undefined;
}

/** When its current state times out. */
export function endOf({ phase, notBefore }: Child): number {
  return phase.is === 'waiting' ? notBefore : 'until' in phase ? phase.until : Infinity;
}

/** Whether it is being started or stopped. */
export function isMoving({ is }: Phase): boolean {
  return is !== 'down' && is !== 'running';
}

/** Time to stop before it is killed, in ms. */
export function stopTimeoutOf({ shutdown, kind }: ChildSpec): number {
  // A supervisor needs as much time as its children, so its own limit would only shorten theirs. As in OTP.
  if (shutdown === undefined) return kind === 'supervisor' ? Infinity : 5_000;
  return shutdown === 'infinity' ? Infinity : shutdown === 'kill' ? 0 : shutdown;
}

/** Time for its start, in ms. OTP has no limit, and its supervisors wait. */
export function startTimeoutOf({ startMs, kind }: ChildSpec): number {
  if (startMs === undefined) return kind === 'supervisor' ? Infinity : 30_000;
  return startMs === 'infinity' ? Infinity : startMs;
}

export const startsAfter: unique symbol = Symbol('startsAfter');

/** The options that only Muster's own children have. */
export interface OwnChildSpec extends ChildSpec {
  /** Until when the start has waited for something with a time limit of its own. `startMs` counts from then. */
  readonly [startsAfter]?: () => number;
}

export const forceEnd: unique symbol = Symbol('forceEnd');

export interface OwnRunning extends Running {
  /** Replaces the start's signal, which would keep 1 KB for as long as the child runs. */
  [forceEnd]?(): void;
}

/** When a start that has had its `startMs` is too late. */
export function startDeadlineOf(spec: OwnChildSpec, now: number): number {
  return Math.min(now, spec[startsAfter]?.() ?? -Infinity) + startTimeoutOf(spec);
}

export function infoOf({ spec, phase, starts, notBefore }: Child): ChildInfo {
  const { id, kind = 'worker', restart = 'permanent' } = spec;
  const due = phase.is === 'waiting' ? { startsAt: notBefore } : {};
  return { id, kind, state: phase.is, restart, restarts: Math.max(0, starts - 1), ...due };
}
