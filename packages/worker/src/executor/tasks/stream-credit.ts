import type { Totals } from '../../contract/executor.ts';

/**
 * Maximum number of rows per batch, and approximately of bytes. With its header, a batch fills exactly one frame of the
 * network protocol.
 */
export const batchRows: number = 1_024;
export const batchBytes: number = 64 * 1024 - 512;

/**
 * Tracks the credit of one stream, which decides what may be computed, packed and sent. Unacknowledged rows and bytes
 * never exceed the window, except for a single larger row, which could otherwise never be sent.
 */
export class StreamCredit {
  /** Number of yielded rows that were not sent yet. */
  held = 0;
  /** Their minimum size in bytes. */
  #minBytes = 0;
  /** Whether that is their exact size. */
  #isExact = true;
  #window: Totals = { rows: 0, bytes: 0 };
  #acked: Totals = { rows: 0, bytes: 0 };
  #sent: Totals = { rows: 0, bytes: 0 };
  /** Number of rows that were sent but not acknowledged. */
  unacked = 0;
  /** Rows and bytes that may still be sent. Every row asks for them. */
  #rowsLeft = 0;
  #credit = 0;
  /** Maximum size of the next batch in bytes, and in rows. */
  free = 0;
  #nextRows = 0;
  /** Recent size of a row in bytes. Unknown at first, so the first row is sent alone. */
  #rowBytes = Infinity;

  open({ rows, bytes }: Totals): void {
    this.#window = { rows, bytes };
    this.#count();
  }

  /** @throws RangeError if more was acknowledged than sent. */
  credit({ rows, bytes }: Totals): void {
    if (rows > this.#sent.rows || bytes > this.#sent.bytes) {
      throw new RangeError(`acknowledged ${rows} rows of ${this.#sent.rows}, ${bytes} bytes of ${this.#sent.bytes}`);
    }
    // Totals only grow. An outdated one is ignored.
    if (rows >= this.#acked.rows && bytes >= this.#acked.bytes) this.#acked = { rows, bytes };
    this.#count();
  }

  /** The last received acknowledged totals. */
  get seen(): Totals {
    return this.#acked;
  }

  /** A row with at least this size was yielded. `isExact`: it has this size in its batch. */
  hold(minBytes: number, isExact: boolean): void {
    this.#isExact = isExact && (this.#isExact || this.held === 0);
    this.held += 1;
    this.#minBytes += minBytes;
  }

  /** Whether another row may be computed because it will probably fit. */
  get room(): boolean {
    if (this.unacked + this.held === 0) return true;
    return this.held < batchRows && this.held < this.#rowsLeft && this.#expected() < this.#credit;
  }

  /** The fast check for the usual state: a batch has begun and is not `full`, and there is `room`. */
  get isFilling(): boolean {
    const { held } = this;
    return held > 1 && this.#isExact && held < this.#nextRows && this.#minBytes < this.free;
  }

  /** Whether the waiting rows fill a batch. */
  get full(): boolean {
    return this.held >= batchRows || this.#expected() >= batchBytes;
  }

  /** Number of waiting rows for the next batch. 0: there is no credit. */
  get next(): number {
    const rows = Math.min(this.held, batchRows, this.#rowsLeft);
    if (rows <= 0) return 0;
    if (this.unacked > 0 && this.#credit <= 0) return 0;
    return Math.max(1, Math.min(rows, Math.floor(this.free / this.#rowBytes)));
  }

  /** Whether a batch of this size may be sent now. */
  fits(rows: number, bytes: number): boolean {
    if (rows > this.#rowsLeft) return false;
    return bytes <= this.#credit || (this.unacked === 0 && rows === 1);
  }

  /** Records that a batch is sent. `minBytes`: the sum of its rows' sizes as passed to `hold`. */
  send(rows: number, bytes: number, minBytes: number): void {
    if (!this.fits(rows, bytes) || rows > this.held) throw new RangeError('a batch beyond the window');
    this.held -= rows;
    this.#minBytes -= minBytes;
    this.#sent = { rows: this.#sent.rows + rows, bytes: this.#sent.bytes + bytes };
    this.#count();
    this.#estimate(rows, bytes);
  }

  /** Updates the estimated row size. */
  #estimate(rows: number, bytes: number): void {
    this.#rowBytes = Math.max(1, bytes / rows);
  }

  /** A batch of these rows was too large, so the next one will be smaller. */
  shrink(rows: number, bytes: number): void {
    this.#estimate(rows, Math.max(bytes, this.#credit));
  }

  #count(): void {
    this.unacked = this.#sent.rows - this.#acked.rows;
    this.#rowsLeft = this.#window.rows - this.unacked;
    this.#credit = this.#window.bytes - (this.#sent.bytes - this.#acked.bytes);
    // As small integers, which V8 passes on without an allocation.
    this.free = Math.min(batchBytes, this.#credit) | 0;
    this.#nextRows = Math.min(batchRows, this.#rowsLeft) | 0;
  }

  /** Estimated size of the waiting rows in bytes. The very first one is sent alone, however small it is. */
  #expected(): number {
    if (this.held === 0) return 0;
    const isKnown = this.#isExact && this.#rowBytes < Infinity;
    return isKnown ? this.#minBytes : Math.max(this.#minBytes, this.held * this.#rowBytes);
  }
}
