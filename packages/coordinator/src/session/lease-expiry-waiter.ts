import type { Clock } from '@muster/base';
import { judging } from '../limits/silence.ts';

/** A session that was given up while jobs of it may still run. */
export interface LostSession {
  /** The counters that were cast in it. */
  readonly first: number;
  readonly last: number;
  /** The node's own lease ends its jobs after this time without a renewal, in ms. */
  readonly bound: number;
  /** The newest timestamp that the coordinator has read, and when. */
  readonly own: { readonly stamp: number; readonly at: number };
  /** The newest timestamp that the guardian may have echoed. It resolves after the last renewal. Infinity: unknown. */
  readonly guardians: Promise<number>;
}

/**
 * When the lease was last renewed. If the guardian has echoed a newer timestamp than the coordinator has read, it may
 * be as recent as the guardian's answer. It is in one object so that test builds can break it.
 */
export const lastRenewal = {
  at(own: LostSession['own'], guardians: number, answeredAt: number): number {
    return guardians > own.stamp ? Math.max(own.at, answeredAt) : own.at;
  },
};

const none = { first: 1, last: 0 };

/** Waits until the lease of a lost session must have expired, so that its jobs are certainly dead. */
export class LeaseExpiryWaiter {
  readonly #clock: Clock;
  readonly #lost: Map<LostSession, Promise<void>> = new Map();
  #current: Pick<LostSession, 'first' | 'last'> = none;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** These ascending counters were cast in the current session. */
  cast(counters: readonly number[]): void {
    const { first, last } = this.#current;
    this.#current = { first: last < first ? (counters[0] ?? 0) : first, last: counters.at(-1) ?? last };
  }

  /** Whether this counter may have been cast in the current session. */
  isCurrent(counter: number): boolean {
    return counter >= this.#current.first && counter <= this.#current.last;
  }

  /** The current session was given up. */
  lost(about: Pick<LostSession, 'bound' | 'own' | 'guardians'>): void {
    const session = { ...this.#current, ...about };
    this.#current = none;
    if (session.last < session.first) return;
    this.#lost.set(
      session,
      this.#died(session).finally(() => this.#lost.delete(session)),
    );
  }

  /** Resolves when the job of this counter is dead. */
  async when(counter: number): Promise<void> {
    for (const [{ first, last }, died] of this.#lost) if (counter >= first && counter <= last) await died;
  }

  async #died({ own, guardians, bound }: LostSession): Promise<void> {
    const clock = this.#clock;
    const stamp = await guardians.catch(() => Infinity);
    const left = lastRenewal.at(own, stamp, clock.now()) + bound - clock.now();
    if (left > 0) await new Promise<void>((resolve) => judging.after(clock, left, resolve));
  }
}
