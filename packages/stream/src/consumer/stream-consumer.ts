import {
  aFunction,
  anInteger,
  anObject,
  aText,
  checkOptions,
  ClusterError,
  isObject,
  onAbort,
  systemClock,
  type Clock,
  type Rule,
  type Rules,
} from '@muster/base';
import { types } from 'node:util';
import { ObjectRef, refHook, storeCodec, type Store, type StoreCodec } from '@muster/store';
import {
  isDurable,
  type CloseOptions,
  type Delivery,
  type From,
  type Publisher,
  type Subscriber,
  type Subscription,
} from '../events.ts';
import { decodeFrame, keysIn, type Frame } from '../frame.ts';
import { holding } from '../pause.ts';
import { Removal } from '../removal.ts';
import { receivedFigures, type ReceivedFigures } from '../topic-figures.ts';
import { unbound } from '../unbound.ts';
import { Acknowledgements } from './acknowledgements.ts';
import { DeadLetters } from './dead-letters.ts';
import { addConsumer, removeConsumer } from './open-consumers.ts';
import { StreamEvent, type Arrival, type Handler, type RetryOptions } from './stream-event.ts';

export interface StreamConsumerOptions {
  /** The event system. It stays open when the consumer is closed. */
  readonly subscriber: Subscriber;
  readonly topic: string;
  /** Consumers of one group share the events, and the group continues where it was. Without one, a consumer gets every event from now on. */
  readonly group?: string | undefined;
  /** Where a new group begins, or a consumer without one. Default `new`. */
  readonly from?: From | undefined;
  /** Finds values whose key names no store. Stores that `openStore` or `registerStore` know in this process are found without it. */
  readonly store?: Store | undefined;
  /** Skips the events for whose metadata this returns false. Their values are not fetched. */
  readonly filter?: ((metadata: unknown) => boolean) | undefined;
  /** Most events that this consumer has at a time without having acknowledged them. Default 256. */
  readonly window?: number | undefined;
  /** How often an event is tried before it goes to the dead letters. Default 5. */
  readonly attempts?: number | undefined;
  /** Where dead letters go. Default: the event system itself, if it stores messages. */
  readonly deadLetters?: Publisher | undefined;
  /** Where events are only broadcast: the topic ends when this many producers have ended it, and all that were heard. Default 1. */
  readonly producers?: number | undefined;
  /** Closes the consumer; who waits for an event gets `cancelled`. */
  readonly signal?: AbortSignal | undefined;
  readonly clock?: Clock | undefined;
}

const aStart: Rule = {
  holds: (value) =>
    value === 'new' ||
    value === 'oldest' ||
    (isObject(value) &&
      (('position' in value && typeof value.position === 'string') ||
        ('time' in value && types.isDate(value.time) && !Number.isNaN(value.time.getTime())))),
  is: "'new', 'oldest', { position } or { time } with a Date",
};
const rules: Rules<StreamConsumerOptions> = {
  subscriber: anObject,
  topic: aText,
  group: aText,
  from: aStart,
  store: anObject,
  filter: aFunction,
  window: anInteger(1),
  attempts: anInteger(1),
  deadLetters: anObject,
  producers: anInteger(1),
  signal: anObject,
  clock: anObject,
};

/** Values that are fetched before it is their turn. */
const fetchedAhead = 4;
/** Milliseconds for which `close` waits for acknowledgements, which are repeated for as long as a server is away. */
const closePatience = 10_000;
/** Why an event is among the dead letters that was delivered too often. */
const unfinished = 'its consumers have ended before they acknowledged it';

/**
 * Decides when a topic that is only broadcast has ended: when at least `count` producers have ended it, and so has each one that was
 * heard. Event systems that store messages know their producers, and decide that themselves.
 */
class Producers {
  readonly #count: number;
  /** True: it has ended the topic. */
  readonly #heard = new Map<string, boolean>();

  constructor(count: number) {
    this.#count = count;
  }

  get areOver(): boolean {
    return this.#heard.size >= this.#count && [...this.#heard.values()].every(Boolean);
  }

  hear(producer: string, isEnd: boolean): void {
    if (isEnd || !this.#heard.get(producer)) this.#heard.set(producer, isEnd);
  }
}

/**
 * Receives the events of a topic. In a `for await` loop, an event is acknowledged when the loop asks for the next one; when the loop is
 * left by `break` or an error, its event is delivered again.
 */
export class StreamConsumer<T = unknown> implements AsyncIterable<StreamEvent<T>>, AsyncDisposable {
  readonly #options: StreamConsumerOptions;
  readonly #subscription: Subscription;
  readonly #acknowledgements: Acknowledgements;
  readonly #removal: Removal;
  readonly #figures: ReceivedFigures;
  readonly #codec: StoreCodec;
  readonly #handler: Handler<T>;
  readonly #clock: Clock;
  readonly #producers: Producers;
  readonly #deadLetters: DeadLetters | undefined;
  /** Most events that this consumer has at a time without having acknowledged them. */
  window: number;
  /** Events that have arrived, and the first that nobody has received. */
  #ready: StreamEvent<T>[] = [];
  #at = 0;
  /** The acknowledgements of which a loop would hear that they have failed. */
  #finishing: Promise<void> | undefined;
  /**
   * Until a new event has come, this consumer takes one at a time. If an event ends its consumer's process again and again, only that
   * event is counted as tried, and not all that were read ahead with it.
   */
  #isCareful = true;
  /** Events that were delivered, and neither acknowledged nor handed back. */
  #held = 0;
  #reading: Promise<void> | undefined;
  #isOver = false;
  #closing: Promise<void> | undefined;
  /** What the next `receive` throws. */
  #failure: { readonly error: unknown } | undefined;
  /** Calls of `receive` that wait for something to change. */
  #waiting: (() => void)[] = [];

  /** Subscribes, and resolves when everything that is published from then on will arrive. @throws ClusterError `bad_options` */
  static async open<T = unknown>(options: StreamConsumerOptions): Promise<StreamConsumer<T>> {
    checkOptions(options, rules, { of: 'a StreamConsumer' });
    const { subscriber, topic, group, from, signal } = options;
    const subscription = await subscriber.subscribe(topic, { group, from });
    const consumer = new StreamConsumer<T>(options, subscription);
    if (signal?.aborted) consumer.#cancel(signal);
    else if (signal) onAbort(signal, () => consumer.#cancel(signal));
    return consumer;
  }

  private constructor(options: StreamConsumerOptions, subscription: Subscription) {
    const { subscriber, store, group, clock = systemClock, window = 256, producers = 1 } = options;
    this.#options = options;
    this.#subscription = subscription;
    this.#clock = clock;
    this.window = window;
    this.#removal = new Removal(clock);
    this.#figures = receivedFigures(options.topic);
    this.#acknowledgements = new Acknowledgements(subscription, (over) => void this.#remove(over));
    subscription.onAbandoned?.((over) => void this.#remove(over));
    this.#codec = storeCodec(refHook(store ?? unbound));
    this.#producers = new Producers(producers);
    this.#handler = {
      topic: options.topic,
      // A copy, since others may get the same bytes.
      decode: (bytes) => this.#codec.decode(Buffer.from(bytes), true),
      refTo: (key) => store?.ref<T>(key) ?? new ObjectRef<T>(key, unbound),
      acknowledge: (arrival) => {
        this.#figures.acknowledged.add();
        return this.#acknowledge(arrival);
      },
      retry: (event, retrying) => this.#retry(event, retrying),
      reject: (event, error, attempts) => this.#bury(event, error, attempts),
    };
    const letters = options.deadLetters ?? (isPublisher(subscriber) ? subscriber : undefined);
    if (letters && isDurable(letters)) this.#deadLetters = new DeadLetters(letters, store, group);
    addConsumer(this);
  }

  get topic(): string {
    return this.#options.topic;
  }

  get group(): string | undefined {
    return this.#options.group;
  }

  /**
   * The next event, which stays with this consumer until it is acknowledged or handed back. Undefined when the topic has ended, or the
   * consumer was closed, or `signal` aborted.
   */
  async receive(signal?: AbortSignal): Promise<StreamEvent<T> | undefined> {
    for (;;) {
      if (this.#failure) throw this.#failure.error;
      if (signal?.aborted) return undefined;
      const event = this.#next();
      if (event) return event;
      if (this.#isOver || this.#closing) return undefined;
      await new Promise<void>((resolve) => {
        const forget = signal && onAbort(signal, () => this.#wake());
        this.#waiting.push(() => (forget?.(), resolve()));
      });
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<StreamEvent<T>, void, undefined> {
    for (let event = await this.receive(); event; event = this.#next() ?? (await this.receive())) {
      let isDone = false;
      try {
        yield event;
        isDone = true;
      } finally {
        if (!isDone) await event.retry({ error: 'the loop over the consumer was left' });
      }
      this.#finish(event.arrival);
    }
  }

  /** The values themselves. The next ones are fetched meanwhile. */
  async *values(): AsyncGenerator<T, void, undefined> {
    let ahead: { readonly event: StreamEvent<T>; readonly value: Promise<T> }[] = [];
    /** The event whose value is with the caller, if that came without a promise. */
    let current: StreamEvent<T> | undefined;
    const fetch = (event: StreamEvent<T>): void => {
      const value = event.get();
      value.catch(() => {}); // Whoever awaits it is told.
      ahead.push({ event, value });
    };
    try {
      for (;;) {
        if (ahead.length === 0) {
          const event = this.#next() ?? (await this.receive());
          if (event === undefined) return;
          if (event.isInline) {
            current = event;
            yield event.inlineValue;
            current = undefined;
            this.#finish(event.arrival);
            continue;
          }
          fetch(event);
        }
        while (ahead.length < fetchedAhead) {
          const event = this.#next();
          if (event === undefined) break;
          fetch(event);
        }
        const [first] = ahead;
        if (first === undefined) return;
        yield await first.value;
        ahead = ahead.slice(1);
        this.#finish(first.event.arrival);
      }
    } finally {
      const [first = current, ...others] = ahead.map(({ event }) => event);
      this.#ready = [...others, ...this.#ready.slice(this.#at)];
      this.#at = 0;
      await first?.retry({ error: 'the loop over the values was left' });
    }
  }

  /** How many events this consumer's group has not acknowledged yet. */
  async behind(): Promise<number> {
    return (await this.#subscription.behind?.()) ?? this.#held;
  }

  /**
   * Waits up to 10 s for the acknowledgements under way, and hands back what was not acknowledged. With `removeGroup` nobody will read
   * for this group any more: producers no longer wait for it, and values that only it needed are removed. May be called twice.
   */
  close(options: CloseOptions = {}): Promise<void> {
    this.#closing ??= this.#close(options);
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(options: CloseOptions): Promise<void> {
    removeConsumer(this);
    this.#wake();
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(closePatience, resolve);
      void this.#acknowledgements.settled().then(() => (timer.cancel(), resolve()));
    });
    try {
      await this.#remove(await this.#subscription.close(options));
    } finally {
      await this.#deadLetters?.close();
      await this.#removal.settled();
    }
  }

  #cancel({ reason }: AbortSignal): void {
    this.#fail(new ClusterError('cancelled', 'The signal of the consumer was aborted.', { cause: reason }));
    this.close().catch(() => {}); // Whoever closes it hears of that.
  }

  /** The topic has ended. */
  #end(): void {
    this.#isOver = true;
    removeConsumer(this);
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#wake();
  }

  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }

  /** Reads ahead while there is room in the window. */
  #read(): void {
    const room = (this.#isCareful ? 1 : this.window) - this.#held;
    if (this.#reading || this.#isOver || this.#closing || room <= 0) return;
    this.#reading = (async () => {
      try {
        const deliveries = await this.#subscription.read(room);
        if (deliveries === undefined) this.#end();
        this.#isCareful &&= deliveries?.some(({ attempt }) => attempt === 1) !== true;
        if (deliveries) this.#take(deliveries);
      } catch (error) {
        this.#fail(error);
      } finally {
        this.#reading = undefined;
        this.#wake();
      }
    })();
  }

  /** The next event, if it is here. Reads ahead when half of them are gone. */
  #next(): StreamEvent<T> | undefined {
    const event = this.#failure ? undefined : this.#ready[this.#at];
    if (event) this.#at += 1;
    if (this.#ready.length - this.#at < this.window / 2) this.#read();
    return event;
  }

  #offer(event: StreamEvent<T>): void {
    if (this.#at > 0) this.#ready = this.#ready.slice(this.#at);
    this.#at = 0;
    this.#ready.push(event);
  }

  #take(deliveries: readonly Delivery[]): void {
    const { filter, attempts = 5 } = this.#options;
    const events: StreamEvent<T>[] = this.#ready.slice(this.#at);
    for (const delivery of deliveries) {
      const frame = this.#decoded(delivery);
      if (frame === undefined) continue;
      this.#producers.hear(frame.producer, frame.isEnd);
      if (frame.isEnd && this.#producers.areOver) this.#end();
      const arrival: Arrival = { delivery, frame, left: frame.events.length };
      this.#held += arrival.left;
      this.#figures.received.add(arrival.left);
      for (let at = 0; at < frame.events.length; at += 1) {
        const event = new StreamEvent<T>(this.#handler, arrival, at, delivery.attempt);
        if (filter && !filter(event.metadata)) this.#finish(arrival);
        else if (delivery.attempt <= attempts) events.push(event);
        else this.#bury(event, unfinished).catch((error: unknown) => this.#fail(error));
      }
    }
    this.#ready = events;
    this.#at = 0;
  }

  /** Undefined for a message that no producer of ours has sent: it goes to the dead letters. @throws ClusterError `version_mismatch` */
  #decoded(delivery: Delivery): Frame | undefined {
    try {
      return decodeFrame(delivery.bytes);
    } catch (error) {
      // A later build has sent it, and consumers of that build can read it.
      if (error instanceof ClusterError && error.code === 'version_mismatch') throw error;
      this.#held += 1;
      this.#figures.received.add();
      this.#figures.dead.add();
      const buried = this.#deadLetters?.addForeign(this.#options.topic, delivery, error) ?? Promise.resolve();
      buried.then(() => this.#acknowledge({ delivery, left: 1 })).catch((cause: unknown) => this.#fail(cause));
      return undefined;
    }
  }

  /** What has arrived is acknowledged with the last of its events. */
  async #acknowledge(arrival: Pick<Arrival, 'delivery' | 'left'>): Promise<void> {
    if (this.#isLast(arrival)) await this.#acknowledgements.add(arrival.delivery);
  }

  /** The same for a loop, which does not wait for it. */
  #finish(arrival: Arrival): void {
    this.#figures.acknowledged.add();
    if (!this.#isLast(arrival)) return;
    const done = this.#acknowledgements.add(arrival.delivery);
    if (done === this.#finishing) return;
    this.#finishing = done;
    done.catch((error: unknown) => this.#fail(error));
  }

  #isLast(arrival: Pick<Arrival, 'left'>): boolean {
    this.#held -= 1;
    arrival.left -= 1;
    if (this.#waiting.length > 0) this.#wake();
    return arrival.left === 0;
  }

  async #retry(
    event: StreamEvent<T>,
    { after = 0, error = 'its consumer has handed it back' }: RetryOptions,
  ): Promise<void> {
    const { attempts = 5 } = this.#options;
    if (event.attempt >= attempts) return this.#bury(event, error);
    this.#figures.retried.add();
    if (this.#subscription.retry) {
      this.#held -= 1;
      this.#wake();
      return this.#subscription.retry(event.arrival.delivery, after);
    }
    // The event system has forgotten it.
    holding(this.#clock, after, () => {
      this.#offer(new StreamEvent<T>(this.#handler, event.arrival, event.at, event.attempt + 1));
      this.#wake();
    });
  }

  async #bury(event: StreamEvent<T>, error: unknown, attempts: number = event.attempt): Promise<void> {
    this.#figures.dead.add();
    await this.#deadLetters?.add(event, error, attempts);
    await this.#acknowledge(event.arrival);
  }

  /** Removes the objects of messages that no reader needs any more. */
  async #remove(over: readonly Delivery[]): Promise<void> {
    if (over.length === 0) return;
    const keys = over.flatMap(({ bytes }) => keysIn(bytes));
    await this.#removal.remove(
      this.#options.store ?? { ref: <V>(key: string) => new ObjectRef<V>(key, unbound) },
      keys,
    );
    await this.#subscription.removed?.(over).catch(() => {}); // Then somebody else removes them again.
  }
}

function isPublisher(subscriber: object): subscriber is Publisher {
  return 'publish' in subscriber;
}
