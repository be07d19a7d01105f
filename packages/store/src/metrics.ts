// The statistics of a `Store`: count, failures, bytes and latency of each operation.

/** Statistics of one operation of a store. */
export interface OperationMetrics {
  readonly count: number;
  /** Number of calls that threw. */
  readonly failed: number;
  /** Number of stored or fetched bytes. */
  readonly bytes: number;
  /** Number of calls by duration, with the bounds in `latencyBounds`. The last entry counts all longer ones. */
  readonly latency: readonly number[];
}

/** Counts for the operations of a store, and for its cache. */
export interface StoreMetrics {
  readonly put: OperationMetrics;
  readonly get: OperationMetrics;
  readonly exists: OperationMetrics;
  readonly drop: OperationMetrics;
  readonly cache: {
    readonly hits: number;
    readonly misses: number;
    /** Used bytes, including the overhead of entries. */
    readonly bytes: number;
  };
}

export type Operation = 'put' | 'get' | 'exists' | 'drop';

/** In ms: 1/64, doubling up to 16,384. */
export const latencyBounds: readonly number[] = Array.from({ length: 21 }, (_, step) => 2 ** (step - 6));

/** Measures one operation. It is fast enough to be always active. */
export class Meter {
  #count = 0;
  #failed = 0;
  #bytes = 0;
  readonly #latency: number[] = Array.from({ length: latencyBounds.length + 1 }, () => 0);

  add(ms: number, bytes: number, failed: boolean): void {
    this.#count += 1;
    if (failed) this.#failed += 1;
    this.#bytes += bytes;
    // The bucket is the exponent of the next power of two.
    const step = Math.min(latencyBounds.length, Math.max(0, Math.ceil(Math.log2(ms)) + 6));
    this.#latency[step] = (this.#latency[step] ?? 0) + 1;
  }

  get figures(): OperationMetrics {
    return { count: this.#count, failed: this.#failed, bytes: this.#bytes, latency: [...this.#latency] };
  }
}
