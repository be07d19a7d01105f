import { backoffDelay } from '@muster/base';

/** The delay after a failed start, in ms. It doubles from the first value to the last. */
const minDelayMs = 100;
const maxDelayMs = 10_000;

/** After this number of consecutive failures, waiting jobs are refused. */
const maxFailures = 3;

/** Counts failed starts of executors, and computes the backoff before the next start. */
export class Restarts {
  #failures = 0;
  #until = -Infinity;
  #cause: Error | undefined;

  /** An executor could not be started, or died before its first job. Simultaneous failures count once. */
  failed(cause: Error, now: number): void {
    this.#cause = cause;
    if (now < this.#until) return;
    this.#until = now + backoffDelay({ first: minDelayMs, max: maxDelayMs }, this.#failures);
    this.#failures += 1;
  }

  /** An executor has completed a job. */
  succeeded(): void {
    this.#failures = 0;
    this.#until = -Infinity;
    this.#cause = undefined;
  }

  /** Delay until the next start, in ms. */
  wait(now: number): number {
    return Math.max(0, this.#until - now);
  }

  /** Whether waiting for an executor is pointless. */
  get hopeless(): boolean {
    return this.#failures >= maxFailures;
  }

  /** The last error, if any. */
  get cause(): Error | undefined {
    return this.#cause;
  }
}
