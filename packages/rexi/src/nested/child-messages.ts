/**
 * The messages between a job and its coordinator about requests of the job: the heads of `ask` and `answer`, as packed
 * values. Arguments, rows and values follow the head, packed separately. See PROTOCOL.md, "Requests of jobs".
 *
 *     job                                                    coordinator
 *      | -- begin {request: 1, verb: scatter, job} + args ---> |  runs it as a child of the job
 *      | <- rows {count: 256} + batch ------------------------ |
 *      | -- more {request: 1} -------------------------------> |  the job has read the rows
 *      | <- end {missing, stats} ----------------------------- |
 */

import type { Carrier } from '@muster/base';

/** Requests that return one value, and requests that return rows. */
export const childVerbs = {
  call: 'value',
  hedged: 'value',
  quorum: 'value',
  all: 'value',
  broadcast: 'value',
  reduce: 'value',
  stream: 'rows',
  scatter: 'rows',
  cover: 'rows',
  merge: 'rows',
  unordered: 'rows',
  'actor.call': 'value',
  'actor.stream': 'rows',
} as const;

/**
 * The coordinator itself answers an `actor.call` of this handler: with the part of the queued job from which the caller descends, if
 * any. One of 0.6 passes it on, so that it fails with `unknown_job`.
 */
export const ancestorHandler = '$ancestor';

export type ChildVerb = keyof typeof childVerbs;

/** The target actor. */
export interface ChildActor {
  readonly kind: string;
  readonly key: string;
  readonly node?: string | undefined;
}

/** An actor, and the handler that runs in it. Only the `concurrent` handlers can run meanwhile. */
interface HeldActor {
  readonly kind: string;
  readonly key: string;
  readonly handler: string;
  readonly concurrent: readonly string[];
}

/** Starts a request. `request` is an id that the job chose. */
export interface ChildBegin {
  readonly do: 'begin';
  readonly request: number;
  readonly verb: ChildVerb;
  /** The name of the job or of the actor's handler. */
  readonly job: string;
  readonly actor?: ChildActor | undefined;
  /** The options of the request, without functions. */
  readonly options: Readonly<Record<string, unknown>>;
  /** Which notices of the request's jobs are wanted. The answer to `news` returns them. */
  readonly news: { readonly progress: boolean; readonly log: boolean };
  /** Whether the plan is wanted at the end of the request. */
  readonly explain: boolean;
  /** The job fetches large answers in pieces, and reads them with `gatheredCodec`. A coordinator of 0.6 needs to be told. */
  readonly pieces?: boolean | undefined;
  /** The job reads the mark of sole keys in values and rows. Absent: it expects none. */
  readonly sole?: boolean | undefined;
  /** The job is a message that keeps an actor from handling others. Absent: it is not. */
  readonly holds?: HeldActor | undefined;
  /** The texts of the owned and borrowed objects in the arguments. Absent: they have none. */
  readonly carries?: readonly string[] | undefined;
  /** The number of streams in the arguments. Absent: the job knows no attachments. */
  readonly streams?: number | undefined;
  /** The span that makes the request. It wins over the span in the option `trace`. Absent: no tracer has made one. */
  readonly carrier?: Carrier | undefined;
  /** A message that the actor gets if the coordinator closes while the job runs. It replaces the job's earlier one with this `id`. */
  readonly atClose?: { readonly id: number; readonly job: string; readonly args: unknown } | undefined;
  /** The job and those of this request may leave files on their nodes. So when it ends, all get a `kill`, even if they have ended (`kept-files`). */
  readonly keepsFiles?: boolean | undefined;
}

/** About a byte stream in the arguments or the result of a request. Request 0 is the one that the job itself runs for. */
export type StreamAsk =
  /** The job's result follows. It has streams, so the job goes on until they have ended. */
  | { readonly do: 'open'; readonly request: 0 }
  /** Asks for the next bytes. */
  | { readonly do: 'read'; readonly request: number; readonly stream: number }
  /** The job reads no more. */
  | { readonly do: 'release'; readonly request: number; readonly stream: number }
  /** The next bytes follow, as a packed binary. Answered with `piece` when there is room for more, or with `left`. */
  | { readonly do: 'write'; readonly request: number; readonly stream: number; readonly isLast: boolean };

export type ChildAsk =
  | ChildBegin
  | StreamAsk
  /** The job has read the rows and wants more. */
  | { readonly do: 'more'; readonly request: number }
  /** Answered when there are notices, or the request has ended. */
  | { readonly do: 'news'; readonly request: number }
  /** The next bytes of a `begin` that is too large for a message follow, as a packed binary. */
  | { readonly do: 'piece'; readonly request: number }
  /** Starts the request that the pieces describe. Its arguments follow. */
  | { readonly do: 'begin-pieces'; readonly request: number }
  /** Asks for the next bytes of a `large` answer. */
  | { readonly do: 'fetch'; readonly request: number; readonly answer: number }
  /** From the agent: the job's requests go on for at most `ms` after its cast. 0: it has ended. Not answered; needs `actor-messages`. */
  | { readonly do: 'finish'; readonly request: 0; readonly ms: number }
  /** The job ends, and this message to an actor goes on. A coordinator of 0.6 takes it for `leave`. */
  | { readonly do: 'detach'; readonly request: number }
  /** Cancels the request and kills its jobs. With `awaitsEnd`, the answer comes when nothing of them runs. A coordinator of 0.6 ignores that. */
  | { readonly do: 'leave'; readonly request: number; readonly awaitsEnd?: boolean };

/** A progress value or log line of a child. */
export interface ChildNotice {
  readonly of: 'progress' | 'log';
  readonly value: unknown;
  readonly part: number | string | undefined;
  readonly from: unknown;
}

/** Notices since the previous answer, if they are wanted. */
interface Noticed {
  readonly notices?: readonly ChildNotice[] | undefined;
}

export type ChildAnswer = Noticed &
  (
    | /** The value follows the head. */ { readonly is: 'value'; readonly plan?: unknown }
      /** This many rows follow the head as one batch. */
    | { readonly is: 'rows'; readonly count: number }
    | { readonly is: 'end'; readonly missing: readonly unknown[]; readonly stats: unknown; readonly plan?: unknown }
    | { readonly is: 'news'; readonly over: boolean }
    | { readonly is: 'error'; readonly error: unknown }
    /** The answer is too large for a message. Its head and body have this many bytes, and wait under this number. */
    | { readonly is: 'large'; readonly answer: number; readonly head: number; readonly body: number }
    /** A piece was taken, or the fetched bytes follow the head. */
    | { readonly is: 'piece'; readonly isLast?: boolean }
    /** `hasEnded`: nothing of the request's jobs runs any more. Absent: that is not known. */
    | { readonly is: 'left'; readonly hasEnded?: boolean }
  );
