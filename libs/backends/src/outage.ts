/** Warns once per outage of a backend, so that repeated failures do not fill the log. */
import type { Clock } from '@muster/base';

/** Minimum time between two reports in ms, so that an unreliable backend does not fill the log. */
const minPause = 60_000;

interface OutageOptions {
  /** The failing component, as the start of a sentence: `The store connector "redis"`. */
  readonly subject: string;
  readonly clock: Clock;
  readonly report: (text: string) => void;
}

/** Reports failures of a backend once, with the cause, and again only after it has worked. */
export class Outage {
  readonly #options: OutageOptions;
  #isOn = false;
  #last = -Infinity;

  constructor(options: OutageOptions) {
    this.#options = options;
  }

  failed({ detail, code }: { readonly detail: string | undefined; readonly code: string }): void {
    const { subject, clock, report } = this.#options;
    if (this.#isOn) return;
    this.#isOn = true;
    if (clock.now() - this.#last < minPause) return;
    this.#last = clock.now();
    const why = detail ?? code;
    report(`${subject} does not work: ${why}. It continues by itself as soon as the cause is fixed.`);
  }

  worked(): void {
    this.#isOn = false;
  }
}
