// The `Link` over a unix socket: batches outgoing frames into few writes, and parses incoming ones (plain-frame.ts).
import type { Socket } from 'node:net';
import { CloseCode } from '../close-code.ts';
import type { LinkProofs } from '../handshake/link-proofs.ts';
import type { Clock, Link, LinkEnd, LinkHandler, Peer, Timer } from '../seams.ts';
import { largeMemory } from '../large-memory.ts';
import { keepPieces, piecesOf, sizeOf } from './frame-pieces.ts';
import { FrameReader, frontBytes, writeClose } from './plain-frame.ts';
import { LinkReadBudget } from './link-read-budget.ts';
import type { SocketReads } from './socket-reads.ts';
import { cutReason } from './ws-codes.ts';

export interface UnixLinkOptions {
  readonly socket: Socket;
  /** Reads the socket for handlers that borrow frames. */
  readonly reads?: SocketReads;
  /** Data that was read after the handshake. */
  readonly head: Buffer;
  readonly peer: Peer;
  readonly proofs?: LinkProofs;
  readonly clock: Clock;
  /** Maximum frame size in bytes. */
  readonly largest: number;
  /** How long to wait for the peer's answer to a close, in ms. After that, the socket is destroyed. */
  readonly closing: number;
}

/** The amount that Node reads at once, in bytes. */
const fullRead = 65_536;

/** A link over a unix socket after the handshake. It reads nothing until it has a handler. */
export class UnixLink implements Link {
  readonly peer: Peer;
  readonly #socket: Socket;
  readonly #reads: SocketReads | undefined;
  readonly #clock: Clock;
  readonly #readBudget: LinkReadBudget;
  readonly #closeTimeout: number;
  readonly #largest: number;
  #reader: FrameReader | undefined;
  readonly #proofs: LinkProofs | undefined;
  #handler: LinkHandler | undefined;
  /** Frames that leave together, and their size in bytes. */
  #frames: (readonly Uint8Array[])[] = [];
  #waiting = 0;
  /** Data that was read after the handshake. */
  #head: Buffer;
  #isBorrowed = false;
  #paused = false;
  #holding = false;
  /** Whether anything was sent since the last `drained`. */
  #needsDrain = false;
  /** How the link ends. The first reason counts. */
  #end: LinkEnd | undefined;
  #isEndReported = false;
  #closing: Timer | undefined;

  constructor({ socket, reads, head, peer, proofs, clock, largest, closing }: UnixLinkOptions) {
    this.peer = peer;
    this.#proofs = proofs;
    this.#socket = socket;
    this.#reads = reads;
    this.#clock = clock;
    this.#readBudget = new LinkReadBudget(clock, () => this.#flow());
    this.#closeTimeout = closing;
    this.#largest = largest;
    this.#head = head;
    socket.on('data', (bytes: Buffer) => this.#read(bytes));
    socket.pause(); // Adding a data listener has started the flow.
    socket.on('end', () => socket.destroy());
    socket.on('error', () => socket.destroy()); // The peer may reset the connection.
    socket.once('close', () => this.#finish());
  }

  get queued(): number {
    return this.#socket.writableLength + this.#waiting;
  }

  handle(handler: LinkHandler): void {
    const isFirst = this.#handler === undefined;
    this.#handler = this.#isEndReported ? handler : (this.#proofs?.around(this, handler) ?? handler);
    this.#reader ??= this.#newReader(handler.part !== undefined);
    if (isFirst) this.#begin(handler.borrows === true);
    const end = this.#end;
    if (this.#isEndReported && end) this.#clock.soon(() => handler.ended(end));
    this.#flow();
  }

  send(parts: readonly Uint8Array[]): void {
    if (this.#end !== undefined) return;
    if (this.#frames.length === 0) queueMicrotask(this.#release);
    this.#frames.push(parts);
    this.#waiting += frontBytes + sizeOf(parts);
  }

  flush(): void {
    this.#release();
  }

  sendNow(frames: readonly (readonly Uint8Array[])[]): void {
    this.#release();
    this.#write(frames);
  }

  /** Sends what one run of code has sent in one write. */
  readonly #release = (): void => {
    const frames = this.#frames;
    if (frames.length === 0) return;
    this.#frames = [];
    this.#waiting = 0;
    this.#write(frames);
  };

  #write(frames: readonly (readonly Uint8Array[])[]): void {
    const socket = this.#socket;
    if (this.#end !== undefined || socket.destroyed) return;
    this.#needsDrain = true;
    const isBehind = socket.writableLength > 0;
    const pieces = piecesOf(frames, isBehind);
    if (pieces.length > 1) socket.cork();
    for (const piece of pieces) socket.write(piece, largeMemory.holdUntil(piece, this.#written));
    if (pieces.length > 1) socket.uncork();
    if (!isBehind && socket.writableLength > 0) keepPieces();
  }

  pause(): void {
    this.#paused = true;
    this.#flow();
  }

  resume(): void {
    this.#paused = false;
    this.#flow();
  }

  close(code: number, reason: string): void {
    if (this.#end !== undefined) return;
    this.#release();
    this.#end = { by: 'self', code, reason };
    this.#socket.write(writeClose(code, cutReason(reason)));
    // Incoming data is dropped. The peer answers by ending the socket after its frames.
    this.#socket.resume();
    this.#closing = this.#clock.after(this.#closeTimeout, () => this.#socket.destroy());
  }

  abort(reason: string): void {
    this.#end ??= { by: 'self', code: 1006, reason };
    this.#socket.destroy();
  }

  ref(): void {
    this.#socket.ref();
  }

  unref(): void {
    this.#socket.unref();
  }

  /** Starts or stops reading. A closing link is always read to its end. */
  #flow(): void {
    if (this.#handler === undefined) return;
    if (this.#end === undefined && (this.#paused || this.#readBudget.isOver)) this.#socket.pause();
    else this.#socket.resume();
  }

  /** Reads what has come with the handshake, and then the socket. */
  #begin(borrows: boolean): void {
    const head = this.#head;
    this.#head = Buffer.alloc(0);
    if (this.#socket.readableLength > 0) this.#socket.unshift(head);
    else if (head.length > 0) queueMicrotask(() => this.#reader?.read(head));
    if (!borrows) return;
    this.#reads?.divert(() => {
      this.#isBorrowed = true;
      return (chunk) => this.#read(chunk);
    });
  }

  #closed(end: LinkEnd): void {
    this.#end ??= end;
    this.#socket.destroy();
  }

  #newReader(inParts: boolean): FrameReader {
    const part = (bytes: Buffer, left: number): void => {
      if (this.#end === undefined) this.#handler?.part?.(bytes, left);
    };
    return new FrameReader({
      largest: this.#largest,
      frame: (bytes) => {
        if (this.#end === undefined) this.#handler?.frame(bytes, this.#isBorrowed);
      },
      part: inParts ? part : undefined,
      closed: (code, reason) => this.#closed({ by: 'peer', code, reason }),
      violated: (what) => this.close(CloseCode.tooLarge, `the peer ${what}`),
    });
  }

  /**
   * After a full read, more data is waiting, and Node reads on at once. The answers to all of it are sent in one write. Other reads are
   * the last of their tick.
   */
  #read(bytes: Buffer): void {
    if (bytes.length < fullRead) return this.#reader?.read(bytes);
    if (!this.#holding) {
      this.#holding = true;
      this.#socket.cork();
      this.#clock.soon(this.#uncork);
    }
    this.#readBudget.handle(bytes.length, () => this.#reader?.read(bytes));
  }

  readonly #uncork = (): void => {
    this.#holding = false;
    this.#socket.uncork();
  };

  /** One function for all pieces, so that Node counts its calls instead of queueing them. */
  readonly #written = (error?: Error | null): void => {
    if (error || !this.#needsDrain || this.#end !== undefined || this.#socket.writableLength > 0) return;
    this.#needsDrain = false;
    this.#handler?.drained();
  };

  #finish(): void {
    this.#isEndReported = true;
    this.#closing?.cancel();
    this.#end ??= { by: 'peer', code: 1006, reason: '' };
    this.#handler?.ended(this.#end);
  }
}
