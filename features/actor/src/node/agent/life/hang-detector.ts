// Tracks, per executor, how long its process may stay silent while actors stop, so that the agent does not kill one
// that is only packing snapshots.

import type { Executor } from '@muster/worker/extension';

/** How long an actor may pack its last snapshot, in ms, whatever its `stopMs`. */
export const maxPackingMs = 60_000;

/**
 * How much longer a process with several actors may be silent while one is to end, in ms. Any of its actors may block
 * it, and a kill would lose the state of all.
 */
const maxBlockedMs = 60_000;

const detectors: WeakMap<Executor, HangDetector> = new WeakMap();

/**
 * Lets the agent tell an executor that hangs from one that is busy taking its actors' snapshots. All times are on the
 * agent's clock.
 */
export class HangDetector {
  /** The actors in the executor. */
  readonly residents: Set<object> = new Set();
  /** The actors that end for a reload, a move or the end of the node, and have not sent their last snapshot yet. */
  readonly savers: Set<object> = new Set();
  /** The actors that were stopped for a handler which may still have effects. */
  readonly halted: Set<object> = new Set();
  /**
   * A shared process enforces the deadlines of stops and snapshot probes itself. It has announced that it may be silent
   * until this time.
   */
  watchedUntil = 0;
  #packsUntil = 0;
  /** Like `#packsUntil`, but ignores a packing that is under way. */
  #graceUntil = 0;

  static of(executor: Executor): HangDetector {
    const detector = detectors.get(executor) ?? new HangDetector();
    detectors.set(executor, detector);
    return detector;
  }

  /** Whether a kill would end halted handlers, and cost no other actor its state. */
  get hasOnlyHalted(): boolean {
    return this.halted.size > 0 && this.halted.size === this.residents.size;
  }

  /** Packing blocks all actors of a process, so none of them is late before this. */
  get packsUntil(): number {
    return this.#packsUntil;
  }

  packs(now: number): void {
    this.#packsUntil = now + maxPackingMs;
  }

  /** Called when a packing has ended. `terminate` and the other actors get time until `graceUntil`. */
  packed(graceUntil: number): void {
    this.#packsUntil = this.#graceUntil = Math.max(this.#graceUntil, graceUntil);
  }

  /** Until when the process may be silent, for an actor that was asked to stop at `askedAt`. */
  silentUntil(askedAt: number): number {
    return Math.max(askedAt, this.watchedUntil) + (this.residents.size > 1 ? maxBlockedMs : 0);
  }

  /** Whether it is at work on last snapshots, which a kill would lose. */
  isSaving(now: number): boolean {
    return this.savers.size > 0 && now < Math.max(this.watchedUntil, this.#packsUntil);
  }
}
