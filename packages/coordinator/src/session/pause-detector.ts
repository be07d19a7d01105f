import type { Clock, Timer } from '@muster/base';
import type { Constants } from '@muster/rexi';
import { judging } from '../limits/silence.ts';

export interface PauseDetectorOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  /** Called when this process was paused for so long that nodes may have ended its sessions. */
  readonly noticed: () => void;
}

/**
 * Detects that this process was paused: it was stopped or blocked, or its machine slept. It checks at each heartbeat,
 * and at each request, since one may come earlier.
 */
export class PauseDetector {
  readonly #options: PauseDetectorOptions;
  #last: number;
  #slept: number;
  #next: Timer | undefined;

  constructor(options: PauseDetectorOptions) {
    this.#options = options;
    this.#last = options.clock.now();
    this.#slept = options.clock.slept?.() ?? 0;
    this.#schedule();
  }

  /** Calls `noticed` if there was a pause since the last check. Returns the current time. */
  check(): number {
    const { clock, constants, noticed } = this.#options;
    const now = clock.now();
    const slept = clock.slept?.() ?? 0;
    const due = this.#last + constants.heartbeat;
    const isLate = judging.isLate(now + Math.max(0, slept - this.#slept), due, constants);
    this.#last = now;
    this.#slept = slept;
    if (isLate) noticed();
    return now;
  }

  stop(): void {
    this.#next?.cancel();
  }

  #schedule(): void {
    const { clock, constants } = this.#options;
    this.#next = clock.after(constants.heartbeat, () => {
      this.#schedule();
      this.check();
    });
  }
}
