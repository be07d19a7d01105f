import {
  aFunction,
  anInteger,
  anObject,
  aText,
  checkOptions,
  ClusterError,
  retry,
  systemClock,
  systemEntropy,
  type Clock,
  type Entropy,
  type Rule,
  type Rules,
} from '@muster/base';
import { IdSource, refHook, storeCodec, UnresolvedRefs, type Store, type StoreCodec } from '@muster/store';
import { isDurable, type Draft, type Message, type Publisher, type TopicSettings } from '../events.ts';
import { encodeFrame, eventBytes, frameBytes, type PackedEvent } from '../frame.ts';
import { isRetryable } from '../pause.ts';
import { Removal } from '../removal.ts';
import { sentFigures, type SentFigures } from '../topic-figures.ts';
import { unbound } from '../unbound.ts';
import { Aggregation } from './aggregation.ts';
import { Drafts, withKey } from './drafts.ts';
import { Outbox, type Batch } from './outbox.ts';

export interface StreamProducerOptions extends TopicSettings {
  /** The event system. It stays open when the producer is closed. */
  readonly publisher: Publisher;
  /** Keeps the values that are too large for an event. Without a store all values travel in events. */
  readonly store?: Store | undefined;
  /** Stores of single topics, instead of `store`. */
  readonly stores?: Readonly<Record<string, Store>> | undefined;
  /** Bytes up to which a value travels in its event; larger ones go to the store. Default 16,384. */
  readonly inlineUpTo?: number | undefined;
  /** Events leave together: when there are `count` (1,000) or `bytes` (1 MiB) of them, or `ms` after the first (0, the end of the turn). */
  readonly batch?: Partial<Batch> | undefined;
  /** Size limit of the events of a topic that wait to be published, in bytes. Default 64 MiB. */
  readonly room?: number | undefined;
  /**
   * Milliseconds for which events are published again while the event system is away. Afterwards `send` fails; whether the event was
   * accepted is then unknown. Default 60,000.
   */
  readonly patience?: number | undefined;
  /**
   * Milliseconds after which a value is removed from its store if the event system stores no events: nobody knows then who has read it.
   * `close` waits for that. Default 60,000.
   */
  readonly lease?: number | undefined;
  /** Sends only the values for which this returns true. Nothing is stored of the others. */
  readonly filter?: ((value: unknown, metadata: unknown, topic: string) => boolean) | undefined;
  /**
   * Makes one value of those that leave together, as `batch` says; `bytes` counts only if it is given. It gets copies of plain
   * data. Its result is one value: if that cannot be sent, the `send` of each of them fails. Their metadata is merged; of a field that
   * several have, the last counts. Metadata without fields, such as a string or a list, replaces what came before. The event has the
   * `id` of its only value, or a hash of the ids if each of its values has one; otherwise a unique id.
   */
  readonly aggregate?: ((values: readonly unknown[], topic: string) => unknown) | undefined;
  readonly clock?: Clock | undefined;
  readonly entropy?: Entropy | undefined;
}

export interface SendOptions {
  /** Small data that consumers see without fetching the value. */
  readonly metadata?: unknown;
  /** The deduplication key that consumers see as `event.id`. Default: one that is unique. At most 255 bytes. */
  readonly id?: string | undefined;
}

const someBytes: Rule = { holds: (value) => Number(value) >= 0, is: 'a number of bytes' };
const aTime: Rule = { holds: (value) => Number(value) >= 0, is: 'a number of milliseconds' };
const texts: Rule = {
  holds: (value) => Array.isArray(value) && value.every((each) => aText.holds(each)),
  is: 'a list of names',
};

const rules: Rules<StreamProducerOptions> = {
  publisher: anObject,
  store: anObject,
  stores: anObject,
  inlineUpTo: someBytes,
  batch: anObject,
  room: someBytes,
  patience: aTime,
  lease: aTime,
  filter: aFunction,
  aggregate: aFunction,
  groups: texts,
  behind: anInteger(1),
  keep: anObject,
  clock: anObject,
  entropy: anObject,
};
const batchRules: Rules<Batch> = {
  count: anInteger(1),
  bytes: anInteger(1),
  ms: aTime,
};

const unlabelled: Pick<PackedEvent, 'id' | 'metadata'> = { metadata: undefined, id: undefined };

/** A topic to which this producer sends. */
interface Sending {
  readonly outbox: Outbox;
  /** Only if values are aggregated. */
  readonly aggregation: Aggregation | undefined;
  /** Resolves when the event system knows the topic and this producer. */
  readonly opened: Promise<void>;
  /** Only if the event system remembers drafts. */
  readonly drafts: Drafts | undefined;
  readonly figures: SentFigures;
  /** The number of the next event. */
  next: number;
  closing?: Promise<void>;
}

/**
 * Sends values to topics. Small values travel in events; large ones go to a store, and their key travels. An object is removed when
 * its last reader has acknowledged it.
 */
export class StreamProducer implements AsyncDisposable {
  readonly #options: StreamProducerOptions;
  readonly #id: string;
  readonly #clock: Clock;
  readonly #unresolved = new UnresolvedRefs(refHook(unbound));
  readonly #codec: StoreCodec = storeCodec(this.#unresolved.hook);
  readonly #batch: Batch;
  readonly #inlineUpTo: number;
  /** Bytes of the largest event. */
  readonly #largest: number;
  readonly #topics = new Map<string, Sending>();
  readonly #removal: Removal;
  #isClosed = false;

  /** @throws ClusterError `bad_options` */
  constructor(options: StreamProducerOptions) {
    checkOptions(options, rules, { of: 'a StreamProducer' });
    const { publisher, clock = systemClock, entropy = systemEntropy, batch = {}, inlineUpTo = 16_384 } = options;
    checkOptions(batch, batchRules, { of: 'a StreamProducer', within: 'batch.' });
    this.#options = options;
    this.#clock = clock;
    this.#id = new IdSource(entropy).next();
    this.#largest = publisher.largest - frameBytes(this.#id);
    this.#inlineUpTo = inlineUpTo;
    this.#batch = {
      count: batch.count ?? 1_000,
      bytes: Math.min(batch.bytes ?? 2 ** 20, this.#largest),
      ms: batch.ms ?? 0,
    };
    this.#removal = new Removal(clock);
  }

  /** Registers at a topic before the first event is sent, so that the topic does not end until this producer has ended it. */
  async open(topic: string): Promise<void> {
    await this.#topic(topic).opened;
  }

  /**
   * Sends a value. Resolves when the event system has accepted the event, and waits while consumers are too far behind. Events of a
   * topic keep their order. Do not change bytes and typed arrays afterwards.
   * @throws ClusterError `closed`, `not_serializable`, `overloaded` when too much waits; StoreError when the value cannot be stored
   */
  send(topic: string, value: unknown, options?: SendOptions): Promise<void> {
    try {
      const sending = this.#topic(topic);
      if (sending.closing) throw closed(topic);
      const { filter } = this.#options;
      if (filter && !filter(value, options?.metadata, topic)) return Promise.resolve();
      const id = options?.id;
      if (id !== undefined && !(id.length > 0 && Buffer.byteLength(id) <= 255))
        throw new ClusterError('bad_options', `id must have 1 to 255 bytes; got ${Buffer.byteLength(id)}.`);
      return sending.aggregation?.add(value, options?.metadata, id) ?? this.#sendOne(topic, sending, value, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #sendOne(topic: string, sending: Sending, value: unknown, options: SendOptions | undefined): Promise<void> {
    try {
      const { metadata, id } = options === undefined ? unlabelled : this.#labels(options);
      const body = this.#unresolved.encodeWhole(this.#codec, value);
      if (body instanceof Promise) {
        const finish = (whole: Uint8Array): PackedEvent | Promise<PackedEvent> =>
          this.#stored(topic, sending, { body: whole, isKey: false, metadata, id });
        return sending.outbox.add(0, body.then(finish));
      }
      const event = { body, isKey: false, metadata, id };
      return sending.outbox.add(eventBytes(event), this.#stored(topic, sending, event));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** The event as it travels, with a key instead of a large value. */
  #stored(topic: string, { drafts }: Sending, event: PackedEvent): PackedEvent | Promise<PackedEvent> {
    const store = event.body.length > this.#inlineUpTo ? this.#storeOf(topic) : undefined;
    if (store) return drafts?.keep(store, event) ?? kept(store, event);
    const bytes = eventBytes(event);
    if (bytes > this.#largest) throw this.#tooLarge(bytes);
    return event;
  }

  /** Publishes what waits for its batch, of one topic or of all. Failures are told by each `send`. */
  async flush(topic?: string): Promise<void> {
    const chosen = [...this.#topics].filter(([name]) => topic === undefined || name === topic);
    await Promise.all(chosen.map(([, sending]) => flushed(sending)));
  }

  /** Publishes what waits, and ends the topic for this producer. May be called twice. */
  closeTopic(topic: string): Promise<void> {
    const sending = this.#topic(topic);
    sending.closing ??= this.#end(topic, sending);
    return sending.closing;
  }

  /**
   * Publishes everything that was accepted, and ends the producer's topics. With `end: false` they stay open, for a service that will be
   * back. May be called twice.
   */
  async close({ end = true }: { readonly end?: boolean } = {}): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#topics.keys()].map((topic) => (end ? this.closeTopic(topic) : this.flush(topic))));
    await this.#removal.settled();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #labels({ metadata, id }: SendOptions): Pick<PackedEvent, 'id' | 'metadata'> {
    return { metadata: metadata === undefined ? undefined : this.#codec.encode(metadata), id };
  }

  /** 0 for a value that cannot travel, of which `aggregate` may still make one that can. */
  #sizeOf(value: unknown): number {
    try {
      return this.#unresolved.find(() => this.#codec.encode(value)).result.length;
    } catch {
      return 0;
    }
  }

  #storeOf(topic: string): Store | undefined {
    return this.#options.stores?.[topic] ?? this.#options.store;
  }

  #tooLarge(bytes: number): ClusterError {
    const { name } = this.#options.publisher;
    const fewer = this.#options.aggregate ? ', or aggregate fewer values with batch.bytes or batch.count' : '';
    const text = `The event has ${bytes} bytes, and "${name}" takes at most ${this.#largest}: give the producer a store${fewer}.`;
    return new ClusterError('not_serializable', text);
  }

  #topic(name: string): Sending {
    const known = this.#topics.get(name);
    if (known) return known;
    if (this.#isClosed) throw closed(name);
    const { publisher, groups, behind, room = 64 * 2 ** 20 } = this.#options;
    const opened = isDurable(publisher)
      ? this.#retrying(() => publisher.open(name, { groups, behind, producer: this.#id }))
      : Promise.resolve();
    // Each send tells, and the next one opens the topic again.
    opened.catch(() => this.#topics.delete(name));
    const publish = async (events: readonly PackedEvent[]): Promise<void> => {
      await opened;
      await this.#publish(name, sending, events);
    };
    const { aggregate } = this.#options;
    // What is aggregated has waited already.
    const batch = aggregate ? { ...this.#batch, count: 1_000, ms: 0 } : this.#batch;
    const outbox = new Outbox({ batch, room, clock: this.#clock, publish });
    const aggregation =
      aggregate &&
      new Aggregation({
        ...this.#batch,
        // No default: the mean of `count` large arrays must not become the mean of fewer.
        bytes: this.#options.batch?.bytes ?? Infinity,
        sizeOf: (value) => this.#sizeOf(value),
        clock: this.#clock,
        send: (values, metadata, id) => this.#sendOne(name, sending, aggregate(values, name), { metadata, id }),
      });
    const drafts = this.#draftsOf(name, opened);
    const sending: Sending = { outbox, aggregation, opened, drafts, figures: sentFigures(name), next: 1 };
    this.#topics.set(name, sending);
    return sending;
  }

  #draftsOf(topic: string, opened: Promise<void>): Drafts | undefined {
    const { publisher } = this.#options;
    if (!isDurable(publisher) || publisher.draft === undefined) return undefined;
    const record = async (drafts: readonly Draft[]): Promise<void> => {
      await opened;
      await this.#retrying(async () => publisher.draft?.(topic, drafts, { producer: this.#id }));
    };
    return new Drafts({ producer: this.#id, clock: this.#clock, record });
  }

  async #end(topic: string, sending: Sending): Promise<void> {
    await flushed(sending);
    sending.drafts?.close();
    await sending.opened;
    const { publisher } = this.#options;
    if (isDurable(publisher)) return this.#retrying(() => publisher.end(topic, this.#id));
    await this.#accepted(topic, [this.#message(sending, [], true)]);
  }

  async #publish(topic: string, sending: Sending, events: readonly PackedEvent[]): Promise<void> {
    const { publisher } = this.#options;
    const messages = isDurable(publisher)
      ? events.map((event, at) => this.#message({ next: sending.next + at }, [event]))
      : [this.#message(sending, events)];
    // Also if it fails: some may have been accepted, and their numbers must not be used again.
    sending.next += events.length;
    const unread = new Set(await this.#measured(sending.figures, () => this.#accepted(topic, messages)));
    sending.figures.events.add(events.length);
    if (!isDurable(publisher))
      return void this.#removeObjects(topic, events, unread.size > 0 ? 0 : (this.#options.lease ?? 60_000));
    const isUnread = (at: number): boolean => unread.has(messages[at] as Message);
    sending.drafts?.done(events.filter((_, at) => !isUnread(at)));
    const left = events.filter((_, at) => isUnread(at));
    void this.#removeObjects(topic, left).then(() => sending.drafts?.done(left));
  }

  async #measured<T>({ duration }: SentFigures, work: () => Promise<T>): Promise<T> {
    const began = this.#clock.now();
    return work().finally(() => duration.observe(this.#clock.now() - began));
  }

  #message({ next }: Pick<Sending, 'next'>, events: readonly PackedEvent[], isEnd: boolean = false): Message {
    const bytes = encodeFrame({ producer: this.#id, first: next, isEnd, events });
    return { bytes, number: next, hasObject: events.some(({ isKey }) => isKey), draft: events[0]?.draft };
  }

  #accepted(topic: string, messages: readonly Message[]): Promise<readonly Message[]> {
    return this.#retrying(() => this.#options.publisher.publish(topic, messages, { producer: this.#id }));
  }

  /** Retries until the event system is back, or for as long as `patience` says. */
  #retrying<T>(call: () => Promise<T>): Promise<T> {
    const { patience = 60_000, entropy = systemEntropy } = this.#options;
    const [clock, backoff] = [this.#clock, { first: 50, max: 2_000 }];
    const deadline = clock.now() + patience;
    return retry(call, { clock, backoff, entropy, deadline, isTemporary: isRetryable, holdsProcess: true });
  }

  async #removeObjects(topic: string, events: readonly PackedEvent[], after: number = 0): Promise<void> {
    const keys = events.filter(({ isKey }) => isKey).map(({ body }) => Buffer.from(body).toString());
    const store = this.#storeOf(topic);
    if (store && keys.length > 0) await this.#removal.removeLater(store, keys, after);
  }
}

function flushed({ aggregation, outbox }: Sending): Promise<void> {
  aggregation?.flush();
  return outbox.flush();
}

async function kept(store: Store, event: PackedEvent): Promise<PackedEvent> {
  return withKey(event, (await store.putEncoded(event.body)).key);
}

function closed(topic: string): ClusterError {
  return new ClusterError('closed', `This producer has closed the topic "${topic}".`, { detail: topic });
}
