import type { Counter, Histogram } from '@muster/metrics';
import { shared } from '@muster/metrics';
import type { LogError } from './errors.ts';

/** Reports the metrics of a log store to the registry of its process. */
export class LogMetricsSource {
  readonly #store: string;
  readonly #duration: Histogram;
  readonly #entries: Counter;

  constructor(store: string) {
    this.#store = store;
    this.#duration = shared.histogram('muster_log_append_duration_seconds').of(store);
    this.#entries = shared.counter('muster_log_entries_total').of(store);
  }

  appended(entries: number, ms: number): void {
    this.#duration.observe(ms);
    this.#entries.add(entries);
  }

  failed({ code }: LogError): void {
    shared.counter('muster_log_errors_total').of(this.#store, code).add();
  }
}
