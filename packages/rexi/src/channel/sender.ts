import { chance } from '#chance';
import type { Constants } from '../constants.ts';
import type { Traffic } from '../message/layouts.ts';
import type { SessionAck } from '../message/message.ts';
import type { Clock, Link } from '../seams.ts';
import type { OutboxOptions, PushOptions } from './outbox.ts';
import { Outbox, smallestFrame } from './outbox.ts';

export interface SenderOptions extends OutboxOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  /** The body queue has capacity again. */
  readonly drained: () => void;
  /** The peer does not read, and a limit of control traffic is exceeded. */
  readonly overflowed: (reason: string) => void;
}

/** Decides when the frames of an outbox go to the link, and counts what the link and the peer have not taken yet. */
export class Sender {
  readonly outbox: Outbox;
  /** Undefined: nothing may be sent now. */
  link: Link | undefined;
  /** Total bytes that were handed to this link. */
  handedOver = 0;
  /** When the peer last acked body frames, or had none to ack. */
  readAt = 0;
  /** Bytes that will be pushed when the messages before them have left. */
  following = 0;
  readonly #options: SenderOptions;
  readonly #whenEmpty: (() => void)[] = [];
  #isScheduled = false;
  /** Messages since the last scheduled flush. */
  #pushed = 0;
  /** Whether the last flush sent one message. Then the next one is probably alone as well, and leaves before the end of the tick. */
  #isCalm = true;
  #isFull = false;
  /** Acked body bytes that the link still counts as queued, since a socket counts a write until its last byte has left. */
  #ackedInLink = 0;

  constructor(options: SenderOptions) {
    this.#options = options;
    this.outbox = new Outbox(options.constants, options);
  }

  attach(link: Link): void {
    this.link = link;
    this.handedOver = this.#ackedInLink = 0;
    this.readAt = this.#options.clock.now();
  }

  push(traffic: Traffic, parts: readonly Uint8Array[], options: PushOptions, following: number): void {
    const { clock, constants, overflowed } = this.#options;
    if (following === 0) this.outbox.push(traffic, parts, options);
    else
      this.outbox.push(traffic, parts, { ...options, sent: () => ((this.following -= following), options.sent?.()) });
    this.following += following;
    if (traffic === 'control') {
      const inLink = Math.max(0, this.#beyondInFlight() - this.#ackedInLink);
      if (this.outbox.waiting('control') + inLink > constants.controlQueue)
        return overflowed('the control queue is full, because the peer does not read');
    }
    this.#pushed += 1;
    // This must be checked before the flush, because a producer may have stopped when it saw the full queue.
    this.#isFull ||= this.outbox.waiting('body') >= constants.inFlight;
    if (chance(clock, 'early-flush', 0.02)) this.flush();
    else this.flushSoon();
  }

  acked({ frame, at }: SessionAck): void {
    const { clock, constants } = this.#options;
    const before = this.outbox.inFlight;
    this.outbox.ack(frame, clock.now(), at);
    const acked = before - this.outbox.inFlight;
    if (acked > 0) this.readAt = clock.now();
    this.#ackedInLink = Math.min(this.#ackedInLink + acked, this.#beyondInFlight(), constants.inFlightMax);
    if (!this.#isEmpty()) this.flushSoon();
  }

  linkDrained(): void {
    this.#ackedInLink = 0;
    if (!this.#isEmpty()) this.flushSoon();
  }

  hurry(): void {
    if (this.#isCalm) this.flush();
  }

  flushSoon(): void {
    if (this.#isScheduled) return;
    const { clock } = this.#options;
    this.#isScheduled = true;
    if (this.#isCalm && clock.next !== undefined) clock.next(this.#scheduledFlush);
    else clock.soon(this.#scheduledFlush);
  }

  readonly #scheduledFlush = (): void => {
    this.#isScheduled = false;
    this.#isCalm = this.#pushed <= 1;
    this.#pushed = 0;
    this.flush();
  };

  flush(): void {
    const { link, outbox } = this;
    if (link === undefined) return;
    const { clock, constants, drained, overflowed } = this.#options;
    if (outbox.inFlight === 0) this.readAt = clock.now();
    for (let frames = 0; this.link === link && !this.#isEmpty(); frames += 1) {
      const frame = outbox.next(clock.now(), chance(clock, 'small-frame', 0.02) ? smallestFrame : undefined);
      if (frame === undefined) break;
      for (const part of frame) this.handedOver += part.length;
      if (frames === 0 && this.#isEmpty() && link.sendNow !== undefined) link.sendNow([frame]);
      else link.send(frame);
    }
    if (outbox.controlFrames > constants.controlFrames) return overflowed('too many control frames are not acked');
    const wasFull = this.#isFull;
    this.#isFull = outbox.waiting('body') >= constants.inFlight; // This comes first, because a producer may fill the queue again.
    if (wasFull && !this.#isFull) drained();
    if (this.#whenEmpty.length > 0 && this.#isEmpty()) this.releaseWaiters();
  }

  /** Resolves when everything was handed to the link, or at `releaseWaiters`. */
  flushed(): Promise<void> {
    return this.#isEmpty() ? Promise.resolve() : new Promise((resolve) => this.#whenEmpty.push(resolve));
  }

  releaseWaiters(): void {
    for (const resolve of this.#whenEmpty.splice(0)) resolve();
  }

  #isEmpty(): boolean {
    return this.outbox.waiting('control') + this.outbox.waiting('body') === 0;
  }

  /** Bytes that the link has queued besides unacked body frames. */
  #beyondInFlight(): number {
    return Math.max(0, (this.link?.queued ?? 0) - this.outbox.inFlight);
  }
}
