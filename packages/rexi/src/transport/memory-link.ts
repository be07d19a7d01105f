// The links of the in-memory network (memory.ts), which imitate sockets under a virtual clock, for tests.
import { spoil } from '#chance';
import type { Clock, Link, LinkEnd, LinkHandler, Peer, Timer } from '../seams.ts';
import { Pipe } from './memory-pipe.ts';

/** The behaviour of links in memory, in virtual milliseconds and bytes. */
export interface MemoryLinkOptions {
  readonly clock: Clock;
  /** Time until a frame arrives, in ms. 0: it arrives through `clock.soon`. */
  readonly latency: number;
  /** Maximum number of unread bytes, like the buffers of a socket. */
  readonly buffer: number;
  /** How long a closing link waits for the peer before it ends, in ms. */
  readonly closing: number;
  /** Called after the end was reported. */
  readonly over?: () => void;
}

/** Creates the two ends of a link. `near` has `farPeer` at its other end. */
export function memoryLinks(
  nearPeer: Peer,
  farPeer: Peer,
  options: MemoryLinkOptions,
): { near: MemoryLink; far: MemoryLink } {
  const near = new MemoryLink(farPeer, options);
  const far = new MemoryLink(nearPeer, options);
  near.join(far);
  return { near, far };
}

/**
 * One end of a link in memory. It behaves like a socket: nothing arrives in the tick in which it was sent, a close waits for
 * earlier frames, a reset overtakes them, and unread data of a paused peer accumulates.
 */
export class MemoryLink implements Link {
  readonly peer: Peer;
  readonly #options: MemoryLinkOptions;
  readonly #out: Pipe;
  #far: MemoryLink | undefined;
  #handler: LinkHandler | undefined;
  #paused = false;
  /** How the link ends. The first reason counts. */
  #end: LinkEnd | undefined;
  #isEndReported = false;
  #lost = false;
  #closing: Timer | undefined;

  constructor(peer: Peer, options: MemoryLinkOptions) {
    this.peer = peer;
    this.#options = options;
    this.#out = new Pipe(options, () => this.#handler?.drained());
  }

  join(far: MemoryLink): void {
    this.#far = far;
    far.#far = this;
    this.#connect(far);
    far.#connect(this);
  }

  get #partner(): MemoryLink {
    if (this.#far === undefined) throw new Error('The link has only one end; call join first.');
    return this.#far;
  }

  get queued(): number {
    return this.#out.queued;
  }

  handle(handler: LinkHandler): void {
    this.#handler = handler;
    const end = this.#end;
    if (this.#isEndReported && end) this.#options.clock.soon(() => handler.ended(end));
    this.#partner.#out.wake();
  }

  send(parts: readonly Uint8Array[]): void {
    if (this.#end === undefined) this.#out.push(Buffer.concat(parts));
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#partner.#out.wake();
  }

  close(code: number, reason: string): void {
    if (this.#end !== undefined) return;
    this.#end = { by: 'self', code, reason };
    this.#out.push({ code, reason });
    this.#closing = this.#options.clock.after(this.#options.closing, () => this.#reset());
    this.#partner.#out.wake(); // From now on, incoming data is dropped, even if the link is paused.
  }

  abort(reason: string): void {
    this.#end ??= { by: 'self', code: 1006, reason };
    this.#reset();
  }

  /** The process of this end was killed: its kernel closes the connection. */
  die(): void {
    this.#out.destroy();
    this.#finish({ by: 'self', code: 1006, reason: 'killed' });
    this.#arrive(() => this.#partner.#finish(closed));
  }

  /** Drops all data without notice, like a broken network. Both ends report `silent` after `ms`. */
  lose(ms: number): void {
    for (const side of [this, this.#partner]) {
      side.#lost = true;
      side.#out.destroy();
      this.#options.clock.after(ms, () => side.#finish({ by: 'silent', code: 1006, reason: 'ETIMEDOUT' }));
    }
  }

  #connect(far: MemoryLink): void {
    this.#out.connect({
      ready: () => far.#handler !== undefined && (!far.#paused || far.#end !== undefined),
      frame: (bytes) => far.#end === undefined && far.#handler !== undefined && deliver(bytes, far.#handler),
      close: ({ code, reason }) => far.#closedBy(code, reason),
    });
  }

  /** The peer's close was read, so both ends are over. */
  #closedBy(code: number, reason: string): void {
    this.#out.destroy();
    this.#finish({ by: 'peer', code, reason });
    this.#arrive(() => this.#partner.#finish(reset));
  }

  #reset(): void {
    if (this.#isEndReported) return;
    this.#out.destroy();
    this.#options.clock.soon(() => this.#finish(reset));
    if (this.#lost) return;
    this.#partner.#out.destroy();
    this.#arrive(() => this.#partner.#finish(reset));
  }

  #arrive(run: () => void): void {
    const { clock, latency } = this.#options;
    if (latency > 0) clock.after(latency, run);
    else clock.soon(run);
  }

  /** Ends the link. A reason that this side gave itself has priority. */
  #finish(learned: LinkEnd): void {
    if (this.#isEndReported) return;
    this.#isEndReported = true;
    this.#end ??= learned;
    this.#closing?.cancel();
    this.#options.over?.();
    this.#handler?.ended(this.#end);
  }
}

const closed: LinkEnd = { by: 'peer', code: 1006, reason: '' };
const reset: LinkEnd = { by: 'reset', code: 1006, reason: '' };

/** A borrowed frame is gone after the call, as with a socket. */
function deliver(bytes: Uint8Array, handler: LinkHandler): void {
  if (handler.borrows !== true) return handler.frame(bytes);
  const borrowed = Buffer.from(bytes);
  handler.frame(borrowed, true);
  spoil(borrowed);
}
