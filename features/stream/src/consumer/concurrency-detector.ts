/** Decides when a consumer reports the end of its topic while the user's code still holds unsettled events. */
import type { Clock } from '@muster/base';
import { isDoneWithin } from '@muster/base';
import type { Subscription } from '../events.ts';
import { endsWithin } from '../stopping.ts';
import { warn } from '../warning.ts';

/** Timeouts in ms. They run while no event arrives and the user settles none. */
const patience = {
  /** The wait before the end of a broadcast topic is reported, unless the user is known to work concurrently. */
  brief: 1_000,
  usual: 5_000,
  /** After this time, other members are assumed to collect batches too. A dead member's events have arrived by then. */
  members: 60_000,
};

/**
 * Detects whether a user who asks for an event while holding others handles them concurrently or collects a batch. In the first
 * case the end of the topic must wait, since they may be retried. In the second, the user settles nothing before the end is
 * reported. Only earlier settlements show which case it is.
 */
export class ConcurrencyDetector {
  readonly #topic: string;
  readonly #subscription: Subscription;
  readonly #clock: Clock;
  #usage: 'unknown' | 'batches' | 'side by side' = 'unknown';
  /** Decisions since the user has last got an event. */
  #inARow = 0;
  #hasReportedEnd = false;
  #hasWarned = false;

  constructor(topic: string, subscription: Subscription, clock: Clock) {
    this.#topic = topic;
    this.#subscription = subscription;
    this.#clock = clock;
  }

  get isSideBySide(): boolean {
    return this.#usage === 'side by side';
  }

  took(): void {
    this.#inARow = 0;
  }

  /** The user has decided about an event, and still holds `handed`. */
  decided(handed: number, isAsking: boolean): void {
    this.#inARow += 1;
    if (isAsking) this.#usage = 'side by side';
    else if (this.#usage === 'unknown' && handed === 0 && this.#inARow > 1) this.#usage = 'batches';
  }

  /** A broadcast topic has ended, and the user holds events. @returns whether to tell the end, since nothing has changed in time */
  async afterEnd(change: () => Promise<void>): Promise<boolean> {
    if (this.#hasReportedEnd || this.#usage === 'batches') return true;
    const hasChanged = await endsWithin(change(), this.isSideBySide ? patience.usual : patience.brief, this.#clock);
    this.#hasReportedEnd ||= !hasChanged;
    return !hasChanged;
  }

  /** The user holds `handed` events, and waits, perhaps without a limit. @returns whether to tell the end; false once something has changed */
  async beforeEnd(change: Promise<void>, handed: number, isFull: boolean): Promise<boolean> {
    const changed = change.then(() => 'changed' as const);
    let rest: 'open' | 'here' | 'elsewhere' | 'changed' | undefined;
    for (let quiet = patience.usual; ; quiet += patience.usual) {
      if (await this.#comesSoon(change, rest !== 'open')) return false;
      rest = isFull ? 'open' : await Promise.race([changed, this.#rest(handed)]);
      if (rest === 'changed') return false;
      const isLast = rest === 'here' || (rest === 'elsewhere' && quiet >= patience.members);
      if (isLast && this.#usage === 'batches') return true;
      if (isLast || isFull) break;
    }
    if (!this.#hasWarned)
      warn(
        `receive() of "${this.#topic}" waits until you decide about the ${handed} events that you hold. If you collect a batch, ${isFull ? 'raise "window"' : 'call receive(AbortSignal.timeout(1000)), and finish the batch when that gives undefined'}.`,
      );
    this.#hasWarned = true;
    await change;
    return false;
  }

  /** If the producers have ended the topic, tells whether its remaining events are here or with other consumers. */
  async #rest(handed: number): Promise<'open' | 'here' | 'elsewhere'> {
    try {
      if (!(await this.#subscription.hasEnded?.())) return 'open';
      return ((await this.#subscription.behind?.()) ?? Infinity) <= handed ? 'here' : 'elsewhere';
    } catch {
      return 'open'; // The read that waits reports what does not pass.
    }
  }

  /** Whether `change` resolves in time. Polling a topic that stays open must not keep the process alive. */
  #comesSoon(change: Promise<void>, holdsProcess: boolean): Promise<boolean> {
    return isDoneWithin(change, { ms: patience.usual, clock: this.#clock, holdsProcess });
  }
}
