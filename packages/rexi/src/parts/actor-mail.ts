// The payloads of `$wake`, with which a node and a coordinator deliver the durable messages of an actor. See PROTOCOL.md, section
// 4.5.
import type { Carrier } from '@muster/base';

/** The next messages of one sender for one receiver. */
export interface Delivery {
  /** Identifies the sender. An actor that was deleted and created again gets a new id. */
  readonly from: string;
  /** `kind/key`. */
  readonly to: string;
  /** Their numbers rise, with gaps. `message` has the packed arguments. */
  readonly messages: readonly {
    readonly number: number;
    readonly handler: string;
    readonly message: Uint8Array;
    readonly carrier?: Carrier | undefined;
  }[];
  /** The sender keeps a message that fails after its handler has saved something. The receiver is told so. */
  readonly keepsFailed?: boolean | undefined;
}

/** How far a delivery has got. */
export interface Receipt extends Pick<Delivery, 'from' | 'to'> {
  /** The messages up to this number have taken effect. */
  readonly done: number;
  /** The error of the next one. */
  readonly why?: string;
  readonly code?: string | undefined;
  /** The number of that one, if its handler has saved something, so that it must not run again. */
  readonly failed?: number | undefined;
}

export interface WakeArgs {
  /** How many deliveries the coordinator takes. Default: none. */
  readonly takes?: number;
  readonly receipt?: Receipt;
  /** An operator's decision about failed reminders and messages. Without `number`: all. */
  readonly failed?: { readonly do: 'repeat' | 'discard'; readonly number?: number | undefined };
}

/** How far a subscriber has read. */
export interface SubscriptionPosition {
  /** The series within which messages are numbered. Empty for a durable actor, whose activations all share one. */
  readonly series: string;
  readonly seen: number;
}

/**
 * A row of the stream `$subscribe`, whose arguments are the position at which it resumes, if any. It is the next message, packed,
 * or says where the stream begins or continues. `first` is from `onSubscribe`.
 */
export type SubscriptionRow = Uint8Array | (SubscriptionPosition & { readonly first: readonly unknown[] });
