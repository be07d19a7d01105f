import { largeMemory } from '../large-memory.ts';

/** Assembles a message from pieces. New memory grows with the received bytes, not with an announced size. */
export class Assembly {
  readonly #likely: number;
  #bytes: Buffer;
  #size: number;

  /** `likely`: its probable size, for which unused memory may be at hand. */
  constructor(first: Uint8Array, likely = 0) {
    this.#likely = likely;
    // A copy, because the piece would otherwise keep the socket's whole read buffer in memory.
    this.#bytes = largeMemory.take(first.length, likely);
    this.#bytes.set(first);
    this.#size = first.length;
  }

  get size(): number {
    return this.#size;
  }

  /** Uses one buffer that doubles, not a list. So a peer that sends single bytes costs one byte of memory each. */
  add(piece: Uint8Array): void {
    const size = this.#size + piece.length;
    if (size > this.#bytes.length)
      this.#bytes = largeMemory.grow(this.#bytes, this.#size, Math.max(size, 2 * this.#size), this.#likely);
    this.#bytes.set(piece, this.#size);
    this.#size = size;
  }

  /** The bytes that have arrived so far. They are valid until the next call. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#size);
  }

  /** The whole message. The caller owns its memory, see `largeMemory`. */
  finish(): Buffer {
    return largeMemory.fit(this.#bytes, this.#size);
  }
}
