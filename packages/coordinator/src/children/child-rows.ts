import type { Attachments, Snapshot, ValueCodec } from '@muster/rexi';
import { withAttachments, withConversion } from '@muster/rexi';

/** Maximum bytes of rows in one answer, except for a single larger row. */
const maxBytes = 262_144;

export interface PackedRows {
  readonly count: number;
  readonly batch: Uint8Array;
}

/** Packs the rows of a request into answers for its job. */
export class ChildRows {
  readonly #batches: AsyncIterator<readonly unknown[], unknown>;
  readonly #codec: ValueCodec;
  readonly #attachments: Attachments | undefined;
  #rows: readonly unknown[] = [];
  #at = 0;
  /** The next row, if it did not fit into the last answer. Its snapshot owns its objects. */
  #held: Snapshot | undefined;

  constructor(batches: AsyncIterator<readonly unknown[], unknown>, codec: ValueCodec, attachments?: Attachments) {
    this.#attachments = attachments;
    this.#batches = batches;
    this.#codec = codec;
  }

  /** Returns the next rows, at least one. Undefined: the end. @throws the error of the request */
  async next(): Promise<PackedRows | undefined> {
    if (this.#held === undefined && this.#at === this.#rows.length) {
      const next = await this.#batches.next();
      if (next.done === true) return undefined;
      this.#rows = next.value;
      this.#at = 0;
    }
    const nextRows = withConversion(true, () => withAttachments(this.#attachments, () => this.#nextRows()));
    return { count: nextRows.length, batch: this.#codec.packRows(nextRows) };
  }

  /** Discards the rows that the job has not received, and returns them. */
  drop(): readonly unknown[] {
    const left = this.#rows.slice(this.#at);
    this.#at = this.#rows.length;
    return left;
  }

  #nextRows(): Snapshot[] {
    const nextRows: Snapshot[] = [];
    let bytes = 0;
    for (let row = this.#take(); row !== undefined; row = this.#take()) {
      if (nextRows.length > 0 && bytes + row.bytes > maxBytes) {
        this.#held = row;
        break;
      }
      nextRows.push(row);
      bytes += row.bytes;
    }
    return nextRows;
  }

  #take(): Snapshot | undefined {
    const held = this.#held;
    this.#held = undefined;
    if (held !== undefined || this.#at === this.#rows.length) return held;
    this.#at += 1;
    return this.#codec.snapshot(this.#rows[this.#at - 1], 'row');
  }
}
