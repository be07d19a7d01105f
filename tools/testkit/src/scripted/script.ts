// The format of scripted jobs: lists of steps that stand in for user code in the simulation and in tests.
import type { ActorRole, AskOperation, Failure, Isolation, StoreOperation } from '@muster/worker';
import type { JobLimits } from '@muster/worker/jobs';

/** One step of a scripted job. */
export type Step =
  /** Sends rows within the window, with `batch` rows at a time (default 1). */
  | { readonly do: 'rows'; readonly rows: readonly unknown[]; readonly batch?: number }
  /** Sends rows without regard to the window. */
  | { readonly do: 'flood'; readonly rows: readonly unknown[] }
  | { readonly do: 'wait'; readonly ms: number }
  | { readonly do: 'hang' }
  | { readonly do: 'ping' }
  | { readonly do: 'progress'; readonly value: unknown }
  | { readonly do: 'log'; readonly value: unknown }
  | { readonly do: 'print'; readonly lines: number }
  /** Sends a request to the node's store or the coordinator, and continues with the steps that `next` returns. */
  | {
      readonly do: 'ask';
      readonly operation: StoreOperation | AskOperation | 'record';
      /** Continues at once and ignores the answer. */
      readonly aside?: true;
      /** See agent-connector.ts and nested/chunks.ts. */
      readonly payload: Uint8Array;
      readonly next: (answer: StoreAnswer) => readonly Step[];
    }
  /** The value of a function, or the end of a stream. Later steps are ignored. `keys`: objects in the value. */
  | { readonly do: 'end'; readonly value?: unknown; readonly keys?: readonly string[] }
  | { readonly do: 'fail'; readonly code?: Failure['code']; readonly message?: string }
  /** Causes an uncaught error after this time in ms, whether the job is still running or not. */
  | { readonly do: 'leave'; readonly ms: number }
  /** The whole executor dies with all of its jobs. */
  | { readonly do: 'die' };

/** The answer of the node's store. Not `ok`: the error as JSON, with its `code`. */
export interface StoreAnswer {
  readonly ok: boolean;
  readonly payload: Uint8Array;
}

/** The input of a scripted job. */
export interface ScriptCall {
  readonly ref: string;
  readonly args: unknown;
  readonly shard: unknown;
  /** For a message to an actor that `replays`: the packed lists of events that this activation has read or recorded. */
  readonly recorded: readonly Uint8Array[];
}

/** A job as data: its steps, and how it reacts to an abort. It ends normally after its last step. */
export interface Script {
  /** Default: a function. */
  readonly stream?: boolean;
  /** Default: `shared` for streams, `exclusive` for functions. */
  readonly isolation?: Isolation;
  readonly lane?: string;
  readonly limits?: JobLimits;
  /** The job is a message to an actor. The actor itself is the script with the name of its kind. */
  readonly actor?: ActorRole;
  /** The job is a durable actor that reads its log before it is ready. */
  readonly replays?: boolean;
  readonly idempotent?: boolean;
  readonly resumable?: boolean;
  readonly ranged?: boolean;
  readonly writes?: boolean;
  /** Delay in ms until its executor accepts it. Infinity: never. Default: 0. */
  readonly takes?: number;
  /** Delay in ms from an abort to its end. Infinity: it ignores the abort. Default: 0. */
  readonly stops?: number;
  readonly steps: readonly Step[] | ((call: ScriptCall) => readonly Step[]);
}
