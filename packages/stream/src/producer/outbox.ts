import { ClusterError, type Clock, type Timer } from '@muster/base';
import { eventBytes, type PackedEvent } from '../frame.ts';

/** A batch leaves as soon as one of these is reached. */
export interface Batch {
  readonly count: number;
  readonly bytes: number;
  /** Milliseconds after its first event. 0: at the end of the turn. */
  readonly ms: number;
}

export interface OutboxOptions {
  readonly batch: Batch;
  /** Size limit of all events that wait, in bytes. */
  readonly room: number;
  readonly clock: Clock;
  /** Resolves when the event system has the events. One call at a time. */
  publish(events: readonly PackedEvent[]): Promise<void>;
}

/** An event that was accepted and is not published yet. */
interface UnpublishedEvent {
  /** Undefined until its value is in the store; null if it could not be stored. */
  event: PackedEvent | undefined | null;
  /** What it takes of the room. */
  readonly bytes: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  /** Calls of `flush` that wait for it. */
  flushes?: (() => void)[];
}

/**
 * The events of one topic on their way out: in the order in which they were sent, and one batch at a time. What is sent while a batch
 * is under way leaves with the next, so that batches grow with the load.
 */
export class Outbox {
  readonly #options: OutboxOptions;
  #waiting: UnpublishedEvent[] = [];
  #bytes = 0;
  #timer: Timer | undefined;
  #isDue = false;
  #isPublishing = false;
  /** So many of the first events leave without waiting for others. */
  #urgent = 0;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** Adds an event, whose value may still be on its way to the store. @throws ClusterError `overloaded` */
  add(bytes: number, packed: PackedEvent | Promise<PackedEvent>): Promise<void> {
    if (this.#bytes > 0 && this.#bytes + bytes > this.#options.room) {
      const text = `${this.#waiting.length} events with ${this.#bytes} bytes wait to be published. Await send(), or raise "room".`;
      return Promise.reject(new ClusterError('overloaded', text));
    }
    this.#bytes += bytes;
    return new Promise<void>((resolve, reject) => {
      const isReady = !(packed instanceof Promise);
      const waiting: UnpublishedEvent = { event: isReady ? packed : undefined, bytes, resolve, reject };
      this.#waiting.push(waiting);
      if (isReady) return this.#look();
      packed.then(
        (event) => this.#ready(waiting, event),
        (error: unknown) => {
          reject(error);
          this.#ready(waiting, null);
        },
      );
    });
  }

  /** Publishes all that waits. Resolves when that is over, also if it has failed: each `send` tells how it went. */
  async flush(): Promise<void> {
    const last = this.#waiting.at(-1);
    if (last === undefined) return;
    this.#urgent = this.#waiting.length;
    const over = new Promise<void>((resolve) => (last.flushes ??= []).push(resolve));
    this.#look();
    await over;
  }

  #ready(waiting: UnpublishedEvent, event: PackedEvent | null): void {
    waiting.event = event;
    this.#look();
  }

  /** Decides whether a batch leaves now, later, or when the one before it has arrived. */
  #look(): void {
    if (this.#isPublishing || this.#waiting.length === 0) return;
    const { batch, clock } = this.#options;
    const isFull = this.#waiting.length >= batch.count || this.#bytes >= batch.bytes;
    if (this.#isDue || this.#urgent > 0 || isFull) return void this.#publish();
    if (this.#timer) return;
    const due = (): void => {
      this.#timer = undefined;
      this.#isDue = true;
      this.#look();
    };
    if (batch.ms > 0) this.#timer = clock.after(batch.ms, due);
    else {
      this.#timer = { cancel: () => {} };
      clock.soon(due);
    }
  }

  async #publish(): Promise<void> {
    const taken = this.#take();
    if (taken.length === 0) return;
    this.#isPublishing = true;
    this.#isDue = false;
    const left = taken.filter(({ event }) => event !== null);
    try {
      if (left.length > 0) await this.#options.publish(left.flatMap(({ event }) => event ?? []));
      for (const { resolve } of left) resolve();
    } catch (error) {
      for (const { reject } of left) reject(error);
    }
    this.#waiting = this.#waiting.slice(taken.length);
    for (const { bytes } of taken) this.#bytes -= bytes;
    this.#urgent = Math.max(0, this.#urgent - taken.length);
    for (const { flushes } of taken) for (const resolve of flushes ?? []) resolve();
    this.#isPublishing = false;
    this.#look();
  }

  /** The first events that are ready, as many as fit one batch. */
  #take(): readonly UnpublishedEvent[] {
    const { batch } = this.#options;
    let count = 0;
    let bytes = 0;
    for (const waiting of this.#waiting) {
      const { event } = waiting;
      if (event === undefined) break;
      // Of a value in the store only the key travels.
      bytes += event?.isKey ? eventBytes(event) : waiting.bytes;
      if (count > 0 && (count >= batch.count || bytes > batch.bytes)) break;
      count += 1;
    }
    return this.#waiting.slice(0, count);
  }
}
