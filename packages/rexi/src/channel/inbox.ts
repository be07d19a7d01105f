import type { Constants } from '../constants.ts';
import { defaults } from '../constants.ts';
import { Reader } from '../message/layout.ts';
import type { Traffic } from '../message/layouts.ts';
import { Assembly } from './assembly.ts';
import type { Frame, Piece } from './frame.ts';
import { badFrame, readFrame, tooLarge } from './frame.ts';
import { mayBeLarge } from './large-messages.ts';

/** The receiving side of a channel: turns frames into messages, in order and exactly once, and decides when to ack. */
export class Inbox {
  readonly #constants: Constants;
  /** The unfinished message of control traffic, and those of body traffic, one for each lane. */
  readonly #unfinished: Record<Traffic, Assembly | undefined>[] = [];
  /** Their bytes. */
  #unfinishedBytes = 0;
  readonly #largest: number;
  /** The size of the last message that came in pieces. */
  #likely = 0;
  #isAsked = false;
  #number = 0;
  #acked = 0;

  /** `largest`: see `largestWith`. */
  constructor(constants: Constants, largest: number = constants.message) {
    this.#largest = largest;
    this.#constants = constants;
  }

  /**
   * Returns the messages that this frame completes.
   * @throws ProtocolError `badFrame` or `tooLarge`. The link is then unusable.
   */
  take(bytes: Uint8Array): Reader[] {
    // The limit does not depend on the frames that this side sends: a node with smaller frames still accepts larger
    // ones.
    const largest = Math.max(defaults.frame, this.#constants.frame);
    if (bytes.length > largest) throw tooLarge(`a frame of ${bytes.length} bytes, more than ${largest}`);
    const frame = readFrame(bytes);
    if (frame.number !== this.#number + 1) throw badFrame(`has the number ${frame.number} after ${this.#number}`);
    this.#number = frame.number;
    const messages: Reader[] = [];
    this.#isAsked ||= frame.asks;
    for (const piece of frame.pieces) {
      const message = this.#add(frame, piece);
      if (message !== undefined) messages.push(message);
    }
    return messages;
  }

  /** The last frame that was read. */
  get read(): number {
    return this.#number;
  }

  /** The frame to ack, if the peer may be waiting for an ack. */
  get due(): number | undefined {
    const { controlFrames } = this.#constants;
    const isDue = this.#isAsked || (this.#number - this.#acked) * 64 >= controlFrames;
    return isDue ? this.#number : undefined;
  }

  /** The frame to ack, if anything was read since the last ack. */
  get unacked(): number | undefined {
    return this.#number > this.#acked ? this.#number : undefined;
  }

  acked(): void {
    this.#acked = this.#number;
    this.#isAsked = false;
  }

  #add({ traffic, lane }: Frame, { first, last, content }: Piece): Reader | undefined {
    const all = (this.#unfinished[lane] ??= { control: undefined, body: undefined });
    const unfinished = all[traffic];
    if (first !== (unfinished === undefined)) {
      throw badFrame(first ? 'starts a message inside another one' : 'continues a message that was not started');
    }
    const size = (unfinished?.size ?? 0) + content.left;
    const { message, bodyQueue } = this.#constants;
    const limit = size > message && mayBeLarge(unfinished?.bytes) ? this.#largest : message;
    if (size > limit) throw tooLarge(`a message of more than ${limit} bytes`);
    if (unfinished === undefined && last) return content;
    this.#unfinishedBytes += content.left;
    if (this.#unfinishedBytes > Math.max(bodyQueue, this.#largest + message))
      throw tooLarge(`unfinished messages of ${this.#unfinishedBytes} bytes`);
    if (unfinished === undefined) {
      all[traffic] = new Assembly(content.unread, this.#likely);
      return undefined;
    }
    unfinished.add(content.unread);
    if (!last) return undefined;
    all[traffic] = undefined;
    this.#unfinishedBytes -= size;
    this.#likely = size;
    return new Reader(unfinished.finish());
  }
}
