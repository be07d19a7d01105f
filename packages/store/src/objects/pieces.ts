// Keeps a large object as the list of chunks in which it arrived, so that it never has to be copied into one buffer.

import { ownBytes } from '../own-bytes.ts';

/** An object in the pieces in which it arrived. */
export interface Pieces {
  /** Total size in bytes. */
  readonly length: number;
  readonly pieces: readonly Uint8Array[];
}

/** An object as a server stores it: large ones in pieces, so that they need not be copied. */
export type Held = Uint8Array | Pieces;

export function piecesOf(held: Held): readonly Uint8Array[] {
  return held instanceof Uint8Array ? [held] : held.pieces;
}

/** The object as one piece, copied only if necessary. */
export function whole(held: Held): Uint8Array {
  return held instanceof Uint8Array ? held : Buffer.concat(held.pieces, held.length);
}

/** The same object in memory that contains (almost) nothing else. */
export function ownHeld(held: Held): Held {
  return held instanceof Uint8Array ? ownBytes(held) : held;
}

/** Smaller pieces than this number of bytes are combined, because each one has an overhead. */
const minPieceBytes = 65_536;

/** Collects the pieces of an object in order. */
export class ChunkCollector {
  readonly #pieces: Uint8Array[] = [];
  #length = 0;
  /** The buffer for small pieces, and how much of it is used. It was not added to the pieces yet. */
  #open = new Uint8Array();
  #taken = 0;

  add(bytes: Uint8Array): void {
    this.#length += bytes.length;
    if (bytes.length >= minPieceBytes) {
      this.#flushBuffer();
      this.#pieces.push(ownBytes(bytes));
      return;
    }
    if (this.#taken + bytes.length > this.#open.length) {
      this.#flushBuffer();
      this.#open = Buffer.allocUnsafeSlow(minPieceBytes);
    }
    this.#open.set(bytes, this.#taken);
    this.#taken += bytes.length;
  }

  /** Returns the object when it is complete. */
  end(): Held {
    this.#flushBuffer();
    const [only] = this.#pieces;
    return this.#pieces.length === 1 && only ? only : { length: this.#length, pieces: this.#pieces };
  }

  #flushBuffer(): void {
    if (this.#taken > 0) this.#pieces.push(ownBytes(this.#open.subarray(0, this.#taken)));
    this.#open = new Uint8Array();
    this.#taken = 0;
  }
}
