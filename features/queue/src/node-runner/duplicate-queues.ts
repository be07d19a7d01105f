// Detects a misconfiguration for a node's runner: two nodes that each hold a log for the same queue.
import type { Clock } from '@muster/base';
import type { QueueTrouble } from '@muster/rexi';

/** Milliseconds between two checks of one queue. */
const checkMs = 2_000;

/**
 * Finds the queues for which several nodes each keep their own log. Services see only one of these logs, and the other
 * may have no runner.
 */
export class DuplicateQueues {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #found: Map<string, { readonly since: number; readonly nodes: readonly string[] }> = new Map();
  readonly #nextAt: Map<string, number> = new Map();

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** Does nothing if the last check was a moment ago, or has not ended. */
  async check(queue: string, rivals: () => Promise<readonly string[]>): Promise<void> {
    if (this.#clock.now() < (this.#nextAt.get(queue) ?? -Infinity)) return;
    this.#nextAt.set(queue, Infinity);
    const nodes = await rivals().catch(() => []);
    const now = this.#clock.now();
    this.#nextAt.set(queue, now + checkMs);
    if (nodes.length === 0) this.#found.delete(queue);
    else this.#found.set(queue, { since: this.#found.get(queue)?.since ?? now, nodes });
  }

  troubleOf(queue: string): QueueTrouble | undefined {
    const found = this.#found.get(queue);
    if (found === undefined) return undefined;
    const why =
      `The nodes ${found.nodes.join(' and ')} each keep a queue of this name, and a service sees the jobs of only one. Delete no data directory yet. ` +
      'Stop one of them, take it off the lists of services and peers, and start it with --peers none. ' +
      `When "muster queue ${queue} --nodes ITS_ADDRESS" shows no unfinished job, stop it and run "muster actors give-up" for it.`;
    return { queue, ms: this.#clock.now() - found.since, why, isDouble: true };
  }
}
