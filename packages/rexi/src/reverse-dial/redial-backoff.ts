// The pacing of a node that dials a service: backoff after failures, short pauses while sessions wait, and a rate
// limit.
import { backoff } from '../backoff.ts';
import type { Entropy } from '../seams.ts';

/** This many connections may be used within a second. A session takes two: one for the coordinator and one for its guardian. */
const maxUses = 8;
const useWindow = 1_000;

/** For this many ms after a connection is lost, redialling is urgent: sessions wait for it, at most for their lease. */
const urgentFor = 10_000;

/** Longest pause meanwhile, in ms. */
const maxUrgent = 250;

/** Decides how long a node waits before it opens its next connection to a service. */
export class RedialBackoff {
  readonly #entropy: Entropy;
  #failures = 0;
  #uses: number[] = [];
  #connectedAt = -Infinity;
  #wantedUntil = -Infinity;

  constructor(entropy: Entropy) {
    this.#entropy = entropy;
  }

  /** Whether to try several times at once, since TCP itself repeats a lost request only after a second. */
  isUrgent(now: number): boolean {
    return now < this.#wantedUntil;
  }

  /** An attempt has failed. Returns the pause before the next one, in ms. */
  failed(now: number): number {
    this.#failures += 1;
    const wait = backoff(this.#failures - 1, this.#entropy);
    return this.isUrgent(now) ? Math.min(maxUrgent, wait) : wait;
  }

  connected(now: number): void {
    this.#connectedAt = now;
    this.#wantedUntil = -Infinity;
  }

  /** Links are silent, so sessions wait for another connection. */
  hurry(now: number): void {
    this.#wantedUntil = now + urgentFor;
  }

  /** The waiting connection was lost. Returns the pause in ms. If it was closed at once, the backoff keeps growing. */
  lost(now: number): number {
    this.hurry(now);
    if (now - this.#connectedAt >= useWindow) this.#failures = 0;
    return this.failed(now);
  }

  /** The service has used the connection. Returns the pause before the next one, in ms. */
  used(now: number): number {
    this.#failures = 0;
    this.#uses = this.#uses.filter((at) => now - at < useWindow);
    this.#uses.push(now);
    const [oldest = now] = this.#uses;
    return this.#uses.length > maxUses ? oldest + useWindow - now : 0;
  }
}
