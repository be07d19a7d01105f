// The types with which the coordinator addresses an actor, so that it need not import the actor feature.
import type { RequestOptions } from './options.ts';

/** The identity of an actor. */
export interface ActorName {
  readonly kind: string;
  readonly key: string;
  /** The node that the actor is pinned to. Undefined: its key decides. */
  readonly node?: string | undefined;
  /** The messages are concurrent ones for which a running message on `node` may wait. They go there even if the actor is about to move. */
  readonly joins?: true;
  /** The actor, as `kind/key`, whose running handler sends the messages. Copies of a service find their deadlocks by it. */
  readonly from?: string | undefined;
}

/** The handle through which the coordinator sends a job's messages to an actor. */
export interface ActorSender {
  call(handler: string, args: unknown, options: RequestOptions): Promise<unknown>;
  stream(handler: string, args: unknown, options: RequestOptions): unknown;
}
