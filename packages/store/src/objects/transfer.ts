import type { Message, ObjectAck, ObjectChunk, ObjectEnd, ObjectGet, ObjectHead } from '@muster/rexi';
import { ProtocolError } from '@muster/base';
import { CloseCode, defaults } from '@muster/rexi';
import type { StoreError } from '../errors.ts';

/*
 * The protocol that transfers one object from the node that holds it to a client. The client chooses the id of each transfer.
 *
 *     asking                                        holding
 *       get {id, object, credit} ---------------->    looks it up
 *       <-------------------------- head {id, size}   or end {missing | evicted | lost}
 *       <----------------- chunk {id, offset, bytes}  in order, at most `credit` bytes ahead of the last ack
 *       ack {id, bytes} ------------------------->    as soon as half the credit has been consumed
 *       <----------------- chunk {id, offset, bytes}  the last one ends the transfer: no end follows
 *
 *       end {id, cancelled} --------------------->    at any time; what is under way is ignored
 *
 * A get with a credit of 0 is a probe. It stays open after its head until the asking side ends it:
 *
 *       get {id, object, credit: 0} ------------->
 *       <-------------------------- head {id, size}   it exists
 *       end {id, cancelled} --------------------->    that was all
 *
 *       get {id, object, credit: 0} ------------->
 *       end {id, drop} -------------------------->    asks to drop the object
 *       <-------------------- end {id, dropped | foreign}
 */

/** Messages of the requesting side. */
export type ObjectAsk = ObjectGet | ObjectAck | ObjectEnd;

/** Messages of the holding side. */
export type ObjectAnswer = ObjectHead | ObjectChunk | ObjectEnd;

/**
 * The size of a full chunk in bytes: with the headers of frame (7), piece (5) and message (11), it fills one frame. A chunk in
 * two frames would have to be assembled before it can be copied to its target buffer.
 * @param frame Maximum frame size of the link in bytes.
 */
export function chunkFor(frame: number): number {
  return Math.max(1, frame - 7 - 5 - 11);
}

export const chunkBytes: number = chunkFor(defaults.frame);

/** The size of a `head` message. The first chunk is smaller by this amount, so that both fill one frame. */
export const headBytes = 16;

/** Default for the maximum number of unacknowledged bytes per object. */
export const defaultCredit: number = 2 ** 20;

/** The maximum credit, because the holding side queues as much as it allows. */
export const maxCredit: number = 16 * 2 ** 20;

/** Maximum number of open transfers and requests per link. */
export const maxTransfers = 256;

/** An event for a state machine of the requesting side. */
export type AskEvent = ObjectAnswer | GiveUp;

/** The requesting side ends the transfer. `lost`: the link has ended. */
export interface GiveUp {
  readonly type: 'give-up';
  readonly code: 'timeout' | 'cancelled' | 'lost' | 'closed';
  readonly detail?: string;
}

/** The result of an event: messages to send and, once, the outcome. */
export interface Step<T> {
  readonly send: readonly ObjectAsk[];
  readonly outcome?: Outcome<T>;
}

/** `violation`: the peer violated the protocol, and its link must be closed. */
export type Outcome<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: StoreError; readonly violation?: ProtocolError };

/** The state machine of one exchange about one object. It uses neither a clock nor a link. */
export interface AskingMachine<T> {
  open(): Step<T>;
  on(event: AskEvent): Step<T>;
}

export const nothing: Step<never> = { send: [] };

export function cancel(id: number): ObjectEnd {
  return { type: 'object-end', id, code: 'cancelled' };
}

/** The peer's message contradicts what was sent to it. */
export function violation(what: string): ProtocolError {
  return new ProtocolError(CloseCode.badState, `The peer ${what}.`);
}

/** Whether the message is for the side that holds the object. In a session, both sides may hold some. */
export function isObjectAsk(message: Message): message is ObjectAsk {
  if (message.type === 'object-end') return message.code === 'cancelled' || message.code === 'drop';
  return message.type === 'object-get' || message.type === 'object-ack';
}
