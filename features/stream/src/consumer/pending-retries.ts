/**
 * Tracks the retries that only this consumer can make, so that `close` can report them or turn them into dead letters.
 */
import type { Arrival, StreamEvent } from './stream-event.ts';

interface Retry<T> {
  readonly event: StreamEvent<T>;
  readonly error: unknown;
}

/** Tracks retried events that were not redelivered yet, and that only this consumer can handle. */
export class PendingRetries<T> {
  readonly #isBroadcast: boolean;
  /** By message and index in it. */
  readonly #all = new Map<Arrival | string, Map<number, Retry<T>>>();
  /** The previous error of each redelivered event. */
  readonly #earlier = new WeakMap<StreamEvent<T>, Pick<Retry<T>, 'error'>>();

  constructor(isBroadcast: boolean) {
    this.#isBroadcast = isBroadcast;
  }

  add(event: StreamEvent<T>, error: unknown): void {
    const message = this.#messageOf(event);
    this.#all.set(message, (this.#all.get(message) ?? new Map()).set(event.at, { event, error }));
  }

  /** The event has come again. */
  delete(event: StreamEvent<T>): void {
    if (this.#all.size === 0) return;
    const message = this.#messageOf(event);
    const retries = this.#all.get(message);
    const retry = retries?.get(event.at);
    if (retry) this.#earlier.set(event, { error: retry.error });
    if (retries?.delete(event.at) && retries.size === 0) this.#all.delete(message);
  }

  before(event: StreamEvent<T>): Pick<Retry<T>, 'error'> | undefined {
    return this.#earlier.get(event);
  }

  takeAll(): Retry<T>[] {
    const all = [...this.#all.values()].flatMap((retries) => [...retries.values()]);
    this.#all.clear();
    return all;
  }

  /** The identity of the event's message, which stays the same on redelivery. */
  #messageOf({ arrival, position }: StreamEvent<T>): Arrival | string {
    return this.#isBroadcast ? arrival : position;
  }
}
