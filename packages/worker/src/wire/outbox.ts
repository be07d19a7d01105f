// Writes the frames that an agent or executor sends, batched per tick and into reused memory. `inbox.ts` reads them.

import type { FieldWriter } from '@muster/rexi';
import { largeMemory, spoil } from '@muster/rexi';

/** The target of an outbox: a socket, or a list in tests. */
export interface Sink {
  cork(): void;
  uncork(): void;
  /** `done` is called when the bytes are no longer needed. Without that, their memory is not used again. */
  write(bytes: Uint8Array, done: (error?: Error | null) => void): void;
}

/** Payloads up to this size are copied into the frame. Larger ones are written separately. */
const maxCopiedBytes = 65_536;
const slabSize = 65_536;

/** Memory for frames. */
class Slab {
  readonly bytes: Buffer;
  /** Number of pieces that were not written yet. */
  #waiting = 0;
  readonly #empty: (slab: Slab) => void;

  constructor(size: number, empty: (slab: Slab) => void) {
    this.bytes = Buffer.allocUnsafeSlow(size);
    this.#empty = empty;
  }

  get isWritten(): boolean {
    return this.#waiting === 0;
  }

  piece(from: number, to: number): Uint8Array {
    this.#waiting += 1;
    return this.bytes.subarray(from, to);
  }

  /** One function for all pieces, so that Node counts its calls instead of queueing them. */
  readonly written = (error?: Error | null): void => {
    if (error) return; // The kernel may still use them.
    this.#waiting -= 1;
    if (this.#waiting === 0) this.#empty(this);
  };
}

/** The bytes of one write, and the owner of their memory. */
interface Part {
  readonly bytes: Uint8Array;
  readonly written: (error?: Error | null) => void;
}

const nothing = new Uint8Array(0);
const nothingToDo = (): void => undefined;

/**
 * Writes frames. A frame consists of its length (u32, without this field), its type (u8) and its fields, all
 * big-endian. All frames of one tick are written with one system call, because that costs more than the encoding. Their memory is
 * used again, because allocating it for each batch of rows would cost more than everything else.
 */
export class Outbox implements FieldWriter {
  readonly #sink: Sink;
  readonly #schedule: (flush: () => void) => void;
  readonly #flush: () => void = () => this.flush();
  #current: Slab;
  /** The memory of the open frame. */
  bytes: Buffer;
  readonly #unused: Slab[] = [];
  readonly #maxUnused: number;
  /** Positions in the slab: the start of unwritten data, the start of the open frame, and the end of the data. */
  #from = 0;
  #frame = 0;
  #at = 0;
  #parts: Part[] = [];
  #scheduled = false;
  /** Frames since the last flush. */
  #frames = 0;
  /** Whether the last flush wrote one frame. Then the next one is probably alone as well, and need not wait for others. */
  isCalm = true;
  /** The payload of the open frame. */
  tail: Uint8Array = nothing;

  /** `schedule` calls back at the end of this tick. `maxUnused`: number of slabs that are kept for later. */
  constructor(sink: Sink, schedule: (flush: () => void) => void, maxUnused = 2) {
    this.#maxUnused = maxUnused;
    this.#sink = sink;
    this.#schedule = schedule;
    this.#current = new Slab(slabSize, this.#emptied);
    this.bytes = this.#current.bytes;
  }

  /** Starts a frame. Its fields follow, and then `close`. */
  open(type: number): void {
    this.#frame = this.#at;
    const at = this.reserve(5);
    this.bytes[at + 4] = type;
  }

  /** Ends the frame. A `tail` of up to 64 KiB may change afterwards; a larger one must not, but its memory may be released. */
  close(): void {
    const tail = this.tail;
    this.tail = nothing;
    const apart = tail.length > maxCopiedBytes;
    if (!apart && tail.length > 0) {
      const at = this.reserve(tail.length);
      this.bytes.set(tail, at);
    }
    this.bytes.writeUInt32BE(this.#at - this.#frame - 4 + (apart ? tail.length : 0), this.#frame);
    this.#frame = this.#at;
    this.#frames += 1;
    if (apart) this.#addPart(tail);
    this.#scheduleFlush();
  }

  reserve(size: number): number {
    if (this.#at + size > this.bytes.length) this.#grow(size);
    const start = this.#at;
    this.#at = start + size;
    return start;
  }

  /** Writes all complete frames. */
  flush(): void {
    this.#scheduled = false;
    this.isCalm = this.#frames <= 1;
    this.#frames = 0;
    this.#cut();
    const parts = this.#parts;
    if (parts.length === 0) return;
    this.#parts = [];
    if (parts.length > 1) this.#sink.cork();
    for (const { bytes, written } of parts) this.#sink.write(bytes, written);
    if (parts.length > 1) this.#sink.uncork();
  }

  #scheduleFlush(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#schedule(this.#flush);
  }

  #addPart(payload: Uint8Array): void {
    this.#cut();
    this.#parts.push({ bytes: payload, written: largeMemory.holdUntil(payload, nothingToDo) });
  }

  /** Moves complete frames of the slab to the parts. */
  #cut(): void {
    const { written } = this.#current;
    if (this.#frame > this.#from) this.#parts.push({ bytes: this.#current.piece(this.#from, this.#frame), written });
    this.#from = this.#frame;
  }

  /** Reserves `size` more bytes of the open frame, if necessary in another slab. */
  #grow(size: number): void {
    this.#cut();
    const open = this.bytes.subarray(this.#frame, this.#at);
    const needed = open.length + size;
    const unused = this.#unused.pop();
    const next =
      unused !== undefined && unused.bytes.length >= needed ? unused : new Slab(sizeFor(needed), this.#emptied);
    next.bytes.set(open);
    const last = this.#current;
    this.#current = next;
    this.bytes = next.bytes;
    this.#from = this.#frame = 0;
    this.#at = open.length;
    if (last.isWritten) this.#emptied(last);
  }

  /** Everything in this slab was written. */
  readonly #emptied = (slab: Slab): void => {
    if (slab !== this.#current) {
      spoil(slab.bytes);
      if (this.#unused.length < this.#maxUnused) this.#unused.push(slab);
    } else if (this.#from === this.#at) {
      spoil(slab.bytes);
      this.#from = this.#frame = this.#at = 0;
    }
  };
}

/** A power of two with room for more than one such frame. */
function sizeFor(needed: number): number {
  return Math.max(slabSize, 2 ** Math.ceil(Math.log2(2 * needed)));
}
