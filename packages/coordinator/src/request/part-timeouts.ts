// Enforces a request's `messageTimeout`, and keeps the streams of a slow caller alive at their nodes.
import type { Clock, Timer } from '@muster/base';
import type { Constants } from '@muster/rexi';
import type { Part, PartAttempt } from './part.ts';

export interface PartTimeoutsOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly parts: readonly Part[];
  /** The time of silence after which an awaited part fails, in ms. Infinity: no limit. */
  readonly messageTimeout: number;
  /** `message`: the attempt was silent for too long. `ready`: ready attempts wait for it, and soon their nodes would give them up. */
  readonly timedOut: (part: Part, attempt: PartAttempt, detail: 'message' | 'ready', text: string) => void;
}

/** Share of the start timeout that ready attempts wait. The rest is left for another attempt of the late part. */
const waitShare = 0.9;

/**
 * Detects silent attempts, and tells waiting nodes that the request still exists. Silence does not count while the
 * caller is busy elsewhere, because the job may have run out of credit.
 */
export class PartTimeouts {
  readonly #options: PartTimeoutsOptions;
  /** Longest time between two checks, in ms. */
  readonly #interval: number;
  /** After this time without a read, in ms, the caller counts as busy elsewhere. */
  readonly #patienceMs: number;
  #timer: Timer | undefined;
  #asking = false;
  /** When the caller last received rows. */
  #leftAt: number;
  #over = false;

  constructor(options: PartTimeoutsOptions) {
    const { clock, constants, messageTimeout } = options;
    this.#options = options;
    this.#interval = Math.min(constants.heartbeat, messageTimeout);
    this.#patienceMs = Math.min(constants.heartbeat, messageTimeout / 4);
    this.#leftAt = clock.now();
  }

  /** Attempts are cast from now on. Only streams wait for the caller, so functions need checks only with a message timeout. */
  begin(stream: boolean): void {
    if (stream || this.#options.messageTimeout !== Infinity) this.#checkAfter(this.#interval);
  }

  /** The caller waits for rows from now on. */
  reading(): void {
    if (this.#isAway()) this.#restart();
    this.#asking = true;
  }

  /** The caller has received rows and processes them. */
  delivered(): void {
    this.#asking = false;
    if (this.#options.messageTimeout !== Infinity) this.#leftAt = this.#options.clock.now();
  }

  end(): void {
    this.#over = true;
    this.#timer?.cancel();
  }

  #checkAfter(ms: number): void {
    const { clock, constants } = this.#options;
    const due = clock.now() + ms;
    this.#timer = clock.after(ms, () => {
      // A late timer means that this process was stopped. Messages that arrived meanwhile are handled before any
      // attempt is judged.
      if (clock.now() - due > constants.heartbeat) this.#restart();
      const next = this.#check(this.#isAway());
      if (!this.#over) this.#checkAfter(next);
    });
  }

  /** Returns the time until the next check, in ms: an attempt may have been silent for too long by then. */
  #check(isAway: boolean): number {
    const { clock, constants, parts, messageTimeout, timedOut } = this.#options;
    const now = clock.now();
    let next = this.#interval;
    const maxWait = constants.startWait * waitShare;
    const isHeldUp = parts.some(({ attempts }) =>
      attempts.some(({ state, heard }) => state === 'ready' && now - heard >= maxWait),
    );
    for (const part of parts) {
      for (const attempt of part.attempts) {
        attempt.stillWanted();
        if (isHeldUp && attempt.state === 'cast' && now - attempt.castAt >= maxWait) {
          timedOut(part, attempt, 'ready', `It was not ready within ${maxWait} ms, while others waited for it.`);
          continue;
        }
        // These attempts wait for us, not we for them.
        const isOurs = attempt.state === 'ready' || attempt.state === 'complete' || attempt.state === 'failed';
        const isWaitedFor = !isOurs && !attempt.hasRows && !part.hasRows;
        if (isAway || !isWaitedFor) continue;
        const remaining = attempt.heard + messageTimeout - now;
        if (remaining > 0) next = Math.min(next, remaining);
        else timedOut(part, attempt, 'message', `Nothing was heard for ${messageTimeout} ms.`);
      }
    }
    return Math.max(1, next);
  }

  #isAway(): boolean {
    const { clock, messageTimeout } = this.#options;
    return messageTimeout !== Infinity && !this.#asking && clock.now() - this.#leftAt > this.#patienceMs;
  }

  /** Restarts the silence of every attempt. */
  #restart(): void {
    const now = this.#options.clock.now();
    for (const part of this.#options.parts) for (const attempt of part.attempts) attempt.heard = now;
  }
}
