import { ClusterError } from '@muster/base';
import type { Kill } from '@muster/rexi';
import { maxListed, maxTombstones } from '@muster/rexi';
import { ControlRequestLimiter } from './control-request-limiter.ts';

/** A kill that is held back until its cast has been sent. */
interface Held {
  readonly grace: number;
  /** Called when the process is gone or the session is over. Absent: no confirmation was requested. */
  readonly gone?: () => void;
}

/**
 * How many kills may overtake their casts. A node keeps a tombstone for each such kill, and closes a session with too
 * many of them. The margin is for the cast that is being sent, which may be overtaken until its last byte has left.
 */
const maxAhead = maxTombstones - maxListed;

/**
 * Sends the kills of a session within the node's limits: long lists are split, open confirmations are limited, and
 * if too many kills have overtaken their casts, a kill waits for its cast.
 */
export class Kills {
  readonly #send: (kill: Kill) => void;
  readonly #confirms: ControlRequestLimiter<void>;
  /** The highest counter whose cast is being sent. Casts leave in order. */
  #lastSending = 0;
  /** Killed counters whose casts have not left. */
  readonly #ahead: Set<number> = new Set();
  readonly #held: Map<number, Held> = new Map();

  constructor(maxOpen: number, send: (kill: Kill) => void) {
    this.#send = send;
    this.#confirms = new ControlRequestLimiter(maxOpen);
  }

  /** With `confirm`, resolves when the processes are gone or the session is over. Otherwise at once. */
  async kill(counters: readonly number[], grace: number, confirm: boolean): Promise<void> {
    const now: number[] = [];
    const gone: Promise<void>[] = [];
    for (const counter of counters) {
      if (this.#maySend(counter)) now.push(counter);
      else if (!confirm) this.#held.set(counter, { grace });
      else gone.push(new Promise((resolve) => this.#held.set(counter, { grace, gone: resolve })));
    }
    await Promise.all([this.#sendKills(now, grace, confirm), ...gone]);
  }

  /** The casts of these counters are being sent. */
  sending(counters: readonly number[]): void {
    this.#lastSending = counters.at(-1) ?? this.#lastSending;
    if (this.#ahead.size + this.#held.size === 0) return;
    const held: Held[] = [];
    const delayed: number[] = [];
    for (const counter of counters) {
      this.#ahead.delete(counter);
      const one = this.#held.get(counter);
      if (one === undefined) continue;
      this.#held.delete(counter);
      held.push(one);
      delayed.push(counter);
    }
    if (delayed.length === 0) return;
    const confirm = held.some(({ gone }) => gone !== undefined);
    const grace = Math.min(...held.map((one) => one.grace));
    void this.#sendKills(delayed, grace, confirm).then(() => {
      for (const { gone } of held) gone?.();
    });
  }

  confirmed(id: number): void {
    this.#confirms.answered(id);
  }

  /** The session is over, and so are its jobs. */
  over(): void {
    const held = [...this.#held.values()];
    this.#held.clear();
    this.#ahead.clear();
    for (const { gone } of held) gone?.();
    this.#confirms.over(new ClusterError('down', 'The session with the node has ended.'));
  }

  #maySend(counter: number): boolean {
    if (counter <= this.#lastSending) return true;
    if (this.#ahead.size >= maxAhead) return false;
    this.#ahead.add(counter);
    return true;
  }

  async #sendKills(counters: readonly number[], grace: number, confirm: boolean): Promise<void> {
    const gone: Promise<void>[] = [];
    for (let at = 0; at < counters.length; at += maxListed) {
      const some = counters.slice(at, at + maxListed);
      const ask = (id: number): void => this.#send({ type: 'kill', confirm: id, grace, counters: some });
      if (!confirm) ask(0);
      else gone.push(new Promise((resolve) => this.#confirms.ask({ ask, answered: resolve, over: () => resolve() })));
    }
    await Promise.all(gone);
  }
}
