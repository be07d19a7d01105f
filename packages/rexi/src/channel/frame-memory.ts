// A pool of frame-sized buffers for the copies of outgoing messages.
import { spoil } from '#chance';
import { defaults } from '../constants.ts';
import { largeMemory } from '../large-memory.ts';

/** Smaller messages would waste most of a buffer. */
const minReused = defaults.frame / 2;

/** Number of buffers that wait for other messages: as much as the widest window and what is in flight take. */
const maxUnused: number = (defaults.windowBudget / 8 + defaults.inFlightMax) / defaults.frame;

/**
 * Memory for messages that fill a frame, which is reused as soon as the peer has read them. Fresh memory for each one
 * would soon cause a full garbage collection. It belongs to one peer, so that no wrong ack can show that peer the data
 * of another.
 *
 * With fresh buffers, about 20 % fewer rows of 10 KB arrive per second: `npm run bench -- rows --only rows/10KB/1node`.
 */
export class FrameMemory {
  readonly #unused: Buffer[] = [];
  /** How many unused buffers were never needed since the last `trim`. */
  #surplus = 0;

  /** Whether it keeps memory that `trim` could give back. */
  get hasUnused(): boolean {
    return this.#unused.length > 0;
  }

  /** Copies the parts into one piece. */
  copy(parts: readonly Uint8Array[], size: number): Buffer {
    const isReused = size >= minReused && size <= defaults.frame;
    const memory = isReused ? (this.#unused.pop() ?? Buffer.allocUnsafeSlow(defaults.frame)) : Buffer.allocUnsafe(size);
    this.#surplus = Math.min(this.#surplus, this.#unused.length);
    let at = 0;
    for (const part of parts) {
      memory.set(part, at);
      at += part.length;
    }
    return memory.subarray(0, size);
  }

  /** Returns the memory of a copy to the pool. */
  release(copy: Uint8Array): void {
    if (largeMemory.release(copy) || copy.length < minReused || copy.length > defaults.frame) return;
    const memory = Buffer.from(copy.buffer);
    spoil(memory);
    if (this.#unused.length < maxUnused) this.#unused.push(memory);
  }

  /** Frees the buffers that were not needed since the last call. Call it periodically. */
  trim(): void {
    this.#unused.splice(0, this.#surplus);
    this.#surplus = this.#unused.length;
  }
}
