import type { Runs } from '../catalog/runs.ts';
import type { BatchMeta } from '../meta.ts';

/** Columns and partitions that are remembered. */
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

/** Between which rows a client has removed or replaced cells. A block keeps such cells as long as it has others. */
export class ChangedRows {
  readonly #spans: Map<string, Span> = new Map();

  /** The partitions that it has emptied, each with the block behind its last one. */
  readonly #ends: Map<string, number> = new Map();

  /** All rows were removed, with these blocks. There are none while a checkpoint holds them. */
  empty(partition: string, blocks: Runs): void {
    if (blocks.length === 0) return this.add(partition);
    this.#ends.delete(partition);
    this.#ends.set(partition, spanOf(blocks)[1]);
    const [oldest] = this.#ends.keys();
    if (this.#ends.size > kept && oldest !== undefined) this.#ends.delete(oldest);
  }

  /** Default: all rows, and all columns. */
  add(partition: string, rows?: Runs, columns?: readonly string[]): void {
    for (const key of columns?.map((name) => keyOf(partition, name)) ?? [keyOf(partition)]) {
      const span = spanOf(rows, this.#spans.get(key));
      this.#spans.delete(key);
      this.#spans.set(key, span);
      const [oldest] = this.#spans.keys();
      if (this.#spans.size > kept && oldest !== undefined) this.#spans.delete(oldest);
    }
  }

  /** Whether the places of these cells may be out of date. */
  touches({ partition, rows, columns }: BatchMeta): boolean {
    const last = this.#ends.get(partition);
    if (last !== undefined && columns.some(({ blocks }) => blocks.some((block, at) => at % 2 === 0 && block < last)))
      return true;
    if (this.#spans.size === 0) return false;
    const [first, end] = spanOf(rows);
    return [undefined, ...columns.map(({ name }) => name)].some((name) => {
      const span = this.#spans.get(keyOf(partition, name));
      return span !== undefined && span[0] < end && first < span[1];
    });
  }
}
