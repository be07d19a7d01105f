import { GrowthReport, shared } from '@muster/metrics';
import type { Clock } from '@muster/rexi';

/** Shortest time between two reports at the end of jobs, in ms. */
const everyMs = 1_000;

/**
 * Reports the metrics of this executor's stores, logs and streams to its agent. It has no timer, which would look like
 * a leftover, and does nothing until the agent has asked.
 */
export class MetricsReporter {
  readonly #clock: Clock;
  readonly #send: (growth: string) => void;
  #report: GrowthReport | undefined;
  #reportedAt = 0;

  constructor(clock: Clock, send: (growth: string) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Reports now, because the agent has asked. */
  ask(): void {
    this.#report ??= new GrowthReport(shared);
    this.#tell(this.#report);
  }

  /** A job has ended. The executor may end before it is asked again. */
  over(): void {
    if (this.#report !== undefined && this.#clock.now() - this.#reportedAt >= everyMs) this.#tell(this.#report);
  }

  #tell(report: GrowthReport): void {
    this.#reportedAt = this.#clock.now();
    const growth = report.next();
    if (growth !== undefined) this.#send(growth);
  }
}
