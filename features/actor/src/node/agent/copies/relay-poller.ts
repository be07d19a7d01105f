// Decides how often the relay, which carries messages between the copies of a service, polls its PostgreSQL table.

import { BoundedMap } from '../bounded-map.ts';

/** Milliseconds between two polls: a share of the time since the last message, within these bounds. */
const polls = { share: 1 / 3, min: 2, max: 50, alone: 250 };
/** Milliseconds without a message after which no other copy is assumed to run. Their runners write more often. */
const aloneAfterMs = 10_000;
/**
 * Milliseconds between two polls while all senders notify. These polls find the first message of a copy that does not.
 */
const notifiedMs = 1_000;

/**
 * Decides when the relay polls its table. It polls often while it cannot receive notifications, or talks to a copy that
 * may send none.
 */
export class RelayPoller {
  /** The addresses of the nodes that are known to notify. */
  readonly #notifiers: BoundedMap<true> = new BoundedMap();
  /** When each other node was last written to. The empty address stands for senders that do not notify. */
  readonly #others: Map<string, number> = new Map();
  #busyAt = -Infinity;

  sent(to: string, now: number): void {
    this.#busyAt = now;
    if (this.#notifiers.get(to) === undefined) this.#others.set(to, now);
  }

  /** Messages of release 0.4 name no `notifier`. */
  received(notifier: string | undefined, now: number): void {
    this.#busyAt = now;
    if (notifier === undefined) return void this.#others.set('', now);
    this.#notifiers.set(notifier, true);
    this.#others.delete(notifier);
  }

  /** Milliseconds until the next poll, unless a notification comes first. */
  nextIn(now: number, isHeard: boolean): number {
    for (const [address, at] of this.#others) if (now - at > aloneAfterMs) this.#others.delete(address);
    if (isHeard && this.#others.size === 0) return notifiedMs;
    const quietMs = now - this.#busyAt;
    return quietMs > aloneAfterMs ? polls.alone : Math.min(polls.max, Math.max(polls.min, quietMs * polls.share));
  }
}
