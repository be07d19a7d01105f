// Buffers the messages of `ctx.publish` in an actor's executor, and streams them to its subscribers.

import type { Clock, Timer } from '@muster/base';
import type { SubscriptionPosition, SubscriptionRow } from '@muster/rexi';

/** The maximum that an actor keeps for subscribers that are behind. */
const [maxMessages, maxBytes] = [10_000, 8 * 1024 * 1024];
/** The minimum ms for which a message is kept for subscribers that are reconnecting from the previous activation. */
const keepMs = 30_000;

/**
 * A bounded buffer of the messages that one activation has published. They are numbered from 1, and all subscribers
 * read the same list at their own pace. So a slow subscriber costs nothing, and learns how many messages it has missed.
 */
export class Publications {
  readonly #clock: Clock;
  readonly #series: string;
  readonly #kept: Map<number, Uint8Array> = new Map();
  #bytes = 0;
  /** The number of the newest message. */
  count: number;
  /** Subscribers may read up to this one. */
  #released: number;
  readonly #readers: Set<{ seen: number }> = new Set();
  readonly #waiting: Set<() => void> = new Set();
  #sweep: Timer | undefined;
  #isOver = false;

  /** `before`: where the earlier activations have ended, as far as that is known. */
  constructor(clock: Clock, before: SubscriptionPosition) {
    this.#clock = clock;
    this.#series = before.series;
    this.count = this.#released = before.seen;
  }

  /** Adds a message. Returns whether it is the first one that waits for `release`. */
  add(message: Uint8Array): boolean {
    this.#kept.set((this.count += 1), message);
    this.#bytes += message.length;
    while (this.#kept.size > maxMessages || this.#bytes > maxBytes) this.#dropOldest();
    this.#planSweep();
    return this.count === this.#released + 1;
  }

  release(): void {
    this.#released = this.count;
    for (const wake of this.#waiting) wake();
    this.#waiting.clear();
  }

  /** Takes back the messages that wait for `release`. */
  retract(): void {
    for (; this.count > this.#released; this.count -= 1) {
      this.#bytes -= this.#kept.get(this.count)?.length ?? 0;
      this.#kept.delete(this.count);
    }
  }

  /** The actor is about to end. Its streams end when they have all messages. */
  close(): void {
    this.#isOver = true;
    this.#sweep?.cancel();
    for (const wake of this.#waiting) wake();
  }

  /** The stream of one subscriber. Without `from` it is new, and first gets the result of `greet`. */
  async *follow(
    from: SubscriptionPosition | undefined,
    greet: () => readonly unknown[],
    signal: AbortSignal,
  ): AsyncGenerator<SubscriptionRow> {
    const series = this.#series;
    const resumed = from?.series === series && from.seen <= this.count ? from.seen : 0;
    const reader = { seen: from === undefined ? this.count : Math.max(resumed, this.#dropped) };
    let wake = (): void => undefined;
    signal.addEventListener('abort', () => wake());
    this.#readers.add(reader);
    try {
      yield { series, seen: reader.seen, first: from === undefined ? greet() : [] };
      while (!signal.aborted) {
        if (reader.seen < this.#dropped) yield { series, seen: (reader.seen = this.#dropped), first: [] };
        else if (reader.seen < this.#released) yield this.#kept.get((reader.seen += 1)) as Uint8Array;
        else if (this.#isOver) return;
        else await new Promise<void>((resolve) => this.#waiting.add((wake = resolve)));
      }
    } finally {
      this.#readers.delete(reader);
      this.#waiting.delete(wake);
    }
  }

  /** The number of the newest message that is gone. */
  get #dropped(): number {
    return this.count - this.#kept.size;
  }

  #dropOldest(): void {
    const oldest = this.#dropped + 1;
    this.#bytes -= this.#kept.get(oldest)?.length ?? 0;
    this.#kept.delete(oldest);
  }

  #planSweep(): void {
    if (this.#sweep !== undefined || this.#kept.size === 0 || this.#isOver) return;
    let upTo = this.count;
    this.#sweep = this.#clock.after(keepMs, () => {
      for (const { seen } of this.#readers) upTo = Math.min(upTo, seen);
      while (this.#dropped < upTo) this.#dropOldest();
      this.#sweep = undefined;
      this.#planSweep();
    });
  }
}
