// Congestion control for a channel: adapts the limit on unacked body bytes to the measured delay of the link.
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
const probeEvery = 10_000;

/**
 * Limits the body bytes that are sent without a session-ack, because nothing can overtake them. The limit lets them
 * queue for at most `inFlightTime` and a quarter of the round trip. So the link is always busy, and a short message
 * waits only a moment.
 *
 * A frame's queueing delay is its one-way time minus the shortest one seen, on the peer's clock. So queues in the other
 * direction do not count. Since a busy link always has a queue, the limit is lowered for one round from time to time,
 * to measure the delay without the queue.
 */
export class InFlightLimit {
  readonly #constants: Constants;
  readonly #min: number;
  readonly #samples: Queue<Sample> = new Queue();
  #bytes: number;
  /** The shortest one-way time to the peer. It includes the offset between the two clocks. */
  #minOneWay = Infinity;
  /** The shortest time there and back. */
  #minRoundTrip = Infinity;
  /** The last frame that was sent under an earlier limit. */
  #before = 0;
  #last = 0;
  /** Whether no queue was seen yet: the limit doubles with each round. */
  #isStarting = true;
  /** How often the limit was lowered in a row, and the queue in ms when that began. */
  #lowered = 0;
  #queueBefore = 0;
  /** The limit to restore after a probe, which lowers it to measure the delay without a queue. */
  #limitBeforeProbe: number | undefined;
  #nextProbeAt: number | undefined;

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
    this.#minOneWay = Math.min(this.#minOneWay, way);
    this.#minRoundTrip = Math.min(this.#minRoundTrip, roundTrip);
    if (number <= this.#before || bytes === 0) return;
    if (this.#limitBeforeProbe !== undefined) {
      this.#minOneWay = way;
      this.#minRoundTrip = roundTrip;
      this.#set(this.#limitBeforeProbe);
      this.#limitBeforeProbe = undefined;
      return;
    }
    const max = this.#constants.inFlightTime + this.#minRoundTrip / 4;
    const queue = way - this.#minOneWay;
    const fitting = (bytes * (roundTrip - queue + max)) / roundTrip;
    if (queue > max) return this.#lower(fitting, queue, way);
    this.#lowered = 0;
    if (this.#isStarting && 2 * bytes >= this.#bytes) this.#set(2 * this.#bytes);
    else if (fitting > this.#bytes) this.#set(Math.min(fitting, 2 * this.#bytes));
    else if (queue > max / 2) this.#probeIfDue(now);
  }

  #lower(fitting: number, queue: number, way: number): void {
    this.#isStarting = false;
    if (this.#lowered === 0) this.#queueBefore = queue;
    this.#lowered += 1;
    this.#set(Math.max(fitting, this.#bytes / 2));
    if (this.#lowered < 3 || queue * 1.5 < this.#queueBefore) return;
    // The delay stays although less is in flight: the path has become slower, or the peer is busy.
    this.#minOneWay = way;
    this.#isStarting = true;
    this.#lowered = 0;
  }

  #probeIfDue(now: number): void {
    this.#nextProbeAt ??= now + probeEvery;
    if (now < this.#nextProbeAt) return;
    this.#nextProbeAt = now + probeEvery;
    this.#limitBeforeProbe = this.#bytes;
    this.#set(this.#bytes / 4);
  }

  #set(bytes: number): void {
    const { inFlightMax } = this.#constants;
    this.#bytes = Math.floor(Math.min(Math.max(inFlightMax, this.#min), Math.max(this.#min, bytes)));
    this.#before = this.#last;
  }
}
