// Models one direction of a simulated TCP connection: buffers, bandwidth, latency and backpressure.
import type { EventLoop } from '../simulation/event-loop.ts';
import type { Path } from './path.ts';

/** If a frame takes longer than this to send, the next one waits for it. In ns. */
const slowLine = 1e6;

/** The close of a connection, which is sent after its frames. */
export interface Fin {
  readonly code: number;
  readonly reason: string;
}

export type Item = Uint8Array | Fin;

/** The receiver at the end of a flow. */
export interface Sink {
  /** Whether it accepts data now. */
  ready(): boolean;
  take(item: Item): void;
  /** There is something to read. Calls `read` when the process can read. */
  awake(read: () => void): void;
  /** Whether the receiver is gone. Checked for each arrival. */
  readonly gone: boolean;
}

export interface FlowOptions {
  readonly loop: EventLoop;
  readonly path: Path;
  /** Size of the kernels' buffers on both sides in bytes. */
  readonly buffer: number;
  readonly drained: () => void;
  /** Data has arrived at a machine that has forgotten the connection. */
  readonly bounced: () => void;
  /** The byte was sent at which the connection must be reset. */
  readonly cut: () => void;
}

/**
 * One direction of a connection. Frames wait for the kernel (`queued`), are sent at the speed of the path, travel, and wait
 * to be read. A clogged path loses nothing, because TCP sends the data again when the path is free.
 */
export class Flow {
  readonly #options: FlowOptions;
  #mayCut: () => boolean = () => true;
  #sink: Sink | undefined;
  #waiting: Item[] = [];
  #unsent: Item[] = [];
  #arrived: Item[] = [];
  #queued = 0;
  /** Bytes that the kernels hold and nobody has read. */
  #inKernel = 0;
  /** Total number of sent bytes, and the offset at which the connection is reset. */
  #sentBytes = 0;
  #cutAt = Infinity;
  #lineFree = 0;
  #busy = false;
  #lastArrival = 0;
  #holds = 0;
  #moving = false;
  #dead = false;
  /** The connection is being reset: nothing more is sent, but data in transit still arrives. */
  #severed = false;
  #orphaned = false;
  /** Maximum number of bytes that ever waited for the kernel. */
  peak = 0;

  constructor(options: FlowOptions) {
    this.#options = options;
    options.path.flows.add(this);
  }

  /** The name of the sending machine. */
  get from(): string {
    return this.#options.path.from.name;
  }

  get queued(): number {
    return this.#queued;
  }

  /** Whether something has arrived that nobody has read. */
  get hasUnread(): boolean {
    return this.#arrived.length > 0;
  }

  /** Whether nothing is under way, waits, or is unread. */
  get isIdle(): boolean {
    const isEmpty = [this.#waiting, this.#unsent, this.#arrived].every(({ length }) => length === 0);
    return isEmpty && this.#lastArrival <= this.#options.loop.now;
  }

  connect(sink: Sink): void {
    this.#sink = sink;
  }

  push(item: Item): void {
    if (this.#dead) return;
    this.#waiting.push(item);
    this.#queued += sizeOf(item);
    this.peak = Math.max(this.peak, this.#queued);
    this.wake();
  }

  /** The sender has died. Its queue is lost, and the end follows the data in the kernel. */
  finish(fin: Fin): void {
    if (this.#dead) return;
    this.#waiting = [fin];
    this.#queued = 0;
    this.wake();
  }

  /** The kernel resets the connection. What it has sent still arrives before that. */
  sever(): void {
    this.#waiting = [];
    this.#unsent = [];
    this.#queued = 0;
    this.#severed = true;
  }

  /** Resets the connection after this number of further bytes, usually within a frame, if `may` returns true then. */
  cutAfter(bytes: number, may: () => boolean): void {
    this.#cutAt = this.#sentBytes + bytes;
    this.#mayCut = may;
  }

  /**
   * The sender's machine is gone, with the data in its kernel. Data that is held in the network still arrives after the
   * release.
   */
  orphan(): void {
    if (this.#holds === 0) return this.destroy();
    this.#waiting = [];
    this.#queued = 0;
    this.#orphaned = true;
  }

  /** Sends nothing until the release, whatever the state of the path. */
  hold(): void {
    this.#holds += 1;
  }

  release(): void {
    this.#holds -= 1;
    this.pump();
  }

  /** Loses everything at once. */
  destroy(): void {
    this.#dead = true;
    this.#options.path.flows.delete(this);
    this.#waiting = [];
    this.#unsent = [];
    this.#arrived = [];
    this.#queued = 0;
  }

  /** Tries to continue after a change. */
  wake(): void {
    if (this.#moving || this.#dead) return;
    this.#moving = true;
    this.#options.loop.soon(() => {
      this.#moving = false;
      this.#fillKernelBuffer();
    });
  }

  /** Sends the data in the kernel while the path is free. */
  pump(): void {
    const { loop, path } = this.#options;
    while (
      this.#unsent.length > 0 &&
      !this.#dead &&
      !this.#severed &&
      !this.#busy &&
      this.#holds === 0 &&
      (this.#orphaned || !path.blocked)
    ) {
      const item = this.#unsent.shift() as Item;
      this.#sentBytes += sizeOf(item);
      if (this.#sentBytes > this.#cutAt) {
        this.#cutAt = Infinity;
        if (this.#mayCut()) {
          this.#unsent.length = 0;
          this.#severed = true;
          this.#options.cut();
          return;
        }
      }
      this.#lineFree = Math.max(loop.now, this.#lineFree) + path.nsFor(sizeOf(item));
      this.#lastArrival = Math.max(this.#lastArrival, this.#lineFree + path.delay());
      loop.after(this.#lastArrival - loop.now, () => this.#arrive(item));
      if (this.#lineFree - loop.now > slowLine) this.#wait();
    }
  }

  /** The path is busy. Its later state is not known yet. */
  #wait(): void {
    this.#busy = true;
    this.#options.loop.after(this.#lineFree - this.#options.loop.now, () => {
      this.#busy = false;
      this.pump();
    });
  }

  /** When all sent data will have arrived. */
  get lastArrival(): number {
    return Math.max(this.#options.loop.now, this.#lastArrival);
  }

  /** Delivers arrived data while the receiver accepts it. */
  read(): void {
    const before = this.#inKernel;
    while (!this.#dead && this.#arrived.length > 0 && this.#sink?.ready() === true) {
      const item = this.#arrived.shift() as Item;
      this.#inKernel -= sizeOf(item);
      this.#sink.take(item);
    }
    if (this.#inKernel < before && this.#waiting.length > 0) this.wake();
  }

  #fillKernelBuffer(): void {
    const owed = this.#queued > 0;
    let count = 0;
    for (const item of this.#waiting) {
      const size = sizeOf(item);
      if (this.#inKernel > 0 && this.#inKernel + size > this.#options.buffer) break;
      this.#inKernel += size;
      this.#queued -= size;
      count += 1;
    }
    this.#unsent.push(...this.#waiting.splice(0, count));
    this.pump();
    if (owed && this.#queued === 0 && !this.#dead) this.#options.drained();
  }

  #arrive(item: Item): void {
    if (this.#dead || this.#sink === undefined) return;
    if (this.#sink.gone) return this.#options.bounced();
    this.#arrived.push(item);
    this.#sink.awake(() => this.read());
  }
}

function sizeOf(item: Item): number {
  return item instanceof Uint8Array ? item.length : 0;
}
