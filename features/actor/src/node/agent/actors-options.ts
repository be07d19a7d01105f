// The interface between a node's actors and its agent: the options of `Actors`.

import type { Clock, ClusterError } from '@muster/rexi';
import type { Executors, JobView, SessionView } from '@muster/worker/extension';
import type { ActorPhase } from './life/actor-core.ts';
import type { ActorLogs } from './journal/actor-logs.ts';
import type { ActorDown } from '../define/commands.ts';
import type { Snapshots } from './snapshots/snapshots.ts';

export interface ActorsOptions {
  readonly clock: Clock;
  readonly executors: Executors;
  /** Stores snapshots. */
  readonly snapshots: Snapshots;
  /** Whether the snapshots are in the log store. Default: no. */
  readonly snapshotsInLogs?: boolean;
  /** Stores the state of durable actors. */
  readonly logs: ActorLogs;
  /** Milliseconds since the epoch. */
  readonly wallClock: () => number;
  /** The sessions of all coordinators. */
  readonly sessions: () => readonly SessionView[];
  /** Ends a running message. */
  readonly fail: (job: JobView, error: ClusterError) => void;
  /** Answers a request about an actor. Bytes are an answer that is packed already. */
  readonly answer: (job: JobView, down: ActorDown | Uint8Array) => void;
  /** Resolves when this node may take the log of a kind with `claimMs`. Absent: no other copy of the service uses the node's log store. */
  readonly claim?: (kind: string, ms: number) => Promise<void>;
  /** Whether this node, and no other copy of the service, wakes the actor. Absent: it wakes all. */
  readonly runsHere?: (kind: string, key: string) => boolean;
  /** Whether another copy of the service may have taken the plain actors of this kind. Absent: none can. */
  readonly lacksLease?: (kind: string) => boolean;
  /** Whether nodes that its coordinators do not know may start the same actors. */
  readonly isContested?: boolean;
  /** Returns an unused task number of the agent. */
  readonly nextTask: () => number;
  /** Records an event of the node. */
  readonly note: (event: string, facts: Record<string, unknown>) => void;
}

/** The options that actors get from their agent. */
export type ActorsHost = Omit<ActorsOptions, 'snapshots' | 'logs' | 'wallClock'>;

/** The state of an actor. */
export interface ActorInfo {
  readonly kind: string;
  readonly key: string;
  readonly phase: ActorPhase;
  readonly waiting: number;
  readonly running: number;
}
