/**
 * A producer's queue of outgoing events for one topic. It forms batches, keeps their order, and bounds their memory.
 *
 * `add` queues an event, whose value may still be on its way to the store. `#poll` decides when a batch is due, and
 * `#publish` sends it. A cancelled event is withdrawn unless it is in flight.
 */
import { ClusterError, holdProcess, onAbort, untilAborted, type Clock, type Timer } from '@muster/base';
import { eventBytes, type PackedEvent } from '../frame.ts';
import { cancelledBy } from '../stopping.ts';

/** A batch leaves as soon as one of these is reached. */
export interface Batch {
  readonly count: number;
  readonly bytes: number;
  /** Milliseconds after its first event. 0: at the end of the tick. */
  readonly ms: number;
}

export interface OutboxOptions {
  readonly batch: Batch;
  /** Size limit of all events that wait, in bytes. */
  readonly room: number;
  readonly clock: Clock;
  /** Resolves when the event system has the events. One call at a time. `signal`: no sender waits for them any more. */
  publish(events: readonly PackedEvent[], signal: AbortSignal): Promise<void>;
  /** The event was withdrawn before it left. */
  discard?(event: PackedEvent): void;
}

/** An event that was accepted and is not published yet. */
interface UnpublishedEvent {
  /** Undefined until its value is in the store; null if it could not be stored, was withdrawn, or has left. */
  event: PackedEvent | undefined | null;
  /** The bytes that it takes of the outbox's capacity. */
  bytes: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  /** Calls of `flush` that wait for it. */
  flushes?: (() => void)[];
}

/**
 * Queues the outgoing events of one topic, and publishes them in order, one batch at a time. Events that are sent while a batch
 * is in flight go into the next, so batches grow with the load.
 */
export class Outbox {
  readonly #options: OutboxOptions;
  #waiting: UnpublishedEvent[] = [];
  #bytes = 0;
  #timer: Timer | undefined;
  #isDue = false;
  /** The first events, while they are published. `wanted` counts those whose senders still wait. */
  #flight: { readonly events: readonly UnpublishedEvent[]; wanted: number; readonly stop: AbortController } | undefined;
  /** Senders wait while there are events, and the clock's timers do not keep their process alive. */
  #release: (() => void) | undefined;
  /** This many of the first events leave without waiting for others. */
  #urgent = 0;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /**
   * Called before a value is stored, since nobody would remove the value of a refused event. @throws ClusterError
   * `overloaded`
   */
  mustHaveRoom(bytes: number): void {
    if (this.#bytes === 0 || this.#bytes + bytes <= this.#options.room) return;
    const text = `${this.#waiting.length} events with ${this.#bytes} bytes wait to be published. Await send(), or raise "room".`;
    throw new ClusterError('overloaded', text);
  }

  /** Adds an event, whose value may still be on its way to the store. @throws ClusterError `overloaded`, `cancelled` */
  add(bytes: number, packed: PackedEvent | Promise<PackedEvent>, signal?: AbortSignal): Promise<void> {
    let forget: (() => void) | undefined;
    const sent = new Promise<void>((resolve, reject) => {
      this.mustHaveRoom(bytes);
      this.#bytes += bytes;
      this.#release ??= holdProcess();
      const isReady = !(packed instanceof Promise);
      const waiting: UnpublishedEvent = { event: isReady ? packed : undefined, bytes, resolve, reject };
      this.#waiting.push(waiting);
      if (signal) forget = onAbort(signal, () => this.#cancel(waiting, signal));
      if (isReady) return this.#poll();
      packed.then(
        (event) => this.#ready(waiting, event),
        (error: unknown) => this.#withdraw(waiting, error),
      );
    });
    return forget ? sent.finally(forget) : sent;
  }

  /** Gives up all events: their sends fail with `error`. */
  abort(error: unknown): void {
    const left = this.#waiting.slice(this.#flight?.events.length ?? 0);
    this.#flight?.stop.abort(error);
    for (const waiting of left) this.#drop(waiting, error);
    this.#urgent = this.#waiting.length;
    this.#poll();
  }

  /** Publishes all that waits. Resolves when that is over, also if it has failed: each `send` tells how it went. */
  async flush(): Promise<void> {
    const last = this.#waiting.at(-1);
    if (last === undefined) return;
    this.#urgent = this.#waiting.length;
    const over = new Promise<void>((resolve) => (last.flushes ??= []).push(resolve));
    this.#poll();
    await over;
  }

  #ready(waiting: UnpublishedEvent, event: PackedEvent): void {
    if (waiting.event === null) return this.#options.discard?.(event);
    waiting.event = event;
    this.#poll();
  }

  #cancel(waiting: UnpublishedEvent, signal: AbortSignal): void {
    if (waiting.event === null) return;
    const flight = this.#flight;
    if (!flight?.events.includes(waiting)) return this.#withdraw(waiting, notSent(signal));
    const error = cancelledBy(signal, 'The send was cancelled while its event was under way. It may still arrive.');
    waiting.reject(error);
    flight.wanted -= 1;
    if (flight.wanted === 0) flight.stop.abort(error);
  }

  #withdraw(waiting: UnpublishedEvent, error: unknown): void {
    this.#drop(waiting, error);
    if (this.#options.batch.ms > 0) this.#vacate(waiting);
    this.#poll();
  }

  /** In a batch that is still being filled, a later event takes its place. That one would otherwise wait alone for the next batch. */
  #vacate(waiting: UnpublishedEvent): void {
    const { length } = this.#waiting;
    const leaving = Math.max(this.#urgent, this.#flight?.events.length ?? 0);
    const at = this.#waiting.indexOf(waiting, length - ((length - leaving) % this.#options.batch.count));
    // The only one leaves as an empty batch, which ends the wait.
    if (at >= 0 && length > 1) this.#waiting.splice(at, 1);
  }

  /** It stays in the list until it is reached, but frees its capacity. */
  #drop(waiting: UnpublishedEvent, error: unknown): void {
    if (waiting.event) this.#options.discard?.(waiting.event);
    this.#bytes -= waiting.bytes;
    waiting.bytes = 0;
    waiting.event = null;
    waiting.reject(error);
  }

  /** Decides whether a batch leaves now, later, or when the one before it has arrived. */
  #poll(): void {
    if (this.#flight || this.#waiting.length === 0) return;
    const { batch, clock } = this.#options;
    const isFull = this.#waiting.length >= batch.count || this.#bytes >= batch.bytes;
    // Withdrawn events must not keep the process alive until their batch is due.
    const isVoid = this.#bytes === 0 && this.#waiting.every(({ event }) => event === null);
    if (this.#isDue || this.#urgent > 0 || isFull || isVoid) return void this.#publish();
    if (this.#timer) return;
    const due = (): void => {
      this.#timer = undefined;
      this.#isDue = true;
      this.#poll();
    };
    if (batch.ms > 0) this.#timer = clock.after(batch.ms, due);
    else {
      this.#timer = { cancel: () => {} };
      clock.soon(due);
    }
  }

  async #publish(): Promise<void> {
    const taken = this.#take();
    if (this.#options.batch.ms > 0) this.#endWait(taken.length);
    if (taken.length === 0) return;
    this.#isDue = false;
    const left = taken.filter(({ event }) => event !== null);
    const stop = new AbortController();
    this.#flight = { events: taken, wanted: left.length, stop };
    try {
      const events = left.map(({ event }) => event as PackedEvent);
      await (left.length > 0 && untilAborted(this.#options.publish(events, stop.signal), stop.signal));
      for (const { resolve } of left) resolve();
    } catch (error) {
      for (const { reject } of left) reject(error);
    }
    // A signal that is aborted from now on must not take the value of an event that readers may have.
    for (const waiting of taken) waiting.event = null;
    this.#waiting = this.#waiting.slice(taken.length);
    for (const { bytes } of taken) this.#bytes -= bytes;
    this.#urgent = Math.max(0, this.#urgent - taken.length);
    for (const { flushes } of taken) for (const resolve of flushes ?? []) resolve();
    this.#flight = undefined;
    if (this.#waiting.length > 0) return this.#poll();
    if (this.#options.batch.ms > 0) this.#stopTimer();
    this.#release?.();
    this.#release = undefined;
  }

  /** A batch is due, and its first `ready` events leave. Those whose values are not stored yet must not wait for another one. */
  #endWait(ready: number): void {
    const next = this.#waiting[ready];
    if (next && next.event !== undefined) return;
    this.#urgent ||= Math.min(this.#waiting.length, this.#options.batch.count);
    this.#stopTimer();
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** The first events that are ready, as many as fit one batch. */
  #take(): readonly UnpublishedEvent[] {
    const { batch } = this.#options;
    // The rest of a batch takes nothing from the next one, which would then wait although it was full.
    const max = batch.ms > 0 && this.#urgent > 0 ? Math.min(this.#urgent, batch.count) : batch.count;
    let count = 0;
    let bytes = 0;
    for (const waiting of this.#waiting) {
      const { event } = waiting;
      if (event === undefined) break;
      // Of a value in the store only the key travels, and the size of a lazy value was not known at first.
      bytes += event && (event.isKey || waiting.bytes === 0) ? eventBytes(event) : waiting.bytes;
      if (count > 0 && (count >= max || bytes > batch.bytes)) break;
      count += 1;
    }
    return this.#waiting.slice(0, count);
  }
}

export function notSent(signal: AbortSignal): ClusterError {
  return cancelledBy(signal, 'The send was cancelled, and its event was not published.');
}
