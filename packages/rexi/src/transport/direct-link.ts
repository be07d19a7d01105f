// A link between a service and the node inside its process. It passes message objects, without sockets or encoding.
import { CallerContext } from '@muster/base';
import { CloseCode } from '../close-code.ts';
import type { Message } from '../message/message.ts';
import type { Link, LinkEnd, LinkHandler, Peer } from '../seams.ts';

/** Runs something after the running code. */
type Later = (run: () => void) => void;

/** One end of a link within one process. It passes messages in order, and never breaks. */
export class DirectLink implements Link {
  readonly peer: Peer;
  readonly queued: number = 0;
  readonly #later: Later;
  #far: DirectLink = this;
  #handler: LinkHandler | undefined;
  /** The peer's messages, followed by its end. */
  readonly #arrived: ((() => Message) | LinkEnd)[] = [];
  #state: 'open' | 'closing' | 'ended' = 'open';
  #isPaused = false;
  #isScheduled = false;
  /**
   * Reads in a fixed async context. Otherwise the receiver's timers and processes would belong to the first sender's
   * request.
   */
  readonly #read: () => void;

  constructor(peer: Peer, later: Later) {
    this.peer = peer;
    this.#later = later;
    this.#read = new CallerContext().bind(() => this.#readAll());
  }

  join(far: DirectLink): void {
    this.#far = far;
    far.#far = this;
  }

  handle(handler: LinkHandler): void {
    this.#handler = handler;
    this.#wake();
  }

  pass(take: () => Message): void {
    const far = this.#far;
    if (this.#state === 'open') far.#arrive(take);
  }

  send(): void {
    throw new Error('A link within one process takes no frames.');
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#wake();
  }

  close(code: number, reason: string): void {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    this.#far.#arrive({ by: 'peer', code, reason });
    this.#arrive({ by: 'self', code, reason });
    this.resume();
  }

  /** The peer gets a reason, since it would try to resume a link that has broken. */
  abort(reason: string): void {
    this.close(CloseCode.normal, reason);
  }

  #arrive(item: (() => Message) | LinkEnd): void {
    if (this.#state === 'ended') return;
    this.#arrived.push(item);
    this.#wake();
  }

  #wake(): void {
    if (this.#isScheduled || this.#arrived.length === 0) return;
    this.#isScheduled = true;
    this.#later(this.#read);
  }

  #readAll(): void {
    this.#isScheduled = false;
    const handler = this.#handler;
    if (handler === undefined || this.#isPaused) return;
    for (const item of this.#arrived.splice(0)) {
      if (this.#state === 'ended') return;
      if (typeof item === 'function') handler.message?.(item());
      else {
        this.#state = 'ended';
        handler.ended(item);
      }
    }
  }
}
