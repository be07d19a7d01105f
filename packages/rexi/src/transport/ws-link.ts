// The `Link` over a WebSocket. For speed it writes and reads ordinary frames itself (see `fast/`), and leaves control
// frames and the close to `ws`. It also tells a close from a reset and from silence, for `LinkEnd`.
import type { Socket } from 'node:net';
import { WebSocket } from 'ws';
import { CloseCode } from '../close-code.ts';
import type { LinkProofs } from '../handshake/link-proofs.ts';
import type { Clock, Link, LinkEnd, LinkHandler, Peer, Timer } from '../seams.ts';
import { largeMemory } from '../large-memory.ts';
import { Cork } from './cork.ts';
import { FrameBuffers } from './fast/frame-buffers.ts';
import { readBeforeWs } from './fast/read-before-ws.ts';
import { LinkReadBudget } from './link-read-budget.ts';
import type { SocketReads } from './socket-reads.ts';
import type { UnixLinkOptions } from './unix-link.ts';
import { codeFromWire, codeOfViolation, cutReason } from './ws-codes.ts';
import { wsDefaults } from './ws-limits.ts';
import { writeAtOnce } from './fast/write-at-once.ts';
import { WsReader } from './fast/ws-reader.ts';

export interface WsLinkOptions extends Pick<UnixLinkOptions, 'peer' | 'proofs' | 'clock' | 'closing'> {
  readonly ws: WebSocket;
  /** The socket for frames. */
  readonly socket: Socket;
  /** The underlying TCP connection, because TLS cannot be reset. Default `socket`. */
  readonly tcp?: Socket;
  /** Whether this side has dialled. Then its frames need a mask. */
  readonly dialled: boolean;
  /** Reads the socket for handlers that borrow frames. Absent: `ws` does it for all. */
  readonly reads?: SocketReads;
  /** Maximum frame size in bytes, for handlers that borrow frames. */
  readonly largest?: number;
}

/**
 * Milliseconds that a dialler waits for the answer to its close. By then the kernel has everything, so a service can exit although a
 * node is silent.
 */
const closeAnswerMs = 500;

/** Kernel errors that mean silence, not a reset. */
const silences: ReadonlySet<string> = new Set(['ETIMEDOUT', 'EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH', 'ENETDOWN']);

/** The smallest frame, which is always allowed and ignored. */
const pong = Buffer.of(0x8a, 0);

/** A link over a WebSocket after the handshake. It reads nothing until it has a handler. */
export class WsLink implements Link {
  readonly peer: Peer;
  readonly #ws: WebSocket;
  readonly #socket: Socket;
  readonly #tcp: Socket;
  readonly #cork: Cork;
  readonly #clock: Clock;
  readonly #closeTimeout: number;
  readonly #dialled: boolean;
  readonly #buffers: FrameBuffers;
  readonly #readBudget: LinkReadBudget;
  readonly #largest: number;
  readonly #reads: SocketReads | undefined;
  readonly #proofs: LinkProofs | undefined;
  #handler: LinkHandler | undefined;
  #paused = false;
  /** Whether anything was sent since the last `drained`. */
  #needsDrain = false;
  /** How the link ends. The first reason counts. */
  #end: LinkEnd | undefined;
  #isEndReported = false;
  #fault = '';
  #closing: Timer | undefined;

  constructor(options: WsLinkOptions) {
    const { ws, socket, tcp = socket, peer, clock, closing, dialled, reads, largest = wsDefaults.frame } = options;
    this.peer = peer;
    this.#proofs = options.proofs;
    this.#buffers = new FrameBuffers(dialled);
    this.#ws = ws;
    this.#socket = socket;
    this.#cork = new Cork(socket);
    this.#tcp = tcp;
    this.#clock = clock;
    this.#readBudget = new LinkReadBudget(clock, () => this.#flow());
    this.#closeTimeout = closing;
    this.#dialled = dialled;
    this.#reads = reads;
    this.#largest = largest;
    ws.pause();
    socket.setNoDelay(true);
    socket.on('error', (error: NodeJS.ErrnoException) => (this.#fault = error.code ?? ''));
    if (!dialled) socket.prependListener('end', () => this.#probe());
    ws.on('message', (data, isBinary) => this.#message(data as Buffer, isBinary));
    ws.on('error', (error) => this.#violation(error));
    ws.once('close', (code, reason) => this.#finish(code, reason.toString()));
  }

  get queued(): number {
    return this.#ws.bufferedAmount;
  }

  handle(handler: LinkHandler): void {
    if (this.#handler === undefined && handler.borrows === true) this.#divert();
    this.#handler = this.#isEndReported ? handler : (this.#proofs?.around(this, handler) ?? handler);
    const end = this.#end;
    if (this.#isEndReported && end) this.#clock.soon(() => handler.ended(end));
    this.#flow();
  }

  send(parts: readonly Uint8Array[]): void {
    if (this.#isOpen()) this.#write(this.#buffers.pack(parts));
  }

  sendNow(frames: readonly (readonly Uint8Array[])[]): void {
    if (!this.#isOpen()) return;
    for (const parts of frames) {
      const pieces = this.#buffers.pack(parts);
      this.#write(pieces, frames.length === 1 && pieces.length === 1);
    }
    this.#cork.release();
  }

  #isOpen(): boolean {
    return this.#end === undefined && this.#ws.readyState === WebSocket.OPEN;
  }

  /**
   * Bypasses `ws`, which needs each frame in one piece. `ws` writes its own frames in one call, so frames are never mixed. `isAlone`:
   * nothing follows that could share its write.
   */
  #write(pieces: readonly Uint8Array[], isAlone = false): void {
    if (!isAlone) this.#cork.hold();
    this.#needsDrain = true;
    for (const piece of pieces) {
      // Otherwise a wrong ack could make the socket send what was meant for another peer.
      const written = largeMemory.holdUntil(piece, this.#written);
      // TLS is never done at once.
      if (isAlone && this.#socket === this.#tcp) writeAtOnce(this.#socket, piece, written);
      else this.#socket.write(piece, written);
    }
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
    this.#beginClose({ by: 'self', code, reason });
    this.#ws.close(code, cutReason(reason));
  }

  abort(reason: string): void {
    this.#end ??= { by: 'self', code: 1006, reason };
    this.#reset();
  }

  /** Lets the link keep the process alive. This is the default. */
  ref(): void {
    this.#socket.ref();
  }

  /** Lets the process exit while the link is open. */
  unref(): void {
    this.#socket.unref();
  }

  /** Starts or stops reading. A closing link is always read to its end. */
  #flow(): void {
    if (this.#handler === undefined) return;
    if (this.#end === undefined && (this.#paused || this.#readBudget.isOver)) this.#ws.pause();
    else this.#ws.resume();
  }

  /**
   * Takes reading over from `ws`. On a dialled socket, `ws` first reads what arrived with the handshake, up to a frame
   * boundary.
   */
  #divert(): void {
    const reads = this.#reads;
    const largest = this.#largest;
    const frame = (bytes: Buffer): void => {
      if (this.#end === undefined) this.#handler?.frame(bytes, true);
    };
    if (!this.#dialled) return readBeforeWs(this.#socket, this.#readBudget, { largest, frame });
    if (reads === undefined) return;
    const beside = new WsReader({ largest, frame: () => undefined, other: () => undefined });
    const follow = (chunk: Buffer): void => beside.read(chunk);
    const reader = new WsReader({ largest, frame, other: (bytes) => void reads.push(bytes) });
    this.#socket.on('data', follow);
    reads.divert(() => {
      if (!beside.isBetweenFrames) return undefined;
      this.#socket.off('data', follow);
      return (chunk) => this.#readBudget.handle(chunk.length, () => reader.read(chunk));
    });
  }

  #message(data: Buffer, isBinary: boolean): void {
    if (this.#end !== undefined) return;
    if (isBinary) this.#readBudget.handle(data.length, () => this.#handler?.frame(data));
    else this.close(CloseCode.badFrame, 'text frames are not supported');
  }

  /** `ws` has found a violation and informed the peer. The timeout limits the wait for its answer. */
  #violation(error: Error): void {
    if (this.#end === undefined) this.#beginClose({ by: 'self', code: codeOfViolation(error), reason: error.message });
  }

  /** Delivers nothing from now on. It continues to read, because the peer's close follows its frames. */
  #beginClose(end: LinkEnd): void {
    this.#end = end;
    this.#ws.resume();
    if (!this.#dialled || this.#closeTimeout <= closeAnswerMs) return this.#resetAfter(this.#closeTimeout);
    this.#closing = this.#clock.after(closeAnswerMs, () => {
      if (this.#ws.bufferedAmount === 0) this.#tcp.destroy();
      else this.#resetAfter(this.#closeTimeout - closeAnswerMs);
    });
  }

  #resetAfter(ms: number): void {
    this.#closing = this.#clock.after(ms, () => this.#reset());
  }

  #reset(): void {
    if (this.#tcp.destroyed) return;
    // Unix sockets have no reset and no address.
    if (this.#tcp.remoteAddress === undefined) this.#tcp.destroy();
    else this.#tcp.resetAndDestroy();
  }

  /** One function for all pieces, so that Node counts its calls instead of queueing them. */
  readonly #written = (error?: Error | null): void => {
    // The kernel may still use the buffer of a failed write, and nothing is sent afterwards.
    if (error) return;
    this.#buffers.taken();
    if (!this.#needsDrain || this.#end !== undefined || this.#ws.bufferedAmount > 0) return;
    this.#needsDrain = false;
    this.#handler?.drained();
  };

  /**
   * Node reports a reset as a normal end if it was read together with data. Then a write fails, and shows the difference: it
   * decides whether a process seems to be dead. Comes before `ws` ends the socket.
   */
  #probe(): void {
    if (this.#end === undefined && this.#ws.readyState === WebSocket.OPEN) this.#socket.write(pong);
  }

  /** The end without a close. Undefined: the peer, or its kernel, has closed the connection. */
  #cut(): LinkEnd | undefined {
    if (silences.has(this.#fault)) return { by: 'silent', code: 1006, reason: this.#fault };
    return this.#fault === 'ECONNRESET' ? { by: 'reset', code: 1006, reason: '' } : undefined;
  }

  #finish(code: number, reason: string): void {
    this.#isEndReported = true;
    this.#closing?.cancel();
    this.#end ??= this.#cut() ?? { by: 'peer', code: codeFromWire(code), reason };
    this.#handler?.ended(this.#end);
  }
}
