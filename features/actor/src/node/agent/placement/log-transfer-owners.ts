// Lets only one coordinator at a time move a log away from this node.

import { pause } from '@muster/base';
import type { Clock } from '@muster/rexi';
import type { SessionView } from '@muster/worker/extension';

/** Milliseconds without a request for a part, after which another coordinator may take a move over. */
const stalledMs = 5_000;
/** Milliseconds that a request waits for the move of another coordinator: less than its own coordinator waits for the answer. */
const maxWaitMs = 8_000;

/**
 * Tracks which coordinator is transferring each log that this node has begun to hand over. All coordinators want the
 * logs of a draining node at once. If each took over a transfer that another has begun, a large log would never arrive.
 */
export class LogTransferOwners {
  readonly #clock: Clock;
  readonly #sessions: () => readonly SessionView[];
  readonly #all: Map<string, { readonly session: SessionView; readonly at: number }> = new Map();

  constructor(clock: Clock, sessions: () => readonly SessionView[]) {
    this.#clock = clock;
    this.#sessions = sessions;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  has(actor: string): boolean {
    return this.#all.has(actor);
  }

  /** The session gets a part of the log. */
  gives(actor: string, session: SessionView): void {
    this.#all.set(actor, { session, at: this.#clock.now() });
  }

  /** The log is gone, or counts as here again. */
  end(actor: string): void {
    this.#all.delete(actor);
  }

  /** Whether another coordinator is moving the log, and makes progress. */
  isTaken(actor: string, by: SessionView): boolean {
    const { session = by, at = 0 } = this.#all.get(actor) ?? {};
    const isLinked = session.lostBy === undefined && this.#sessions().includes(session);
    return session !== by && isLinked && this.#clock.now() - at < stalledMs;
  }

  /** Waits up to `maxWaitMs` for another coordinator's move, which may still be running afterwards. */
  async waitFor(actor: string, by: SessionView): Promise<void> {
    const clock = this.#clock;
    for (const until = clock.now() + maxWaitMs; this.isTaken(actor, by) && clock.now() < until;)
      await pause(50, { clock });
  }
}
