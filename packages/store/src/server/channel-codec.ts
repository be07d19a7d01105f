import type { Message, ObjectChunk, Request, Response } from '@muster/rexi';
import { CloseCode, encodeMessage, layouts, ProtocolError, readMessage } from '@muster/rexi';
import type { RingReader, RingWriter } from './ring.ts';

/*
 * Writes (`Batch`) and reads (`readMessages`, `ChunkReader`) the frames of an object server's connection. A frame
 * contains whole messages, each prefixed with its size. The large tail of a message may be in shared memory instead.
 *
 *     u32 size · message · u32 size · message …
 *
 * A frame of more than 64 KiB has one `object-chunk` in it and nothing else. Messages are those of all links. Requests and
 * responses are written and read by hand here, with the same bytes, since they are nearly all of the traffic.
 */
const sizeBytes = 4;
/** Added to the size of a message whose tail is in shared memory. The size of the tail follows. */
const shared = 0x8000_0000;
const requestTag = layouts.request.tag;
const responseTag = layouts.response.tag;
/** Size of the fields before a value: tag, ID, and the length of a name or a success flag. */
const requestHead = 7;
const responseHead = 6;

/** Size of the buffer for combining messages. */
const slab = 65_536;
/** Larger data is sent without copying. */
const minUncopiedBytes = 4_096;
/** The first data of a tick goes through the socket, up to this size: a single small object does not need the detour. */
const direct = 16_384;

/** Combines messages into frames. */
export class Batch {
  #bytes = Buffer.allocUnsafeSlow(slab);
  /** Start and end of the current frame. */
  #start = 0;
  #at = 0;
  #frames: Uint8Array[][] = [];
  #ring: RingWriter | undefined;
  #shared = 0;
  /** Tail bytes of those messages that go through the socket instead. */
  #direct = 0;
  /** Whether the tail of the current message is in shared memory. */
  #isShared = false;

  /** Shared bytes of messages that `take` has not returned yet. */
  get shared(): number {
    return this.#shared;
  }

  /** Everything was sent, so the memory can be reused. */
  reuse(): void {
    if (this.#frames.length === 0 && this.#start === this.#at) this.#start = this.#at = 0;
  }

  /** `tail`: bytes after the value of a request, which need not be copied. */
  add(message: Message, tail?: Uint8Array): void {
    if (message.type === 'request') this.#request(message, tail);
    else if (message.type === 'response') this.#response(message);
    else this.#other(encodeMessage(message));
  }

  /** From now on, large data uses this shared memory if there is space. */
  share(ring: RingWriter): void {
    this.#ring = ring;
  }

  /** The frames so far as lists of parts. They are valid until `reuse`. */
  take(): readonly Uint8Array[][] {
    this.#seal();
    this.#shared = 0;
    this.#direct = 0;
    const frames = this.#frames;
    if (frames.length > 0) this.#frames = [];
    return frames;
  }

  #request({ id, name, value }: Request, tail: Uint8Array | undefined): void {
    const front = requestHead + name.length;
    const last = tail ?? value;
    const at = this.#head(front + (tail ? value.length : 0), last);
    const bytes = this.#bytes;
    bytes[at] = requestTag;
    bytes.writeUInt32BE(id, at + 1);
    bytes.writeUInt16BE(name.length, at + 5);
    bytes.write(name, at + requestHead, 'latin1');
    if (tail) bytes.set(value, at + front);
    this.#tail(last);
  }

  #response({ id, ok, value }: Response): void {
    const at = this.#head(responseHead, value);
    const bytes = this.#bytes;
    bytes[at] = responseTag;
    bytes.writeUInt32BE(id, at + 1);
    bytes[at + 5] = ok ? 1 : 0;
    this.#tail(value);
  }

  #other([head = new Uint8Array(), tail = new Uint8Array()]: readonly Uint8Array[]): void {
    const at = this.#head(head.length, tail);
    this.#bytes.set(head, at);
    this.#tail(tail);
  }

  /** Reserves space for a message's size and head, and for a small tail. Returns the position of the head. */
  #head(head: number, tail: Uint8Array): number {
    const { length } = tail;
    const isLarge = length >= minUncopiedBytes && this.#direct + length > direct;
    this.#isShared = isLarge && this.#ring !== undefined && this.#ring.write(tail);
    if (this.#isShared) this.#shared += length;
    else this.#direct += length;
    const isAlone = length >= minUncopiedBytes && !this.#isShared;
    if (isAlone) this.#seal(); // Large data gets its own frame.
    const room = 2 * sizeBytes + head + (length < minUncopiedBytes ? length : 0);
    if (this.#at + room > this.#bytes.length) {
      this.#seal();
      this.#bytes = Buffer.allocUnsafeSlow(Math.max(slab, room));
      this.#start = this.#at = 0;
    }
    let at = this.#bytes.writeUInt32BE(this.#isShared ? shared + head : head + length, this.#at);
    if (this.#isShared) at = this.#bytes.writeUInt32BE(length, at);
    this.#at = at + head;
    return at;
  }

  #tail(bytes: Uint8Array): void {
    if (this.#isShared) return;
    if (bytes.length < minUncopiedBytes) {
      this.#bytes.set(bytes, this.#at);
      this.#at += bytes.length;
    } else {
      this.#seal(bytes);
    }
  }

  /** Ends a frame, optionally with external data. */
  #seal(tail?: Uint8Array): void {
    if (this.#start === this.#at) return;
    const head = this.#bytes.subarray(this.#start, this.#at);
    this.#frames.push(tail === undefined ? [head] : [head, tail]);
    this.#start = this.#at;
  }
}

/** Where to put the bytes of an object's chunk. Undefined: in new memory. */
export type ChunkTarget = (id: number, offset: number, length: number) => Uint8Array | undefined;

/** The tails of messages in shared memory. */
export interface SharedTails {
  /** The shared memory, starting with the message that has introduced it. */
  readonly ring: () => RingReader | undefined;
  readonly place: ChunkTarget;
}

/**
 * Reads all messages of a frame in order. `isBorrowed`: its memory is used again, so that values are copied.
 * @throws ProtocolError
 */
export function readMessages(
  frame: Buffer,
  each: (message: Message) => void,
  tails?: SharedTails,
  isBorrowed: boolean = false,
): void {
  const waiting = new SharedMessages(each);
  for (let at = 0; at < frame.length;) {
    const word = at + sizeBytes > frame.length ? 0 : frame.readUInt32BE(at);
    const ring = word >= shared ? tails?.ring() : undefined;
    const start = at + (ring ? 2 : 1) * sizeBytes;
    const end = start + (ring ? word - shared : word);
    if (end > frame.length || end === start)
      throw new ProtocolError(CloseCode.badFrame, 'The peer sent a frame that does not end with a message.');
    const isChunk = frame[start] === layouts['object-chunk'].tag;
    if (ring && !isChunk) waiting.add(frame.subarray(start, end), frame.readUInt32BE(at + sizeBytes), ring);
    else {
      // Messages keep their order, and the one before may say where to put a chunk.
      waiting.end();
      if (ring && tails) {
        const length = frame.readUInt32BE(at + sizeBytes);
        pass(each, readChunk(frame.subarray(start, end), length, ring, tails.place));
      } else pass(each, readOne(frame, start, end, isBorrowed));
    }
    at = end;
  }
  waiting.end();
}

/** Consecutive messages whose tails are in shared memory, which are read together. */
class SharedMessages {
  readonly #each: (message: Message) => void;
  #ring: RingReader | undefined;
  #messages: { readonly bytes: Buffer; readonly start: number; readonly tail: number }[] = [];
  #length = 0;

  constructor(each: (message: Message) => void) {
    this.#each = each;
  }

  /** @throws ProtocolError if the shared memory has fewer bytes */
  add(head: Buffer, length: number, ring: RingReader): void {
    ring.check(this.#length + length);
    this.#length += length;
    this.#ring = ring;
    this.#messages.push(spaceFor(head, length));
  }

  /** Reads the tails and passes the messages on. */
  end(): void {
    if (this.#messages.length === 0) return;
    const messages = this.#messages;
    this.#messages = [];
    this.#length = 0;
    this.#ring?.read(...messages.map(({ bytes, tail }) => bytes.subarray(tail)));
    for (const { bytes, start } of messages) pass(this.#each, readOne(bytes, start, bytes.length));
  }
}

/** Memory for a message and its tail, which is aligned so that any typed array can use it. */
function spaceFor(
  head: Buffer,
  length: number,
): { readonly bytes: Buffer; readonly start: number; readonly tail: number } {
  const start = -head.length & 7;
  const tail = start + head.length;
  const bytes = Buffer.allocUnsafeSlow(tail + length);
  bytes.set(head, start);
  return { bytes, start, tail };
}

function pass(each: (message: Message) => void, message: Message | undefined): void {
  if (message !== undefined) each(message);
}

/** Reads the shared bytes of an object's chunk to where they belong. */
function readChunk(head: Buffer, length: number, ring: RingReader, place: ChunkTarget): Message | undefined {
  ring.check(length);
  if (head.length === chunkHead - sizeBytes) {
    const id = head.readUInt32BE(1);
    const offset = head.readUIntBE(5, 6);
    const bytes = place(id, offset, length);
    if (bytes) {
      ring.read(bytes);
      return { type: 'object-chunk', id, offset, bytes };
    }
  }
  const { bytes, start, tail } = spaceFor(head, length);
  ring.read(bytes.subarray(tail));
  return readOne(bytes, start, bytes.length);
}

/** Size of the fields before the bytes of an `object-chunk`: size, tag, ID and offset. */
const chunkHead = sizeBytes + 11;

/** Reads a large chunk in pieces, and passes on each as a separate chunk. */
export class ChunkReader {
  readonly #each: (chunk: ObjectChunk) => void;
  #id = 0;
  #offset = 0;
  #isBegun = false;

  constructor(each: (chunk: ObjectChunk) => void) {
    this.#each = each;
  }

  /** Handles the next piece of a frame. `left`: remaining bytes. @throws ProtocolError */
  read(piece: Buffer, left: number): void {
    const bytes = this.#isBegun ? piece : this.#begin(piece, left);
    this.#isBegun = left > 0;
    const offset = this.#offset;
    this.#offset += bytes.length;
    this.#each({ type: 'object-chunk', id: this.#id, offset, bytes });
  }

  #begin(piece: Buffer, left: number): Buffer {
    const isWhole = piece.readUInt32BE(0) === piece.length + left - sizeBytes;
    if (!isWhole || piece[sizeBytes] !== layouts['object-chunk'].tag)
      throw new ProtocolError(CloseCode.badFrame, 'The peer sent a large frame that is not a chunk of an object.');
    this.#id = piece.readUInt32BE(sizeBytes + 1);
    this.#offset = piece.readUIntBE(sizeBytes + 5, 6);
    // If this is the whole object, its reader keeps these bytes, but their memory may be used again.
    return left === 0 ? Buffer.from(piece.subarray(chunkHead)) : piece.subarray(chunkHead);
  }
}

/** Undefined: a message of a later version that can be ignored. */
function readOne(frame: Buffer, start: number, end: number, isBorrowed: boolean = false): Message | undefined {
  const tag = frame[start];
  // Other messages are read by the general codec, which also reports errors.
  if (tag === requestTag && end - start >= requestHead) {
    const value = start + requestHead + frame.readUInt16BE(start + 5);
    const name = frame.toString('latin1', start + requestHead, value);
    if (value <= end)
      return { type: 'request', id: frame.readUInt32BE(start + 1), name, value: part(frame, value, end, isBorrowed) };
  }
  const ok = frame[start + 5];
  if (tag === responseTag && end - start >= responseHead && (ok === 0 || ok === 1)) {
    const value = part(frame, start + responseHead, end, isBorrowed);
    return { type: 'response', id: frame.readUInt32BE(start + 1), ok: ok === 1, value };
  }
  return readMessage(part(frame, start, end, isBorrowed));
}

const nothing = Buffer.alloc(0);

/** A part of a frame, in memory of its own if that of the frame is borrowed. */
function part(frame: Buffer, start: number, end: number, isBorrowed: boolean): Buffer {
  if (start === end) return nothing;
  if (!isBorrowed) return frame.subarray(start, end);
  const own = Buffer.allocUnsafeSlow(end - start);
  frame.copy(own, 0, start, end);
  return own;
}
