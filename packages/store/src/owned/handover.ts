import type { Holding } from './holding.ts';

/*
 * Encoding an owned or borrowed object ends its hold here at once, so that the sender cannot drop what is on its way. If
 * the message never leaves, the hold must come back.
 */

/** What becomes of the objects of a message that never leaves. `release` is for a sender that has ended. */
type Fate = 'keep' | 'release';

let isCollecting = false;
/** The objects that the innermost `handOver` has met. Undefined: none, as in nearly all messages. */
let collected: Holding<unknown>[] | undefined;
const inMessages = new WeakMap<object, readonly Holding<unknown>[]>();

/** The text for a codec. @throws ClusterError `not_serializable` */
export function carry(held: Holding<unknown>): string {
  const text = held.carry();
  if (isCollecting) (collected ??= []).push(held);
  return text;
}

/**
 * Encodes a message. If that throws, its owned and borrowed objects come back. Otherwise `takeBack` accepts the result.
 * @internal
 */
export function handOver<T>(encode: () => T, fate: Fate = 'keep'): T {
  const wasCollecting = isCollecting;
  const outer = collected;
  isCollecting = true;
  collected = undefined;
  try {
    const message = encode();
    if (collected !== undefined && typeof message === 'object' && message !== null) inMessages.set(message, collected);
    return message;
  } catch (error) {
    restore(collected, fate);
    throw error;
  } finally {
    isCollecting = wasCollecting;
    collected = outer;
  }
}

/**
 * This result of `handOver` has not left the process and never will. May be called twice.
 * @internal
 */
export function takeBack(message: object, fate: Fate = 'keep'): void {
  const all = inMessages.get(message);
  if (all !== undefined && inMessages.delete(message)) restore(all, fate);
}

function restore(all: readonly Holding<unknown>[] | undefined, fate: Fate): void {
  for (const held of all ?? []) {
    held.takeBack();
    if (fate === 'release') held[Symbol.dispose]();
  }
}
