import type { ObjectChunk } from '@muster/rexi';
import { piecesOf, type Held } from './pieces.ts';
import { chunkBytes, headBytes, violation, type ObjectAnswer } from './transfer.ts';

export interface SenderOptions {
  readonly id: number;
  /** The object. Views of it are sent without copying. */
  readonly bytes: Held;
  /** Maximum number of unacknowledged bytes. 0: only the head is sent. */
  readonly credit: number;
  /** Maximum size of a chunk in bytes. */
  readonly chunk?: number;
}

/**
 * The sending side of one transfer. Chunks are never split, so one may wait for more credit. This cannot block forever,
 * because a chunk is at most half the credit, and an ack is sent whenever half of it was consumed.
 */
export class ObjectSender {
  readonly #id: number;
  readonly #size: number;
  readonly #pieces: readonly Uint8Array[];
  /** The next piece and the number of bytes sent from it. */
  #piece = 0;
  #pieceOffset = 0;
  readonly #credit: number;
  readonly #chunk: number;
  #sent = 0;
  #acked = 0;

  constructor({ id, bytes, credit, chunk = chunkBytes }: SenderOptions) {
    this.#id = id;
    this.#size = bytes.length;
    this.#pieces = piecesOf(bytes);
    this.#credit = credit;
    this.#chunk = Math.max(1, Math.min(chunk, Math.floor(credit / 2)));
  }

  /** Whether everything was sent. A request without credit never ends by itself. */
  get done(): boolean {
    return this.#credit > 0 && this.#sent === this.#size;
  }

  /** The head, and as many chunks as the credit allows. */
  open(): ObjectAnswer[] {
    return [{ type: 'object-head', id: this.#id, size: this.#size }, ...this.#fill()];
  }

  /** @throws ProtocolError `badState` for a total that is smaller than before, or larger than what was sent. */
  ack(total: number): ObjectAnswer[] {
    if (total < this.#acked || total > this.#sent) {
      throw violation(`acked ${total} bytes of an object, where ${this.#acked} to ${this.#sent} were possible`);
    }
    this.#acked = total;
    return this.#fill();
  }

  #fill(): ObjectChunk[] {
    const chunks: ObjectChunk[] = [];
    for (let size = this.#next(); size > 0; size = this.#next()) {
      const offset = this.#sent;
      this.#sent += size;
      chunks.push({ type: 'object-chunk', id: this.#id, offset, bytes: this.#cut(size) });
    }
    return chunks;
  }

  /** Takes the next `size` bytes, which must lie within the current piece. */
  #cut(size: number): Uint8Array {
    const piece = this.#pieces[this.#piece] ?? new Uint8Array();
    const bytes = piece.subarray(this.#pieceOffset, this.#pieceOffset + size);
    this.#pieceOffset += size;
    if (this.#pieceOffset === piece.length) {
      this.#piece += 1;
      this.#pieceOffset = 0;
    }
    return bytes;
  }

  /** Size of the next chunk in bytes. 0: it must wait, or there is none. */
  #next(): number {
    const whole = this.#sent === 0 ? Math.max(1, this.#chunk - headBytes) : this.#chunk;
    const size = Math.min(whole, (this.#pieces[this.#piece]?.length ?? 0) - this.#pieceOffset);
    return this.#sent + size - this.#acked <= this.#credit ? size : 0;
  }
}
