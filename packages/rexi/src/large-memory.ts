// A pool of reference-counted buffers for large payloads in transit.
import { spoil } from '#chance';

/** Smaller buffers are not pooled, since Node allocates them cheaply. In bytes. */
export const minLarge = 32_768;

/** A payload in such memory is at least this long, so short ones need no look-up. */
const minPayload = minLarge / 2;

/** Memory is at most this many times as large as its contents. */
const maxSlack = 4;

const maxUnused = 64;

type Written = (error?: Error | null) => void;

interface Block {
  readonly memory: WeakRef<ArrayBufferLike>;
  readonly size: number;
  /** The reference count: the owner and each caller of `hold`. 0: the block is unused. */
  users: number;
}

/**
 * Reusable memory for large arguments, results and rows in transit. Fresh memory costs a page fault for each 4 KiB, and
 * a full garbage collection for every few dozen megabytes.
 *
 * Each buffer has one owner, who got it from `take` or with a message, and calls `release` once. Anybody who needs the
 * bytes for longer than its owner calls `hold` first, and `release` too. It is always safe not to release: the buffer
 * is then collected as usual. So is unused memory, which is only held weakly, and needs no timer. Users' code gets
 * copies, and never these buffers.
 *
 * With fresh buffers, calls with 1 MB take twice the CPU time and 30 % more memory: `npm run bench -- ordinary --only
 * bytes-1MB/local`.
 */
export class LargeMemory {
  readonly #blocks: WeakMap<ArrayBufferLike, Block> = new WeakMap();
  /** The most recent one is last, and probably still in the processor's cache. */
  readonly #unused: Block[] = [];

  /** Returns at least `size` bytes. If an unused buffer fits `likely`, the expected final size, that one is taken. */
  take(size: number, likely: number = size): Buffer {
    if (size < minLarge) return Buffer.allocUnsafe(size);
    const memory = (likely > size ? this.#reuse(likely) : undefined) ?? this.#reuse(size) ?? this.#allocate(size);
    return Buffer.from(memory);
  }

  /** Like `Buffer.concat`. */
  concat(pieces: readonly Uint8Array[]): Buffer {
    const memory = this.take(pieces.reduce((sum, { length }) => sum + length, 0));
    let used = 0;
    for (const piece of pieces) {
      memory.set(piece, used);
      used += piece.length;
    }
    return memory.subarray(0, used);
  }

  /** Moves the first `used` bytes into memory for at least `size`, and releases the old one. */
  grow(memory: Buffer, used: number, size: number, likely: number = size): Buffer {
    const other = this.take(size, likely);
    memory.copy(other, 0, 0, used);
    this.release(memory);
    return other;
  }

  /** The first `used` bytes, in other memory if this one would mostly be wasted. */
  fit(memory: Buffer, used: number): Buffer {
    const fits = used * maxSlack >= memory.length && (used >= minLarge || memory.length < minLarge);
    return (fits ? memory : this.grow(memory, used, used)).subarray(0, used);
  }

  /** Whether the bytes are in this memory. */
  has(bytes: Uint8Array): boolean {
    return this.#blockOf(bytes) !== undefined;
  }

  /** Keeps the bytes as they are until `release`. False: they are in other memory. */
  hold(bytes: Uint8Array): boolean {
    const block = this.#blockOf(bytes);
    if (block !== undefined) block.users += 1;
    return block !== undefined;
  }

  /** Holds the bytes during a write, and returns its callback. After a failed write, the kernel may still use them. */
  holdUntil(bytes: Uint8Array, written: Written): Written {
    if (!this.hold(bytes)) return written;
    return (error) => {
      if (!error) this.release(bytes);
      written(error);
    };
  }

  /** The caller needs the bytes no more. False: they are in other memory. */
  release(bytes: Uint8Array): boolean {
    const block = this.#blockOf(bytes);
    if (block === undefined) return false;
    block.users -= 1;
    if (block.users > 0) return true;
    spoil(new Uint8Array(bytes.buffer));
    if (this.#unused.push(block) > maxUnused) this.#unused.shift();
    return true;
  }

  #blockOf(bytes: Uint8Array): Block | undefined {
    const block = bytes.length < minPayload ? undefined : this.#blocks.get(bytes.buffer);
    if (block?.users === 0) throw new Error(`${bytes.length} bytes are used after their memory was released.`);
    return block;
  }

  #reuse(size: number): ArrayBufferLike | undefined {
    for (let at = this.#unused.length - 1; at >= 0; at -= 1) {
      const block = this.#unused[at];
      if (block === undefined || block.size < size || block.size > size * maxSlack) continue;
      this.#unused.splice(at, 1);
      const memory = block.memory.deref();
      if (memory === undefined) continue;
      block.users = 1;
      return memory;
    }
    return undefined;
  }

  /** With room for a slightly larger value next time. */
  #allocate(needed: number): ArrayBufferLike {
    const size = needed + (needed >>> 3);
    const { buffer } = Buffer.allocUnsafeSlow(size);
    this.#blocks.set(buffer, { memory: new WeakRef(buffer), size, users: 1 });
    return buffer;
  }
}

/** One for the whole thread, since a value passes from one connection to another. */
export const largeMemory: LargeMemory = new LargeMemory();
