/** The messages between a lab and the process of its coordinator. */

/** `ask` sends a message to an actor: the job is `kind.message`, and the option `key` selects the actor. */
export type Verb = 'call' | 'stream' | 'scatter' | 'ask';

export interface CoordinatorCommand {
  readonly id: number;
  readonly verb: string;
  readonly args: readonly unknown[];
}

export interface CommandReply {
  /** The number of the command. 0: only the state has changed. */
  readonly id: number;
  readonly value?: unknown;
  readonly error?: { readonly code: string; readonly message: string };
  /** Its current or last incarnation. Empty: it was never connected. */
  readonly incarnation: string;
  /** Requests that have not ended. */
  readonly open: number;
}

/** The results of calls that are made at a steady rate. */
export interface LoadState {
  readonly answered: number;
  readonly open: number;
  /** Calls that were skipped because too many were open. */
  readonly held: number;
  /** Number of failed calls by error code. */
  readonly failed: Readonly<Record<string, number>>;
  /** The longest time until a call failed with `overloaded`, in ms. */
  readonly refusedWithin: number;
}

/** An error in the coordinator's process. */
export interface Failure {
  readonly code: string;
  readonly message: string;
  readonly node?: string;
  readonly ref?: string;
}

/** The state of a request. */
export interface RequestState {
  /** Number of received rows. */
  readonly rows: number;
  /** Whether rows with a number in `i` arrived from each `node` in order, without gaps or repeats. */
  readonly inOrder: boolean;
  readonly value?: unknown;
  readonly ended: boolean;
  /** `parts`: the error of each missing part of an incomplete answer. */
  readonly error?: Failure & { readonly parts?: readonly Failure[] };
  /** ms since the epoch. */
  readonly endedAt?: number;
}
