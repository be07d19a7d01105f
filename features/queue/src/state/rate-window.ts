import type { Rate } from './settings.ts';

/** The sliding window of a rate limit: when jobs have started lately, by key. It slides so that no burst gets through at its edge. */
export class RateWindow {
  /** By key, oldest first. The key with the oldest last start comes first. */
  readonly times: Map<string, number[]> = new Map();
  /** By key: the time in which nothing starts, whatever the rate allows. */
  readonly holds: Map<string, { readonly until: number; readonly since: number }> = new Map();
  readonly #pending: Map<string, number> = new Map();
  readonly #rate: Rate | undefined;
  /** When the latest start or hold began. */
  #latest = -Infinity;

  constructor(rate: Rate | undefined) {
    this.#rate = rate;
  }

  add(key: string, at: number): void {
    if (this.#rate === undefined) return;
    const times = this.times.get(key) ?? [];
    this.times.delete(key);
    this.times.set(key, times);
    times.push(at);
    this.#latest = Math.max(this.#latest, at);
    // Only the latest `max` count. Removing the others one by one would move the rest each time.
    if (times.length >= 2 * this.#rate.max) times.splice(0, times.length - this.#rate.max);
  }

  hold(key: string, until: number, since: number): void {
    this.holds.set(key, { until, since });
    this.#latest = Math.max(this.#latest, since);
  }

  heldUntil(key: string): number {
    return this.holds.get(key)?.until ?? -Infinity;
  }

  /** After a clock that ran ahead is corrected, starts and holds of the future count as if they began now. Returns whether there were any. */
  rewind(now: number): boolean {
    if (this.#latest <= now) return false;
    this.#latest = now;
    for (const times of this.times.values())
      for (const [index, at] of times.entries()) times[index] = Math.min(at, now);
    for (const [key, { until, since }] of this.holds) if (since > now) this.hold(key, now + until - since, now);
    return true;
  }

  /** Changes the number of jobs that were claimed and have not begun. */
  expect(key: string, change: number): void {
    const count = (this.#pending.get(key) ?? 0) + change;
    if (count === 0) this.#pending.delete(key);
    else this.#pending.set(key, count);
  }

  /** The time from which one more job may start, after `pending` that are not noted yet. Infinity: that depends on their time. */
  freeAt(key: string, pending: number = this.#pending.get(key) ?? 0): number {
    const held = this.heldUntil(key);
    if (this.#rate === undefined) return held;
    const { max, ms } = this.#rate;
    if (pending >= max) return Infinity;
    return Math.max(held, (this.times.get(key)?.at(pending - max) ?? -Infinity) + ms);
  }

  forgetOld(now: number): void {
    for (const [key, { until }] of this.holds) if (until <= now) this.holds.delete(key);
    for (const [key, times] of this.times) {
      if ((times.at(-1) ?? 0) + (this.#rate?.ms ?? 0) > now) return;
      this.times.delete(key);
    }
  }
}
