import { BoundedMap } from '../recent.ts';

/** Milliseconds between two polls: a share of the time since the last letter, within these bounds. */
const polls = { share: 1 / 3, min: 2, max: 50, alone: 250 };
/** The runners of other copies write more often than this. */
const aloneAfterMs = 10_000;
/** Milliseconds between two looks while all letters are announced. They find the first letter of a copy that notifies nobody. */
const notifiedMs = 1_000;

/** Decides when the relay looks for letters. It polls while it cannot hear notifications, or talks to a copy that may send none. */
export class RelayPoller {
  /** The addresses whose letters have said that they notify. */
  readonly #notifiers: BoundedMap<true> = new BoundedMap();
  /** When the others were last written to. The empty address stands for those that have written. */
  readonly #others: Map<string, number> = new Map();
  #busyAt = -Infinity;

  sent(to: string, now: number): void {
    this.#busyAt = now;
    if (this.#notifiers.get(to) === undefined) this.#others.set(to, now);
  }

  /** Letters of release 0.4 name no `notifier`. */
  received(notifier: string | undefined, now: number): void {
    this.#busyAt = now;
    if (notifier === undefined) return void this.#others.set('', now);
    this.#notifiers.set(notifier, true);
    this.#others.delete(notifier);
  }

  /** Milliseconds until the next look, unless a notification comes first. */
  nextIn(now: number, isHeard: boolean): number {
    for (const [address, at] of this.#others) if (now - at > aloneAfterMs) this.#others.delete(address);
    if (isHeard && this.#others.size === 0) return notifiedMs;
    const quietMs = now - this.#busyAt;
    return quietMs > aloneAfterMs ? polls.alone : Math.min(polls.max, Math.max(polls.min, quietMs * polls.share));
  }
}
