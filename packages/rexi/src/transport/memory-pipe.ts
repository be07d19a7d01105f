// One direction of a `MemoryLink`: a frame queue with simulated latency and a bounded buffer.
import type { Clock } from '../seams.ts';

/** The close of a link, after its frames. */
export interface PipeClose {
  readonly code: number;
  readonly reason: string;
}

/** The receiver of a pipe. */
export interface PipeEnd {
  /** Whether it reads now. */
  ready(): boolean;
  frame(bytes: Uint8Array): void;
  close(close: PipeClose): void;
}

export interface PipeOptions {
  readonly clock: Clock;
  readonly latency: number;
  readonly buffer: number;
}

type Item = Uint8Array | PipeClose;

/**
 * One direction of a link in memory. Frames wait to be sent (`queued`), take `latency` to arrive, and wait to be read.
 * At most `buffer` bytes are unread, but at least one frame is allowed.
 */
export class Pipe {
  readonly #options: PipeOptions;
  readonly #drained: () => void;
  #end: PipeEnd | undefined;
  #waiting: Item[] = [];
  #arrived: Item[] = [];
  #queued = 0;
  /** Bytes that were sent and not read. */
  #unread = 0;
  #moving = false;
  #dead = false;

  constructor(options: PipeOptions, drained: () => void) {
    this.#options = options;
    this.#drained = drained;
  }

  get queued(): number {
    return this.#queued;
  }

  connect(end: PipeEnd): void {
    this.#end = end;
  }

  push(item: Item): void {
    this.#waiting.push(item);
    this.#queued += bytesOf(item);
    this.wake();
  }

  /** Drops everything permanently. */
  destroy(): void {
    this.#dead = true;
    this.#waiting = [];
    this.#arrived = [];
    this.#queued = 0;
  }

  /** Checks in a separate turn whether data can move. */
  wake(): void {
    if (this.#moving || this.#dead) return;
    this.#moving = true;
    this.#options.clock.soon(() => {
      this.#moving = false;
      this.#leave();
      this.#read();
    });
  }

  #leave(): void {
    const owed = this.#queued > 0;
    const leaving = this.#take();
    const { clock, latency } = this.#options;
    if (latency === 0) this.#arrive(leaving);
    else if (leaving.length > 0) clock.after(latency, () => (this.#arrive(leaving), this.#read()));
    if (owed && this.#queued === 0 && !this.#dead) this.#drained();
  }

  #take(): Item[] {
    const { buffer } = this.#options;
    let count = 0;
    for (const item of this.#waiting) {
      if (this.#unread > 0 && this.#unread + bytesOf(item) > buffer) break;
      this.#unread += bytesOf(item);
      this.#queued -= bytesOf(item);
      count++;
    }
    return this.#waiting.splice(0, count);
  }

  #arrive(items: readonly Item[]): void {
    if (!this.#dead) for (const item of items) this.#arrived.push(item);
  }

  #read(): void {
    const before = this.#unread;
    while (this.#end?.ready() && this.#arrived.length > 0) {
      const item = this.#arrived.shift() as Item;
      this.#unread -= bytesOf(item);
      if (item instanceof Uint8Array) this.#end.frame(item);
      else this.#end.close(item);
    }
    if (this.#unread < before && this.#waiting.length > 0) this.wake();
  }
}

function bytesOf(item: Item): number {
  return item instanceof Uint8Array ? item.length : 0;
}
