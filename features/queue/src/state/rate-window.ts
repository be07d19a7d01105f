import type { Rate } from './settings.ts';

/** The sliding window of a rate limit: when jobs have started lately, by key. It slides so that no burst gets through at its edge. */
export class RateWindow {
  /** By key, oldest first. The key with the oldest last start comes first. */
  readonly times: Map<string, number[]> = new Map();
  /** By key: the time until which nothing starts, whatever the rate allows. */
  readonly holds: Map<string, number> = new Map();
  readonly #pending: Map<string, number> = new Map();
  readonly #rate: Rate | undefined;

  constructor(rate: Rate | undefined) {
    this.#rate = rate;
  }

  add(key: string, at: number): void {
    if (this.#rate === undefined) return;
    const times = this.times.get(key) ?? [];
    this.times.delete(key);
    this.times.set(key, times);
    times.push(at);
    // Only the latest `max` count. Removing the others one by one would move the rest each time.
    if (times.length >= 2 * this.#rate.max) times.splice(0, times.length - this.#rate.max);
  }

  /** Changes the number of jobs that were claimed and have not begun. */
  expect(key: string, change: number): void {
    const count = (this.#pending.get(key) ?? 0) + change;
    if (count === 0) this.#pending.delete(key);
    else this.#pending.set(key, count);
  }

  /** The time from which one more job may start, after `pending` that are not noted yet. Infinity: that depends on their time. */
  freeAt(key: string, pending: number = this.#pending.get(key) ?? 0): number {
    const held = this.holds.get(key) ?? -Infinity;
    if (this.#rate === undefined) return held;
    const { max, ms } = this.#rate;
    if (pending >= max) return Infinity;
    return Math.max(held, (this.times.get(key)?.at(pending - max) ?? -Infinity) + ms);
  }

  forgetOld(now: number): void {
    for (const [key, until] of this.holds) if (until <= now) this.holds.delete(key);
    for (const [key, times] of this.times) {
      if ((times.at(-1) ?? 0) + (this.#rate?.ms ?? 0) > now) return;
      this.times.delete(key);
    }
  }
}
