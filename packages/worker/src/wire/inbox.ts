// Splits the bytes that an agent or executor reads from its socket into frames. `outbox.ts` writes them.

import { largeMemory, Reader, spoil } from '@muster/rexi';

/** The peer has sent an invalid frame. */
export class InvalidFrame extends Error {
  override readonly name: string = 'BadFrame';
}

/** Size of a frame's length field in bytes. */
const headBytes = 4;

const nothing = Buffer.alloc(0);

/** Maximum size of a frame between agent and executor: 256 MiB, because one frame contains a whole object. */
export const maxFrameBytes: number = 2 ** 28;

/** Maximum size of an object in a frame, which also contains a few other fields. */
export const maxObjectBytes: number = maxFrameBytes - 65_536;

/** A frame up to this size gets its memory when its length is known. Memory for larger ones grows with what arrives. */
const maxReserved = 2 ** 20;

/** The maximum size of a frame of the type `Passing.type`, which is read into reused memory. */
const maxPassing = 65_536 + 64;

/** Shorter chunks are copied whole, because they consist of many small frames. */
const minPassing = 16_384;

/** How an inbox reads from memory that is used again. */
export interface Passing {
  /** Frames of this type are not kept by their handler. Absent: all may be kept. */
  readonly type?: number;
  /** Large frames of these types are in `largeMemory`, which their handler owns. */
  readonly owned?: readonly number[];
}

/**
 * Splits incoming data into frames. A frame that arrives in several chunks is copied once; all others are views of their chunk. With
 * `passing`, a chunk is only valid during `push`. Frames of that type are then valid as long as their handler runs, and all others are
 * copied.
 */
export class Inbox {
  readonly #limit: number;
  readonly #frame: (type: number, fields: Reader) => void;
  readonly #passing: Passing | undefined;
  /** The start of a frame whose length is not known yet. */
  #head: Buffer = nothing;
  /** An unfinished frame, without its length. */
  #unfinished: Buffer | undefined;
  /** The memory for unfinished frames that pass. */
  #reused: Buffer | undefined;
  #size = 0;
  #received = 0;

  /** `limit`: maximum size of a frame in bytes. `frame` is called for each one. */
  constructor(limit: number, frame: (type: number, fields: Reader) => void, passing?: Passing) {
    this.#limit = limit;
    this.#frame = frame;
    this.#passing = passing;
  }

  /** Whether a part of a frame has arrived. */
  get isInFrame(): boolean {
    return this.#unfinished !== undefined;
  }

  /** @throws InvalidFrame for an empty frame or one above the limit. */
  push(chunk: Buffer): void {
    let at = this.#unfinished === undefined ? 0 : this.#continue(chunk, 0);
    if (at === chunk.length) return;
    let bytes = chunk;
    let isOwn = this.#passing === undefined;
    if (this.#head.length > 0 || (!isOwn && chunk.length - at < minPassing)) {
      bytes = joined(this.#head, at === 0 ? chunk : chunk.subarray(at));
      this.#head = nothing;
      at = 0;
      isOwn = true;
    }
    while (at < bytes.length) {
      if (bytes.length - at < headBytes) {
        this.#head = Buffer.from(bytes.subarray(at));
        return;
      }
      const size = bytes.readUInt32BE(at);
      if (size === 0 || size > this.#limit)
        throw new InvalidFrame(`a frame of ${size} bytes; the limit is ${this.#limit}`);
      at += headBytes;
      const passes = this.#passing?.type !== undefined && bytes[at] === this.#passing.type && size <= maxPassing;
      if (bytes.length - at < size) {
        this.#size = size;
        this.#received = 0;
        this.#unfinished = passes
          ? (this.#reused ??= Buffer.allocUnsafeSlow(maxPassing))
          : this.#memoryFor(bytes[at], Math.min(size, maxReserved), size);
        at = this.#continue(bytes, at);
      } else {
        at += size;
        const frame = isOwn || passes ? bytes : this.#memoryFor(bytes[at - size], size, size);
        if (frame !== bytes) bytes.copy(frame, 0, at - size, at);
        const start = frame === bytes ? at - size : 0;
        this.#frame(frame[start] as number, new Reader(frame, start + 1, start + size));
      }
    }
  }

  /** At least `size` bytes for a frame that will have `whole`. */
  #memoryFor(type: number | undefined, size: number, whole: number): Buffer {
    const isOwned = type !== undefined && this.#passing?.owned?.includes(type) === true;
    return isOwned ? largeMemory.take(size, whole) : Buffer.allocUnsafe(size);
  }

  /** Adds to the unfinished frame. Returns the position behind it. */
  #continue(chunk: Buffer, at: number): number {
    let frame = this.#unfinished as Buffer;
    const end = Math.min(chunk.length, at + this.#size - this.#received);
    const received = this.#received + end - at;
    if (received > frame.length) {
      const larger = this.#memoryFor(frame[0], Math.min(this.#size, Math.max(received, 4 * frame.length)), this.#size);
      larger.set(frame.subarray(0, this.#received));
      largeMemory.release(frame);
      this.#unfinished = frame = larger;
    }
    frame.set(chunk.subarray(at, end), this.#received);
    this.#received = received;
    if (received === this.#size) {
      this.#unfinished = undefined;
      this.#frame(frame[0] as number, new Reader(frame, 1, received));
      if (frame === this.#reused) spoil(frame);
    }
    return end;
  }
}

/** Concatenates two buffers. For small chunks, `Buffer.concat` takes longer than this copy. */
function joined(head: Buffer, chunk: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(head.length + chunk.length);
  if (head.length > 0) bytes.set(head);
  bytes.set(chunk, head.length);
  return bytes;
}

/** An executor has sent an invalid message. It can no longer be trusted, and is ended. */
export class InvalidMessage extends Error {
  override readonly name: string = 'BadWord';
}
