import type { Constants } from '../constants.ts';
import { Queue } from './queue.ts';

/** A frame whose ack measures the one-way delay. */
interface Sample {
  readonly number: number;
  /** Body bytes in flight when it was sent, its own included. */
  readonly bytes: number;
  readonly at: number;
}

/** The limit never falls below this. */
const smallest = 4_096;

/** Time between two measurements of the delay without a queue, in ms. */
const pollEvery = 10_000;

/**
 * Limits the body bytes that are sent without a session-ack, because nothing can overtake them. They may wait in front
 * of the link for `inFlightTime` and a quarter of the round trip. So the link is always busy, and a short message waits
 * only a moment.
 *
 * A frame's queueing delay is its one-way time minus the shortest one seen, on the peer's clock. So queues in the other direction
 * do not count. Since a busy link always has a queue, the limit is lowered for one round from time to time, to measure the delay
 * without the queue.
 */
export class InFlightLimit {
  readonly #constants: Constants;
  readonly #min: number;
  readonly #samples: Queue<Sample> = new Queue();
  #bytes: number;
  /** The shortest time from here to the peer, by two clocks that differ. */
  #way = Infinity;
  /** The shortest time there and back. */
  #roundTrip = Infinity;
  /** The last frame that was sent under an earlier limit. */
  #before = 0;
  #last = 0;
  /** Whether no queue was seen yet: the limit doubles with each round. */
  #isStarting = true;
  /** How often the limit was lowered in a row, and the queue in ms when that began. */
  #lowered = 0;
  #queueBefore = 0;
  /** The limit to return to, while the way is measured. */
  #usual: number | undefined;
  #lookAt: number | undefined;

  constructor(constants: Constants) {
    this.#constants = constants;
    this.#bytes = Math.max(64, Math.floor(constants.inFlight / 8));
    this.#min = Math.min(this.#bytes, smallest);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** A frame was sent that will be acked as soon as it was read. `bytes`: body in flight, with this frame. */
  sent(number: number, bytes: number, now: number): void {
    this.#last = number;
    this.#samples.push({ number, bytes, at: now });
  }

  /** All frames up to this one were read. `read`: when, on the peer's clock. */
  acked(number: number, now: number, read: number = now): void {
    let newest: Sample | undefined;
    for (let next = this.#samples.peek(); next !== undefined && next.number <= number; next = this.#samples.peek()) {
      newest = next;
      this.#samples.drop();
    }
    if (newest !== undefined) this.#measure(newest, now, read - newest.at);
  }

  #measure({ number, bytes, at }: Sample, now: number, way: number): void {
    const roundTrip = Math.max(now - at, 0.01);
    this.#way = Math.min(this.#way, way);
    this.#roundTrip = Math.min(this.#roundTrip, roundTrip);
    if (number <= this.#before || bytes === 0) return;
    if (this.#usual !== undefined) {
      this.#way = way;
      this.#roundTrip = roundTrip;
      this.#set(this.#usual);
      this.#usual = undefined;
      return;
    }
    const max = this.#constants.inFlightTime + this.#roundTrip / 4;
    const queue = way - this.#way;
    const fitting = (bytes * (roundTrip - queue + max)) / roundTrip;
    if (queue > max) return this.#lower(fitting, queue, way);
    this.#lowered = 0;
    if (this.#isStarting && 2 * bytes >= this.#bytes) this.#set(2 * this.#bytes);
    else if (fitting > this.#bytes) this.#set(Math.min(fitting, 2 * this.#bytes));
    else if (queue > max / 2) this.#look(now);
  }

  #lower(fitting: number, queue: number, way: number): void {
    this.#isStarting = false;
    if (this.#lowered === 0) this.#queueBefore = queue;
    this.#lowered += 1;
    this.#set(Math.max(fitting, this.#bytes / 2));
    if (this.#lowered < 3 || queue * 1.5 < this.#queueBefore) return;
    // With less in flight it takes as long: the way has become longer, or the peer is busy with something else.
    this.#way = way;
    this.#isStarting = true;
    this.#lowered = 0;
  }

  #look(now: number): void {
    this.#lookAt ??= now + pollEvery;
    if (now < this.#lookAt) return;
    this.#lookAt = now + pollEvery;
    this.#usual = this.#bytes;
    this.#set(this.#bytes / 4);
  }

  #set(bytes: number): void {
    const { inFlightMax } = this.#constants;
    this.#bytes = Math.floor(Math.min(Math.max(inFlightMax, this.#min), Math.max(this.#min, bytes)));
    this.#before = this.#last;
  }
}
