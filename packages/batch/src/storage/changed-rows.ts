import type { Runs } from '../catalog/runs.ts';
import { BatchError } from '../errors.ts';
import type { BatchMeta } from '../meta.ts';

/** Columns and partitions that are remembered one by one. What is known of older ones counts for all. */
const kept = 1_000;

type Span = readonly [first: number, end: number];

function spanOf(rows: Runs | undefined, known: Span = [Infinity, 0]): Span {
  if (rows === undefined) return [0, Infinity];
  let [first, end] = known;
  for (let at = 0; at < rows.length; at += 2) {
    first = Math.min(first, rows[at] as number);
    end = Math.max(end, (rows[at] as number) + (rows[at + 1] as number));
  }
  return [first, end];
}

const keyOf = (partition: string, column?: string): string => JSON.stringify([partition, column]);

/** What has changed since some rows were read. */
export interface Watch {
  touches(meta: BatchMeta): boolean;
  end(): void;
}

/** Between which rows a client knows of removed or replaced cells. A block keeps such cells as long as it has others. */
export class ChangedRows {
  readonly #spans: Map<string, Span> = new Map();

  /** The partitions that it has emptied, each with the block behind its last one. */
  readonly #ends: Map<string, number> = new Map();

  #olderSpan: Span = [Infinity, 0];
  #olderEnd = 0;
  readonly #watches: Set<ChangedRows> = new Set();

  /** Knows only the changes from now on. */
  watch(): Watch {
    const own = new ChangedRows();
    this.#watches.add(own);
    return { touches: (meta) => own.touches(meta), end: () => void this.#watches.delete(own) };
  }

  /** For `catch`: notes these rows if the error says that some are gone. Default: all rows. */
  ifGone(partition: string, rows?: Runs): (error: unknown) => never {
    return (error) => {
      if (error instanceof BatchError && error.code === 'gone') this.add(partition, rows);
      throw error;
    };
  }

  /** All rows were removed, with these blocks. There are none while a checkpoint holds them. */
  empty(partition: string, blocks: Runs): void {
    if (blocks.length === 0) return this.add(partition);
    for (const watch of this.#watches) watch.empty(partition, blocks);
    this.#ends.delete(partition);
    this.#ends.set(partition, spanOf(blocks)[1]);
    for (const [oldest, end] of this.#ends) {
      if (this.#ends.size <= kept) break;
      this.#ends.delete(oldest);
      this.#olderEnd = Math.max(this.#olderEnd, end);
    }
  }

  /** Default: all rows, and all columns. */
  add(partition: string, rows?: Runs, columns?: readonly string[]): void {
    if (rows?.length === 0) return;
    for (const watch of this.#watches) watch.add(partition, rows, columns);
    for (const key of columns?.map((name) => keyOf(partition, name)) ?? [keyOf(partition)]) {
      const span = spanOf(rows, this.#spans.get(key));
      this.#spans.delete(key);
      this.#spans.set(key, span);
    }
    for (const [oldest, [first, end]] of this.#spans) {
      if (this.#spans.size <= kept) break;
      this.#spans.delete(oldest);
      this.#olderSpan = spanOf([first, end - first], this.#olderSpan);
    }
  }

  /** Whether the places of these cells may be out of date. */
  touches({ partition, rows, columns }: BatchMeta): boolean {
    const last = Math.max(this.#olderEnd, this.#ends.get(partition) ?? 0);
    if (last > 0 && columns.some(({ blocks }) => blocks.some((block, at) => at % 2 === 0 && block < last))) return true;
    if (this.#spans.size === 0) return false;
    const [first, end] = spanOf(rows);
    const names = [undefined, ...columns.map(({ name }) => name)];
    const spans = [this.#olderSpan, ...names.map((name) => this.#spans.get(keyOf(partition, name)))];
    return spans.some((span) => span !== undefined && span[0] < end && first < span[1]);
  }
}
