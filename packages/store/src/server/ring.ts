import { violation } from '../objects/transfer.ts';

/*
 * Ring buffers in shared memory carry large payloads between an object server and its clients.
 *
 * Over the socket alone, a put of 1 MB or more takes 1.6 to 2 times as long (`npm run bench -- store --only server/put`).
 */

/** Memory that the processes at both ends of a connection share. */
export interface SharedMemory {
  /** Size in bytes. */
  readonly size: number;
  /** Writes bytes from this position on, one behind the other. Returns false if the machine has no memory left. */
  write(parts: readonly Uint8Array[], at: number): boolean;
  /** Fills `parts` with the bytes from this position on. Returns false if there are not enough. */
  read(parts: readonly Uint8Array[], at: number): boolean;
  close(): void;
}

/**
 * One direction: a ring buffer that one side writes and the other reads, in the order of the corresponding messages.
 */
export interface RingPlace {
  readonly memory: SharedMemory;
  readonly start: number;
  readonly size: number;
}

/** The buffers for writing and reading. */
export interface Rings {
  readonly writes: RingPlace;
  readonly reads: RingPlace;
}

/** The client writes to the first half, the server to the second. */
export function ringsOf(memory: SharedMemory): { readonly client: Rings; readonly server: Rings } {
  const size = Math.floor(memory.size / 2);
  const first = { memory, start: 0, size };
  const second = { memory, start: size, size };
  return { client: { writes: first, reads: second }, server: { writes: second, reads: first } };
}

/** The writing side. */
export class RingWriter {
  readonly #place: RingPlace;
  /** The next position from the start of the ring. */
  #at = 0;
  /** Number of bytes that the reader has not confirmed yet. */
  #used = 0;
  /** The machine has no memory left for it, so it is no longer used. */
  #isOver = false;
  /** Whether the ring has wrapped once. All its pages are then allocated, so a write can no longer fail. */
  #isAllocated = false;
  /** Bytes before `#at` that `flush` writes. */
  #waiting: Uint8Array[] = [];

  constructor(place: RingPlace) {
    this.#place = place;
  }

  /** Whether this number of bytes will fit, but not yet. */
  hasToWait(size: number): boolean {
    return !this.#isOver && size <= this.#place.size && this.#used + size > this.#place.size;
  }

  /**
   * Adds bytes after the previous ones. Returns false if they do not fit. They must not change before `flush`, because
   * several are written together.
   */
  write(bytes: Uint8Array): boolean {
    const { size } = this.#place;
    if (this.#isOver || this.#used + bytes.length > size) return false;
    const end = this.#at + bytes.length;
    this.#waiting.push(bytes);
    this.#at = end % size;
    this.#isOver = !this.#isAllocated && !this.flush();
    if (this.#isOver) return false;
    this.#isAllocated ||= end >= size;
    this.#used += bytes.length;
    return true;
  }

  /** Writes the added bytes to the memory. Call it before the peer is told about them. */
  flush(): boolean {
    const { memory, size } = this.#place;
    const parts = this.#waiting;
    if (parts.length === 0) return true;
    this.#waiting = [];
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    const ranges = rangesOf(this.#place, (this.#at - length + size) % size, parts, length);
    return ranges.every((range) => memory.write(range.parts, range.at));
  }

  /** The reader has consumed this number of bytes. @throws ProtocolError if there were fewer */
  taken(bytes: number): void {
    if (bytes > this.#used) throw violation(`took ${bytes} shared bytes, where there were ${this.#used}`);
    this.#used -= bytes;
  }
}

/** The reading side. */
export class RingReader {
  readonly #place: RingPlace;
  /** The next position from the start of the ring. */
  #at = 0;
  /** Consumed bytes that the writer does not know about yet. */
  #unacked = 0;

  constructor(place: RingPlace) {
    this.#place = place;
  }

  /** Whether the writer should be informed: often enough to keep writing, but rarely enough to cost nothing. */
  get isDue(): boolean {
    return this.#unacked * 4 >= this.#place.size;
  }

  /** @throws ProtocolError if the writer cannot have written this number of bytes */
  check(length: number): void {
    if (this.#unacked + length > this.#place.size) throw violation(`shared ${length} bytes without room`);
  }

  /** Fills `parts` with the next bytes, whose length was checked. @throws ProtocolError if the memory was truncated */
  read(...parts: readonly Uint8Array[]): void {
    const { memory, size } = this.#place;
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    if (!rangesOf(this.#place, this.#at, parts, length).every((range) => memory.read(range.parts, range.at)))
      throw violation(`shared ${length} bytes that are not there`);
    this.#at = (this.#at + length) % size;
    this.#unacked += length;
  }

  /** Consumed bytes since the last call, to inform the writer. A total would overflow eventually. */
  tell(): number {
    const bytes = this.#unacked;
    this.#unacked = 0;
    return bytes;
  }
}

/** Maps consecutive parts, of `length` bytes in total, to one range of the memory, or to two if they wrap around. */
function rangesOf(
  { start, size }: RingPlace,
  at: number,
  parts: readonly Uint8Array[],
  length: number,
): readonly { readonly at: number; readonly parts: readonly Uint8Array[] }[] {
  if (at + length <= size) return [{ at: start + at, parts }];
  const [first, second]: [Uint8Array[], Uint8Array[]] = [[], []];
  let left = size - at;
  for (const part of parts) {
    const fitting = Math.min(left, part.length);
    if (fitting > 0) first.push(part.subarray(0, fitting));
    if (fitting < part.length) second.push(part.subarray(fitting));
    left -= fitting;
  }
  const ranges = [
    { at: start + at, parts: first },
    { at: start, parts: second },
  ];
  return ranges.filter((range) => range.parts.length > 0);
}
