// The restart rules of a supervisor: how many restarts it allows, and how long it waits before each.

import { backoffDelay } from '@muster/base';
import type { Entropy } from '@muster/rexi';
import type { Backoff, SupervisorRules } from './spec.ts';

/** Counts recent restarts, so that a supervisor gives up if there are too many. */
export class Intensity {
  readonly #rule: NonNullable<SupervisorRules['intensity']>;
  #restartTimes: number[] = [];

  /** The rule is read each time, because it may change. */
  constructor(rule: NonNullable<SupervisorRules['intensity']>) {
    this.#rule = rule;
  }

  /** Counts a restart. False: there were too many. A restart exactly `withinMs` ago still counts, as in OTP. */
  allows(now: number): boolean {
    const { maxRestarts, withinMs } = this.#rule;
    this.#restartTimes = this.#restartTimes.filter((at) => now - at <= withinMs);
    // The list has at most one entry more than allowed.
    this.#restartTimes.push(now);
    return this.#restartTimes.length <= maxRestarts;
  }

  get count(): number {
    return this.#restartTimes.length;
  }
}

/**
 * Delay before the next restart in ms. `attempt` counts from 0. With jitter, the delay gets shorter, never longer than
 * `mostMs`.
 */
export function delayOf(backoff: Backoff | undefined, attempt: number, entropy: Entropy): number {
  if (backoff === undefined) return 0;
  const { firstMs, mostMs, jitter = 0 } = backoff;
  return backoffDelay({ first: firstMs, max: mostMs, jitter }, attempt, entropy);
}
