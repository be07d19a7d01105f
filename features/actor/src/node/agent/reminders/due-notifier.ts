// Ends a coordinator's long poll `actors-due` as soon as an actor of this node has work.

import type { Clock } from '@muster/base';
import { pause } from '@muster/base';

interface Waiter {
  readonly kinds: readonly string[];
  readonly until: number;
  readonly told: AbortController;
}

/** The maximum number of waiting senders of one kind. Further ones are found through the index. */
const maxSenders = 10_000;

/**
 * Implements the long poll `actors-due`, which waits until an actor of this node has work. A notification that is lost
 * here is still in the index.
 */
export class DueNotifier {
  readonly #options: { readonly clock: Clock; readonly now: () => number };
  /** By kind: the keys of actors with new messages. */
  readonly #senders: Map<string, Set<string>> = new Map();
  /** By kind: the earliest mark since the index was read. */
  readonly #markedAt: Map<string, number> = new Map();
  readonly #waiters: Set<Waiter> = new Set();

  constructor(options: { readonly clock: Clock; readonly now: () => number }) {
    this.#options = options;
  }

  sent(kind: string, key: string): void {
    const keys = this.#senders.get(kind) ?? new Set();
    if (keys.size < maxSenders) this.#senders.set(kind, keys.add(key));
    this.#tellOne(kind, -Infinity);
  }

  /** The index has a new mark. */
  marked(kind: string, at: number): void {
    this.#markedAt.set(kind, Math.min(at, this.#markedAt.get(kind) ?? Infinity));
    this.#tellOne(kind, at);
  }

  /** The index is about to be read. */
  read(kind: string): void {
    this.#markedAt.delete(kind);
  }

  takeSenders(kind: string, max: number): string[] {
    const [keys, taken] = [this.#senders.get(kind), [] as string[]];
    for (const key of keys ?? []) {
      if (taken.length >= max) break;
      taken.push(key);
      keys?.delete(key);
    }
    return taken;
  }

  /** Resolves at that time, or when one of the kinds has a sender or an earlier mark. */
  async wait(kinds: readonly string[], until: number): Promise<void> {
    const { clock, now } = this.#options;
    if (kinds.some((kind) => this.#senders.get(kind)?.size || (this.#markedAt.get(kind) ?? Infinity) < until)) return;
    const waiter = { kinds, until, told: new AbortController() };
    this.#waiters.add(waiter);
    await pause(Math.max(0, until - now()), { clock, signal: waiter.told.signal });
    this.#waiters.delete(waiter);
  }

  /** Ends the newest matching poll, which is the least likely to be that of a service that has ended. */
  #tellOne(kind: string, at: number): void {
    [...this.#waiters].findLast(({ kinds, until }) => at < until && kinds.includes(kind))?.told.abort(null);
  }
}
