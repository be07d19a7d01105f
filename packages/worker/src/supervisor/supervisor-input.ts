// The inputs that `SupervisorCore` handles, and the effects that it returns to its shell.

import type { ChildSpec, Exit, SupervisorEnd, SupervisorEvent } from './spec.ts';

/** An event for a supervisor. `run` is the number from the effect `start`. Events of ended runs are ignored. */
export type SupervisorInput =
  | { readonly type: 'started'; readonly run: number }
  /** The start was rejected. */
  | { readonly type: 'start-failed'; readonly run: number; readonly error: unknown }
  /** The child has ended by itself. */
  | { readonly type: 'ended'; readonly run: number; readonly exit: Extract<Exit, { how: 'normal' | 'failed' }> }
  /** `stop()` has resolved: the child has ended completely. */
  | { readonly type: 'stopped'; readonly run: number }
  /** `stop()` was rejected: the child is killed. If it was already killed, it has ended. */
  | { readonly type: 'stop-failed'; readonly run: number }
  | { readonly type: 'add'; readonly spec: ChildSpec }
  /** Ends one child and keeps its spec. OTP: terminate_child. */
  | { readonly type: 'stop'; readonly id: string }
  /** Starts a child that is down or waiting. OTP: restart_child. */
  | { readonly type: 'start'; readonly id: string }
  /** Removes a child that is down. OTP: delete_child. */
  | { readonly type: 'remove'; readonly id: string }
  | { readonly type: 'close' }
  | { readonly type: 'abort'; readonly reason: string }
  /** `nextAt` has passed. */
  | { readonly type: 'tick' };

export type SupervisorEffect =
  | { readonly do: 'start'; readonly spec: ChildSpec; readonly run: number }
  /** Call its `stop()`, even if it started after it was no longer needed. */
  | { readonly do: 'stop'; readonly run: number }
  /** Abort its signal, and call its `stop()` unless that was done, to know when it has ended. */
  | { readonly do: 'kill'; readonly run: number; readonly why: string }
  | { readonly do: 'tell'; readonly event: SupervisorEvent }
  /** The first children are running. */
  | { readonly do: 'up' }
  /** No child is left. */
  | { readonly do: 'end'; readonly end: SupervisorEnd };
