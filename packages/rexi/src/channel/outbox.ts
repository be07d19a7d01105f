// The sending side of a channel: turns queued messages into frames, without any I/O.
//
// `push` queues a message as control or body traffic, and `next` builds the next frame. A body message that does not
// fit is split into pieces, and holds one lane of the frame format until its last piece. Sent frames are remembered
// until `ack`; after a broken link, `rewind` queues them again. `InFlightLimit` bounds the unacked bytes.
import { defaults, type Constants } from '../constants.ts';
import type { Traffic } from '../message/layouts.ts';
import { badState, frameHead, lanes, pieceHead, writeFrameHead } from './frame.ts';
import { FairQueue } from './fair-queue.ts';
import { FrameMemory } from './frame-memory.ts';
import { InFlightLimit } from './in-flight.ts';
import { expectFits } from './large-messages.ts';
import { cut, type QueuedMessage } from './pending.ts';
import { PieceWriter } from './piece-writer.ts';
import { Queue } from './queue.ts';

/** A frame that holds one byte of a message. */
export const smallestFrame: number = frameHead + pieceHead + 1;

/** Smaller frames would consist mostly of headers. */
const minFrame = 1_400;

/** A frame that was sent and not acked. */
interface SentFrame {
  readonly number: number;
  readonly traffic: Traffic;
  readonly lane: number;
  readonly size: number;
  /** Undefined if frames are never sent again. */
  readonly parts: readonly Uint8Array[] | undefined;
  /** The memory of the messages that end in it. */
  readonly memory: readonly Uint8Array[];
}

/** A frame without its number. */
interface Content extends Pick<SentFrame, 'traffic' | 'lane' | 'size' | 'memory'> {
  readonly pieces: readonly Uint8Array[];
}

const nothing: readonly Uint8Array[] = [];

/** The order of frames that are sent again. It is in one object so that test builds can break it. */
export const resending = {
  /** First the frames that were sent last, then those that already waited to be sent again. */
  order<Frame>(underWay: readonly Frame[], repeated: readonly Frame[]): Frame[] {
    return [...underWay, ...repeated];
  },
};

export interface PushOptions {
  /** Creates the message again, with the same size, when its first byte is sent: for what depends on the time. */
  readonly atHandOver?: (() => readonly Uint8Array[]) | undefined;
  /** Called when its last byte is sent. */
  readonly sent?: (() => void) | undefined;
  /** Its memory is used for something else after this call, so it is copied. */
  readonly isBorrowed?: boolean;
  /** Its payload, which was held in `largeMemory`. It needs no copy, and is released when the peer has read it. */
  readonly held?: Uint8Array | undefined;
  /** Body messages of the same flow stay in order. Default: 0. */
  readonly flow?: number;
}

export interface OutboxOptions {
  /** Keeps frames until they are acked, so that `rewind` can send them again. Default: false. */
  readonly keep?: boolean;
  /** See `largestWith`. Default: `message`. */
  readonly largest?: number;
}

/**
 * Queues messages and decides what is sent next. Control traffic always comes first. In body traffic, flows take turns,
 * so that short messages do not wait for large ones. It stops when the unacked body bytes reach the in-flight limit,
 * because data in the kernel cannot be overtaken. This also bounds what is kept for another link.
 */
export class Outbox {
  /** The size of the messages above `message` that have not left whole. */
  largeBytes = 0;
  readonly #control: Queue<QueuedMessage> = new Queue();
  readonly #body: FairQueue<QueuedMessage>;
  /** Body messages that are under way in pieces, oldest first. */
  readonly #open: QueuedMessage[] = [];
  #openBytes = 0;
  readonly #waiting: Record<Traffic, number> = { control: 0, body: 0 };
  readonly #constants: Constants;
  readonly #keep: boolean;
  #limit: InFlightLimit;
  readonly #frame: number;
  readonly #message: number;
  readonly #largest: number;
  readonly #memory: FrameMemory = new FrameMemory();
  /** Unacked frames, oldest first. Control frames are included only if frames are kept. */
  readonly #unacked: Queue<SentFrame> = new Queue();
  /** Frames from a broken link that must be sent again, and their bytes. */
  readonly #repeated: Record<Traffic, Queue<SentFrame>> = { control: new Queue(), body: new Queue() };
  readonly #repeatedBytes: Record<Traffic, number> = { control: 0, body: 0 };
  #inFlight = 0;
  #controlFrames = 0;
  #number = 0;
  #acked = 0;
  /** The last frame before this link. */
  #linkStart = 0;
  /** Body bytes since a frame for which an ack was asked. */
  #unasked = 0;

  constructor(constants: Constants, { keep = false, largest = constants.message }: OutboxOptions = {}) {
    this.#largest = largest;
    this.#constants = constants;
    this.#keep = keep;
    this.#frame = constants.frame;
    this.#message = constants.message;
    this.#limit = new InFlightLimit(constants);
    this.#body = new FairQueue(this.#largestFrame());
  }

  /** Called with each heartbeat. */
  trim(): void {
    this.#memory.trim();
  }

  /** Bytes of messages that were not sent yet. */
  waiting(traffic: Traffic): number {
    return this.#waiting[traffic] + this.#repeatedBytes[traffic];
  }

  /** Number of control frames that were sent, kept and not acked. */
  get controlFrames(): number {
    return this.#controlFrames;
  }

  /** Bytes of body frames that were sent and not acked. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** The current limit of `inFlight`. */
  get limit(): number {
    return this.#limit.bytes;
  }

  /**
   * Queues a message.
   * @throws ClusterError `not_serializable` for a message that the peer would reject together with the link.
   */
  push(
    traffic: Traffic,
    parts: readonly Uint8Array[],
    { atHandOver, sent, flow = 0, isBorrowed = false, held }: PushOptions = {},
  ): void {
    const size = expectFits(parts, this.#message, this.#largest);
    const copy = isBorrowed && held === undefined ? this.#memory.copy(parts, size) : undefined;
    const message: QueuedMessage = {
      parts: copy === undefined ? parts : [copy],
      memory: held ?? copy,
      size,
      sent: 0,
      atHandOver,
      whenSent: sent,
      flow,
      lane: undefined,
      next: undefined,
    };
    if (traffic === 'control') this.#control.push(message);
    else this.#body.push(message);
    this.#waiting[traffic] += size;
    if (size > this.#message) this.largeBytes += size;
  }

  /** Drops the messages of a flow of which nothing was sent. Their `atHandOver` is called all the same. */
  drop(flow: number): void {
    for (const { size, atHandOver, memory } of this.#body.remove(flow, ({ sent }) => sent === 0)) {
      this.#waiting.body -= size;
      if (size > this.#message) this.largeBytes -= size;
      if (memory !== undefined) this.#memory.release(memory);
      atHandOver?.();
    }
  }

  /** Returns the next frame in parts. `max` limits the size of a new frame. Undefined: nothing may be sent now. */
  next(now = 0, max: number = this.#frame): Uint8Array[] | undefined {
    if (this.#repeatedBytes.control > 0) return this.#resend('control', now);
    if (this.#waiting.control > 0) return this.#fillControl(max, now);
    if (this.#repeatedBytes.body > 0) return this.#hasRoomForRepeated() ? this.#resend('body', now) : undefined;
    const free = this.#bodyFrame();
    return free === 0 ? undefined : this.#fillBody(Math.min(max, free), now);
  }

  /** Size of the next body frame. 0: wait for an ack instead of sending a tiny frame. */
  #bodyFrame(): number {
    if (this.#waiting.body === 0) return 0;
    const { bytes } = this.#limit;
    const largest = this.#largestFrame();
    this.#body.quantum = largest;
    const free = Math.min(largest, bytes - this.#inFlight);
    const wanted = Math.min(largest, bytes, frameHead + pieceHead + this.#waiting.body);
    return free < wanted ? 0 : Math.floor(free);
  }

  /** On a slow link, a frame of the full size would keep short messages waiting. */
  #largestFrame(): number {
    return Math.min(this.#frame, Math.max(minFrame, Math.floor(this.#limit.bytes / 8)));
  }

  /** The peer has read all frames up to this one; `read`: when, on its clock. */
  ack(frame: number, now: number, read?: number): void {
    if (frame < this.#linkStart) return; // An ack for the broken link. The peer repeats its position.
    this.#checkAck(frame);
    this.#forget(frame);
    this.#limit.acked(frame, now, read);
  }

  /**
   * Continues on another link whose peer has read all frames up to this one. Later frames are sent again with new
   * numbers, control before body. The peer cannot have received them, because the old link has ended on both sides.
   * @throws ProtocolError `badState` for a frame that was never sent, or was already acked.
   */
  rewind(read: number): void {
    this.#checkAck(read);
    this.#forget(read);
    const lost = this.#unacked.take();
    for (const traffic of ['control', 'body'] as const) {
      const underWay = lost.filter((sent) => sent.traffic === traffic);
      const repeated = resending.order(underWay, this.#repeated[traffic].take());
      this.#repeatedBytes[traffic] = repeated.reduce((sum, { size }) => sum + size, 0);
      for (const sent of repeated) this.#repeated[traffic].push(sent);
    }
    this.#number = this.#linkStart = read;
    this.#inFlight = this.#controlFrames = 0;
    this.#unasked = 0;
    this.#limit = new InFlightLimit(this.#constants);
  }

  #checkAck(frame: number): void {
    if (frame > this.#number || frame < this.#acked) {
      throw badState(`acked frame ${frame}, where ${this.#acked} to ${this.#number} were possible`);
    }
  }

  /** Forgets the frames up to this one. */
  #forget(frame: number): void {
    this.#acked = frame;
    let bytes = 0;
    for (let next = this.#unacked.peek(); next !== undefined && next.number <= frame; next = this.#unacked.peek()) {
      if (next.traffic === 'body') bytes += next.size;
      else this.#controlFrames -= 1;
      for (const memory of next.memory) this.#memory.release(memory);
      this.#unacked.drop();
    }
    this.#inFlight -= bytes;
  }

  #hasRoomForRepeated(): boolean {
    const size = this.#repeated.body.peek()?.size ?? 0;
    return this.#inFlight === 0 || this.#inFlight + size <= this.#limit.bytes;
  }

  #resend(traffic: Traffic, now: number): Uint8Array[] | undefined {
    const sent = this.#repeated[traffic].peek();
    if (sent?.parts === undefined) return undefined;
    this.#repeated[traffic].drop();
    this.#repeatedBytes[traffic] -= sent.size;
    return this.#handOver({ ...sent, pieces: sent.parts.slice(1) }, now);
  }

  /** Gives the frame its number, and remembers it until it is acked. */
  #handOver({ traffic, lane, size, pieces, memory }: Content, now: number): Uint8Array[] {
    this.#number += 1;
    if (traffic === 'body') this.#inFlight += size;
    else if (this.#keep) this.#controlFrames += 1;
    const asks = this.#asks(traffic, size);
    const frame = [writeFrameHead(traffic, this.#number, lane, asks), ...pieces];
    if (asks) this.#limit.sent(this.#number, traffic === 'body' ? this.#inFlight : 0, now);
    if (traffic === 'body' || this.#keep)
      this.#unacked.push({ number: this.#number, traffic, lane, size, parts: this.#keep ? frame : undefined, memory });
    return frame;
  }

  /**
   * Whether the ack of this frame will come as soon as it was read. The first frame of a link measures the delay without a queue.
   */
  #asks(traffic: Traffic, size: number): boolean {
    if (traffic === 'body') this.#unasked += size;
    if (this.#number > this.#linkStart + 1 && this.#unasked * 8 < this.#limit.bytes) return false;
    this.#unasked = 0;
    return true;
  }

  /**
   * A message that fits into the next frame is not split to fill the last eighth of this one, because the receiver
   * would have to copy it. If frames may be larger than the default, only large messages use the full size. Small
   * messages share frames of the default size, because keeping one of them keeps the whole frame in memory.
   */
  #fitsBetterAlone({ sent, size }: QueuedMessage, used: number, max: number): boolean {
    if (sent > 0) return false;
    // A message under way in pieces occupies a lane, and the receiver must copy it.
    if (size <= max - frameHead - pieceHead) return size > max - used - pieceHead;
    if (size > this.#frame - frameHead - pieceHead) return false;
    if (this.#frame > defaults.frame) return used + pieceHead + size > defaults.frame;
    const room = max - used - pieceHead;
    return size > room && room < this.#frame / 8;
  }

  #fillControl(max: number, now: number): Uint8Array[] {
    const pieces = new PieceWriter();
    let used = frameHead;
    for (let next = this.#control.peek(); next !== undefined; next = this.#control.peek()) {
      if (max - used <= pieceHead || (used > frameHead && this.#fitsBetterAlone(next, used, max))) break;
      used += this.#cut('control', next, max - used, pieces);
      if (next.sent < next.size) break;
      this.#control.drop();
      next.whenSent?.();
    }
    return this.#handOver({ traffic: 'control', lane: 0, size: used, pieces: pieces.finish(), memory: nothing }, now);
  }

  #fillBody(max: number, now: number): Uint8Array[] {
    const pieces = new PieceWriter();
    let used = frameHead;
    let lane: number | undefined;
    let memory = nothing;
    for (let next = this.#choose(max); next !== undefined; next = this.#choose(max)) {
      lane ??= next.lane ?? this.#freeLane();
      if (next.lane !== undefined && next.lane !== lane) break;
      if (max - used <= pieceHead || (used > frameHead && this.#fitsBetterAlone(next, used, max))) break;
      const length = this.#cut('body', next, max - used, pieces);
      used += length;
      this.#body.spend(next, length);
      if (next.sent < next.size) {
        this.#keepOpen(next, lane);
        break;
      }
      this.#body.drop(next);
      this.#closeLane(next);
      if (next.memory !== undefined) memory = [...memory, next.memory];
      next.whenSent?.();
    }
    return this.#handOver({ traffic: 'body', lane: lane ?? 0, size: used, pieces: pieces.finish(), memory }, now);
  }

  /** The body message whose turn it is. The oldest open one if no more can be under way in pieces. */
  #choose(max: number): QueuedMessage | undefined {
    const next = this.#body.peek();
    const [oldest] = this.#open;
    if (next === undefined || oldest === undefined || next.lane !== undefined) return next;
    if (next.size <= max - frameHead - pieceHead) return next;
    const hasRoom = this.#open.length < lanes - 1 && this.#openBytes + next.size <= this.#constants.bodyQueue;
    return hasRoom ? next : oldest;
  }

  #freeLane(): number {
    let lane = 0;
    while (this.#open.some((open) => open.lane === lane)) lane += 1;
    return lane;
  }

  #keepOpen(message: QueuedMessage, lane: number): void {
    if (message.lane !== undefined) return;
    message.lane = lane;
    this.#open.push(message);
    this.#openBytes += message.size;
  }

  #closeLane(message: QueuedMessage): void {
    if (message.lane === undefined) return;
    this.#open.splice(this.#open.indexOf(message), 1);
    this.#openBytes -= message.size;
    if (message.size > this.#message) this.largeBytes -= message.size;
  }

  /** Moves as much of a message into the frame as fits. Returns the number of bytes, with its head. */
  #cut(traffic: Traffic, message: QueuedMessage, room: number, pieces: PieceWriter): number {
    const length = cut(message, room - pieceHead, pieces);
    this.#waiting[traffic] -= length;
    return pieceHead + length;
  }
}
