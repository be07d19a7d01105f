import { TransferPin } from './transfer-pin.ts';
import { sentToJob, type HoldToken } from './hold-token.ts';

/*
 * Hands owned and borrowed objects over in messages. Encoding an owned or borrowed object ends its hold here at once, so that the
 * sender cannot drop what is on its way. If the message never leaves, the hold must come back.
 */

/** What happens to the objects of a message that is never sent. `release` is for a sender that has ended. */
type Fate = 'keep' | 'release';

/** An object, and the text that it was sent as. */
type Sent = readonly [text: string, held: HoldToken<unknown>];

/** The kind of message that the innermost `handOver` encodes. Undefined: none runs. */
let encoding: 'request' | 'reply' | undefined;
/** The objects that the innermost `handOver` has met. Undefined: none, as in nearly all messages. */
let collected: Sent[] | undefined;
/** The held objects of each encoded message. Undefined until a message has one, which saves the look-ups. */
let inMessages: WeakMap<object, { readonly all: readonly Sent[]; readonly pin: TransferPin }> | undefined;

/** Encodes a handle for a codec, and records it for the running `handOver`. @throws ClusterError `not_serializable` */
export function carry(held: HoldToken<unknown>): string {
  if (encoding === 'reply' && TransferPin.accompanies(held.sentAs)) throw sentToJob(held.key);
  const text = held.carry();
  if (encoding !== undefined) (collected ??= []).push([text, held]);
  return text;
}

/** A codec has decoded this text. Within `repack`, the object is only passing through. */
export function received(text: string): void {
  if (encoding === undefined) TransferPin.arrived(text);
}

/**
 * Encodes a message. If that throws, its owned and borrowed objects come back. Otherwise `takeBack` accepts the result.
 * `isReply`: it is a result, a row or an error. Unlike a request, it is not repeated, so a later message cannot have the same objects.
 * @internal
 */
export function handOver<T>(encode: () => T, fate: Fate = 'keep', isReply = false): T {
  const wasEncoding = encoding;
  const outer = collected;
  encoding = isReply ? 'reply' : 'request';
  collected = undefined;
  try {
    const message = encode();
    if (collected !== undefined) remember(message, collected, isReply);
    return message;
  } catch (error) {
    restore(collected, fate);
    throw error;
  } finally {
    encoding = wasEncoding;
    collected = outer;
  }
}

/**
 * Restores the holds of a message from `handOver` that was not sent and never will be. May be called twice.
 * @internal
 */
export function takeBack(message: object, fate: Fate = 'keep'): void {
  const all = inMessages?.get(message)?.all;
  if (all !== undefined && inMessages?.delete(message) === true) restore(all, fate);
}

/** Encodes a message that may be sent several times. Undefined: it has owned or borrowed objects, or cannot travel. @internal */
export function repeatable<T extends object>(encode: () => T): T | undefined {
  try {
    const message = handOver(encode);
    if (pinOf(message) === undefined) return message;
    takeBack(message);
  } catch {
    // The sender gets the same error.
  }
  return undefined;
}

/** The pin of a result of `handOver`. Undefined: it has no owned or borrowed object. @internal */
export function pinOf(message: object): TransferPin | undefined {
  return inMessages?.get(message)?.pin;
}

/**
 * Pins the held objects, given by their texts, of a message that a job has sent. The job's process renews them.
 * @internal
 */
export function forwardHolds(message: object, texts: readonly string[]): void {
  for (const text of texts) TransferPin.arrived(text);
  (inMessages ??= new WeakMap()).set(message, { all: [], pin: new TransferPin(texts) });
}

/** Decodes a message and encodes it anew. The result stands for it in `takeBack` and `pinOf`. @internal */
export function repack<T extends object>(message: object, recode: () => T): T {
  const known = inMessages?.get(message);
  if (known === undefined) return recode();
  const again = handOver(recode);
  inMessages?.set(again, known);
  return again;
}

function remember(message: unknown, all: readonly Sent[], isReply: boolean): void {
  if (isReply) for (const [, held] of all) held.giveAway('reply');
  if (typeof message !== 'object' || message === null) return;
  const held = new Map(all);
  (inMessages ??= new WeakMap()).set(message, { all, pin: new TransferPin([...held.keys()], [...held.values()]) });
}

function restore(all: readonly Sent[] | undefined, fate: Fate): void {
  for (const [, held] of all ?? []) {
    held.takeBack();
    if (fate === 'release') held[Symbol.dispose]();
  }
}
