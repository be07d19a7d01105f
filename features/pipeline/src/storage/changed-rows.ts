// Tracks the rows whose cells a client knows to be removed or replaced, so that it does not read stale cells from a
// block.
import { eachOf, type Runs } from '../catalog/runs.ts';
import { BatchError } from '../errors.ts';
import type { BatchMeta } from '../meta.ts';

/** How many columns and partitions are tracked separately. The changes of older ones are merged, and apply to all. */
const kept = 1_000;

type Span = readonly [first: number, end: number];

/** Returns the smallest range that covers these rows. Without `runs`, it covers all rows. */
function spanOf(runs: Runs | undefined): Span {
  if (runs === undefined) return [0, Infinity];
  let [first, end] = [Infinity, 0];
  for (let at = 0; at < runs.length; at += 2) {
    first = Math.min(first, runs[at] as number);
    end = Math.max(end, (runs[at] as number) + (runs[at + 1] as number));
  }
  return [first, end];
}

const overlap = (one: Span, other: Span): boolean => one[0] < other[1] && other[0] < one[1];

const hasBlockIn = ({ columns }: BatchMeta, [first, end]: Span): boolean =>
  columns.some(({ blocks }) => blocks.some((block, at) => at % 2 === 0 && block >= first && block < end));

const keyOf = (partition: string, column?: string): string => JSON.stringify([partition, column]);

/** Where there were changes, and the number of the last one. */
interface Changes {
  readonly span: Span;
  readonly last: number;
}

function joined(one: Changes | undefined, other: Changes): Changes {
  if (one === undefined) return other;
  const span = [Math.min(one.span[0], other.span[0]), Math.max(one.span[1], other.span[1])] as const;
  return { span, last: Math.max(one.last, other.last) };
}

class ChangesByKey {
  readonly #newer: Map<string, Changes> = new Map();
  #older: Changes | undefined;

  add(key: string, changes: Changes): void {
    const all = joined(this.#newer.get(key), changes);
    this.#newer.delete(key);
    this.#newer.set(key, all);
    for (const [oldest, known] of this.#newer) {
      if (this.#newer.size <= kept) break;
      this.#newer.delete(oldest);
      this.#older = joined(this.#older, known);
    }
  }

  after(count: number, keys: readonly string[]): Span[] {
    const all = [this.#older, ...keys.map((key) => this.#newer.get(key))];
    return all.flatMap((changes) => (changes !== undefined && changes.last > count ? [changes.span] : []));
  }
}

/** Which of some rows have changed since they were read. */
export interface Watch {
  touches(meta: BatchMeta): boolean;
  end(): void;
}

interface Change {
  readonly partition: string;
  readonly rows?: Runs | undefined;
  readonly columns?: readonly string[] | undefined;
  readonly written?: Runs | undefined;
}

/**
 * Tracks the ranges of rows in which a client knows of removed or replaced cells, so that it reads no stale ones. A block keeps such
 * cells as long as it has others.
 */
export class ChangedRows {
  readonly #rows: ChangesByKey = new ChangesByKey();
  /** The removed blocks of the partitions that this client has emptied. */
  readonly #blocks: ChangesByKey = new ChangesByKey();
  readonly #watches: Set<(change: Change) => void> = new Set();
  /** The value of `#count` when each meta was requested. */
  readonly #asked: WeakMap<BatchMeta, number> = new WeakMap();
  #count = 0;

  /**
   * Call this before asking the catalog, and pass the answer to the returned function. Earlier changes then do not mark
   * that meta as stale.
   */
  asking(): (meta: BatchMeta) => BatchMeta {
    const count = this.#count;
    return (meta) => (this.#asked.set(meta, count), meta);
  }

  /** Tracks changes to these cells from now on, row by row. */
  watch(meta: BatchMeta): Watch {
    const [span, changed] = [spanOf(meta.rows), new Set<number>()];
    let own: ReadonlySet<number> | undefined;
    const hear = ({ partition, rows = meta.rows, columns, written }: Change): void => {
      if (partition !== meta.partition || !overlap(span, spanOf(rows))) return;
      if (columns !== undefined && !meta.columns.some(({ name }) => columns.includes(name))) return;
      if (written !== undefined && hasBlockIn(meta, spanOf(written))) return; // The claim has overtaken the put's answer.
      own ??= new Set(eachOf(meta.rows));
      for (const row of eachOf(rows)) if (own.has(row)) changed.add(row);
    };
    this.#watches.add(hear);
    return {
      touches: ({ rows }) => changed.size > 0 && [...eachOf(rows)].some((row) => changed.has(row)),
      end: () => void this.#watches.delete(hear),
    };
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
    for (const hear of this.#watches) hear({ partition });
    this.#blocks.add(partition, { span: [0, spanOf(blocks)[1]], last: (this.#count += 1) });
  }

  /** After the catalog has made a change. Default: all rows, and all columns. `written`: the blocks of the new cells. */
  add(partition: string, rows?: Runs, columns?: readonly string[], written?: Runs): void {
    if (rows?.length === 0) return;
    for (const hear of this.#watches) hear({ partition, rows, columns, written });
    const changes = { span: spanOf(rows), last: (this.#count += 1) };
    for (const name of columns ?? [undefined]) this.#rows.add(keyOf(partition, name), changes);
  }

  /** Whether the places of these cells may be out of date. */
  touches(meta: BatchMeta): boolean {
    const [{ partition, rows, columns }, count] = [meta, this.#asked.get(meta) ?? 0];
    if (count === this.#count) return false;
    if (this.#blocks.after(count, [partition]).some((span) => hasBlockIn(meta, span))) return true;
    const [own, keys] = [spanOf(rows), [keyOf(partition), ...columns.map(({ name }) => keyOf(partition, name))]];
    return this.#rows.after(count, keys).some((span) => overlap(span, own));
  }
}
