// The public types of supervisors: their rules, the specs of children, and the events and results that they report.

/** When a child is restarted: always, only after a failure, or never. */
export type RestartPolicy = 'permanent' | 'transient' | 'temporary';

/**
 * How a child is ended. A number: it is asked to stop, and killed after that many milliseconds. `infinity`: it is asked
 * to stop, without a time limit. `kill`: it is killed at once.
 */
export type Shutdown = number | 'infinity' | 'kill';

/** Which children are restarted together. `dynamic`: only the child itself, and children start and stop in parallel. */
export type Strategy = 'one-for-one' | 'one-for-all' | 'rest-for-one' | 'dynamic';

/** Whether a supervisor ends when one significant child has ended for good, or all of them. */
export type AutoShutdown = 'never' | 'any-significant' | 'all-significant';

/** A running child. */
export interface Running {
  /** Resolves when the child has ended normally, and rejects when it failed. Absent: it runs until it is stopped. */
  readonly ended?: Promise<unknown> | undefined;
  /**
   * Ends the child; called once. Resolves when it has ended completely. If it rejects, the child is killed; if it was
   * already killed, it counts as ended.
   */
  stop(): unknown;
  /** Its children, if it is a supervisor. */
  which?(): readonly ChildInfo[];
}

/** The definition of a child. */
export interface ChildSpec {
  /** Unique within its supervisor. */
  readonly id: string;
  /**
   * Starts the child. The next child starts after this promise has resolved. `signal` is aborted when the child must
   * end at once: during its start because it is no longer needed, later because it did not stop in time. If it ignores
   * that, the supervisor gives up after `killMs`. If it then still starts, it is stopped.
   */
  start(signal: AbortSignal): Running | Promise<Running>;
  /** Default: `permanent`. */
  readonly restart?: RestartPolicy | undefined;
  /** Default: 5000 ms; `infinity` for a supervisor. */
  readonly shutdown?: Shutdown | undefined;
  /** Maximum time for its start in ms, or `infinity`. Default: 30000; `infinity` for a supervisor. */
  readonly startMs?: number | 'infinity' | undefined;
  /** Whether it counts for `autoShutdown`. Default: false. */
  readonly significant?: boolean | undefined;
  /** Default: `worker`. */
  readonly kind?: 'worker' | 'supervisor' | undefined;
}

/** The delay before a restart. */
export interface Backoff {
  /** Before the first restart, in ms. It doubles with each consecutive one. */
  readonly firstMs: number;
  /** The longest delay in ms. After a child has run for this long, its delay starts from `firstMs` again. */
  readonly mostMs: number;
  /** The random share of the delay, from 0 to 1, so that not all children restart at the same time. Default: 0. */
  readonly jitter?: number | undefined;
}

/** The rules of a supervisor. The defaults are those of Erlang/OTP. */
export interface SupervisorRules {
  /** Default: `one-for-one`. */
  readonly strategy?: Strategy | undefined;
  /** Started in this order, stopped in reverse. A dynamic supervisor starts without children. */
  readonly children?: readonly ChildSpec[] | undefined;
  /** More than `maxRestarts` (default 1) within `withinMs` (default 5000) end the supervisor. */
  readonly intensity?: { readonly maxRestarts: number; readonly withinMs: number } | undefined;
  /** Default: restart at once. */
  readonly backoff?: Backoff | undefined;
  /** Default: `never`. */
  readonly autoShutdown?: AutoShutdown | undefined;
  /** How long to wait for the end of a killed child, in ms; twice as long for a supervisor. Default: 5000. */
  readonly killMs?: number | undefined;
}

/** How a child has ended. */
export type Exit =
  /** By itself, without an error. */
  | { readonly how: 'normal' }
  /** By itself, with an error. */
  | { readonly how: 'failed'; readonly error: unknown }
  /** Its start was rejected. */
  | { readonly how: 'start-failed'; readonly error: unknown }
  /** Its start took longer than `startMs`. */
  | { readonly how: 'start-timeout' }
  /** It was asked to stop. */
  | { readonly how: 'stopped' }
  /** It was killed. */
  | { readonly how: 'killed' }
  /** It was killed but did not end, so parts of it may still run. */
  | { readonly how: 'abandoned' };

/** The events of a supervisor. `run` numbers the starts of all its children. */
export type SupervisorEvent =
  /** A child is running for the first time. */
  | { readonly type: 'started'; readonly id: string; readonly run: number }
  /** A child is running again. `restarts` counts how often. */
  | { readonly type: 'restarted'; readonly id: string; readonly run: number; readonly restarts: number }
  /** `restartIn`: the child restarts after this many milliseconds, and the restart counts for the intensity. */
  | {
      readonly type: 'exited';
      readonly id: string;
      readonly run: number;
      readonly exit: Exit;
      readonly restartIn?: number;
    }
  /** There were more restarts than allowed. This child was the last one; the others are stopped. */
  | { readonly type: 'gave-up'; readonly id: string; readonly exit: Exit; readonly restarts: number };

/** Why a supervisor has ended. */
export type SupervisorEnd =
  | { readonly why: 'closed' }
  | { readonly why: 'aborted'; readonly reason: string }
  /** Because of `autoShutdown`, after the end of this child. */
  | { readonly why: 'significant'; readonly id: string }
  | { readonly why: 'gave-up'; readonly id: string; readonly exit: Exit; readonly restarts: number }
  /** One of the first children could not be started. */
  | { readonly why: 'start-failed'; readonly id: string; readonly exit: Exit };

/** The state of a child. `waiting`: it will start when it is its turn. `down`: it only starts on request. */
export type ChildState = 'waiting' | 'starting' | 'running' | 'stopping' | 'down';

/** A child in the result of `which()`. */
export interface ChildInfo {
  readonly id: string;
  readonly kind: 'worker' | 'supervisor';
  readonly state: ChildState;
  readonly restart: RestartPolicy;
  /** How often it was restarted. */
  readonly restarts: number;
  /** While it waits: when its delay is over, on the supervisor's clock. */
  readonly startsAt?: number;
  /** The error with which it has ended last. */
  readonly lastError?: unknown;
  /** The children of a running supervisor. */
  readonly children?: readonly ChildInfo[];
}

/** The result of `count()`. */
export interface ChildCount {
  readonly specs: number;
  /** Number of running children. */
  readonly active: number;
  readonly supervisors: number;
  readonly workers: number;
  /** Number of restarts since the supervisor started. */
  readonly restarts: number;
}
