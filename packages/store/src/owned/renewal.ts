import type { Clock, Timer } from '@muster/base';

/**
 * Renews a hold three times per period. It does not keep the process alive. After the death of the process, its holds
 * expire at the server.
 */
export class Renewal {
  readonly #clock: Clock;
  readonly #ms: number;
  readonly #renew: () => Promise<void>;
  #timer: Timer | undefined;
  #over = false;

  constructor(clock: Clock, ms: number, renew: () => Promise<void>) {
    this.#clock = clock;
    this.#ms = ms;
    this.#renew = renew;
    this.#plan();
  }

  stop(): void {
    this.#over = true;
    this.#timer?.cancel();
  }

  #plan(): void {
    this.#timer = this.#clock.after(this.#ms / 3, () => {
      const next = (): void => {
        if (!this.#over) this.#plan();
      };
      // If the renewal was too late, the next use reports it.
      this.#renew().then(next, next);
    });
  }
}
