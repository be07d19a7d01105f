/**
 * Finds the messages that a JetStream reader lost in transit when its connection broke, so that it can get them in
 * order.
 */

/** How far a consumer has delivered: its count of deliveries to all its readers, and the last sequence number. */
export interface Delivered {
  readonly consumer_seq: number;
  readonly stream_seq: number;
}

/** After this many deliveries in a row, a reader assumes that it is the only member of its group again. */
const alone = 1_000;
/** The maximum number of sequence numbers in one gap. */
const widest = 100_000;

/**
 * Finds the messages that were on their way to a reader when its connection broke. The server sends them again only after
 * `ackWait`, behind later ones. It does not say who has a message, so only a reader that was the only member of its group can
 * tell.
 */
export class Gaps {
  #last: Delivered | undefined;
  #inRow = alone;
  /** Messages that were asked for, and have neither come nor been refused. */
  #expected = 0;
  /** Messages that have come since the connection broke. Undefined: no gap is open. */
  #since: (readonly [count: number, place: number])[] | undefined;

  /** The server must be asked how far it has delivered. */
  get isOpen(): boolean {
    return this.#last === undefined || this.#since !== undefined;
  }

  /** Messages have come that may be behind a gap. */
  get isOvertaken(): boolean {
    return (this.#since?.length ?? 0) > 0;
  }

  /** Whether this reader is the only member of its group, and has received all deliveries up to the given count. */
  isAloneUpTo({ consumer_seq: count }: Delivered): boolean {
    return !this.isOpen && this.#inRow >= alone && (this.#last?.consumer_seq ?? 0) >= count;
  }

  expect(more: number): void {
    this.#expected = Math.max(0, this.#expected + more);
  }

  hear(count: number, place: number): void {
    this.expect(-1);
    this.#since?.push([count, place]);
    if (this.#since !== undefined || this.#last === undefined || count <= this.#last.consumer_seq) return;
    this.#inRow = count === this.#last.consumer_seq + 1 ? this.#inRow + 1 : 0;
    this.#last = { consumer_seq: count, stream_seq: Math.max(place, this.#last.stream_seq) };
  }

  broke(): void {
    this.#since ??= [];
  }

  /** Returns the sequence numbers among which the lost messages are. */
  close(now: Delivered): number[] {
    const [last = now, since = [], expected] = [this.#last, this.#since, this.#expected];
    [this.#last, this.#since, this.#expected] = [now, undefined, 0];
    for (const [count, place] of since) this.hear(count, place);
    const lost = now.consumer_seq - last.consumer_seq - since.filter(([count]) => count <= now.consumer_seq).length;
    if (lost > expected) this.#inRow = 0;
    if (lost <= 0 || this.#inRow < alone) return [];
    const length = Math.min(widest, now.stream_seq - last.stream_seq);
    return Array.from({ length }, (_, at) => last.stream_seq + 1 + at);
  }
}
