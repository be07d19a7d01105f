// The types through which an actor's mailbox tells a message that it may start, or that it is refused.

import type { ClusterError } from '@muster/rexi';
import type { Executor, ExecutorEvents, Failure, JobView } from '@muster/worker/extension';
import type { OutputGate } from '../journal/output-gate.ts';
import type { Envelope } from './mailbox.ts';

/** The permission for a message to start, with the executor and the activation in which it runs. */
export interface Turn {
  readonly executor: Executor;
  /** The actor's task number. */
  readonly actor: number;
  /** The packed arguments of the handler. Absent: those of the message. */
  readonly args?: Uint8Array | undefined;
  /** The packed address, if the executor needs the idempotency key in it. */
  readonly address?: Uint8Array;
  /** Called when the handler has failed. */
  readonly failed: (failure: Failure) => void;
  /**
   * Crashes the actor alone, for a handler that waits and does not end. Set only if a full node has put the actor into
   * a process with others, whose state a kill would lose.
   */
  readonly giveUp?: (() => void) | undefined;
  /** Whether the actor is suspended, because its copy lacks the lease. */
  readonly isSuspended?: () => boolean;
  /** Stops the actor alone, for a handler that is out of time. Only if the handler occupies it, in a process that may have others. */
  readonly halt?: (() => void) | undefined;
  /** Delays the output of the message until the actor's log is durable. Absent: no delay. */
  readonly hold?: (events: ExecutorEvents) => ExecutorEvents;
}

/** Receives the start of a message or its refusal, exactly one of them, and synchronously. */
export interface MessageListener {
  readonly turn: (turn: Turn) => void;
  /** `overloaded`, `unavailable`, `maintenance` or `executor_lost`. */
  readonly refuse: (error: ClusterError) => void;
}

/** A message in the mailbox. */
export interface Message extends Envelope, MessageListener {
  readonly job: JobView;
  hasStarted?: boolean;
  /** Its delayed events after its start, for a durable actor. */
  outputGate?: OutputGate;
}
