/** The events and records that the owner of a run writes to its log. */
import type { DocumentEvent } from '../document/owner.ts';
import type { PackedReadSet } from '../document/read-set.ts';
import type { Completed } from '../plan/changes.ts';
import type { RunStatus } from '../plan/execution.ts';
import type { Level, LogLine } from './lines.ts';

/** Something outside of the document that a run changes: a directory, a dataset, a database. */
export interface ResourceOptions {
  /** A checkpoint that keeps the present state, and returns what `restore` needs. It gets `args`. */
  readonly snapshot: string;
  /** A checkpoint that brings the state back. It gets `args` and `token`, which `snapshot` has returned. */
  readonly restore: string;
  /** A checkpoint that deletes a snapshot when the run is removed. It gets the same, and must tolerate one that is gone. */
  readonly discard?: string | undefined;
  readonly args?: ResourceArgs | undefined;
  /** It is the same thing under other `args`: earlier snapshots are restored with these, not with their own. Default: false. */
  readonly moved?: boolean | undefined;
}

export type ResourceArgs = Readonly<Record<string, unknown>>;

/** The arguments for `restore` and `discard`. A snapshot of one database must not be restored into another. */
export function argsFor(
  { args, moved }: ResourceOptions,
  { token, args: own }: Omit<Snapshot, 'resource'>,
): ResourceArgs {
  return { ...(moved === true ? args : (own ?? args)), token };
}

export type Resources = readonly (readonly [name: string, ResourceOptions])[];

/** The results of `snapshot` by resource, which `restore` needs. */
export type Tokens = Readonly<Record<string, unknown>>;

export interface Snapshot {
  readonly resource: string;
  readonly token: unknown;
  /** The arguments of its resource when the snapshot was taken. Earlier releases did not record them. */
  readonly args?: ResourceArgs | undefined;
}

export interface CompletedStep extends Completed {
  /** The revision of the document that has its changes. */
  readonly revision: number;
  /** Snapshots that earlier releases took after a checkpoint, of all resources; in events, of those that it has changed. */
  readonly tokens: Tokens;
  /** The facts that undoing it requires. `undefined`: it has changed the document only. */
  readonly undo: Begun | undefined;
  /** Its read set, which stays with the owner. Earlier releases did not record it. */
  readonly read?: PackedReadSet | undefined;
  /** In events: the checkpoints that come after it, and were completed before it. */
  readonly followers?: readonly string[] | undefined;
}

/** A checkpoint that may have left something outside of the document: it began, and did not complete, or is being undone. */
export interface Begun {
  readonly name: string;
  readonly job: string;
  readonly args: unknown;
  readonly compensate: string | undefined;
  readonly resources: readonly string[];
  /** Its resources as they were when it began. Earlier releases did not record that. */
  readonly before?: Tokens;
  /** The arguments with which those snapshots were taken, by resource. */
  readonly takenWith?: Readonly<Record<string, ResourceArgs | undefined>> | undefined;
  /** Its compensation has run. */
  readonly isMadeUp?: boolean;
}

/** Nodes of earlier releases ignore optional properties, and refuse a log with an event that they do not know. */
export type RunEvent =
  | { readonly is: 'document'; readonly event: DocumentEvent }
  /** `id`: that of the run, from its first owner on. */
  | { readonly is: 'owned'; readonly by: string; readonly id?: string }
  | { readonly is: 'begun'; readonly step: Begun }
  | { readonly is: 'cleaned'; readonly name: string }
  /** Follows the event of its commit, unless it `isBare`. */
  | { readonly is: 'completed'; readonly step: Omit<CompletedStep, 'revision'>; readonly isBare?: boolean }
  /** The last completed checkpoint is not completed any more. */
  | { readonly is: 'undone'; readonly name: string }
  /** The document goes back to where the remaining completed checkpoints have left it. */
  | { readonly is: 'returned' }
  /**
   * Like `returned`, if somebody has updated the document since: it goes back to its state before the undone
   * checkpoints.
   */
  | { readonly is: 'rewound' }
  | { readonly is: 'tokens'; readonly tokens: Tokens }
  /** A resource is as its token says. */
  | { readonly is: 'restored'; readonly resource: string }
  /** `batch`: counted by the owner of the run, whose message may come twice. `order` is here since earlier releases refuse a new event. */
  | { readonly is: 'lines'; readonly lines: readonly LogLine[]; readonly batch?: number; readonly order?: Command }
  | {
      readonly is: 'status';
      readonly status: RunStatus;
      /** An attempt may still run: on a node that does not answer, or of a process before that of `listed`. */
      readonly mayRun?: boolean;
      /** New fingerprints of completed checkpoints. */
      readonly renewed?: readonly Completed[];
      readonly resources?: Resources;
      /** The names of the checkpoints of the execution that begins. */
      readonly steps?: readonly string[];
      readonly listed?: ListedRun | undefined;
    }
  /** Its snapshots are being deleted, so it can never go back again. */
  | { readonly is: 'removing' }
  /** For the run that lists the others. */
  | { readonly is: 'listed'; readonly run: ListedRun; readonly isRemoved?: boolean };

/** A command for the process that executes a run. */
export type Command =
  | { readonly is: 'cancel' | 'pause' }
  | { readonly is: 'level'; readonly checkpoint: string | undefined; readonly level: Level };

/** A workflow's entry in the list of runs. */
export interface ListedRun {
  readonly name: string;
  readonly status: RunStatus;
  /** The process that executes it or has done so, and its machine. */
  readonly by: string;
  /** Milliseconds since 1970. */
  readonly time: number;
  /** The command line with which `muster runs resume` continues it. */
  readonly command?: readonly string[] | undefined;
  /** The pause that its last execution was to make, if that has not got so far. */
  readonly pauseBefore?: string | undefined;
  /** While it is `running`: whether a queued job executes it, and so continues it after an interruption. Earlier releases do not say that. */
  readonly isQueued?: boolean;
  /** The queued job that has executed it. Retrying that continues it. `addedAt` tells it from a later one with its id. */
  readonly job?: { readonly queue: string; readonly id: string; readonly addedAt: number };
}

/** Work that has to be done before the run can continue. */
export interface Leftovers {
  /** Checkpoints that began and did not complete, and then those that are being undone, the earliest last. */
  readonly begun: readonly Begun[];
  /** Resources that have to be restored. */
  readonly resources: readonly string[];
  /** The document has changes of checkpoints that were undone. */
  readonly isAhead: boolean;
  /** The names of those undone checkpoints. */
  readonly undone: readonly string[];
}
