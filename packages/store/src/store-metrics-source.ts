import type { Counter, Histogram } from '@muster/metrics';
import { shared } from '@muster/metrics';
import { StoreError } from './errors.ts';
import type { Operation } from './metrics.ts';

/** Reports the metrics of a store to the registry of its process. Stores with the same name add up. */
export class StoreMetricsSource {
  readonly hits: Counter;
  readonly misses: Counter;
  readonly #store: string;
  readonly #durations: Readonly<Record<Operation, Histogram>>;
  readonly #bytes: Readonly<Partial<Record<Operation, Counter>>>;

  constructor(store: string) {
    const reads = shared.counter('muster_store_cache_reads_total');
    const durations = shared.histogram('muster_store_operation_duration_seconds');
    const bytes = shared.counter('muster_store_bytes_total');
    this.#store = store;
    this.hits = reads.of(store, 'hit');
    this.misses = reads.of(store, 'miss');
    this.#bytes = { put: bytes.of(store, 'put'), get: bytes.of(store, 'get') };
    this.#durations = {
      put: durations.of(store, 'put'),
      get: durations.of(store, 'get'),
      exists: durations.of(store, 'exists'),
      drop: durations.of(store, 'drop'),
    };
  }

  over(operation: Operation, ms: number, bytes: number): void {
    this.#durations[operation].observe(ms);
    this.#bytes[operation]?.add(bytes);
  }

  failed(operation: Operation, ms: number, error: unknown): void {
    this.#durations[operation].observe(ms);
    const code = error instanceof StoreError ? error.code : 'other';
    shared.counter('muster_store_errors_total').of(this.#store, operation, code).add();
  }
}
