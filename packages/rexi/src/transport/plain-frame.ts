/*
 * Writes and reads the length-prefixed frames of unix sockets, where no proxy requires WebSocket frames:
 *
 *     u32 size           if the highest bit is set, this is the last frame: a u16 close code and a reason
 *     bytes
 */

/** Size of the header. */
export const frontBytes = 4;
const last = 0x8000_0000;

/** Larger frames are delivered in pieces, of which the first has at least `minPiece` bytes. */
const large = 65_536;
const minPiece = 64;

/** Receives the frames of a reader. */
export interface FrameSink {
  /** Maximum frame size in bytes. */
  readonly largest: number;
  /** A whole frame. */
  frame(bytes: Buffer): void;
  /**
   * A piece of a large frame, and the number of remaining bytes. Undefined: large frames are delivered whole as well.
   */
  readonly part: ((bytes: Buffer, left: number) => void) | undefined;
  /** The peer has closed the link. */
  closed(code: number, reason: string): void;
  /** The peer sent an invalid frame. Nothing is read afterwards. */
  violated(what: string): void;
}

/** Writes the header of a frame with this size. */
export function writeFront(bytes: Buffer, at: number, size: number): void {
  bytes.writeUInt32BE(size, at);
}

/** Writes the last frame. */
export function writeClose(code: number, reason: string): Buffer {
  const text = Buffer.from(reason);
  const bytes = Buffer.allocUnsafe(frontBytes + 2 + text.length);
  bytes.writeUInt32BE(last + 2 + text.length, 0);
  bytes.writeUInt16BE(code, frontBytes);
  bytes.set(text, frontBytes + 2);
  return bytes;
}

/** Finds frames in the data of a socket. A frame that arrives in one piece is not copied. */
export class FrameReader {
  readonly #sink: FrameSink;
  /** An incomplete header. */
  #front: Buffer | undefined;
  /** An incomplete frame, and the number of bytes that it already has. */
  #incomplete: Buffer | undefined;
  #filled = 0;
  #isLast = false;
  /** Remaining bytes of a frame that is delivered in pieces. */
  #left = 0;
  #over = false;

  constructor(sink: FrameSink) {
    this.#sink = sink;
  }

  read(chunk: Buffer): void {
    const bytes = this.#front === undefined ? chunk : Buffer.concat([this.#front, chunk]);
    this.#front = undefined;
    let at = this.#incomplete === undefined ? this.#pass(bytes, 0) : this.#append(this.#incomplete, bytes);
    while (at < bytes.length && !this.#over) at = this.#next(bytes, at);
  }

  /** Reads the frame at this position, as far as it has arrived. Returns the position of the next one. */
  #next(bytes: Buffer, at: number): number {
    const start = at + frontBytes;
    if (start > bytes.length) return this.#keep(bytes, at);
    const word = bytes.readUInt32BE(at);
    const isLast = word >= last;
    const size = isLast ? word - last : word;
    if (size > this.#sink.largest) return this.#refuse(`sent a frame of ${size} bytes`, bytes);
    const end = start + size;
    if (end <= bytes.length) {
      this.#whole(bytes.subarray(start, end), isLast);
      return end;
    }
    if (size > large && !isLast && this.#sink.part) {
      if (bytes.length - start < minPiece) return this.#keep(bytes, at);
      this.#left = size;
      return this.#pass(bytes, start);
    }
    this.#isLast = isLast;
    this.#filled = 0;
    return this.#append((this.#incomplete = Buffer.allocUnsafeSlow(size)), bytes, start);
  }

  /** Keeps an incomplete start until more data arrives. */
  #keep(bytes: Buffer, at: number): number {
    this.#front = Buffer.from(bytes.subarray(at));
    return bytes.length;
  }

  /** Delivers a piece of a large frame. Returns the position of the next frame. */
  #pass(bytes: Buffer, at: number): number {
    if (this.#left === 0) return at;
    const end = Math.min(bytes.length, at + this.#left);
    this.#left -= end - at;
    this.#sink.part?.(bytes.subarray(at, end), this.#left);
    return end;
  }

  /** Continues an incomplete frame. Returns the position after its bytes. */
  #append(incomplete: Buffer, bytes: Buffer, at = 0): number {
    const copied = bytes.copy(incomplete, this.#filled, at);
    this.#filled += copied;
    if (this.#filled === incomplete.length) {
      this.#incomplete = undefined;
      this.#whole(incomplete, this.#isLast);
    }
    return at + copied;
  }

  #whole(frame: Buffer, isLast: boolean): void {
    if (!isLast) return this.#sink.frame(frame);
    if (frame.length < 2) return void this.#refuse('closed without a code', frame);
    this.#over = true;
    this.#sink.closed(frame.readUInt16BE(0), frame.toString('utf8', 2));
  }

  #refuse(what: string, { length }: Buffer): number {
    this.#over = true;
    this.#sink.violated(what);
    return length;
  }
}
