import type { ValueLimits } from './limits.ts';
import { PlainWriter } from './fast/plain-writer.ts';
import { HEADER } from './wire.ts';

/** A batch begins with the header of a packed value and a list whose length has two bytes. */
const headBytes = 4;
const list16 = 0xdc;
const maxRows = 0xffff;

/**
 * Writes plain rows straight into a batch. All others are left to the codec.
 *
 * With the codec alone, 23 % fewer rows of 100 bytes arrive per second:
 * `npm run bench -- rows --only rows/100B/1node/by-row`.
 */
export class BatchWriter extends PlainWriter {
  #count = 0;

  constructor(limits: ValueLimits) {
    super(limits);
    this.begin(headBytes);
  }

  /** Number of rows in the batch. */
  get count(): number {
    return this.#count;
  }

  /** Size of the batch in bytes. */
  get size(): number {
    return this.at;
  }

  /**
   * Adds a row unless the batch would then exceed `most` bytes. False: nothing was added, for lack of room or because this row is one for
   * the codec.
   */
  add(row: unknown, most: number): boolean {
    if (this.#count === maxRows || !this.write(row, most)) return false;
    this.#count++;
    return true;
  }

  /** The batch so far. Its memory is used again after `next`. */
  get batch(): Buffer {
    const batch = this.bytes.subarray(0, this.at);
    batch[0] = HEADER;
    batch[1] = list16;
    batch.writeUInt16BE(this.#count, 2);
    return batch;
  }

  /** Begins another batch. */
  next(): void {
    this.release();
    this.begin(headBytes);
    this.#count = 0;
  }
}
