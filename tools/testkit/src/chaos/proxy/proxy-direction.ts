// Forwards one direction of a connection through the chaos proxy, and delays, slices, drops or corrupts its bytes.
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../simulation/random.ts';
import { now } from '../process/child.ts';

/** `up` leads to the node. */
export type Direction = 'up' | 'down';

/** The faults of one direction. */
export type DirectionFault =
  'latency' | 'bandwidth' | 'slice' | 'hold' | 'black-hole' | 'reset' | 'corrupt' | 'replay' | 'inject';

/** Maximum number of bytes that wait while a connection is held. Then the sender is paused, as by a full socket buffer. */
const maxHeld = 8 << 20;

interface Piece {
  readonly bytes: Buffer;
  /** When it may be forwarded, in ms since the epoch. */
  readonly due: number;
}

export interface DirectionEvents {
  /** Called each time that a fault affects bytes. */
  readonly fired: (fault: DirectionFault, bytes: number) => void;
  /** The connection must be reset. */
  readonly cut: () => void;
  /** All bytes were forwarded, and the sender has ended. */
  readonly drained: () => void;
}

/** One direction of a connection. Bytes wait here, and are forwarded as the faults permit. */
export class ProxyDirection {
  /** Nothing is forwarded until the release, then everything in order. */
  held = false;
  /** Bytes are read and dropped. The sender does not notice. */
  black = false;
  /** Number of forwarded bytes. */
  passed = 0;
  /** The connection is reset after this number of bytes. */
  cutAt: number = Infinity;
  /** Bytes per second. */
  rate: number = Infinity;
  /** Maximum size of a piece in bytes. */
  slice: number = Infinity;
  /** Delay of each piece in ms, and the maximum random addition. */
  latency = 0;
  jitter = 0;
  /** Offset of the byte to change, from the start of the connection. */
  corruptAt: number = Infinity;
  /** Number of recent bytes to record. */
  remember = 0;
  #remembered: Buffer = Buffer.alloc(0);
  readonly #waiting: Piece[] = [];
  #draining = false;
  #ended = false;
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #random: Random;
  readonly #events: DirectionEvents;

  constructor(from: Socket, to: Socket, random: Random, events: DirectionEvents) {
    this.#from = from;
    this.#to = to;
    this.#random = random;
    this.#events = events;
  }

  /** Bytes that wait to be forwarded. */
  get waiting(): number {
    return this.#waiting.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  take(bytes: Buffer): void {
    if (this.black) return this.#events.fired('black-hole', bytes.length);
    if (this.held) this.#events.fired('hold', bytes.length);
    const late = this.latency + this.#random.between(0, this.jitter);
    if (late > 0) this.#events.fired('latency', bytes.length);
    // Pieces stay in order, as with TCP.
    const due = Math.max(now() + late, this.#waiting.at(-1)?.due ?? 0);
    this.#waiting.push({ bytes, due });
    if (this.rate !== Infinity || this.waiting > maxHeld) this.#from.pause();
    void this.drain();
  }

  /** The sender has ended. If bytes are held or dropped, the other end stays open, as if a machine had vanished. */
  end(): void {
    this.#ended = true;
    if (!this.held && !this.black) void this.drain();
  }

  release(): void {
    this.held = false;
    void this.drain();
  }

  /** Inserts bytes into the stream. */
  inject(bytes: Uint8Array, as: 'inject' | 'replay' = 'inject'): void {
    if (bytes.length === 0 || !this.#to.writable) return;
    this.#events.fired(as, bytes.length);
    this.#to.write(bytes);
  }

  /** Sends the recorded bytes again. */
  replay(): void {
    this.inject(this.#remembered, 'replay');
  }

  async drain(): Promise<void> {
    if (this.#draining) return;
    this.#draining = true;
    for (let piece = this.#next(); piece !== undefined; piece = this.#next()) {
      const late = piece.due - now();
      if (late > 0) await sleep(late);
      else await this.#pass(piece);
    }
    this.#draining = false;
    if (this.#waiting.length > 0) return;
    if (this.#ended && !this.black) this.#events.drained();
    else this.#from.resume();
  }

  #next(): Piece | undefined {
    return this.held || !this.#to.writable ? undefined : this.#waiting[0];
  }

  /** Forwards one piece, at the configured rate. */
  async #pass({ bytes, due }: Piece): Promise<void> {
    const max = Math.min(this.slice, this.rate === Infinity ? Infinity : Math.ceil(this.rate / 100));
    this.#waiting.shift();
    if (bytes.length > max) {
      this.#waiting.unshift({ bytes: bytes.subarray(max), due });
      this.#events.fired(max === this.slice ? 'slice' : 'bandwidth', bytes.length);
    }
    const piece = this.#corrupted(bytes.subarray(0, Math.min(max, this.cutAt - this.passed)));
    if (this.remember > 0) this.#remembered = Buffer.concat([this.#remembered, piece]).subarray(-this.remember);
    this.passed += piece.length;
    const full = !this.#to.write(piece);
    if (this.passed >= this.cutAt) {
      this.#events.fired('reset', this.passed);
      return this.#events.cut();
    }
    if (this.rate !== Infinity) await sleep((1_000 * piece.length) / this.rate);
    else if (full) await room(this.#to);
  }

  #corrupted(piece: Buffer): Buffer {
    const at = this.corruptAt - this.passed;
    if (at < 0 || at >= piece.length) return piece;
    const changed = Buffer.from(piece);
    changed[at] = (changed[at] ?? 0) ^ (1 << this.#random.int(8));
    this.#events.fired('corrupt', 1);
    return changed;
  }
}

/** Resolves when the socket has room or is closed. */
function room(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      socket.off('drain', done).off('close', done);
      resolve();
    };
    socket.on('drain', done).on('close', done);
  });
}
