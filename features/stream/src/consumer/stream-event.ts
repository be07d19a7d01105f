/** `StreamEvent`, the object that a consumer's user gets for each event, and the types that tie it to its consumer. */
import type { CallOptions, ObjectRef } from '@muster/store';
import type { Delivery } from '../events.ts';
import { eventBytes, type Frame, type PackedEvent } from '../frame.ts';

/** Options of `event.retry`. */
export interface RetryOptions {
  /** Milliseconds before the next attempt. Later events go first meanwhile. Default: the consumer's `backoff`, during which they wait. */
  readonly after?: number | undefined;
  /** Why it has failed: kept with the event if this was its last attempt. An error of a drain, restart or deployment counts no attempt. */
  readonly error?: unknown;
}

/** Events that have arrived in one message, which is acknowledged when each of its events is. */
export interface Arrival {
  readonly delivery: Delivery;
  readonly frame: Frame;
  /** Events that are not acknowledged. */
  left: number;
}

export type Decision = 'acknowledged' | 'handed back' | 'rejected' | 'retried';

/** The state only moves forward. A redelivered event is a new object. */
export type EventState =
  | { readonly is: 'fetched' }
  | { readonly is: 'handed' }
  /** `stored` resolves when the event system knows the decision. */
  | { readonly is: 'settled'; readonly stored: Promise<void>; readonly as: Decision };

const fetched: EventState = { is: 'fetched' };

/** The consumer's operations that its events call. */
export interface Handler<T> {
  readonly topic: string;
  decode(bytes: Uint8Array): unknown;
  refTo(key: string, arrival: Arrival): ObjectRef<T>;
  acknowledge(event: StreamEvent<T>): Promise<void>;
  retry(event: StreamEvent<T>, options: RetryOptions): Promise<void>;
  reject(event: StreamEvent<T>, error: unknown, attempts: number): Promise<void>;
}

/**
 * An event of a stream. Its value is fetched when somebody asks for it. The first call of `acknowledge`, `retry` or `reject` decides
 * about it; later ones only wait for that decision. A consumer that closes decides too: it hands the event back.
 */
export class StreamEvent<T> {
  /** 1, and one more for each time that user code has failed or died on this event. */
  readonly attempt: number;
  /** @internal The attempt with which it has come. Further ones of `dispatch` do not count for the consumer. */
  readonly cameWith: number;
  /** @internal */
  readonly arrival: Arrival;
  /** @internal Its index in its message. */
  readonly at: number;
  /** @internal */
  state: EventState = fetched;
  readonly #handler: Handler<T>;

  /** @internal */
  constructor(handler: Handler<T>, arrival: Arrival, at: number, attempt: number) {
    this.#handler = handler;
    this.arrival = arrival;
    this.at = at;
    this.attempt = attempt;
    this.cameWith = attempt;
  }

  get topic(): string {
    return this.#handler.topic;
  }

  /** The same each time the event is delivered: the key by which to recognise one that was handled before. */
  get id(): string {
    const { producer, first } = this.arrival.frame;
    return this.#packed.id ?? `${producer}.${first + this.at}`;
  }

  /** Which producer has sent it. A producer's events arrive in order. */
  get producer(): string {
    return this.arrival.frame.producer;
  }

  /** Its position in its topic, to read from there again; empty if the event system stores nothing. */
  get position(): string {
    return this.arrival.delivery.position;
  }

  get metadata(): unknown {
    const { metadata } = this.#packed;
    return metadata && this.#handler.decode(metadata);
  }

  /**
   * Stays at its store until `get` is called, and can be passed to a job. Its object goes with the event, so a producer that gets this sends
   * a copy, which stays until you drop it. Undefined if the value came with the event.
   */
  get ref(): ObjectRef<T> | undefined {
    const { isKey, body } = this.#packed;
    return isKey ? this.#handler.refTo(Buffer.from(body).toString(), this.arrival) : undefined;
  }

  /** @internal Whether the value came with the event. */
  get isInline(): boolean {
    return !this.#packed.isKey;
  }

  /** @internal Bytes that it has in its message. */
  get size(): number {
    return eventBytes(this.#packed);
  }

  /** @internal The value that came with the event. */
  get inlineValue(): T {
    return this.#handler.decode(this.#packed.body) as T;
  }

  /** The value: fetched if it is at a store. @throws StoreError as `ObjectRef.get` does */
  async get(options: CallOptions = {}): Promise<T> {
    const { ref } = this;
    return ref ? ref.get(options) : this.inlineValue;
  }

  /** The event is done with. Resolves when the event system knows; its object is removed if no other reader needs it. */
  acknowledge(): Promise<void> {
    return this.#handler.acknowledge(this);
  }

  /** Hands the event back for another attempt. After its last attempt it goes to the dead letters. */
  retry(options: RetryOptions = {}): Promise<void> {
    return this.#handler.retry(this, options);
  }

  /** Moves the event to the dead letters at once, because no further attempt can succeed. The dead letter records `attempts`. */
  reject(error: unknown, attempts: number = this.attempt): Promise<void> {
    return this.#handler.reject(this, error, attempts);
  }

  get #packed(): PackedEvent {
    return this.arrival.frame.events[this.at] as PackedEvent;
  }
}
