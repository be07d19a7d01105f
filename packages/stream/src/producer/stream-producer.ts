import {
  aFunction,
  anInteger,
  anObject,
  aText,
  checkOptions,
  ClusterError,
  retry,
  shown,
  systemClock,
  systemEntropy,
  type Clock,
  type Entropy,
  type Rule,
  type Rules,
  type Timer,
} from '@muster/base';
import { IdSource, refHook, storeCodec, UnresolvedRefs, type Store, type StoreCodec } from '@muster/store';
import { Borrowed } from '../borrowed.ts';
import { signsOfLife } from '../brokers.ts';
import {
  isDurable,
  type Draft,
  type Message,
  type Publisher,
  type PublishOptions,
  type TopicSettings,
} from '../events.ts';
import { encodeFrame, eventBytes, frameBytes, keysOf, type Frame, type PackedEvent } from '../frame.ts';
import { idWithName } from '../heard-producers.ts';
import { holding, isRetryable } from '../pause.ts';
import { Removal } from '../removal.ts';
import { cancelledBy, endsWithin, Pending, untilAborted, whenAborted } from '../stopping.ts';
import { sentFigures, type SentFigures } from '../topic-figures.ts';
import { unbound } from '../unbound.ts';
import { messageOf, warn, warnOfAsync } from '../warning.ts';
import { Aggregation } from './aggregation.ts';
import { Drafts, withKey } from './drafts.ts';
import { notSent, Outbox, type Batch } from './outbox.ts';

export interface StreamProducerOptions extends TopicSettings {
  /** The event system. It stays open when the producer is closed. */
  readonly publisher: Publisher;
  /**
   * The producer succeeds the last one with this name, which then no longer keeps a topic open. Default: it succeeds one without a name
   * that has left, or has been dead for 30 s.
   */
  readonly name?: string | undefined;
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
   * accepted is then unknown. `close` gives up when no event was accepted for so long, or for 5 s if that is more. Default 60,000.
   */
  readonly patience?: number | undefined;
  /**
   * Milliseconds after which a value is removed from its store if the event system stores no events: nobody knows then who has read it.
   * `close` waits for that. With `Infinity` the values are left to the `ttl` of their store. Default 60,000.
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
  /** Ends the send at once with `cancelled`. An event that is under way by then may still arrive; the error says so. */
  readonly signal?: AbortSignal | undefined;
}

interface ClosingOptions {
  /** Ends the closing at once with `cancelled`. Sends that wait fail, and the topic stays open. */
  readonly signal?: AbortSignal | undefined;
}

const someBytes: Rule = { holds: (value) => Number(value) >= 0, is: 'a number of bytes' };
const aTime: Rule = { holds: (value) => Number(value) >= 0, is: 'a number of milliseconds' };
const texts: Rule = {
  holds: (value) => Array.isArray(value) && value.every((each) => aText.holds(each)),
  is: 'a list of names',
};

const rules: Rules<StreamProducerOptions> = {
  publisher: anObject,
  name: aText,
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

const aLimit: Rule = { holds: (value) => typeof value === 'number' && value >= 0, is: 'a number that is 0 or more' };
const keepRules: Rules<NonNullable<TopicSettings['keep']>> = { ms: aLimit, bytes: aLimit };

/** Milliseconds for which `close` waits at least for the next accepted event, and at most for the word that it has left. */
const closePatience = 5_000;

const refs = refHook(unbound);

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
  /** A publish goes on when its sends are cancelled. Neither later events nor the end may overtake it. */
  readonly underWay: Pending;
  /** The number of the next event. */
  next: number;
  /** Where events are only broadcast, a producer without a name says that it lives, from its first event on. */
  signs?: Timer;
  /** Events have their numbers and are not accepted yet, so no sign may overtake them. */
  isPublishing?: boolean;
  /** Aborted when a closing gives up. */
  readonly stop: AbortController;
  /** Tells a closing that events were accepted. */
  progressed?: () => void;
  closing?: Promise<void>;
  leaving?: Promise<void>;
}

/**
 * Sends values to topics. Small values travel in events; large ones go to a store, and their key travels. An object is removed when
 * its last reader has acknowledged it.
 */
export class StreamProducer implements AsyncDisposable {
  readonly #options: StreamProducerOptions;
  readonly #id: string;
  readonly #clock: Clock;
  readonly #borrowed: Borrowed;
  readonly #unresolved: UnresolvedRefs;
  readonly #codec: StoreCodec;
  readonly #batch: Batch;
  readonly #inlineUpTo: number;
  /** Its frames tell consumers whether it lives, since no broker does. */
  readonly #sendsSigns: boolean;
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
    checkOptions(options.keep ?? {}, keepRules, { of: 'a StreamProducer', within: 'keep.' });
    if (options.keep && options.keep.ms === undefined && options.keep.bytes === undefined)
      throw new ClusterError('bad_options', 'keep of a StreamProducer needs ms, bytes or both; got neither.');
    warnOfAsync(options.filter, 'StreamProducer');
    this.#options = options;
    this.#clock = clock;
    this.#borrowed = new Borrowed(refs, isDurable(publisher));
    this.#unresolved = new UnresolvedRefs(this.#borrowed.hook);
    this.#codec = storeCodec(this.#unresolved.hook);
    this.#id = idWithName(new IdSource(entropy).next(), isDurable(publisher) ? undefined : options.name);
    this.#sendsSigns = !isDurable(publisher) && options.name === undefined;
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
   * @throws ClusterError `closed`, `cancelled`, `not_serializable`, `overloaded` when too much waits; StoreError when the value cannot be stored
   */
  send(topic: string, value: unknown, options?: SendOptions): Promise<void> {
    try {
      const signal = options?.signal;
      checkSignal(signal);
      if (signal?.aborted) throw notSent(signal);
      const sending = this.#topic(topic);
      if (sending.closing || this.#isClosed) throw closed(topic);
      const { filter } = this.#options;
      if (filter && !filter(value, options?.metadata, topic)) return Promise.resolve();
      const id = options?.id;
      if (id !== undefined && typeof id !== 'string')
        throw new ClusterError('bad_options', `id must be a string; got ${shown(id)}.`);
      if (id !== undefined && !(id.length > 0 && Buffer.byteLength(id) <= 255))
        throw new ClusterError('bad_options', `id must have 1 to 255 bytes; got ${Buffer.byteLength(id)}.`);
      return (
        sending.aggregation?.add(value, options?.metadata, id, signal) ?? this.#sendOne(topic, sending, value, options)
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #sendOne(topic: string, sending: Sending, value: unknown, options: SendOptions | undefined): Promise<void> {
    try {
      this.#borrowed.take(); // Those of values that were only measured, or were refused.
      const { metadata, id } = options === undefined ? unlabelled : this.#labels(options);
      const body = this.#unresolved.encodeWhole(this.#codec, value);
      const borrowed = this.#borrowed.take();
      if (body instanceof Promise || borrowed) {
        if (body instanceof Promise) body.catch(() => {}); // The send may be refused first.
        sending.outbox.mustHaveRoom(0);
        const copying = borrowed && this.#borrowed.copy(borrowed, sending.stop.signal);
        const packing = Promise.all([body, copying]).then(([whole, own = (same: Uint8Array) => same]) =>
          this.#stored(topic, sending, { body: own(whole), isKey: false, metadata: metadata && own(metadata), id }),
        );
        return sending.outbox.add(0, packing, options?.signal);
      }
      const event = { body, isKey: false, metadata, id };
      const bytes = eventBytes(event);
      sending.outbox.mustHaveRoom(bytes);
      return sending.outbox.add(bytes, this.#stored(topic, sending, event), options?.signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** The event as it travels, with a key instead of a large value. */
  #stored(topic: string, { drafts, stop }: Sending, event: PackedEvent): PackedEvent | Promise<PackedEvent> {
    const store = event.body.length > this.#inlineUpTo ? this.#storeOf(topic) : undefined;
    if (store) {
      const storing = drafts?.keep(store, event, stop.signal) ?? kept(store, event, stop.signal);
      // Its metadata may be too large as well, and the event system would refuse the whole batch.
      return storing.then((stored) => {
        if (eventBytes(stored) <= this.#largest) return stored;
        this.#discard(topic, drafts, [stored]);
        throw this.#tooLarge(eventBytes(stored), 'keep its metadata small');
      });
    }
    const bytes = eventBytes(event);
    if (bytes > this.#largest) throw this.#tooLarge(bytes);
    return event;
  }

  /** Publishes what waits for its batch, of one topic or of all. Failures are told by each `send`. */
  async flush(topic?: string): Promise<void> {
    const chosen = [...this.#topics].filter(([name]) => topic === undefined || name === topic);
    await Promise.all(chosen.map(([, sending]) => flushed(sending)));
  }

  /** Publishes what waits, and ends the topic for this producer. May be called twice. @throws as `close` does */
  async closeTopic(topic: string, { signal }: ClosingOptions = {}): Promise<void> {
    checkSignal(signal);
    const sending = this.#topic(topic);
    sending.closing ??= this.#end(topic, sending);
    await this.#closed(sending, sending.closing, signal);
  }

  /**
   * Publishes what waits, and ends the producer's topics. With `end: false` they stay open, for a service that will be back. May be
   * called twice.
   * @throws ClusterError `timeout` when no event was accepted for `patience`, `cancelled`. The topic stays open then.
   */
  async close({ end = true, signal }: ClosingOptions & { readonly end?: boolean } = {}): Promise<void> {
    checkSignal(signal);
    this.#isClosed = true;
    const closings = [...this.#topics].map(([topic, sending]) =>
      end
        ? this.closeTopic(topic, { signal })
        : this.#closed(sending, sending.closing ?? (sending.leaving ??= this.#leave(topic, sending)), signal),
    );
    await Promise.allSettled(closings);
    const forget = whenAborted(signal, () => this.#removal.abort());
    await this.#removal.close().finally(forget);
    await Promise.all(closings);
  }

  /** Closes it. After `close({ end: false })` its topics stay open. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close({ end: !this.#isClosed });
  }

  async #closed({ stop }: Sending, closing: Promise<void>, signal: AbortSignal | undefined): Promise<void> {
    const text = 'The closing of the producer was cancelled. Events that were under way may still arrive.';
    await closing.finally(whenAborted(signal, () => stop.abort(cancelledBy(signal, text))));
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
    const { stores, store } = this.#options;
    // A topic may be called `constructor`.
    return (stores && Object.hasOwn(stores, topic) ? stores[topic] : undefined) ?? store;
  }

  #tooLarge(bytes: number, todo: string = 'give the producer a store'): ClusterError {
    const { name } = this.#options.publisher;
    const fewer = this.#options.aggregate ? ', or aggregate fewer values with batch.bytes or batch.count' : '';
    const text = `The event has ${bytes} bytes, and "${name}" takes at most ${this.#largest}: ${todo}${fewer}.`;
    return new ClusterError('not_serializable', text);
  }

  #topic(name: string): Sending {
    const known = this.#topics.get(name);
    if (known) return known;
    if (this.#isClosed) throw closed(name);
    const { publisher, groups, behind, keep, room = 64 * 2 ** 20 } = this.#options;
    const settings = { groups, behind, keep, producer: this.#id, name: this.#options.name };
    const stop = new AbortController();
    const opened = isDurable(publisher)
      ? this.#retrying(() => publisher.open(name, settings), stop.signal)
      : Promise.resolve();
    // Each send tells, and the next one opens the topic again.
    opened.catch(() => {
      if (!sending.closing && !sending.leaving) this.#topics.delete(name);
    });
    const underWay = new Pending();
    const discard = (event: PackedEvent): void => this.#discard(name, sending.drafts, [event]);
    const publish = async (events: readonly PackedEvent[], signal: AbortSignal): Promise<void> => {
      try {
        await untilAborted(Promise.all([opened, underWay.settled()]), signal);
      } catch (error) {
        this.#discard(name, sending.drafts, events);
        throw error;
      }
      await this.#publish(name, sending, events, signal);
    };
    const { aggregate } = this.#options;
    // What is aggregated has waited already.
    const batch = aggregate ? { ...this.#batch, count: 1_000, ms: 0 } : this.#batch;
    const outbox = new Outbox({ batch, room, clock: this.#clock, publish, discard });
    whenAborted(stop.signal, () => outbox.abort(stop.signal.reason));
    const aggregation =
      aggregate &&
      new Aggregation({
        ...this.#batch,
        // No default: the mean of `count` large arrays must not become the mean of fewer.
        bytes: this.#options.batch?.bytes ?? Infinity,
        sizeOf: (value) => this.#sizeOf(value),
        clock: this.#clock,
        send: (values, metadata, id, signal) =>
          this.#sendOne(name, sending, aggregate(values, name), { metadata, id, signal }),
      });
    const drafts = this.#draftsOf(name, opened, stop.signal);
    const sending: Sending = {
      outbox,
      aggregation,
      opened,
      drafts,
      figures: sentFigures(name),
      underWay,
      next: 1,
      stop,
    };
    this.#topics.set(name, sending);
    return sending;
  }

  #draftsOf(topic: string, opened: Promise<void>, signal: AbortSignal): Drafts | undefined {
    const { publisher } = this.#options;
    if (!isDurable(publisher) || publisher.draft === undefined) return undefined;
    const record = async (drafts: readonly Draft[]): Promise<void> => {
      await opened;
      await this.#retrying(async () => publisher.draft?.(topic, drafts, { producer: this.#id, signal }), signal);
    };
    return new Drafts({ producer: this.#id, clock: this.#clock, record });
  }

  #end(topic: string, sending: Sending): Promise<void> {
    return this.#draining(topic, sending, async (signal) => {
      await sending.opened;
      const { publisher } = this.#options;
      if (isDurable(publisher)) return this.#retrying(() => publisher.end(topic, this.#id), signal);
      await this.#accepted(topic, sending, [this.#message(sending, [], 'end')], signal);
    }).catch((error: unknown) => {
      void this.#sayLeft(topic, sending);
      throw error;
    });
  }

  async #leave(topic: string, sending: Sending): Promise<void> {
    // If the topic could not be opened, each send has said so.
    await this.#draining(topic, sending, () => sending.opened.catch(() => {})).catch((error: unknown) => {
      void this.#sayLeft(topic, sending);
      throw error;
    });
    await untilAborted(endsWithin(this.#sayLeft(topic, sending), closePatience, this.#clock), sending.stop.signal);
  }

  /** Otherwise the event system would go on saying that this producer lives, and no successor could end the topic. */
  async #sayLeft(topic: string, sending: Sending): Promise<void> {
    const { publisher } = this.#options;
    try {
      if (isDurable(publisher)) await publisher.leave?.(topic, this.#id);
      else if (sending.signs) await this.#sign(topic, sending, 'left');
    } catch (error) {
      if (!(error instanceof ClusterError && error.code === 'closed'))
        warn(`A producer has left "${topic}" without a word, so a successor waits for it: ${messageOf(error)}`);
    }
  }

  #beginSigns(topic: string, sending: Sending): Timer {
    const send = async (): Promise<void> => {
      if (!sending.isPublishing && sending.underWay.isEmpty) await this.#sign(topic, sending, 'lives');
    };
    return signsOfLife(this.#clock, send, (error) => {
      if (error instanceof ClusterError && error.code === 'closed') sending.signs?.cancel();
    });
  }

  async #sign(topic: string, sending: Sending, sign: Frame['sign']): Promise<void> {
    const message = this.#message(sending, [], sign);
    sending.next += 1;
    await sending.underWay.add(this.#options.publisher.publish(topic, [message], { producer: this.#id }));
  }

  /** Publishes what waits, and then calls `last`. Gives up when nothing is accepted for too long. */
  async #draining(topic: string, sending: Sending, last: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const { stop } = sending;
    const ms = Math.max(closePatience, this.#options.patience ?? 60_000);
    const giveUp = (): void => {
      const text = `"${this.#options.publisher.name}" has accepted nothing for "${topic}" within ${ms} ms, so the producer has closed without ending it. Check the broker, the store, and how far the groups are behind.`;
      stop.abort(new ClusterError('timeout', text, { detail: topic }));
    };
    let timer: Timer | undefined;
    sending.progressed = () => {
      timer?.cancel();
      timer = holding(this.#clock, ms, giveUp);
    };
    sending.progressed();
    try {
      await flushed(sending).finally(() => sending.signs?.cancel());
      await untilAborted(sending.underWay.settled(), stop.signal);
      await untilAborted(last(stop.signal), stop.signal);
    } finally {
      sending.progressed = () => {};
      timer?.cancel();
      sending.drafts?.close();
    }
  }

  async #publish(topic: string, sending: Sending, events: readonly PackedEvent[], signal: AbortSignal): Promise<void> {
    const { publisher, lease = 60_000 } = this.#options;
    const messages = isDurable(publisher)
      ? events.map((event, at) => this.#message({ next: sending.next + at }, [event]))
      : [this.#message(sending, events)];
    // Also if it fails: some may have been accepted, and their numbers must not be used again.
    sending.next += events.length;
    sending.isPublishing = true;
    if (this.#sendsSigns) sending.signs ??= this.#beginSigns(topic, sending);
    let unread: ReadonlySet<Message> = new Set();
    const onUnsent = ({ length }: readonly Message[]): void => {
      if (isDurable(publisher)) this.#discard(topic, sending.drafts, events.slice(events.length - length));
    };
    try {
      unread = new Set(
        await this.#measured(sending.figures, () => this.#accepted(topic, sending, messages, signal, onUnsent)),
      );
    } finally {
      sending.isPublishing = false;
      // After a failure, readers may have the events. Where events are stored, their drafts stay for that reason.
      if (!isDurable(publisher)) this.#removeLater(topic, events, unread.size > 0 ? 0 : lease);
    }
    sending.figures.events.add(events.length);
    sending.progressed?.();
    if (!isDurable(publisher)) return;
    const isUnread = (at: number): boolean => unread.has(messages[at] as Message);
    sending.drafts?.done(events.filter((_, at) => !isUnread(at)));
    const left = events.filter((_, at) => isUnread(at));
    this.#discard(topic, sending.drafts, left);
  }

  async #measured<T>({ duration }: SentFigures, work: () => Promise<T>): Promise<T> {
    const began = this.#clock.now();
    return work().finally(() => duration.observe(this.#clock.now() - began));
  }

  #message({ next }: Pick<Sending, 'next'>, events: readonly PackedEvent[], word?: Frame['sign'] | 'end'): Message {
    const isEnd = word === 'end';
    const sign = isEnd || !this.#sendsSigns ? undefined : (word ?? 'lives');
    const bytes = encodeFrame({ producer: this.#id, first: next, isEnd, sign, events });
    return { bytes, number: next, hasObject: events.some(({ isKey }) => isKey), draft: events[0]?.draft };
  }

  #accepted(
    topic: string,
    sending: Sending,
    messages: readonly Message[],
    signal: AbortSignal,
    onUnsent?: PublishOptions['onUnsent'],
  ): Promise<readonly Message[]> {
    const options = { producer: this.#id, signal, onProgress: () => sending.progressed?.() };
    let calls = 0;
    // A later call cannot know what an earlier one has left with the event system.
    const publish = async (): Promise<readonly Message[]> =>
      this.#options.publisher.publish(topic, messages, (calls += 1) === 1 ? { ...options, onUnsent } : options);
    return this.#retrying(() => sending.underWay.add(publish()), signal);
  }

  /** Retries until the event system is back, or for as long as `patience` says. */
  #retrying<T>(call: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { patience = 60_000, entropy = systemEntropy } = this.#options;
    const [clock, backoff] = [this.#clock, { first: 50, max: 2_000 }];
    // From the first failure on: until then the call may have waited for room.
    let deadline: number | undefined;
    const isTemporary = (error: unknown): boolean =>
      isRetryable(error) && clock.now() + backoff.first < (deadline ??= clock.now() + patience);
    const options = { clock, signal, backoff, entropy, isTemporary, holdsProcess: true };
    return untilAborted(retry(call, options), signal);
  }

  /** Removes the values of events that no reader will get. */
  #discard(topic: string, drafts: Drafts | undefined, events: readonly PackedEvent[]): void {
    const [store, keys] = [this.#storeOf(topic), keysOf(events)];
    const done = (): void => drafts?.done(events);
    if (store && keys.length > 0) this.#removal.remove((key) => store.ref(key), keys, done);
  }

  #removeLater(topic: string, events: readonly PackedEvent[], ms: number): void {
    const [store, keys] = [this.#storeOf(topic), keysOf(events)];
    if (store && keys.length > 0 && ms < Infinity) this.#removal.removeLater((key) => store.ref(key), keys, ms);
  }
}

function checkSignal(signal: AbortSignal | undefined): void {
  if (signal !== undefined && typeof signal?.addEventListener !== 'function')
    throw new ClusterError('bad_options', `signal must be an AbortSignal; got ${shown(signal)}.`);
}

function flushed({ aggregation, outbox }: Sending): Promise<void> {
  aggregation?.flush();
  return outbox.flush();
}

async function kept(store: Store, event: PackedEvent, signal: AbortSignal): Promise<PackedEvent> {
  return withKey(event, (await store.putEncoded(event.body, { signal })).key);
}

function closed(topic: string): ClusterError {
  return new ClusterError('closed', `This producer has closed the topic "${topic}".`, { detail: topic });
}
