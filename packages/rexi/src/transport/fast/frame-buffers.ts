// A fast path for sending: writes WebSocket frames for the socket without `ws`, with few copies and allocations.
import { defaults } from '../../constants.ts';
import { sizeOf } from '../frame-pieces.ts';

/** Parts of at least this size are sent without copying. A copy would cost more than a second write. */
const minSeparate = defaults.frame / 4;

/** Combined pieces of at least this size use a reusable buffer. */
const minReusable = defaults.frame / 2;

/** Smaller buffers may share Node's pool. From Node 26 on that has 64 KiB, all of which a buffer in it holds. */
const pooled = 4_096;

/** Size of a reusable buffer: a frame and its header. */
const bufferSize = defaults.frame + 16;

/** Maximum number of unused buffers per link. */
const maxUnused = 4;

/**
 * Turns frames into pieces for the socket. Small parts are combined, large ones are sent without copying. Large
 * combined pieces use buffers that are reused after the kernel has accepted them, because allocating 64 KiB for each
 * would cause garbage collections that cost more than the copy.
 *
 * With `ws.send`, calls with 1 MB take 15 % more CPU time: `npm run bench -- ordinary --only bytes-1MB/local`.
 */
export class FrameBuffers {
  readonly #masks: boolean;
  readonly #unused: Buffer[] = [];
  /**
   * The buffers of all pieces that the kernel has not accepted, oldest first. Undefined: the piece has its own memory.
   */
  readonly #inUse: (Buffer | undefined)[] = [];

  /** @param masks whether frames have a mask. Those of the dialling side do. */
  constructor(masks: boolean) {
    this.#masks = masks;
  }

  /** Returns a frame with its header, in pieces. A piece stays valid until `taken` was called for it. */
  pack(parts: readonly Uint8Array[]): readonly Uint8Array[] {
    const size = sizeOf(parts);
    let front = headerSize(size, this.#masks);
    if (size < minSeparate) {
      const whole = this.#join(parts, front, front + size);
      writeHeader(whole, size, this.#masks);
      return [whole];
    }
    const pieces: Uint8Array[] = [];
    let small: Uint8Array[] = [];
    let filled = front;
    const put = (): void => {
      if (filled === 0) return;
      const piece = this.#join(small, front, filled);
      if (front > 0) writeHeader(piece, size, this.#masks);
      pieces.push(piece);
      small = [];
      front = filled = 0;
    };
    for (const part of parts) {
      if (part.length >= minSeparate || filled + part.length > bufferSize) put();
      if (part.length >= minSeparate) {
        this.#inUse.push(undefined);
        pieces.push(part);
      } else {
        small.push(part);
        filled += part.length;
      }
    }
    put();
    return pieces;
  }

  /** The kernel has accepted the oldest piece. */
  taken(): void {
    const buffer = this.#inUse.shift();
    if (buffer !== undefined && this.#unused.length < maxUnused) this.#unused.push(buffer);
  }

  /** Combines parts after `front` free bytes. `size`: the total size. */
  #join(parts: readonly Uint8Array[], front: number, size: number): Buffer {
    const inUse = size < minReusable ? undefined : (this.#unused.pop() ?? Buffer.allocUnsafeSlow(bufferSize));
    this.#inUse.push(inUse);
    const piece = inUse?.subarray(0, size) ?? (size < pooled ? Buffer.allocUnsafe(size) : Buffer.allocUnsafeSlow(size));
    let at = front;
    for (const part of parts) {
      piece.set(part, at);
      at += part.length;
    }
    return piece;
  }
}

/** The first byte of an unfragmented binary WebSocket frame (RFC 6455, section 5.2). */
const wholeBinary = 0x82;
const masked = 0x80;

/** The size of a frame's header: two bytes, an extended length if necessary, and the mask. */
export function headerSize(size: number, masks: boolean): number {
  return 2 + (size < 126 ? 0 : size < 65_536 ? 2 : 8) + (masks ? 4 : 0);
}

/** Writes the header at the start of `bytes`. A mask of zeros leaves the frame unchanged. */
export function writeHeader(bytes: Buffer, size: number, masks: boolean): void {
  const mask = masks ? masked : 0;
  bytes[0] = wholeBinary;
  let end = 2;
  if (size < 126) {
    bytes[1] = mask | size;
  } else if (size < 65_536) {
    bytes[1] = mask | 126;
    end = bytes.writeUInt16BE(size, 2);
  } else {
    bytes[1] = mask | 127;
    bytes.writeUInt16BE(0, 2);
    end = bytes.writeUIntBE(size, 4, 6);
  }
  if (masks) bytes.writeUInt32BE(0, end);
}
