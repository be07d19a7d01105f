// The log store in memory.
import type { LogBackend, Span } from '../backend/backend.ts';
import type { LogSeams } from '../backend/backed-logs.ts';
import { BackedLogs } from '../backend/backed-logs.ts';
import { checkSeen, hasId, headOf } from '../backend/record.ts';
import { Watchers } from '../backend/watchers.ts';
import type { LogStore } from '../log.ts';
import { checkStore } from './options.ts';

interface Kept extends Span {
  readonly record: Uint8Array;
}

/** Logs in the memory of this process, for tests and for state that may go with it. */
export function memoryLogs(options: LogSeams & { readonly name?: string } = {}): LogStore {
  checkStore('memory', options, {});
  const { name = 'memory' } = options;
  return new BackedLogs({ ...options, name, reach: 'process', backend: new MemoryBackend() });
}

/** A log backend that keeps its records in arrays in memory. */
export class MemoryBackend implements LogBackend {
  readonly #logs: Map<string, Kept[]> = new Map();
  /** Of each log, the head of the record that was trimmed last. */
  readonly #trimmed: Map<string, Kept> = new Map();
  readonly #watchers: Watchers = new Watchers();

  async append(log: string, record: Uint8Array, span: Span): Promise<boolean> {
    const records = this.#logs.get(log) ?? [];
    if ((records.at(-1)?.last ?? 0) !== span.first - 1) return false;
    if (!hasId(records.at(-1)?.record, span.behind)) return false;
    records.push({ record, first: span.first, last: span.last });
    this.#logs.set(log, records);
    this.#watchers.wake(log);
    return true;
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    return this.#logs.get(log)?.at(-1)?.record;
  }

  async *read(log: string, after: number, seen?: Uint8Array): AsyncGenerator<readonly Uint8Array[]> {
    const records = this.#logs.get(log) ?? [];
    const index = indexBehind(records, after);
    const before = records[index - 1] ?? this.#trimmed.get(log);
    // A reader that is further behind learns from the gap that entries were trimmed.
    if (seen !== undefined && (before?.last ?? 0) <= after) checkSeen(seen, before?.record, after);
    yield records.slice(index).map(({ record }) => record);
  }

  async trim(log: string, upTo: number, writer?: Uint8Array): Promise<void> {
    const records = this.#logs.get(log) ?? [];
    if (!hasId(records.at(-1)?.record, writer)) return;
    const gone = records.splice(0, Math.min(indexBehind(records, upTo), records.length - 1)).at(-1);
    if (gone) this.#trimmed.set(log, { ...gone, record: Uint8Array.from(headOf(gone.record)) });
  }

  async remove(log: string): Promise<void> {
    this.#logs.delete(log);
    this.#trimmed.delete(log);
    this.#watchers.wake(log);
  }

  async removeAt(log: string, last: number, id?: Uint8Array): Promise<void> {
    const newest = this.#logs.get(log)?.at(-1);
    if (newest?.last === last && hasId(newest.record, id)) await this.remove(log);
  }

  async *list(): AsyncGenerator<readonly string[]> {
    yield [...this.#logs.keys()];
  }

  watch(log: string, wake: () => void): () => void {
    return this.#watchers.add(log, wake);
  }

  async close(): Promise<void> {
    this.#logs.clear();
    this.#trimmed.clear();
  }
}

/**
 * The index of the first record that ends after the position. A binary search, since followers ask after each append.
 */
function indexBehind(records: readonly Kept[], position: number): number {
  let [from, to] = [0, records.length];
  while (from < to) {
    const middle = (from + to) >> 1;
    if ((records[middle] as Kept).last > position) to = middle;
    else from = middle + 1;
  }
  return from;
}
