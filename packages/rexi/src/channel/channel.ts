// The message layer of the protocol, between two authenticated peers.
//
// `Channel` encodes messages and hands them to `Sender`, which packs them into frames. `Inbox` turns received frames
// into messages again, and `Liveness` judges the peer's silence at each heartbeat. If the link breaks, `move` continues
// on a new one and resends the unacked frames. Within one process, messages are passed without frames.
import { ProtocolError } from '@muster/base';
import { chance } from '#chance';
import { tooOld } from '../peer.ts';
import { CloseCode } from '../close-code.ts';
import type { Constants } from '../constants.ts';
import { checkRole, encodeMessage, maySkip, readMessage } from '../message/codec.ts';
import type { Layout } from '../message/layouts.ts';
import { layouts } from '../message/layouts.ts';
import type { Message } from '../message/message.ts';
import type { Clock, Link, LinkEnd, Peer } from '../seams.ts';
import { largeMemory } from '../large-memory.ts';
import { Inbox } from './inbox.ts';
import { largestWith } from './large-messages.ts';
import { Liveness, HeartbeatTimer } from './liveness.ts';
import { parcelOf } from './parcel.ts';
import { Sender } from './sender.ts';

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
  /** The body queue has capacity again, and producers may continue. */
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
 * The message channel between two peers, over one link, or over several links in succession: messages as control and body
 * traffic, numbered and acked frames, and heartbeats. A message leaves through `send` and arrives through `#receive`.
 *
 *     open ─close, abort─> closing ─the link has ended─> ended
 *       └─release, or the link has ended for good──────────^
 */
export class Channel {
  readonly peer: Peer;
  /** The most bytes of a message with arguments or a result. @internal */
  readonly largest: number;
  /** Whether the peer is in this process. Then both are paused together, and silence means nothing. @internal */
  readonly isDirect: boolean;
  #state: 'open' | 'closing' | 'ended' = 'open';
  /** Undefined while the channel waits for another link. */
  #link: Link | undefined;
  #isPaused = false;
  readonly #options: ChannelOptions;
  readonly #sender: Sender;
  readonly #inbox: Inbox;
  readonly #liveness: Liveness;
  readonly #heartbeatTimer: HeartbeatTimer;

  constructor(link: Link, options: ChannelOptions) {
    const { clock, constants, handler } = options;
    const keep = handler.broken !== undefined;
    this.peer = link.peer;
    this.largest = largestWith(link.peer, constants);
    this.isDirect = link.pass !== undefined;
    this.#options = options;
    this.#sender = new Sender({
      clock,
      constants,
      keep,
      largest: this.largest,
      drained: () => handler.drained?.(),
      overflowed: (reason) => this.#cut(CloseCode.overflow, reason),
    });
    this.#inbox = new Inbox(constants, this.largest);
    this.#liveness = new Liveness(constants, clock.now(), keep);
    this.#heartbeatTimer = new HeartbeatTimer(clock, constants.heartbeat, (now, isLate) => this.#beat(now, isLate));
    this.#attach(link);
    this.#heartbeatTimer.start();
  }

  /** Whether the channel has a link now. */
  get linked(): boolean {
    return this.#link !== undefined;
  }

  /** The last frame that was read. A new link starts after it. It does not change without a link. */
  get read(): number {
    return this.#inbox.read;
  }

  /** When the last byte was received. */
  get heard(): number {
    return this.isDirect ? this.#options.clock.now() : this.#liveness.heard;
  }

  get isSuspect(): boolean {
    return this.#liveness.suspect;
  }

  /** Whether there is a link, and no heartbeat or ack is missing. */
  get works(): boolean {
    return this.linked && (this.isDirect || !this.#liveness.isQuiet(this.#options.clock.now()));
  }

  get ended(): boolean {
    return this.#state === 'ended';
  }

  /** Number of waiting body bytes. If it is too high, producers should pause until `drained`. */
  get bodyWaiting(): number {
    return this.#sender.outbox.waiting('body');
  }

  /** The size of the waiting messages that exceed `message`. @internal */
  get largeWaiting(): number {
    return this.#sender.outbox.largeBytes;
  }

  /** Bytes that will be sent when the messages before them have left. */
  get following(): number {
    return this.#sender.following;
  }

  /** How long the peer has read none of the sent body bytes, in ms. 0: it has read everything. */
  get unreadFor(): number {
    return this.#sender.outbox.inFlight === 0 ? 0 : this.#options.clock.now() - this.#sender.readAt;
  }

  /**
   * Sends a message. It is delivered unless the end of the channel is reported. Rows are copied, so that their
   * memory can be used again at once. `atHandOver` is asked for the message again when its first byte is sent: the same one, or one of the same size.
   * Fields and optional messages that the peer does not support are left out. `sent` is called when the last byte was
   * handed over; `following`: the bytes that it will send then.
   * @throws ClusterError `not_serializable` for a message that exceeds the peer's limit; `version_mismatch` for a
   * required message that the peer does not know: check `peer.supports` first.
   */
  send(message: Message, atHandOver?: () => Message, sent?: () => void, following = 0): void {
    if (this.#state !== 'open') return;
    const held = holdPayload(message);
    const { supports } = this.peer;
    const { type } = message;
    const { lane, needs }: Layout = layouts[type];
    if (needs !== undefined && !supports(needs)) {
      if (maySkip(type)) return;
      throw tooOld(this.peer, `does not know "${type}"`);
    }
    if (this.isDirect) return this.#pass(message, atHandOver, sent);
    const parts = encodeMessage(message, supports);
    const again =
      atHandOver &&
      ((): readonly Uint8Array[] => {
        const latest = atHandOver();
        return latest === message ? parts : encodeMessage(latest, supports);
      });
    this.#sender.push(
      lane,
      parts,
      { atHandOver: again, sent, flow: flowOf(message), isBorrowed: type === 'rows', held },
      following,
    );
  }

  #pass(message: Message, atHandOver?: () => Message, sent?: () => void): void {
    const [{ supports }, limit] = [this.peer, this.#options.constants.message];
    const parcel = parcelOf(message, supports, limit, this.largest);
    this.#link?.pass?.(() => {
      const latest = atHandOver?.() ?? message;
      sent?.();
      return latest === message ? parcel : parcelOf(latest, supports, limit, this.largest);
    });
  }

  #take(message: Message): void {
    try {
      if (this.#state === 'open') this.#deliver(message);
    } catch (error) {
      this.#violated(error);
    }
  }

  /**
   * Hints that the caller has no more messages for now. Unless messages have lately come in bursts, the queued ones are
   * sent at once, so that the peer can work on them while the caller finishes.
   */
  hurry(): void {
    this.#sender.hurry();
  }

  /** Drops the messages about this job that have not left yet. */
  forget(counter: number): void {
    this.#sender.outbox.drop(counter);
    this.#sender.flushSoon();
  }

  /** Resolves when everything was handed to the link, or the channel has ended. */
  flushed(): Promise<void> {
    return this.ended ? Promise.resolve() : this.#sender.flushed();
  }

  /** Handlers keep messages, so these must not be in borrowed memory. Rows are the exception: their handlers copy them. */
  #receive(bytes: Uint8Array, isBorrowed: boolean): void {
    if (this.#state === 'open') this.#hear();
    if (this.#state !== 'open') return;
    const isSmall = bytes.length < smallFrame;
    try {
      for (const message of this.#inbox.take(isBorrowed && isSmall ? Buffer.from(bytes) : bytes)) {
        const isInFrame = isBorrowed && !isSmall && message.bytes.buffer === bytes.buffer;
        const isOwn = !isInFrame || message.bytes[message.at] === layouts.rows.tag;
        const known = readMessage(isOwn ? message : Buffer.from(message.unread));
        if (known !== undefined) this.#deliver(known);
        if (this.#state !== 'open') return;
      }
      if (this.#inbox.due !== undefined || chance(this.#options.clock, 'early-ack', 0.02)) this.#ack();
    } catch (error) {
      this.#violated(error);
    }
  }

  #deliver(message: Message): void {
    const { answers, clock, handler } = this.#options;
    checkRole(this.peer.role, message.type);
    if (message.type === 'session-ack') {
      this.#sender.acked(message);
      if (this.#liveness.reaches(clock.now())) handler.suspect?.(false);
      return;
    }
    if (answers === true && message.type === 'heartbeat') clock.soon(() => this.#sendHeartbeat());
    handler.message(message);
  }

  #ack(): void {
    const frame = this.#inbox.unacked;
    if (frame === undefined) return;
    this.#inbox.acked();
    this.send({ type: 'session-ack', frame, at: Math.floor(this.#options.clock.now()) });
  }

  /** Stops reading. The peer's silence does not count meanwhile. */
  pause(): void {
    this.#isPaused = true;
    this.#link?.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#state === 'open') this.#hear();
    this.#link?.resume();
  }

  #hear(): void {
    if (this.#liveness.hear(this.#options.clock.now())) this.#options.handler.suspect?.(false);
  }

  /**
   * Sends the next heartbeat half an interval from now, and later ones after whole intervals. At most one and a half are
   * between two of them.
   */
  beatBetween(): void {
    this.#heartbeatTimer.shift();
  }

  /** Judges the peer's silence, and sends a heartbeat. */
  #beat(now: number, isLate: boolean): void {
    const { answers, constants, handler, vouched } = this.#options;
    const [link, liveness, sender] = [this.#link, this.#liveness, this.#sender];
    sender.outbox.trim();
    if (isLate) {
      // This process was stopped. The peer's bytes and acks may wait in the socket.
      liveness.wasStopped(now);
      sender.readAt = now;
    } else if (link !== undefined && !this.isDirect) {
      if (liveness.stalled(now, sender.handedOver, link.queued) && vouched?.() !== true)
        return this.#cut(CloseCode.stalled, `no byte could be written for ${constants.write} ms`);
      if (!this.#isPaused && liveness.gone(now) && vouched?.() !== true)
        return this.#cut(CloseCode.stalled, `the peer was silent for ${constants.write} ms`);
      if (!this.#isPaused && liveness.falls(now)) handler.suspect?.(true);
      if (this.#state === 'open' && !this.#isPaused && liveness.isQuiet(now)) handler.quiet?.();
    }
    if (this.linked && answers !== true) this.#sendHeartbeat();
  }

  #sendHeartbeat(): void {
    this.#ack();
    this.send({ type: 'heartbeat', stamp: Math.floor(this.#options.clock.now()) });
  }

  /** Destroys the link and waits for another one, see `move`. */
  leave(reason: string): void {
    const link = this.#link;
    this.#link = this.#sender.link = undefined;
    link?.abort(reason);
  }

  /**
   * Continues over another link whose peer has read the frames up to `read`. Later frames are sent again. The old link
   * is destroyed first. If `read` is impossible, the link is closed.
   */
  move(link: Link, read: number): void {
    const { clock, handler } = this.#options;
    if (this.#state !== 'open') return link.abort('the conversation is over');
    this.leave('another link replaces it');
    this.#attach(link);
    if (this.#isPaused) link.pause();
    this.#liveness.moved(clock.now());
    this.#inbox.acked(); // Both sides have just exchanged their positions.
    try {
      this.#sender.outbox.rewind(read);
    } catch (error) {
      return this.#violated(error);
    }
    this.#hear();
    if (this.#liveness.reaches(clock.now())) handler.suspect?.(false);
    this.send({ type: 'heartbeat', stamp: Math.floor(clock.now()) });
  }

  #attach(link: Link): void {
    this.#link = link;
    this.#sender.attach(link);
    const isMine = (): boolean => this.#link === link;
    link.handle({
      borrows: true,
      frame: (bytes, isBorrowed = false) => isMine() && this.#receive(bytes, isBorrowed),
      message: (message) => isMine() && this.#take(message),
      drained: () => isMine() && this.#sender.linkDrained(),
      ended: (end) => {
        if (!isMine()) return;
        const isBroken = this.#state === 'open' && end.code === 1006;
        if (isBroken) this.#link = this.#sender.link = undefined; // This comes first, because the handler may look at the state.
        if (!isBroken || this.#options.handler.broken?.(end) !== true) this.#end(end);
      },
    });
  }

  /** Gives away the link after everything was sent. The conversation is over, and its handler gets no event. */
  release(): Link | undefined {
    if (this.#state !== 'open') return undefined;
    this.#sender.flush();
    const link = this.#link;
    this.#link = undefined;
    this.#enter('ended');
    return link;
  }

  /** Sends waiting data as far as the in-flight limit allows, then the reason, and ends. */
  close(code: number, reason: string): void {
    if (this.#state !== 'open') return;
    this.#sender.flush();
    this.#enter('closing');
    if (this.#link === undefined) this.#options.clock.soon(() => this.#end({ by: 'self', code, reason }));
    else this.#link.close(code, reason);
  }

  abort(reason: string): void {
    if (this.ended) return;
    this.#enter('closing');
    if (this.#link === undefined) this.#options.clock.soon(() => this.#end({ by: 'self', code: 1006, reason }));
    else this.#link.abort(reason);
  }

  /** Ends at once, because the peer would not read the reason. This side still reports it. */
  #cut(code: CloseCode, reason: string): void {
    if (this.#state === 'open') this.#link?.close(code, reason);
    this.abort(reason);
  }

  /** A protocol violation closes the link. Any other error is a bug on this side. */
  #violated(error: unknown): void {
    if (!(error instanceof ProtocolError)) throw error;
    this.close(error.closeCode, error.message);
  }

  #end(end: LinkEnd): void {
    if (this.ended) return;
    this.#enter('ended');
    this.#options.handler.ended(end);
  }

  /** Only an open channel sends. */
  #enter(state: 'closing' | 'ended'): void {
    if (this.ended) return;
    this.#state = state;
    this.#sender.link = undefined;
    this.#heartbeatTimer.stop();
    if (state === 'ended') this.#sender.releaseWaiters();
  }
}

/** Returns the arguments, result or rows of a message if they are in `largeMemory`. Their owner may release them after `send`. */
function holdPayload(message: Message): Uint8Array | undefined {
  const { type } = message;
  let payload: Uint8Array | undefined;
  if (type === 'cast' || type === 'cast-args') payload = message.args;
  else if (type === 'reply' || type === 'last') payload = message.value;
  else if (type === 'rows') payload = message.batch;
  return payload !== undefined && largeMemory.hold(payload) ? payload : undefined;
}

/**
 * Returns the key of a message's flow. Body messages of one flow arrive in order. Each job, answer and transfer has its
 * own flow. A client's casts and requests share one, because a worker expects casts in the order of their counters.
 */
export function flowOf(message: Message): number {
  if (message.type === 'reply') return message.counter;
  if (message.type === 'cast' || message.type === 'request') return 0;
  if ('counter' in message) return message.counter;
  return 'id' in message ? -message.id : 0;
}
