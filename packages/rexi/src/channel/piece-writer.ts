import { pieceHead, writePieceHead } from './frame.ts';

/** Parts below this size are copied, in bytes. That costs less than to pass each one on by itself. */
const minShared = 512;

/** The copies of all frames share memory of this size. */
const slabSize = 8_192;
let slab = Buffer.alloc(0);
let used = 0;

/** Collects the pieces of one frame. Many small messages become one part, and large payloads stay where they are. */
export class PieceWriter {
  readonly #parts: Uint8Array[] = [];
  /** The copies since the last part. */
  #slab: Buffer = slab;
  #start: number = used;
  #end: number = used;

  /** Begins a piece of this length. */
  begin(flags: number, length: number): void {
    const at = this.#reserve(pieceHead);
    writePieceHead(this.#slab, at, flags, length);
  }

  add(bytes: Uint8Array): void {
    if (bytes.length < minShared) {
      const at = this.#reserve(bytes.length);
      return this.#slab.set(bytes, at);
    }
    this.#cut();
    this.#parts.push(bytes);
  }

  /** All pieces with their heads. */
  finish(): Uint8Array[] {
    this.#cut();
    return this.#parts;
  }

  /** Another frame may have been written meanwhile: a callback for a sent message may send over another link. */
  #reserve(size: number): number {
    if (used + size > slab.length) {
      slab = Buffer.allocUnsafeSlow(slabSize);
      used = 0;
    }
    if (this.#slab !== slab || this.#end !== used) {
      this.#cut();
      this.#slab = slab;
      this.#start = used;
    }
    this.#end = used += size;
    return used - size;
  }

  #cut(): void {
    if (this.#end > this.#start) this.#parts.push(this.#slab.subarray(this.#start, this.#end));
    this.#start = this.#end;
  }
}
