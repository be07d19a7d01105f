import type { Clock, Timer } from '@muster/base';
import type { Constants } from '@muster/rexi';
import { judging } from '../limits/silence.ts';

export interface PauseDetectorOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  /** Called when this process stood still for so long that nodes may have ended its sessions. */
  readonly noticed: () => void;
}

/**
 * Notices that this process stood still, because it was stopped or blocked, or because its machine slept. It looks at each
 * heartbeat. A request may come earlier, so each request looks as well.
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

  /** Returns the time. */
  look(): number {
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
      this.look();
    });
  }
}
