import { ProtocolError } from '@muster/base';
import { chance } from '#chance';
import { CloseCode } from '../close-code.ts';
import type { Constants } from '../constants.ts';
import { checkRole, encodeMessage, layoutOf, maySkip, readMessage } from '../message/codec.ts';
import { layouts } from '../message/layouts.ts';
import type { Message } from '../message/message.ts';
import type { Clock, Link, LinkEnd, Peer, Timer } from '../seams.ts';
import { flowOf } from './flow-of.ts';
import { Inbox } from './inbox.ts';
import { Liveness } from './liveness.ts';
import { tooOld } from '../mismatch.ts';
import { Outbox, smallestFrame } from './outbox.ts';

/** Borrowed frames below this size are copied whole, which costs less than a copy of each message. */
const smallFrame = 16_384;

export interface ChannelHandler {
  /** Receives a message whose role was checked. If this throws a ProtocolError, the link is closed with its code. */
  message(message: Message): void;
  /**
   * Reports silence. True: nothing was heard for `suspectAfter` heartbeats or, if the conversation can change links,
   * nothing was acked for one more. False: the peer responds again.
   */
  suspect?(silent: boolean): void;
  /** The peer is quiet: a heartbeat or an ack is missing. Called at each interval while that is so. */
  quiet?(): void;
  /** The body queue has room again, and producers may continue. */
  drained?(): void;
  /**
   * The link broke without a reason. Return true to keep the conversation for another link, see `move`. Without this
   * method, it ends with its link, and no frames are kept for it.
   */
  broken?(end: LinkEnd): boolean;
  /** Called once, as the last event. */
  ended(end: LinkEnd): void;
}

export interface ChannelOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly handler: ChannelHandler;
  /**
   * Whether someone else still confirms that the peer is alive. Then the link is not cut because the peer reads
   * nothing. Default: no.
   */
  readonly vouched?: () => boolean;
  /**
   * Whether heartbeats are only sent as answers to those of the peer. So nothing is unread at a peer that does not run.
   * Default: no.
   */
  readonly answers?: boolean;
}

/**
 * A conversation over one link, or over several links in succession: messages as control and body traffic, numbered and
 * acked frames, and heartbeats. `Outbox`, `Inbox` and `Liveness` make the decisions; this class connects them to the
 * clock and the link.
 */
export class Channel {
  readonly peer: Peer;
  /** Undefined while the channel waits for another link. */
  #link: Link | undefined;
  readonly #clock: Clock;
  readonly #constants: Constants;
  readonly #handler: ChannelHandler;
  readonly #vouched: () => boolean;
  readonly #answers: boolean;
  readonly #outbox: Outbox;
  readonly #inbox: Inbox;
  readonly #liveness: Liveness;
  readonly #flushers: (() => void)[] = [];
  #flushing = false;
  /** Messages since the last flush. */
  #sends = 0;
  #following = 0;
  /** Whether the last flush sent one message. Then the next one is probably alone as well, and leaves before the end of the turn. */
  #isCalm = true;
  #closing = false;
  #ended = false;
  #isFull = false;
  #paused = false;
  /** When the peer last acked body frames, or had none to ack. */
  #readAt: number;
  /** Total bytes that were sent over the link. */
  #handedOver = 0;
  /** Acked body bytes that the link still counts as queued, since a socket counts a write until its last byte has left. */
  #ackedInLink = 0;
  #tick: Timer | undefined;
  /** When the last heartbeat was due. */
  #beatAt: number;

  constructor(link: Link, { clock, constants, handler, vouched = () => false, answers = false }: ChannelOptions) {
    this.peer = link.peer;
    this.#clock = clock;
    this.#constants = constants;
    this.#handler = handler;
    this.#vouched = vouched;
    this.#answers = answers;
    const keep = handler.broken !== undefined;
    const interleaves = link.peer.supports('interleaving');
    this.#outbox = new Outbox(constants, { keep, interleaves });
    this.#inbox = new Inbox(constants, interleaves);
    this.#liveness = new Liveness(constants, clock.now(), keep);
    this.#readAt = clock.now();
    this.#attach(link);
    this.#beatAt = clock.now();
    this.#beat(this.#beatAt);
  }

  /** Whether the channel has a link now. */
  get linked(): boolean {
    return this.#link !== undefined;
  }

  /** The last frame that was read. A new link starts after it. It does not change without a link. */
  get read(): number {
    return this.#inbox.read;
  }

  /** Destroys the link and waits for another one, see `move`. */
  leave(reason: string): void {
    const link = this.#link;
    this.#link = undefined;
    link?.abort(reason);
  }

  /**
   * Continues over another link whose peer has read the frames up to `read`. Later frames are sent again. The old link
   * is destroyed first. If `read` is impossible, the link is closed.
   */
  move(link: Link, read: number): void {
    if (this.#closing || this.#ended) return link.abort('the conversation is over');
    this.leave('another link replaces it');
    this.#attach(link);
    if (this.#paused) link.pause();
    this.#handedOver = this.#ackedInLink = 0;
    this.#readAt = this.#clock.now();
    this.#liveness.moved(this.#clock.now());
    this.#inbox.acked(); // Both sides have just exchanged their positions.
    try {
      this.#outbox.rewind(read);
    } catch (error) {
      return this.#violated(error);
    }
    this.#hear();
    if (this.#liveness.reaches(this.#clock.now())) this.#handler.suspect?.(false);
    this.send({ type: 'heartbeat', stamp: Math.floor(this.#clock.now()) });
  }

  /** Gives away the link after everything was sent. The conversation is over, and its handler gets no event. */
  release(): Link | undefined {
    if (this.#closing || this.#ended) return undefined;
    this.#flush();
    const link = this.#link;
    this.#link = undefined;
    this.#closing = this.#ended = true;
    this.#tick?.cancel();
    return link;
  }

  #attach(link: Link): void {
    this.#link = link;
    const isMine = (): boolean => this.#link === link;
    link.handle({
      borrows: true,
      frame: (bytes, isBorrowed = false) => isMine() && this.#frame(bytes, isBorrowed),
      drained: () => isMine() && this.#linkDrained(),
      ended: (end) => isMine() && this.#over(end),
    });
  }

  #over(end: LinkEnd): void {
    const isBroken = !this.#closing && end.code === 1006;
    if (isBroken) this.#link = undefined; // This comes first, because the handler may look at the state.
    if (!isBroken || this.#handler.broken?.(end) !== true) this.#end(end);
  }

  /** When the last byte was received. */
  get heard(): number {
    return this.#liveness.heard;
  }

  get isSuspect(): boolean {
    return this.#liveness.suspect;
  }

  /** Whether there is a link, and no heartbeat or ack is missing. */
  get works(): boolean {
    return this.linked && !this.#liveness.isQuiet(this.#clock.now());
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** Number of waiting body bytes. If it is too high, producers should pause until `drained`. */
  get bodyWaiting(): number {
    return this.#outbox.waiting('body');
  }

  /** Bytes that will be sent when the messages before them have left. */
  get following(): number {
    return this.#following;
  }

  /** How long the peer has read none of the sent body bytes, in ms. 0: it has read everything. */
  get unreadFor(): number {
    return this.#outbox.inFlight === 0 ? 0 : this.#clock.now() - this.#readAt;
  }

  /**
   * Sends a message. It is delivered unless the end of the channel is reported. Rows are copied or taken on loan, so that their
   * memory can be used again at once. `atHandOver` is asked for the message again when its first byte is sent: the same one, or one of the same size.
   * Fields and optional messages that the peer does not support are left out. `sent` is called when the last byte was
   * handed over; `following`: the bytes that it will send then.
   * @throws ClusterError `not_serializable` for a message that exceeds the peer's limit; `version_mismatch` for a
   * required message that the peer does not know: check `peer.supports` first.
   */
  send(message: Message, atHandOver?: () => Message, sent?: () => void, following = 0): void {
    if (this.#closing || this.#ended) return;
    const { supports } = this.peer;
    const { type } = message;
    const { lane, needs } = layoutOf(type);
    if (needs !== undefined && !supports(needs)) {
      if (maySkip(type)) return;
      throw tooOld(this.peer, `does not know "${type}"`);
    }
    const parts = encodeMessage(message, supports);
    const again =
      atHandOver &&
      ((): readonly Uint8Array[] => {
        const latest = atHandOver();
        return latest === message ? parts : encodeMessage(latest, supports);
      });
    const isBorrowed = type === 'rows';
    const whenSent = following === 0 ? sent : (): void => ((this.#following -= following), sent?.());
    this.#outbox.push(lane, parts, { atHandOver: again, sent: whenSent, flow: flowOf(message), isBorrowed });
    this.#following += following;
    if (lane === 'control' && this.#controlWaiting > this.#constants.controlQueue) {
      this.#cut(CloseCode.overflow, 'the control queue is full, because the peer does not read');
      return;
    }
    this.#sends += 1;
    // This must be checked before the flush, because a producer may have stopped when it saw the full queue.
    this.#isFull ||= this.bodyWaiting >= this.#constants.inFlight;
    if (chance(this.#clock, 'early-flush', 0.02)) this.#flush();
    else this.#flushSoon();
  }

  /**
   * The caller has nothing to add. Unless messages have lately come in bursts, what waits leaves now, and the peer works on it while
   * the caller finishes.
   */
  hurry(): void {
    if (this.#isCalm && !this.#closing && !this.#ended) this.#flush();
  }

  /** The peer does not want what was said about this job. What has not left yet is dropped. */
  forget(counter: number): void {
    this.#outbox.drop(counter);
    this.#flushSoon();
  }

  /** Number of waiting control bytes, including those in the link. */
  get #controlWaiting(): number {
    return this.#outbox.waiting('control') + Math.max(0, this.#beyondInFlight - this.#ackedInLink);
  }

  /** Bytes that the link has queued besides unacked body frames. */
  get #beyondInFlight(): number {
    return Math.max(0, (this.#link?.queued ?? 0) - this.#outbox.inFlight);
  }

  #linkDrained(): void {
    this.#ackedInLink = 0;
    this.#flushRest();
  }

  /** Resolves when everything was handed to the link, or the channel has ended. */
  flushed(): Promise<void> {
    if (this.#ended || this.#isEmpty()) return Promise.resolve();
    return new Promise((resolve) => this.#flushers.push(resolve));
  }

  /** Sends waiting data as far as the in-flight limit allows, then the reason, and ends. */
  close(code: number, reason: string): void {
    if (this.#closing || this.#ended) return;
    this.#flush();
    this.#closing = true;
    if (this.#link === undefined) this.#endSoon({ by: 'self', code, reason });
    else this.#link.close(code, reason);
  }

  abort(reason: string): void {
    this.#closing = true;
    if (this.#ended) return;
    if (this.#link === undefined) this.#endSoon({ by: 'self', code: 1006, reason });
    else this.#link.abort(reason);
  }

  #endSoon(end: LinkEnd): void {
    this.#clock.soon(() => this.#end(end));
  }

  /** Stops reading. The peer's silence does not count meanwhile. */
  pause(): void {
    this.#paused = true;
    this.#link?.pause();
  }

  resume(): void {
    this.#paused = false;
    if (!this.#closing && !this.#ended) this.#hear();
    this.#link?.resume();
  }

  /** Ends at once, because the peer would not read the reason. This side still reports it. */
  #cut(code: CloseCode, reason: string): void {
    if (!this.#closing) this.#link?.close(code, reason);
    this.abort(reason);
  }

  /** Messages are kept by whoever handles them, except rows, which are copied there. So all others must not be borrowed. */
  #frame(bytes: Uint8Array, isBorrowed: boolean): void {
    if (this.#closing || this.#ended) return;
    this.#hear();
    if (this.#closing) return;
    const isSmall = bytes.length < smallFrame;
    try {
      for (const message of this.#inbox.take(isBorrowed && isSmall ? Buffer.from(bytes) : bytes)) {
        const isOwn = !isBorrowed || isSmall || message.bytes[message.at] === layouts.rows.tag;
        const known = readMessage(isOwn ? message : Buffer.from(message.unread));
        if (known !== undefined) this.#take(known);
        if (this.#closing) return;
      }
      if (this.#inbox.due !== undefined || chance(this.#clock, 'early-ack', 0.02)) this.#ackFrames();
    } catch (error) {
      this.#violated(error);
    }
  }

  #take(message: Message): void {
    checkRole(this.peer.role, message.type);
    if (message.type === 'session-ack') {
      const before = this.#outbox.inFlight;
      this.#outbox.ack(message.frame, this.#clock.now(), message.at, this.#link?.queued);
      const acked = before - this.#outbox.inFlight;
      if (acked > 0) this.#readAt = this.#clock.now();
      this.#ackedInLink = Math.min(this.#ackedInLink + acked, this.#beyondInFlight, this.#constants.inFlightMax);
      if (this.#liveness.reaches(this.#clock.now())) this.#handler.suspect?.(false);
      this.#flushRest();
      return;
    }
    if (this.#answers && message.type === 'heartbeat') this.#clock.soon(() => this.#sendHeartbeat());
    this.#handler.message(message);
  }

  /** A protocol violation closes the link. Any other error is a bug on this side. */
  #violated(error: unknown): void {
    if (!(error instanceof ProtocolError)) throw error;
    this.close(error.closeCode, error.message);
  }

  #ackFrames(): void {
    const frame = this.#inbox.unacked;
    if (frame === undefined) return;
    this.#inbox.acked();
    this.send({ type: 'session-ack', frame, at: Math.floor(this.#clock.now()) });
  }

  #hear(): void {
    if (this.#liveness.hear(this.#clock.now())) this.#handler.suspect?.(false);
  }

  #isEmpty(): boolean {
    return this.#outbox.waiting('control') + this.#outbox.waiting('body') === 0;
  }

  /** Checks first whether anything is left, because this runs twice per frame. */
  #flushRest(): void {
    if (!this.#isEmpty()) this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#flushing || this.#ended) return;
    this.#flushing = true;
    if (this.#isCalm && this.#clock.next !== undefined) this.#clock.next(this.#flushNow);
    else this.#clock.soon(this.#flushNow);
  }

  readonly #flushNow = (): void => {
    this.#flushing = false;
    this.#isCalm = this.#sends <= 1;
    this.#sends = 0;
    if (!this.#closing) this.#flush();
  };

  #flush(): void {
    const link = this.#link;
    if (link === undefined) return;
    if (this.#outbox.inFlight === 0) this.#readAt = this.#clock.now();
    let frames = 0;
    for (let frame = this.#next(); frame !== undefined && !this.#ended; frame = this.#next()) {
      for (const part of frame) this.#handedOver += part.length;
      frames += 1;
      if (frames === 1 && this.#isEmpty() && link.sendNow !== undefined) link.sendNow([frame]);
      else link.send(frame);
    }
    if (this.#outbox.controlFrames > this.#constants.controlFrames)
      return this.#cut(CloseCode.overflow, 'too many control frames are not acked');
    const low = this.bodyWaiting < this.#constants.inFlight;
    const drained = this.#isFull && low;
    this.#isFull = !low; // This comes first, because a producer may fill the queue again.
    if (drained) this.#handler.drained?.();
    if (this.#flushers.length > 0 && this.#isEmpty()) for (const told of this.#flushers.splice(0)) told();
  }

  #next(): Uint8Array[] | undefined {
    if (this.#isEmpty()) return undefined;
    return this.#outbox.next(this.#clock.now(), chance(this.#clock, 'small-frame', 0.02) ? smallestFrame : undefined);
  }

  /**
   * Sends the next heartbeat half an interval from now, and later ones after whole intervals. At most one and a half are
   * between two of them.
   */
  beatBetween(): void {
    if (this.#closing || this.#ended) return;
    const { heartbeat } = this.#constants;
    const now = this.#clock.now();
    const wait = Math.min(heartbeat / 2, this.#beatAt + 1.5 * heartbeat - now);
    if (wait > 0) this.#beatIn(wait, now); // Otherwise it is due, and notices that this process was stopped.
  }

  #beatIn(ms: number, now: number): void {
    this.#tick?.cancel();
    this.#tick = this.#clock.after(ms, () => this.#beat(now + ms));
  }

  /** Sends a heartbeat at each interval, and judges the peer's silence. */
  #beat(due: number): void {
    const { heartbeat } = this.#constants;
    this.#outbox.trim();
    const now = this.#clock.now();
    this.#beatAt = now;
    // A late timer means that this process was stopped. The peer's bytes may wait in the socket.
    if (now - due <= heartbeat) this.#judge(now);
    else this.#wasStopped(now);
    if (this.#closing || this.#ended) return;
    if (this.linked && !this.#answers) this.#sendHeartbeat();
    this.#beatIn(heartbeat, now);
  }

  #sendHeartbeat(): void {
    this.#ackFrames();
    this.send({ type: 'heartbeat', stamp: Math.floor(this.#clock.now()) });
  }

  /** The peer's acks may also wait in the socket. */
  #wasStopped(now: number): void {
    this.#liveness.wasStopped(now);
    this.#readAt = now;
  }

  #judge(now: number): void {
    if (this.#closing || this.#ended || this.#link === undefined) return;
    if (this.#liveness.stalled(now, this.#handedOver, this.#link.queued) && !this.#vouched()) {
      this.#cut(CloseCode.stalled, `no byte could be written for ${this.#constants.write} ms`);
    } else if (!this.#paused && this.#liveness.gone(now) && !this.#vouched()) {
      this.#cut(CloseCode.stalled, `the peer was silent for ${this.#constants.write} ms`);
    } else if (!this.#paused && this.#liveness.falls(now)) {
      this.#handler.suspect?.(true);
    }
    if (!this.#closing && !this.#paused && this.#liveness.isQuiet(now)) this.#handler.quiet?.();
  }

  #end(end: LinkEnd): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#tick?.cancel();
    for (const told of this.#flushers.splice(0)) told();
    this.#handler.ended(end);
  }
}
