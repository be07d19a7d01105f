import type { Snapshot, ValueCodec } from '@muster/rexi';
import { BatchWriter } from '@muster/rexi';
import { batchBytes } from './stream-credit.ts';

/** Rows that are packed together. */
export interface Batch {
  readonly count: number;
  /** Valid until `drop`. */
  readonly bytes: Uint8Array;
  /** The keys of the object references in the rows. */
  readonly keys: readonly string[];
  /** The sum of the results of `write` and `add` for these rows. */
  readonly weight: number;
}

/** Maximum number of items per batch, far below a receiver's limit for one value. */
const batchItems = 2 ** 17;

const none: readonly string[] = [];

/**
 * Buffers the rows that a job has yielded until they are sent. Later changes of a row have no effect. Usual rows are
 * written straight into the next batch. If one needs the codec, it is copied, and so are those that follow until all
 * of them were sent.
 */
export class RowBuffer {
  readonly #codec: ValueCodec;
  readonly #writer: BatchWriter;
  /** Rows for the codec. */
  #rows: (Snapshot | Batch)[] = [];
  /** Number of rows at the beginning that were sent. */
  #sentCount = 0;

  constructor(codec: ValueCodec) {
    this.#codec = codec;
    this.#writer = new BatchWriter(codec.limits);
  }

  /**
   * Writes a row into the next batch, which may then have up to `max` bytes if it has other rows. Returns the size of the row in bytes.
   * Undefined: the row has to be added, after the written ones were sent.
   */
  write(row: unknown, max: number): number | undefined {
    const { size, count } = this.#writer;
    if (this.#rows.length > 0 || !this.#writer.add(row, count === 0 ? batchBytes : max)) return undefined;
    return count === 0 ? this.#writer.size : this.#writer.size - size;
  }

  /** Whether there are written rows. They can always be sent together, unless it is only one. */
  get isWritten(): boolean {
    return this.#writer.count > 0;
  }

  /**
   * Adds a row for the codec. Returns its minimum size in bytes.
   * @throws ClusterError `not_serializable`, with the path if only a part of the row is invalid.
   */
  add(value: unknown): number {
    const snapshot = this.#codec.snapshot(value, 'row');
    const { shares, bytes, items } = snapshot;
    // Large rows are sent alone. They are packed here, so that rows too large for a message are refused here. A
    // snapshot does not copy large binary values, so they must be packed before the job continues.
    const row = shares || bytes > batchBytes || items > batchItems ? this.#packAlone(snapshot) : snapshot;
    this.#rows.push(row);
    return isBatch(row) ? row.weight : bytes;
  }

  /** The next batch, with at most `max` rows if they are not written yet. */
  batch(max: number): Batch {
    if (this.isWritten) {
      const { count, batch } = this.#writer;
      return { count, bytes: batch, keys: none, weight: batch.length };
    }
    const first = this.#rows[this.#sentCount];
    if (first !== undefined && isBatch(first)) return first;
    return this.#packTogether(max);
  }

  /** The first `count` rows were sent. */
  drop(count: number): void {
    if (this.isWritten) return this.#writer.next();
    this.#sentCount += count;
    if (this.#sentCount < this.#rows.length && this.#sentCount < 1_024) return;
    this.#rows = this.#rows.slice(this.#sentCount);
    this.#sentCount = 0;
  }

  #packTogether(max: number): Batch {
    const rows: Snapshot[] = [];
    let weight = 0;
    let items = 0;
    for (let at = this.#sentCount; rows.length < max; at++) {
      const row = this.#rows[at];
      if (row === undefined || isBatch(row)) break;
      items += row.items;
      if (rows.length > 0 && (weight + row.bytes > batchBytes || items > batchItems)) break;
      weight += row.bytes;
      rows.push(row);
    }
    return { count: rows.length, bytes: this.#codec.packRows(rows), keys: keysOf(rows), weight };
  }

  #packAlone(row: Snapshot): Batch {
    const bytes = this.#codec.packRows([row]);
    return { count: 1, bytes, keys: keysOf([row]), weight: bytes.length };
  }
}

function keysOf(rows: readonly Snapshot[]): readonly string[] {
  let keys: Set<string> | undefined;
  for (const { refs } of rows) {
    if (refs.length === 0) continue;
    keys ??= new Set();
    for (const key of refs) keys.add(key);
  }
  return keys === undefined ? none : [...keys];
}

function isBatch(row: Snapshot | Batch): row is Batch {
  return 'count' in row;
}
