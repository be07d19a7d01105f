/**
 * The types of the reports that nodes send to observers: their recent events and the state of their components. Times are in
 * milliseconds.
 */

/**
 * `start`: a job was given to its executor. `parked`: a stream continues after it has waited for credit. `end`: nothing
 * of a job is left. `share`: jobs that took less than 100 ms together, if there are too many to report each one.
 * `clean`: nothing of an ended session is left. `crash`: an actor has crashed. `operator`: somebody has changed
 * something.
 */
export type NodeEventKind = 'start' | 'parked' | 'end' | 'share' | 'clean' | 'crash' | 'operator';

/** Something that has happened at a node. */
export interface NodeEvent {
  /** Counts the events of the node from 1. */
  readonly seq: number;
  /** On the clock of `now` in the same answer. */
  readonly at: number;
  readonly is: NodeEventKind;
  readonly ref?: string | undefined;
  /** The name of the job or actor. */
  readonly job?: string | undefined;
  /** The id of the executor at its node. */
  readonly executor?: number | undefined;
  /** The incarnation of the coordinator. */
  readonly coordinator?: string | undefined;
  /** Why the job has ended without a value. Undefined: it has one. */
  readonly code?: string | undefined;
  /** The cause of its early end, or the message of its failure. */
  readonly cause?: string | undefined;
  /**
   * `end`: how long the job was in its executor. `parked`: how long it waited. `share`: how long the executor was busy with these jobs,
   * in the 100 ms before `at`. `clean`: from the order until nothing was left.
   */
  readonly ms?: number | undefined;
  /** `end` of a job that had to end early: from the order until nothing was left. */
  readonly dying?: number | undefined;
  /** `share`: how many jobs have ended. `clean`: how many were killed. */
  readonly jobs?: number | undefined;
  /** `share`: how many of them have failed. `end`: how many attempts have failed, where `code` alone does not tell, as for a batch. */
  readonly failed?: number | undefined;
  /** The id of the job's trace. */
  readonly trace?: string | undefined;
}

export interface NodeEvents {
  /** The node's clock. */
  readonly now: number;
  readonly events: readonly NodeEvent[];
  /** Ask with this as `after` for what follows. */
  readonly next: number;
  /** Events behind `after` that the node no longer has. */
  readonly lost: number;
}

/** `free`: for the next job of anybody. `busy`: it has jobs. `idle`: for the next job of one coordinator. */
export type ExecutorState = 'starting' | 'free' | 'busy' | 'idle' | 'ending';

/** A process that runs jobs. */
export interface ExecutorFacts {
  readonly id: number;
  readonly pid?: number | undefined;
  readonly isolation: 'shared' | 'exclusive';
  readonly state: ExecutorState;
  readonly jobs: number;
  readonly age: number;
  /** Resident bytes of it and its descendants. Undefined: they cannot be measured. */
  readonly memory?: number | undefined;
  /** CPU time in seconds since its start. */
  readonly cpu?: number | undefined;
}

/** Failures of one kind: the same job, code and message, apart from numbers in it. */
export interface FailureGroup {
  readonly job: string;
  readonly code: string;
  /** The message, with `#` for each number. */
  readonly text: string;
  readonly count: number;
  /** Milliseconds since the first and the last. */
  readonly first: number;
  readonly last: number;
  /** The last one. */
  readonly example: { readonly ref: string; readonly message: string; readonly trace?: string | undefined };
}

/** An actor of a node. */
export interface ActorFacts {
  readonly kind: string;
  readonly key: string;
  readonly phase: string;
  /** Messages that wait, and that run. */
  readonly waiting: number;
  readonly running: number;
  readonly restarts: number;
  readonly age: number;
  /** Why it crashed last. */
  readonly cause?: string | undefined;
  /** Whether it ends with another actor. */
  readonly linked: boolean;
  /** Describes the other copy of the service that runs it. */
  readonly copy?: string | undefined;
}

/** The objects of a coordinator's session at a node. */
export interface ObjectOwnerFacts {
  /** The coordinator's incarnation. */
  readonly coordinator: string;
  /** Its own name; undefined while none of its links is open. */
  readonly name?: string | undefined;
  readonly objects: number;
  readonly bytes: number;
}

export interface ObjectFacts {
  /** The largest first. */
  readonly owners: readonly ObjectOwnerFacts[];
  readonly more: number;
  readonly objects: number;
  readonly bytes: number;
  readonly budget: number;
  /** Objects refused for lack of room. */
  readonly refused: number;
}

/** A part of a node, as its supervisor sees it. */
export interface PartFacts {
  readonly id: string;
  readonly state: string;
  readonly restarts: number;
  /** Milliseconds until it is started again, while it waits for that. */
  readonly startsIn?: number | undefined;
  /** Its problem, or why it was restarted. */
  readonly cause?: string | undefined;
  readonly children?: readonly PartFacts[] | undefined;
  /** Children that are not listed. */
  readonly more?: number | undefined;
}
