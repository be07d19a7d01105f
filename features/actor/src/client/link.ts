// Links between two actors: when one ends, the other is ended or notified. The caller's process holds the link.

import type { ActorDown } from './monitor.ts';
import { whenDown } from './monitor.ts';

/** Which of two linked actors ended first, and why. */
export interface LinkDown extends ActorDown {
  readonly kind: string;
  readonly key: string;
}

/** Two actors that end together. A link keeps the process alive until an actor ends or the link is closed. */
export interface ActorLink extends AsyncDisposable {
  /** Resolves with the first end and never rejects. The other actor is ended as well, or notified if it traps exits. */
  readonly down: Promise<LinkDown>;
  /** Removes the link. Both actors continue, and `down` resolves with `unlinked` if neither has ended before. */
  close(): Promise<void>;
}

/** One of the two linked actors. */
export interface LinkedActor {
  readonly kind: string;
  readonly key: string;
  /** Links the actor. Resolves when the actor or the link has ended. */
  link(other: Pick<LinkDown, 'kind' | 'key'>, signal: AbortSignal): Promise<unknown>;
  /** Reports the end of the other actor. */
  exit(other: LinkDown): Promise<unknown>;
}

/**
 * A link consists of two requests, one at each actor's node. When one actor ends, the coordinator notifies the other
 * before it removes the link. If this process dies in between, the other node sees the request end without a message,
 * and treats the first actor as lost.
 *
 *     a's node                   coordinator                   b's node
 *        │ <──────── a.$link ────────┼──────── b.$link ────────> │
 *        │ ────── crashed: boom ───> │                           │
 *        x                           ├── b.$exit crashed: boom ─>│ ends, or traps it
 *                                    │ <──────── unlinked ────── │
 */
export function linkOf(one: LinkedActor, other: LinkedActor): ActorLink {
  const over = new AbortController();
  const ended = [endOf(one, other, over.signal), endOf(other, one, over.signal)] as const;
  const down = Promise.race(ended);
  let isOver = false;
  const notified = down.then(async (first) => {
    isOver = true;
    const remaining = first.kind === one.kind && first.key === one.key ? other : one;
    // An actor of an unknown kind was never linked. If the notification fails, the node has lost the session and ended
    // its actor.
    if (first.reason !== 'unlinked' && first.reason !== 'none') await remaining.exit(first).catch(() => undefined);
    over.abort();
  });
  const close = async (): Promise<void> => {
    // If one actor has ended, the other must still be notified.
    if (!isOver) over.abort();
    await Promise.all([...ended, notified]);
  };
  return { down, close, [Symbol.asyncDispose]: close };
}

async function endOf({ kind, key, link }: LinkedActor, other: LinkedActor, signal: AbortSignal): Promise<LinkDown> {
  const asked = link({ kind: other.kind, key: other.key }, signal);
  return { kind, key, ...(await whenDown(asked, signal, 'unlinked')) };
}
