/**
 * `StreamProducer`, with which a service sends values to topics.
 *
 * `send` filters, aggregates and encodes a value, puts a large one in the store (`StagedValues`), and queues the event
 * in its topic's `Outbox`. `#publish` turns a batch into frames, and retries through outages. `close` drains each
 * topic, and then ends or leaves it. `Sending` is the state of one topic. A sign is a heartbeat, or the notice that the
 * producer has left.
 */
import {
  anything,
  backoffDelay,
  ClusterError,
  messageOf,
  orUndefined,
  pause,
  shown,
  systemClock,
  systemEntropy,
  untilAborted,
  whenAborted,
} from '@muster/base';
import type { Clock, Rules, Timer } from '@muster/base';
import { IdSource, refHook, storeCodec, UnresolvedRefs, type Store, type StoreCodec } from '@muster/store';
import { aFlag, aSignal, checkKnown, checkTopic, refusalOfPromise } from '../arguments.ts';
import { Borrowed } from '../borrowed.ts';
import { signsOfLife } from '../brokers.ts';
import { isDurable, type Draft, type Message, type PublishOptions } from '../events.ts';
import { encodeFrame, eventBytes, frameBytes, keysOf, type Frame, type PackedEvent } from '../frame.ts';
import { idWithName } from '../end-of-topic-tracker.ts';
import { holding, isRetryable } from '../pause.ts';
import { Removal } from '../removal.ts';
import { cancelledBy, endsWithin, Pending } from '../stopping.ts';
import { sentMetrics, type SentMetrics } from '../topic-metrics.ts';
import { unbound } from '../unbound.ts';
import { warn } from '../warning.ts';
import { Aggregation } from './aggregation.ts';
import { StagedValues, putBody, Verbatim, withKey } from './staged-values.ts';
import { ExpiredValues } from './expired-values.ts';
import { FullTopicWatch } from './full-topic.ts';
import { checked, type StreamProducerOptions } from './options.ts';
import { notSent, Outbox, type Batch } from './outbox.ts';

/** Options of `producer.send`. */
export interface SendOptions {
  /** Small data that consumers see without fetching the value. */
  readonly metadata?: unknown;
  /** The deduplication key that consumers see as `event.id`. Default: one that is unique. At most 255 bytes, sent as UTF-8. */
  readonly id?: string | undefined;
  /** Ends the send at once with `cancelled`. An event that is in flight by then may still arrive; the error says so. */
  readonly signal?: AbortSignal | undefined;
}

interface ClosingOptions {
  /** Ends the closing at once with `cancelled`. Sends that wait fail, and the topic stays open. */
  readonly signal?: AbortSignal | undefined;
}

const sendRules: Rules<SendOptions> = { metadata: anything, id: anything, signal: aSignal };
const closingRules: Rules<ClosingOptions> = { signal: aSignal };

/**
 * Milliseconds for which `close` waits at least for the next accepted event, and at most for the confirmation that it has left.
 */
const closeTimeout = 5_000;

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
  readonly drafts: StagedValues | undefined;
  /** Only with `keep` and a store. */
  readonly expired: ExpiredValues | undefined;
  readonly metrics: SentMetrics;
  /** A publish goes on when its sends are cancelled. Neither later events nor the end may overtake it. */
  readonly underWay: Pending;
  /** The number of the next message. */
  next: number;
  /** Where events are only broadcast, a producer without a name sends heartbeats, from its first event on. */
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
 * Sends values to topics. Small values are sent inside events. Large ones go to a store, and the event carries their key. An object is removed when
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
  /** Of a topic that this producer has ended, only the name stays. */
  readonly #ended = new Set<string>();
  readonly #removal: Removal;
  /** Events of all topics so far. Their default ids count on from here. */
  #numbered = 0;
  #isClosed = false;

  /** @throws ClusterError `bad_options` */
  constructor(given: StreamProducerOptions) {
    const options = checked(given);
    const { publisher, clock = systemClock, entropy = systemEntropy, batch = {}, inlineUpTo = 16_384 } = options;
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

  /**
   * Registers at a topic before the first event is sent, so that `close` ends it. Where events are stored, the topic does not end before that.
   * Where they are only broadcast, consumers hear nothing of it: give them `producers`.
   */
  async open(topic: string): Promise<void> {
    if (!this.#ended.has(topic)) await this.#topic(topic).opened;
  }

  /**
   * Sends a value. Resolves when the event system has accepted the event, and waits while the topic is full (`behind`). Events of a
   * topic keep their order. The value is copied at once, so you may use its objects and bytes again.
   * @throws ClusterError `bad_options`, `closed`, `cancelled`, `not_serializable`, `overloaded` when too much waits, `timeout` when a full
   * topic has had no consumer to make space for `patience`; StoreError when the value cannot be stored
   */
  send(topic: string, value: unknown, options?: SendOptions): Promise<void> {
    try {
      checkKnown(options, sendRules, 'send()');
      const signal = options?.signal;
      if (signal?.aborted) throw notSent(signal);
      const sending = this.#topic(topic);
      if (sending.closing || this.#isClosed) throw closed(topic);
      const { filter } = this.#options;
      const passes = filter === undefined || filter(value, options?.metadata, topic);
      if (!passes) return Promise.resolve();
      const refusal = refusalOfPromise(passes, 'a StreamProducer');
      if (refusal) throw refusal;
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
      this.#borrowed.take(); // Drops the references of values that were only measured, or were refused.
      const { metadata, id } = options ? this.#labels(options) : unlabelled;
      if (value instanceof Verbatim) {
        const event = { body: Buffer.from(value.bytes), isKey: false, isVerbatim: true, metadata, id } as const;
        return sending.outbox.add(0, this.#stored(topic, sending, event), options?.signal);
      }
      // Bytes hold no lazy values, and the search for those has a price for each event.
      const body = ArrayBuffer.isView(value) ? this.#encoded(value) : this.#unresolved.encodeWhole(this.#codec, value);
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
    const store = event.isVerbatim || event.body.length > this.#inlineUpTo ? this.#storeOf(topic) : undefined;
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
    if (topic !== undefined) checkTopic(topic);
    const chosen = [...this.#topics].filter(([name]) => topic === undefined || name === topic);
    await Promise.all(chosen.map(([, sending]) => flushed(sending)));
  }

  /** Publishes what waits, and ends the topic for this producer. May be called twice. @throws as `close` does */
  async closeTopic(topic: string, options: ClosingOptions = {}): Promise<void> {
    checkKnown(options, closingRules, 'closeTopic()');
    const { signal } = options;
    if (this.#ended.has(topic)) return;
    const sending = this.#topic(topic);
    sending.closing ??= this.#end(topic, sending);
    await this.#closed(sending, sending.closing, signal);
    this.#ended.add(topic);
    this.#topics.delete(topic);
  }

  /**
   * Publishes what waits, and ends the producer's topics. With `end: false` they stay open, for a service that will be back. May be
   * called twice.
   * @throws ClusterError `timeout` when no event was accepted for `patience`, `cancelled`. The topic stays open then.
   */
  async close(options: ClosingOptions & { readonly end?: boolean } = {}): Promise<void> {
    checkKnown(options, { end: aFlag, ...closingRules }, 'close() of a producer');
    const { end = true, signal } = options;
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
    return { metadata: metadata === undefined ? undefined : this.#encoded(metadata), id };
  }

  /**
   * Encodes a value into bytes of its own. The codec passes bytes through, and the sender may reuse its buffer before
   * they are sent.
   */
  #encoded(value: unknown): Uint8Array {
    const encoded = this.#codec.encode(value);
    const isShared = encoded === value || (ArrayBuffer.isView(value) && encoded.buffer === value.buffer);
    return isShared ? Buffer.from(encoded) : encoded;
  }

  /**
   * The encoded size of a value. 0 if it is not serializable, since `aggregate` may still turn it into a value that is.
   */
  #sizeOf(value: unknown): number {
    return orUndefined(() => this.#unresolved.find(() => this.#codec.encode(value)).result.length) ?? 0;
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
    checkTopic(name);
    if (this.#isClosed || this.#ended.has(name)) throw closed(name);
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
    // Aggregated values have waited already.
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
      expired: this.#expiredOf(name, opened),
      metrics: sentMetrics(name),
      underWay,
      next: 1,
      stop,
    };
    this.#topics.set(name, sending);
    return sending;
  }

  #draftsOf(topic: string, opened: Promise<void>, signal: AbortSignal): StagedValues | undefined {
    const { publisher } = this.#options;
    if (!isDurable(publisher) || publisher.draft === undefined) return undefined;
    const record = async (drafts: readonly Draft[]): Promise<void> => {
      await opened;
      await this.#retrying(async () => publisher.draft?.(topic, drafts, { producer: this.#id, signal }), signal);
    };
    return new StagedValues({ producer: this.#id, clock: this.#clock, record });
  }

  #expiredOf(topic: string, opened: Promise<void>): ExpiredValues | undefined {
    const [{ publisher, keep }, store] = [this.#options, this.#storeOf(topic)];
    if (!isDurable(publisher) || keep === undefined || store === undefined) return undefined;
    const expired = new ExpiredValues({ publisher, topic, store, clock: this.#clock });
    opened.then(() => expired.start()).catch(() => {}); // Each send tells.
    return expired;
  }

  #end(topic: string, sending: Sending): Promise<void> {
    return this.#draining(topic, sending, async (signal) => {
      await sending.opened;
      const { publisher } = this.#options;
      if (isDurable(publisher)) return this.#retrying(() => publisher.end(topic, this.#id), signal);
      await this.#publishRetrying(topic, sending, [this.#message(sending, [], 'end')], signal);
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
    await untilAborted(endsWithin(this.#sayLeft(topic, sending), closeTimeout, this.#clock), sending.stop.signal);
  }

  /**
   * Announces that the producer has left. Otherwise it would still count as alive, and no successor could end the
   * topic.
   */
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
    const ms = Math.max(closeTimeout, this.#options.patience ?? 60_000);
    const giveUp = (): void => {
      const text = `"${this.#options.publisher.name}" has accepted nothing for "${topic}" within ${ms} ms, so the producer has closed without ending it. Check the broker, the store, and how far the groups are behind. To wait as long as the topic is full, give the producer "patience: Infinity".`;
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
      timer?.cancel();
      if (sending.expired)
        await untilAborted(endsWithin(sending.expired.pass(), closeTimeout, this.#clock), stop.signal);
    } finally {
      sending.expired?.stop();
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
        await this.#measured(sending.metrics, () => this.#publishRetrying(topic, sending, messages, signal, onUnsent)),
      );
    } finally {
      sending.isPublishing = false;
      // After a failure, readers may have the events. Where events are stored, their drafts stay for that reason.
      if (!isDurable(publisher)) this.#removeLater(topic, events, unread.size > 0 ? 0 : lease);
    }
    sending.metrics.events.add(events.length);
    sending.progressed?.();
    if (!isDurable(publisher)) return;
    const isUnread = (at: number): boolean => unread.has(messages[at] as Message);
    sending.drafts?.done(events.filter((_, at) => !isUnread(at)));
    const left = events.filter((_, at) => isUnread(at));
    this.#discard(topic, sending.drafts, left);
  }

  async #measured<T>({ duration }: SentMetrics, work: () => Promise<T>): Promise<T> {
    const began = this.#clock.now();
    return work().finally(() => duration.observe(this.#clock.now() - began));
  }

  #message({ next }: Pick<Sending, 'next'>, events: readonly PackedEvent[], word?: Frame['sign'] | 'end'): Message {
    const isEnd = word === 'end';
    const sign = isEnd || !this.#sendsSigns ? undefined : (word ?? 'lives');
    const bytes = encodeFrame({ producer: this.#id, first: this.#numbered + 1, isEnd, sign, events });
    this.#numbered += events.length;
    return { bytes, number: next, hasObject: events.some(({ isKey }) => isKey), draft: events[0]?.draft };
  }

  #publishRetrying(
    topic: string,
    sending: Sending,
    messages: readonly Message[],
    signal: AbortSignal,
    onUnsent?: PublishOptions['onUnsent'],
  ): Promise<readonly Message[]> {
    let calls = 0;
    const { publisher, patience = 60_000 } = this.#options;
    // The events behind these would each wait as long.
    const giveUp = (error: ClusterError): void => sending.outbox.abort(error);
    const watch = new FullTopicWatch({ publisher, topic, patience, clock: this.#clock, giveUp });
    const stopWaiting = (): void => watch.stop();
    const publish = async (answered: () => void): Promise<readonly Message[]> =>
      publisher.publish(topic, messages, {
        producer: this.#id,
        signal,
        onProgress: () => {
          answered();
          stopWaiting();
          sending.progressed?.();
        },
        onFull: (topicIs) => {
          answered();
          if (!signal.aborted) watch.full(topicIs === 'unread');
        },
        // A later call cannot know what an earlier one has left with the event system.
        onUnsent: (calls += 1) === 1 ? onUnsent : undefined,
      });
    const attempt = (answered: () => void): Promise<readonly Message[]> =>
      sending.underWay.add(publish(answered)).finally(stopWaiting);
    return this.#retrying(attempt, signal).finally(stopWaiting);
  }

  /** Retries until the event system is back, or for as long as `patience` says. That and the pauses begin anew after `answered`. */
  #retrying<T>(call: (answered: () => void) => Promise<T>, signal: AbortSignal): Promise<T> {
    const { patience = 60_000, entropy = systemEntropy } = this.#options;
    const [clock, backoff] = [this.#clock, { first: 50, max: 2_000 }];
    // From the first failure on: until then the call may have waited for space.
    let deadline: number | undefined;
    let failures = 0;
    const answered = (): void => void ([deadline, failures] = [undefined, 0]);
    const attempts = async (): Promise<T> => {
      for (; ; failures += 1) {
        try {
          return await call(answered);
        } catch (error) {
          if (!(isRetryable(error) && clock.now() + backoff.first < (deadline ??= clock.now() + patience))) throw error;
        }
        await pause(backoffDelay(backoff, failures, entropy), { clock, signal, holdsProcess: true });
        signal.throwIfAborted();
      }
    };
    return untilAborted(attempts(), signal);
  }

  /** Removes the values of events that no reader will get. */
  #discard(topic: string, drafts: StagedValues | undefined, events: readonly PackedEvent[]): void {
    const [store, keys] = [this.#storeOf(topic), keysOf(events)];
    const done = (): void => drafts?.done(events);
    if (store && keys.length > 0) this.#removal.remove((key) => store.ref(key), keys, done);
  }

  #removeLater(topic: string, events: readonly PackedEvent[], ms: number): void {
    const [store, keys] = [this.#storeOf(topic), keysOf(events)];
    if (store && keys.length > 0 && ms < Infinity) this.#removal.removeLater((key) => store.ref(key), keys, ms);
  }
}

function flushed({ aggregation, outbox }: Sending): Promise<void> {
  aggregation?.flush();
  return outbox.flush();
}

async function kept(store: Store, event: PackedEvent, signal: AbortSignal): Promise<PackedEvent> {
  return withKey(event, (await putBody(store, event, { signal })).key);
}

function closed(topic: string): ClusterError {
  return new ClusterError('closed', `This producer has closed the topic "${topic}".`, { detail: topic });
}
