import type { Clock, Constants, Link, LinkEnd, Message, ObjectChunk, Timer } from '@muster/rexi';
import { CloseCode, Liveness, ProtocolError } from '@muster/rexi';
import { violation } from '../objects/transfer.ts';
import { Batch, ChunkReader, readMessages, type ChunkTarget, type SharedTails } from './channel-codec.ts';
import { RingReader, RingWriter, type Rings } from './ring.ts';

export interface ServerChannelOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  /** Handles a message. A ProtocolError closes the link with its code. */
  readonly message: (message: Message) => void;
  /** Where to put the bytes of an object's chunk. */
  readonly place?: ChunkTarget;
  /** Called once, as the last event. */
  readonly ended: (end: LinkEnd) => void;
  /**
   * If more bytes than this wait for the peer, no more messages are read from it. Default: no limit. Only one side may
   * have a limit, because both could otherwise wait for each other.
   */
  readonly maxQueued?: number;
}

/** The request number for acks of shared memory. No call uses it. */
const ring = 0;
/** The peer is informed after this number of shared bytes, so that it can read them while more are written. */
const notifyAfterBytes = 65_536;
/**
 * Maximum number of chunks that wait for space in shared memory. Further ones use the socket, and the peer is not read
 * until it has accepted them.
 */
const maxWaiting = 1_024;

/**
 * The message exchange with an object server over one link. Unlike between nodes, messages have no priorities, and it ends with
 * its link. Messages of one tick are sent together. With shared memory, large data goes there, and chunks of objects wait for
 * free space while other messages overtake them.
 */
export class ServerChannel {
  readonly #link: Link;
  readonly #options: ServerChannelOptions;
  readonly #batch = new Batch();
  readonly #parts: ChunkReader;
  readonly #liveness: Liveness;
  #writer: RingWriter | undefined;
  #reader: RingReader | undefined;
  readonly #shared: SharedTails;
  /** Chunks that wait for space. */
  readonly #waiting: ObjectChunk[] = [];
  #isFlushing = false;
  #isPaused = false;
  #isClosing = false;
  /** Total number of bytes that were passed to the link. */
  #handedOver = 0;
  #tick: Timer | undefined;

  constructor(link: Link, options: ServerChannelOptions) {
    this.#link = link;
    this.#options = options;
    this.#parts = new ChunkReader(this.#take);
    this.#liveness = new Liveness(options.constants, options.clock.now());
    this.#shared = { ring: () => this.#reader, place: options.place ?? (() => undefined) };
    link.handle({
      borrows: true,
      frame: (bytes, isBorrowed) =>
        this.#hear(() => readMessages(bytes as Buffer, this.#take, this.#shared, isBorrowed)),
      part: (bytes, left) => this.#hear(() => this.#parts.read(bytes as Buffer, left)),
      drained: () => this.#pause(false),
      ended: (end) => this.#end(end),
    });
    this.#beat(options.clock.now());
  }

  /** `tail`: bytes after the value of a request. */
  send(message: Message, tail?: Uint8Array): void {
    if (this.#isClosing) return;
    this.#flushSoon();
    if (this.#writer && message.type === 'object-chunk') this.#waiting.push(message);
    else this.#batch.add(message, tail);
    if (this.#batch.shared >= notifyAfterBytes) this.#handOver();
  }

  /** From now on, both sides use shared memory for large data. */
  share({ writes, reads }: Rings): void {
    this.#writer = new RingWriter(writes);
    this.#reader = new RingReader(reads);
    this.#batch.share(this.#writer);
  }

  #flushSoon(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    if (this.#link.queued === 0) this.#batch.reuse();
    this.#options.clock.soon(this.#flush);
  }

  /** Sends waiting messages and the reason, then closes the link. */
  close(code: number, reason: string): void {
    if (this.#isClosing) return;
    this.#flush();
    this.#isClosing = true;
    this.#link.close(code, reason);
  }

  readonly #flush = (): void => {
    this.#isFlushing = false;
    if (this.#isClosing) return;
    if (this.#reader?.isDue) this.#batch.add({ type: 'object-ack', id: ring, bytes: this.#reader.tell() });
    this.#handOver();
    for (let [next] = this.#waiting; next && this.#hasRoom(next); [next] = this.#waiting) {
      this.#batch.add(next);
      this.#handOver(); // The peer reads it while the next chunk is written.
      this.#waiting.shift();
    }
    if (this.#link.queued > (this.#options.maxQueued ?? Infinity)) this.#pause(true);
  };

  #handOver(): void {
    if (this.#writer?.flush() === false) return this.#link.abort('the shared memory cannot be written');
    const frames = this.#batch.take();
    for (const frame of frames) for (const part of frame) this.#handedOver += part.length;
    if (this.#link.sendNow) this.#link.sendNow(frames);
    else for (const frame of frames) this.#link.send(frame);
  }

  #hasRoom({ bytes }: ObjectChunk): boolean {
    return this.#waiting.length > maxWaiting || this.#writer?.hasToWait(bytes.length) !== true;
  }

  /** A peer that does not read is not read either, because its answers would use memory here. */
  #pause(is: boolean): void {
    if (this.#isPaused === is) return;
    this.#isPaused = is;
    if (is) return this.#link.pause();
    this.#liveness.hear(this.#options.clock.now()); // The peer accepts data, and its own messages were not read meanwhile.
    this.#link.resume();
  }

  #hear(read: () => void): void {
    if (this.#isClosing) return;
    this.#liveness.hear(this.#options.clock.now());
    try {
      read();
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.close(error.closeCode, error.message);
    }
    if (this.#reader?.isDue) this.#flushSoon();
  }

  readonly #take = (message: Message): void => {
    if (this.#isClosing) return;
    if (message.type !== 'object-ack' || message.id !== ring) return this.#options.message(message);
    if (this.#writer === undefined) throw violation('took shared bytes, where none are');
    this.#writer.taken(message.bytes);
    if (this.#waiting.length > 0) this.#flushSoon();
  };

  /** Sends one heartbeat per interval and checks the peer's silence. */
  #beat(due: number): void {
    const { clock, constants } = this.#options;
    const now = clock.now();
    // A late timer means that this process was stopped, not that the peer is silent.
    if (now - due > constants.heartbeat) this.#liveness.wasStopped(now);
    if (this.#isLost(now)) {
      this.close(CloseCode.stalled, `nothing was heard or taken for ${constants.write} ms`);
      return this.#link.abort('stalled');
    }
    this.send({ type: 'heartbeat', stamp: Math.floor(now) });
    this.#tick = clock.after(constants.heartbeat, () => this.#beat(now + constants.heartbeat));
  }

  #isLost(now: number): boolean {
    const isStalled = this.#liveness.stalled(now, this.#handedOver, this.#link.queued);
    return isStalled || (!this.#isPaused && this.#liveness.gone(now));
  }

  #end(end: LinkEnd): void {
    this.#isClosing = true;
    this.#tick?.cancel();
    this.#options.ended(end);
  }
}
