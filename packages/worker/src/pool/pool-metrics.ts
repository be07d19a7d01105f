import type { Counter, Family, Histogram } from '@muster/metrics';
import { addGrowth, Registry, shared } from '@muster/metrics';
import type { Clock, ExecutorState } from '@muster/rexi';
import type { PoolEntry } from './pool-entry.ts';
import { stateOf } from './pool-entry.ts';

/** Time between two samples of the memory of all executors, in ms. Each sample reads several files for each process. */
const memoryEveryMs = 5_000;

const states: readonly ExecutorState[] = ['starting', 'free', 'idle', 'busy', 'ending'];

/** `unneeded`: the pool has ended it between jobs. `killed`: with its jobs. `died`: by itself. */
const endCauses = ['unneeded', 'killed', 'died'] as const;

/** Counts and measures the executors of a pool. */
export class PoolMetrics {
  readonly #clock: Clock;
  readonly #starts: Histogram;
  readonly #ends: Family<Counter, readonly [string]>;
  #memory: { readonly at: number; readonly bytes: number } | undefined;

  constructor(clock: Clock, entries: ReadonlySet<PoolEntry>, registry: Registry = new Registry()) {
    this.#clock = clock;
    this.#starts = registry.histogram('muster_executor_start_duration_seconds').of();
    this.#ends = registry.counter('muster_executors_ended_total');
    for (const cause of endCauses) this.#ends.of(cause);
    registry.observed('muster_executors', () => [
      ...states.map((state): [string, number] => [state, 0]),
      ...Array.from(entries, (entry): [string, number] => [stateOf(entry), 1]),
    ]);
    registry.observed('muster_executors_memory_bytes', () => this.#memoryOf(entries));
  }

  /** The executor has loaded the jobs module. */
  started({ since }: PoolEntry): void {
    this.#starts.observe(this.#clock.now() - since);
  }

  /** The executor accepts no more jobs. If the pool wanted that, its entry is ending already. */
  ended({ state }: PoolEntry, killed: boolean): void {
    this.#ends.of(state.is === 'ending' ? 'unneeded' : killed ? 'killed' : 'died').add();
  }

  /** An executor reports the metrics of its jobs. They belong to the metrics of this process. */
  counted(entry: PoolEntry, growth: string): void {
    addGrowth(shared, growth, entry);
  }

  /** The process of the executor has ended, and its gauges with it. */
  gone(entry: PoolEntry): void {
    shared.reported(entry, []);
  }

  #memoryOf(entries: ReadonlySet<PoolEntry>): number {
    const now = this.#clock.now();
    if (this.#memory !== undefined && now - this.#memory.at < memoryEveryMs) return this.#memory.bytes;
    let bytes = 0;
    for (const { executor } of entries) {
      bytes += executor?.usage()?.memory ?? 0;
      executor?.count?.(); // Its answer is part of the next sample.
    }
    this.#memory = { at: now, bytes };
    return bytes;
  }
}
