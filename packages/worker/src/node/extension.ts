import type { Cast, JobTraits, NodeFacts, OperationName, PartFacts, Peer } from '@muster/rexi';
import type { JobEntry } from '../contract/executor.ts';
import type { HandOver } from '../contract/hand-over.ts';
import type { JobKind } from './jobs/job.ts';
import type { Session } from './sessions.ts';

/**
 * The interface by which a feature, such as actors or queues, plugs into a node. The node works without any;
 * muster/src/node/extensions.ts lists them.
 */
export interface Extension {
  /** Returns the kind of a job that this extension handles, else undefined. `entry` is undefined for unknown jobs. */
  kindOf(entry: JobEntry | undefined, part: Uint8Array, cast?: Cast): JobKind | undefined;
  /** The entry of a job that the extension answers itself, and that no jobs module declares. */
  entryOf?(job: string): JobEntry | undefined;
  sessionEnded?(session: Session): void;

  /** The entries that a coordinator is sent beside the jobs of the module. */
  announced?(): readonly JobTraits[];
  /** Handlers of operator requests, by operation. `read` returns the value of the request. */
  readonly requests?: Partial<Record<OperationName, (peer: Peer, read: () => unknown) => unknown>>;
  readonly facts?: Partial<NodeFacts> | undefined;
  readonly parts?: readonly PartFacts[];
  /** For the node's health. */
  readonly warnings?: readonly string[];

  /** Loads what the jobs module needs, before coordinators hear of its jobs. */
  prepare?(): Promise<unknown>;
  listening?(address: string): void;
  reloaded?(): Promise<void> | void;

  // A drain, in order. The agent takes casts until the promise of `willDrain` has resolved.
  willDrain?(ms: number): Promise<unknown> | undefined;
  draining?(ms: number): void;
  drainEnded?(): void;

  // The end of the node, in order: while it still serves; while its jobs are killed; when its agent has closed.
  willClose?(): Promise<void> | undefined;
  readonly state?: KeptState;
  closed?(): Promise<void>;
}

/** The work that an extension must save or hand over before its node ends. */
export interface KeptState extends HandOver {
  /** Whether another node would go on with outdated state. The node keeps its links meanwhile. */
  isOwed(): boolean;
  save(): Promise<unknown>;
  /** Like `save`, but the node closes, so nothing will be handed over any more. */
  close(): Promise<unknown>;
  /** The node waits no longer. */
  abandon(): void;
}
