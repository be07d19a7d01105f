/**
 * `StreamConsumer`, with which a service receives the events of a topic and acknowledges, retries or rejects them.
 *
 * This file has the options, the loops, the rules for attempts and backoff, and the order of closing. `EventFetcher`
 * reads events and hands them out. `Settlements` sends the decisions to the event system, `DeadLetters` copies failed
 * events, and `Removal` deletes stored values that no reader needs. `dispatch` drives a consumer through `Controls`.
 */
import {
  anInteger,
  anything,
  aSwitch,
  aText,
  checkOptions,
  ClusterError,
  delayAfter,
  isInteger,
  isInterruption,
  isObject,
  messageOf,
  pause,
  spacedWarnings,
  systemClock,
  untilAborted,
  whenAborted,
  type Clock,
  type Rule,
  type Rules,
  type SpacedWarnings,
} from '@muster/base';
import { types } from 'node:util';
import { plainCopy } from '@muster/rexi';
import { ObjectRef, refHook, storeCodec, StoreError, type Store } from '@muster/store';
import {
  aClock,
  aFlag,
  amountOf,
  aPublisher,
  aSignal,
  aStore,
  aSubscriber,
  aSyncFunction,
  checkKnown,
  checkTopic,
  mustBe,
  numberIn,
  refusalOfPromise,
  snapshotOf,
} from '../arguments.ts';
import { lent } from '../borrowed.ts';
import {
  isDurable,
  type CloseOptions,
  type Delivery,
  type From,
  type Publisher,
  type Subscriber,
  type Subscription,
} from '../events.ts';
import { keysIn } from '../frame.ts';
import { EndOfTopicTracker } from '../end-of-topic-tracker.ts';
import { Removal } from '../removal.ts';
import { cancelledBy, endsWithin } from '../stopping.ts';
import { receivedMetrics, type ReceivedMetrics } from '../topic-metrics.ts';
import { unbound } from '../unbound.ts';
import { warn } from '../warning.ts';
import { DeadLetters } from './dead-letters.ts';
import { Settlements } from './settlements.ts';
import { EventFetcher } from './event-fetcher.ts';
import { addConsumer, removeConsumer } from './open-consumers.ts';
import { PendingRetries } from './pending-retries.ts';
import type { Handler, RetryOptions, StreamEvent } from './stream-event.ts';

/** Options of `StreamConsumer.open`. */
export interface StreamConsumerOptions {
  /** The event system. It stays open when the consumer is closed. */
  readonly subscriber: Subscriber;
  readonly topic: string;
  /** Consumers of one group share the events, and the group continues where it was. Without one, a consumer gets every event from now on. */
  readonly group?: string | undefined;
  /** Where a new group begins, or a consumer without one. Default `new`, but a topic's first group gets the events that have waited for it. */
  readonly from?: From | undefined;
  /** Finds values whose key names no store. Stores that `openStore` or `registerStore` know in this process are found without it. */
  readonly store?: Store | undefined;
  /**
   * Skips the events for whose metadata this returns false. Their values are not fetched. An error counts as an attempt. It may be asked
   * several times about an event that you have not got yet, and must give the same answer. A promise is refused.
   */
  readonly filter?: ((metadata: unknown) => boolean) | undefined;
  /**
   * The maximum number of events that this consumer has at a time without having acknowledged them. It fetches ahead up to that
   * number. Default 256, but a member of a group then fetches only what it handles in 100 ms, so that the members share the work.
   * `dispatch` with `key` or a higher `concurrency` may go beyond the default, but not beyond a window that is set.
   */
  readonly window?: number | undefined;
  /** How often an event is tried before it goes to the dead letters. Default 5. */
  readonly attempts?: number | undefined;
  /**
   * Milliseconds before an event's second attempt; twice as many before each further one, up to a minute.
   * Since a loop may be left by `break`, its second attempt then comes at once, unless it is the last; the third makes up for that wait. Default 1,000.
   */
  readonly backoff?: number | undefined;
  /**
   * Whether later events wait until one that has failed succeeds or becomes a dead letter. Other members of the group do not wait, and
   * `retry({ after })` lets events pass. With false they still wait while nothing succeeds, or if `window` is 1.
   *
   * By default they wait, but in `dispatch` only those with the same `key`. With true, `dispatch` without `key` runs one job at a time.
   */
  readonly ordered?: boolean | undefined;
  /**
   * Where dead letters go. Default: the event system itself, if it stores messages. A consumer without a group then makes them only
   * for new events of a topic that has no group.
   */
  readonly deadLetters?: Publisher | undefined;
  /** Where events are only broadcast: the topic ends when this many producers have ended it, and all that were heard. Default 1. */
  readonly producers?: number | undefined;
  /** Closes the consumer. `receive` and loops then throw `cancelled`. */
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
  subscriber: aSubscriber,
  topic: aText,
  group: aText,
  from: aStart,
  store: aStore,
  filter: aSyncFunction,
  window: anInteger(1),
  attempts: anInteger(1),
  backoff: anInteger(0),
  ordered: aSwitch,
  deadLetters: aPublisher,
  producers: anInteger(1),
  signal: aSignal,
  clock: aClock,
};
const closeRules: Rules<CloseOptions> = { removeGroup: aFlag };
const retryRules: Rules<RetryOptions> = {
  // A time that has passed means at once.
  after: { holds: (value) => numberIn(value) < Infinity, is: 'a finite number of milliseconds' },
  error: anything,
};

const defaultWindow = 256;
/** The number of values that are prefetched. */
const fetchedAhead = 4;
/** Milliseconds for which `close` waits for the subscription, which should end within 5 s. */
const closeTimeout = 6_000;
/** Milliseconds for which `close` lets a loop finish its event. Short, since the loop itself may be waiting for `close`. */
const loopTimeout = 1_000;
/** Milliseconds for which a loop that is left waits until its events are handed back. */
const leaveTimeout = 5_000;
/** This many events that fail in a row look like an outage. */
const outageAfter = 3;
/** The error in the dead letter of an event that was delivered too often. */
const unfinished = 'its consumers have ended before they acknowledged it';
/** The error in the dead letter after a last `retry` that gave no error. */
const handedBack = 'its consumer has handed it back';

interface NotedRetry extends Pick<StreamConsumerOptions, 'attempts' | 'backoff'> {
  readonly error: unknown;
}

/** The internal controls of a consumer, which only `dispatch` needs. */
export interface Controls<T> {
  /** Aborted when the consumer begins to close. */
  readonly closing: AbortSignal;
  /** Whether the user has asked for `ordered`. */
  readonly isOrdered: boolean;
  /** Whether this error counts no attempt. */
  excuses(error: unknown): boolean;
  /** Says that a dispatch takes the events, until the returned function is called. Limits the window; a default one grows to `jobs`. */
  enter(jobs: number, maxWindow: number): () => void;
  /** Allows this many events beyond the window, unless the user has chosen its size. */
  widen(count: number): void;
  /** Makes `close` wait for this work, within its 10 s for decisions. */
  expect(work: Promise<unknown>): void;
  /** Records a pending retry: the event has failed, and a stop has prevented its next attempt. */
  owe(event: StreamEvent<T>, error: unknown): void;
  /** The error that `owe` recorded before the event was redelivered, if any. */
  wasOwed(event: StreamEvent<T>): { readonly error: unknown } | undefined;
  /** A plain `retry()` of this event is only noted from now on, so that later events of its key stay behind it. */
  retryInPlace(event: StreamEvent<T>): void;
  hasRetry(event: StreamEvent<T>): boolean;
  /** The noted retry, with the consumer's rules for it. */
  takeRetry(event: StreamEvent<T>): NotedRetry | undefined;
  /** Gives back these events and all that were fetched, without counting an attempt. Never rejects. */
  handBack(events: readonly StreamEvent<T>[]): Promise<void>;
}

const controls = new WeakMap<object, unknown>();

/**
 * The failure count of each event system's last closed consumer. A loop may open a new consumer after each error, and
 * that one continues the count.
 */
const closedLast = new WeakMap<
  Subscriber,
  { readonly topic: string; readonly group: unknown; readonly failedInARow: number }
>();

/** @throws ClusterError `bad_options` */
export function controlsOf<T>(consumer: StreamConsumer<T>): Controls<T> {
  const found = controls.get(consumer);
  if (found) return found as Controls<T>;
  throw new ClusterError('bad_options', 'The stream must be a StreamConsumer: await StreamConsumer.open() first.');
}

/**
 * Receives the events of a topic. In a `for await` loop, an event is acknowledged when the loop asks for the next one, unless the loop
 * has decided otherwise. When the loop is left by `break` or an error, that counts as an attempt, and its event is delivered again.
 * A loop ends with its topic or its consumer. If the event system is closed first, it throws `closed`.
 */
export class StreamConsumer<T = unknown> implements AsyncIterable<StreamEvent<T>>, AsyncDisposable {
  readonly #options: StreamConsumerOptions;
  readonly #subscription: Subscription;
  readonly #fetcher: EventFetcher<T>;
  readonly #settlements: Settlements;
  readonly #deadLetters: DeadLetters | undefined;
  readonly #removal: Removal;
  readonly #metrics: ReceivedMetrics;
  readonly #clock: Clock;
  readonly #attempts: number;
  /** Maximum events that this consumer has at a time without having acknowledged them. */
  window: number;
  /** The window before the dispatches that run. */
  #ownWindow = 0;
  #beyondWindow = 0;
  /** The errors that the filter has thrown. The user gets each when its event is next. */
  readonly #thrown = new WeakMap<StreamEvent<T>, unknown>();
  /** The events that loops are handling. */
  readonly #looping: StreamEvent<T>[] = [];
  /** Without a group: retries of the user and of `dispatch` that have not come again. `close` buries them. */
  readonly #pendingRetries: PendingRetries<T>;
  /** The events whose retries `dispatch` makes itself, with the one that is asked for. */
  readonly #inPlace = new WeakMap<StreamEvent<T>, NotedRetry | undefined>();
  readonly #warn: SpacedWarnings = spacedWarnings(() => this.#clock.now(), warn);
  /** Events that have failed for the first time since one has succeeded. */
  #failedInARow = outageAfter;
  /** The ID of the last event that a loop has left with a delay, so that it need not wait again. */
  #delayed: string | undefined;
  #usesRetry = false;
  #hasWarned = false;
  /** Retries that `close` has ended, and that have not become dead letters. */
  readonly #dropped = new Map<StreamEvent<T>, unknown>();
  /** The last promise that `#watch` has seen. */
  #watched: Promise<void> | undefined;
  readonly #leaving = new AbortController();
  #closing: Promise<void> | undefined;
  /** Undefined: nobody has asked for the removal of the group, or it has failed. */
  #removing: Promise<void> | undefined;

  /**
   * Subscribes, and resolves when everything that is published from then on will arrive.
   * @throws ClusterError `bad_options`; `cancelled` if `signal` is aborted while the event system does not answer
   */
  static async open<T = unknown>(given: StreamConsumerOptions): Promise<StreamConsumer<T>> {
    checkOptions(given, rules, { of: 'a StreamConsumer' });
    mustBe('subscriber', given.subscriber, aSubscriber);
    checkTopic(given.topic);
    const options = { ...snapshotOf(given, rules), from: plainCopy(given.from) };
    const consumer = new StreamConsumer<T>(options, await subscribed(options));
    const { signal } = options;
    const forget = whenAborted(signal, () => {
      consumer.#fetcher.fail(cancelledBy(signal, wasAborted));
      consumer.close().catch((error: unknown) => warn(messageOf(error))); // Nobody may call `close` again.
    });
    whenAborted(consumer.#leaving.signal, forget);
    return consumer;
  }

  private constructor(options: StreamConsumerOptions, subscription: Subscription) {
    const {
      subscriber,
      topic,
      store,
      group,
      from = 'new',
      clock = systemClock,
      window = defaultWindow,
      attempts = 5,
    } = options;
    const metrics = receivedMetrics(topic);
    this.#options = options;
    this.#subscription = subscription;
    this.#clock = clock;
    this.#attempts = attempts;
    this.#metrics = metrics;
    this.window = window;
    const last = closedLast.get(subscriber);
    if (last?.topic === topic && last.group === group) this.#failedInARow = last.failedInARow;
    this.#pendingRetries = new PendingRetries(this.#isBroadcast);
    this.#removal = new Removal(clock);
    const own = isPublisher(subscriber) && isDurable(subscriber) ? subscriber : undefined;
    // A consumer without a group changes nothing for others. But where it is the only one, its letters are all that is left of an event.
    const yieldsToGroups = group === undefined && options.deadLetters === undefined;
    const publisher = options.deadLetters ?? (yieldsToGroups && from !== 'new' ? undefined : own);
    if (publisher) this.#deadLetters = new DeadLetters({ publisher, topic, group, store, clock, yieldsToGroups });
    this.#settlements = new Settlements({
      topic,
      subscription,
      deadLetters: this.#deadLetters,
      metrics,
      clock,
      over: (deliveries) => this.#remove(deliveries),
      warn: this.#warn,
      buried: () => this.#fetcher.changed(),
      fail: (error) => this.#fetcher.fail(error),
    });
    this.#fetcher = new EventFetcher<T>({
      subscription,
      handler: this.#handler(own !== undefined),
      metrics,
      clock,
      attempts,
      shares: group !== undefined && options.window === undefined,
      window: () => this.window + this.#beyondWindow,
      sift: (event) => this.#sift(event),
      producers: new EndOfTopicTracker(options.producers ?? 1),
      isDurable: own !== undefined,
      foreign: (delivery, error) => this.#watch(this.#releasing(this.#settlements.buryForeign(delivery, error))),
      empty: (delivery) => this.#watch(this.#settlements.acknowledge({ delivery, left: 1 })),
      tell: (call) => this.#settlements.tell(call),
      isBurying: () => this.#settlements.isBurying,
      ended: () => removeConsumer(this),
    });
    const isDefault = (): boolean => options.window === undefined && this.#ownWindow === defaultWindow;
    controls.set(this, {
      closing: this.#leaving.signal,
      isOrdered: options.ordered === true,
      excuses: (error) => this.#excuses(error),
      enter: (jobs, maxWindow) => {
        if (this.#fetcher.dispatches === 0) this.#ownWindow = this.window;
        this.#fetcher.dispatches += 1;
        this.window = Math.min(Math.max(this.window, isDefault() ? jobs : 0), maxWindow);
        return () => {
          this.#fetcher.dispatches -= 1;
          if (this.#fetcher.dispatches === 0) this.window = this.#ownWindow;
        };
      },
      widen: (count) => {
        const before = this.#beyondWindow;
        this.#beyondWindow = isDefault() && this.window >= defaultWindow ? count : 0;
        if (this.#beyondWindow > before) this.#fetcher.changed();
      },
      expect: (work) => this.#settlements.expect(work),
      owe: (event, error) => this.#addPendingRetry(event, error),
      wasOwed: (event) => this.#pendingRetries.before(event),
      retryInPlace: (event) => {
        if (options.ordered !== false) this.#inPlace.set(event, undefined);
      },
      hasRetry: (event) => this.#inPlace.get(event) !== undefined,
      takeRetry: (event) => {
        const noted = this.#inPlace.get(event);
        if (noted) this.#inPlace.set(event, undefined);
        return noted;
      },
      handBack: (events) => this.#fetcher.handBack(events),
    } satisfies Controls<T>);
    subscription.onAbandoned?.((over) => this.#remove(over));
    addConsumer(this, subscriber);
  }

  get topic(): string {
    return this.#options.topic;
  }

  get group(): string | undefined {
    return this.#options.group;
  }

  /**
   * The next event, which stays with this consumer until it is acknowledged or handed back. Undefined when the topic has ended, or the
   * consumer was closed, or `signal` aborted. If you hold events then and retry one, call it again.
   *
   * To collect a batch, pass `AbortSignal.timeout(1000)`, and finish the batch when that gives undefined. A batch that is larger than
   * the producer's `behind` never fills. While you hold events, the end of the topic is put off.
   */
  async receive(signal?: AbortSignal): Promise<StreamEvent<T> | undefined> {
    if (signal) mustBe('The argument of receive()', signal, aSignal);
    return this.#checked(await this.#fetcher.receive(signal));
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<StreamEvent<T>, void, undefined> {
    let before = 0;
    for (let event = await this.receive(); event; event = this.#next() ?? (await this.receive())) {
      if (event.attempt > 1 && !(await this.#backOff(event, before))) continue;
      before = event.attempt;
      let isDone = false;
      try {
        this.#looping.push(event);
        yield event;
        isDone = true;
      } finally {
        takeOut(this.#looping, event);
        if (!isDone) await this.#leave(event, 'the loop over the consumer was left');
      }
      this.#watch(this.#acknowledge(event));
    }
  }

  /**
   * The values themselves. The next ones are fetched meanwhile. Asking for a value acknowledges the one before, and `pipeline` and
   * `Readable.from` ask ahead: if a failed write must lose nothing, await each write in a loop.
   * @throws StoreError if a value cannot be fetched. That counts as an attempt, unless the store is unavailable or closed.
   */
  async *values(): AsyncGenerator<T, void, undefined> {
    const fetching = new WeakMap<StreamEvent<T>, Promise<T>>();
    const { signal } = this.#leaving;
    const fetch = (event: StreamEvent<T>): Promise<T> => {
      const value = fetching.get(event) ?? untilAborted(event.get({ signal }), signal);
      value.catch(() => {}); // The loop hears it when it is this value's turn.
      fetching.set(event, value);
      return value;
    };
    let before = 0;
    for (let event = await this.receive(); event; event = this.#next() ?? (await this.receive())) {
      if (event.attempt > 1 && !(await this.#backOff(event, before))) continue;
      before = event.attempt;
      let value: T;
      try {
        if (event.isInline) value = event.inlineValue;
        else {
          const fetched = fetch(event);
          for (const next of this.#fetcher.upcoming(fetchedAhead)) if (!next.isInline) void fetch(next);
          value = await fetched;
        }
      } catch (error) {
        // A fetch that `close` has ended is no failure. The next `receive` says how the loop ends.
        if (signal.aborted) continue;
        if (isOutage(error)) await endsWithin(this.#fetcher.handBack([event]), leaveTimeout, this.#clock);
        else await this.#leave(event, error);
        throw error;
      }
      if (signal.aborted) continue;
      let isDone = false;
      try {
        this.#looping.push(event);
        yield value;
        isDone = true;
      } finally {
        takeOut(this.#looping, event);
        if (!isDone) await this.#leave(event, 'the loop over the values was left');
      }
      this.#watch(this.#acknowledge(event));
    }
  }

  /** How many events this consumer's group has not acknowledged yet. */
  async behind(): Promise<number> {
    return (await this.#subscription.behind?.()) ?? this.#fetcher.held + (this.#subscription.unread?.() ?? 0);
  }

  /**
   * Hands out no more events, gives a loop 1 s and the jobs of `dispatch` 5 s to finish, and hands back the rest without counting an
   * attempt. Ends within 20 s, also if broker and store are away. With `removeGroup` nobody will read for this group any more: producers no longer
   * wait for it, and values that only it needed are removed. May be called twice; a later call can still remove the group.
   *
   * Inside the consumer's own loop, acknowledge the event first, or it comes again.
   * @throws ClusterError `bad_options`; `closed` if a consumer without a group has dropped events that waited for a retry; or if the group could not be removed
   */
  async close(options: CloseOptions = {}): Promise<void> {
    checkKnown(options, closeRules, 'close() of a consumer');
    const earlier = this.#closing;
    this.#closing ??= this.#close(options.removeGroup ? { removeGroup: true } : {});
    if (!options.removeGroup || this.group === undefined) return this.#closing;
    this.#removing ??= (earlier ? (this.#closing = this.#removeGroup(earlier)) : this.#closing).catch(
      (error: unknown) => {
        this.#removing = undefined;
        throw error;
      },
    );
    return this.#removing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(options: CloseOptions): Promise<void> {
    removeConsumer(this);
    closedLast.set(this.#options.subscriber, {
      topic: this.topic,
      group: this.group,
      failedInARow: this.#failedInARow,
    });
    this.#fetcher.close();
    this.#leaving.abort();
    for (const { event, error } of this.#pendingRetries.takeAll()) this.#giveUp(event, error);
    if (this.#looping.length > 0)
      this.#settlements.expect(endsWithin(this.#fetcher.decided([...this.#looping]), loopTimeout, this.#clock));
    await this.#settlements.close();
    const letters = this.#deadLetters?.close();
    try {
      await this.#unsubscribe(this.#subscription.close(options), options, letters);
    } finally {
      await this.#removal.close();
    }
    if (this.#dropped.size > 0) throw droppedRetries(this.topic, this.#dropped);
  }

  /** Removes the group after an earlier `close`. That needs a new subscription. */
  async #removeGroup(closed: Promise<void>): Promise<void> {
    await closed.catch(() => {}); // Its caller has heard that.
    const { subscriber, topic, group } = this.#options;
    const options = { removeGroup: true };
    const leaving = subscriber.subscribe(topic, { group }).then((again) => {
      again.onAbandoned?.((over) => this.#remove(over, again));
      return again.close(options);
    });
    await this.#unsubscribe(leaving, options).finally(() => this.#removal.close());
  }

  async #unsubscribe(
    leaving: Promise<readonly Delivery[]>,
    options: CloseOptions,
    letters?: Promise<void>,
  ): Promise<void> {
    const closing = leaving.then((over) => this.#remove(over));
    const [isClosed] = await Promise.all([endsWithin(closing, closeTimeout, this.#clock), letters]);
    if (isClosed) return;
    const silence = `"${this.#options.subscriber.name}" did not answer within ${closeTimeout} ms`;
    if (options.removeGroup)
      throw new ClusterError('timeout', `The group may still exist: ${silence}. Remove it again.`);
    warn(`A consumer of "${this.topic}" has closed without handing back its events: ${silence}.`);
  }

  #handler(isStored: boolean): Handler<T> {
    const { topic, store } = this.#options;
    const codec = storeCodec(refHook(store ?? unbound));
    // The first decision counts, also a retry that is only noted.
    const noted = (event: StreamEvent<T>): Promise<void> | undefined => this.#inPlace.get(event) && Promise.resolve();
    return {
      topic,
      // A copy, since others may get the same bytes.
      decode: (bytes) => codec.decode(Buffer.from(bytes), true),
      refTo: (key, arrival) => lent({ ref: this.#ref<T>(key), store, isStored }, arrival),
      acknowledge: (event) => noted(event) ?? this.#acknowledge(this.#warnIfTooLate(event, 'acknowledge')),
      retry: (event, options) => noted(event) ?? this.#retryAsked(this.#warnIfTooLate(event, 'retry'), options),
      reject: (event, error, attempts) =>
        noted(event) ??
        this.#reject(this.#warnIfTooLate(event, 'reject'), error, isInteger(attempts) ? attempts : event.attempt),
    };
  }

  /** With wrong options the event goes back at once. Otherwise a loop would acknowledge it. */
  #retryAsked(event: StreamEvent<T>, given: RetryOptions | null): Promise<void> {
    this.#usesRetry = true;
    try {
      checkKnown(given, retryRules, 'retry()');
    } catch (error) {
      return this.#retry(event, { error: given?.error ?? error, after: 0 }, true).then(() => Promise.reject(error));
    }
    const after = amountOf(given?.after);
    if (after !== undefined || !this.#inPlace.has(event) || this.#outcomeOf(event))
      return this.#retry(event, { after, error: given?.error }, true);
    const { attempts, backoff } = this.#options;
    this.#inPlace.set(event, { error: given?.error ?? handedBack, attempts, backoff });
    return Promise.resolve();
  }

  /** Warns once if the user's decision comes too late, and the event's fate is the opposite of it. */
  #warnIfTooLate(event: StreamEvent<T>, call: 'acknowledge' | 'retry' | 'reject'): StreamEvent<T> {
    const { state } = event;
    const isGone = state.is === 'settled' && state.as === 'acknowledged' && call !== 'acknowledge';
    const isBack = state.is !== 'settled' && this.#settlements.isClosed && (call !== 'retry' || this.#isBroadcast);
    if (this.#hasWarned || !(isGone || isBack)) return event;
    this.#hasWarned = true;
    const why = isGone
      ? 'it was acknowledged before. A loop does that when it asks for the next event; use receive() to decide later'
      : `its consumer has closed and ${this.#isBroadcast ? 'dropped it' : 'handed it back'}`;
    warn(`${call}() changes nothing for the event ${event.id} of "${this.topic}": ${why}.`);
    return event;
  }

  get #isBroadcast(): boolean {
    return this.#subscription.acknowledge === undefined;
  }

  /** Notes a retry that only this consumer can make. */
  #addPendingRetry(event: StreamEvent<T>, error: unknown): void {
    const isOwn = this.group === undefined || this.#isBroadcast;
    if (!isOwn || this.#outcomeOf(event)) return;
    if (this.#leaving.signal.aborted) this.#giveUp(event, error);
    else this.#pendingRetries.add(event, error);
  }

  /** A retry cannot be made any more, and nobody else has its event. */
  #giveUp(event: StreamEvent<T>, error: unknown): void {
    const why = 'its consumer has closed before the next attempt';
    this.#dropped.set(event, error);
    if (this.#deadLetters === undefined) return;
    const reason = error === undefined ? why : `${messageOf(error)} (${why})`;
    this.#settlements.bury(event, reason, event.attempt, () => this.#dropped.delete(event)).catch(() => {}); // `close` rejects.
  }

  #ref<V>(key: string): ObjectRef<V> {
    return this.#options.store?.ref<V>(key) ?? new ObjectRef<V>(key, unbound);
  }

  /**
   * Waits out the backoff of a redelivered event. In an outage, a failing loop hands its event back at once, so that no
   * other event is tried. The loop that gets it next must therefore wait, perhaps in another process.
   * `before` is the attempt of this loop's previous event, or 0.
   * @returns whether the consumer is still open
   */
  async #backOff(event: StreamEvent<T>, before: number): Promise<boolean> {
    const [{ backoff }, { signal }] = [this.#options, this.#leaving];
    // After a repeated event the outage is over, and one that comes from `retry` has waited already.
    const hasWaited = event.id === this.#delayed || (before > 0 && this.#usesRetry);
    // Only a later wait can make up for a second attempt that came at once.
    const isLast = event.attempt === 2 && this.#attempts === 2 && !this.#usesRetry;
    if (event.id === this.#delayed) this.#delayed = undefined;
    if (backoff === 0 || hasWaited || (!isLast && (this.#letsPass || before > 1))) return true;
    this.#warnOfHold(event.attempt - 1);
    const owed = this.#pendingRetries.before(event);
    if (owed) this.#addPendingRetry(event, owed.error);
    await pause(delayAfter(event.attempt - 1, backoff), { clock: this.#clock, signal, holdsProcess: true });
    this.#pendingRetries.delete(event);
    this.#fetcher.waited.add(event);
    return !signal.aborted;
  }

  /** Whether later events wait for a failed one. By default, `dispatch` keeps the order within each key itself. */
  get #isOrdered(): boolean {
    return this.#options.ordered ?? this.#fetcher.dispatches === 0;
  }

  /** Whether later events pass one that waits for its retry. In an outage, they would only lose their attempts too. */
  get #letsPass(): boolean {
    return !this.#isOrdered && this.#failedInARow < outageAfter && this.window > 1;
  }

  /** Warns that later events are held up. The first failure is ignored, since it may be a `break`. */
  #warnOfHold(failures: number): void {
    if (!this.#isOrdered && failures > 1 && this.window > 1)
      this.#warn(
        `Later events of "${this.topic}" wait while one is retried`,
        'Nothing succeeds, which looks like an outage. Call event.reject(error) for an event that can never succeed.',
      );
  }

  #excuses(error: unknown): boolean {
    if (!isInterruption(error)) return false;
    // A node may also stay away, and then nothing ends the wait.
    if (error.code === 'unknown_job') this.#warn(`Events of "${this.topic}" wait for their job`, error.message);
    return true;
  }

  #next(): StreamEvent<T> | undefined {
    return this.#checked(this.#fetcher.next());
  }

  /** Settles an event that the user is not to get. @returns whether the user gets it */
  #sift(event: StreamEvent<T>): boolean {
    const { filter } = this.#options;
    try {
      const passes = filter === undefined || filter(event.metadata);
      const refusal = refusalOfPromise(passes, 'a StreamConsumer');
      // No event is to blame, so none loses an attempt.
      if (refusal) this.#fetcher.fail(refusal);
      if (!passes) this.#watch(this.#acknowledge(event));
    } catch (error) {
      this.#thrown.set(event, error);
    }
    if (event.attempt > this.#attempts) this.#watch(this.#reject(event, unfinished, event.attempt));
    return event.state.is === 'fetched';
  }

  /** @throws what the filter has thrown for this event, which has thereby used an attempt */
  #checked(event: StreamEvent<T> | undefined): StreamEvent<T> | undefined {
    if (event) this.#pendingRetries.delete(event);
    if (this.#options.filter === undefined || event === undefined || !this.#thrown.has(event)) return event;
    const error = this.#thrown.get(event);
    this.#watch(this.#retry(event, { error, after: 0 }, true));
    throw error;
  }

  /** A loop has ended early. The events behind its own go back too, so that they stay behind it and other members get them. */
  async #leave(event: StreamEvent<T>, error: unknown): Promise<void> {
    // An error and `break` look the same here. Only a user who has asked for letters wants one, or a warning, for each `break`.
    const isOwed = this.#options.deadLetters !== undefined;
    // After a `break`, the next loop begins with the same event. One that fails again lets later ones pass, and waits for both
    // attempts.
    const { cameWith } = event;
    const waited = (failures: number): number => delayAfter(failures, this.#options.backoff);
    // Another member may know of no outage, and must not make the last attempt at once.
    const isBeforeLast = cameWith === this.#attempts - 1 && this.window > 1;
    const makesWay = !this.#isOrdered && cameWith > 1 && (this.#letsPass || isBeforeLast);
    const after = makesWay ? waited(cameWith) + (cameWith === 2 && this.#letsPass ? waited(1) : 0) : 0;
    if (makesWay) this.#delayed = event.id;
    const stored = this.#retry(event, { error, after }, isOwed).catch((cause: unknown) => this.#fetcher.fail(cause));
    await endsWithin(Promise.all([stored, this.#fetcher.handBack([], stored)]), leaveTimeout, this.#clock);
  }

  /** For a decision that nobody awaits: its failure stops the consumer. */
  #watch(stored: Promise<void>): void {
    if (stored === this.#watched) return;
    this.#watched = stored;
    stored.catch((error: unknown) => this.#fetcher.fail(error));
  }

  /** The outcome of an event about which it is too late to decide. */
  #outcomeOf({ state }: StreamEvent<T>): Promise<void> | undefined {
    if (state.is === 'settled') return state.stored;
    return this.#settlements.isClosed ? Promise.resolve() : undefined;
  }

  #acknowledge(event: StreamEvent<T>): Promise<void> {
    const outcome = this.#outcomeOf(event);
    if (outcome) return outcome;
    this.#metrics.acknowledged.add();
    if (event.state.is === 'handed') this.#failedInARow = 0;
    const stored = this.#settlements.acknowledge(event.arrival);
    this.#fetcher.settle(event, stored, 'acknowledged');
    this.#fetcher.release();
    return stored;
  }

  #retry(event: StreamEvent<T>, options: RetryOptions, isOwed = false): Promise<void> {
    const { after, error = handedBack } = options;
    const [subscription, { delivery }] = [this.#subscription, event.arrival];
    const counts = !this.#excuses(error) || (!this.#isBroadcast && subscription.handBack === undefined);
    if (counts && event.cameWith >= this.#attempts) return this.#reject(event, error, event.attempt);
    if (isOwed) this.#addPendingRetry(event, options.error);
    const outcome = this.#outcomeOf(event);
    if (outcome) return outcome;
    this.#metrics.retried.add();
    const delay = after ?? delayAfter(event.cameWith, this.#options.backoff);
    if (event.cameWith === 1) this.#failedInARow += 1;
    const holdsOthers = after === undefined && !this.#letsPass;
    const ordered = this.#isOrdered;
    const staysFirst = holdsOthers && (ordered || this.#isBroadcast || this.window === 1);
    if (staysFirst) this.#fetcher.rest(delay);
    const waitsHere = staysFirst || (holdsOthers && this.#fetcher.keepPlace(event, delay));
    if (waitsHere && delay > 0) this.#warnOfHold(event.cameWith);
    const ms = delay > 0 && !waitsHere ? delay : 0;
    const giveBack = (): Promise<void> | undefined =>
      counts ? subscription.retry?.(delivery, ms) : subscription.handBack?.([delivery], ms);
    const isHeld =
      ordered && staysFirst && delay > 0 && this.group !== undefined && subscription.handBack !== undefined;
    const stored = isHeld ? this.#giveBackAfter(delay, giveBack) : this.#settlements.tell(giveBack);
    this.#fetcher.settle(event, stored, 'retried');
    if (subscription.retry) this.#fetcher.release();
    else this.#fetcher.retry(event, ms, event.cameWith + Number(counts));
    // Those that were fetched already would come before it.
    if (ordered && ms === 0) void this.#fetcher.handBack([], stored);
    return stored;
  }

  /** Keeps a retried event during its backoff, or other members of the group would use up its attempts at once. Nobody waits for that. */
  #giveBackAfter(ms: number, giveBack: () => Promise<void> | undefined): Promise<void> {
    const backoff = pause(ms, { clock: this.#clock, signal: this.#leaving.signal, holdsProcess: true });
    const stored = this.#settlements.tell(() => backoff.then(giveBack));
    void this.#fetcher.handBack([], stored);
    return Promise.resolve();
  }

  #reject(event: StreamEvent<T>, error: unknown, attempts: number): Promise<void> {
    const outcome = this.#outcomeOf(event);
    if (outcome) return outcome;
    const stored = this.#releasing(this.#settlements.bury(event, error, attempts));
    this.#fetcher.settle(event, stored, 'rejected');
    return stored;
  }

  #releasing(burial: Promise<void>): Promise<void> {
    return burial.finally(() => this.#fetcher.release());
  }

  /** Removes the objects of messages that no reader needs any more. */
  #remove(over: readonly Delivery[], subscription = this.#subscription): void {
    if (over.length === 0) return;
    const keys = over.flatMap(({ bytes }) => keysIn(bytes));
    // Without this confirmation, another reader removes them again.
    const done = async (): Promise<void> => subscription.removed?.(over).catch(() => {});
    this.#removal.remove((key) => this.#ref(key), keys, done);
  }
}

function droppedRetries<T>(topic: string, dropped: ReadonlyMap<StreamEvent<T>, unknown>): ClusterError {
  const [event] = dropped.keys();
  const [cause] = dropped.values();
  const text = `The consumer of "${topic}" has closed, and dropped events that waited for a retry: ${dropped.size}, such as ${event?.id}. Give it a group or "deadLetters", or call receive() until it gives undefined while you hold no event.`;
  return new ClusterError('closed', text, { detail: topic, cause });
}

const wasAborted = 'The signal of the consumer was aborted.';

/** A signal that was aborted before gives a consumer that is cancelled, if the event system answers. */
async function subscribed(options: StreamConsumerOptions): Promise<Subscription> {
  const { subscriber, topic, group, from, signal, clock = systemClock } = options;
  const subscribing = subscriber.subscribe(topic, { group, from });
  if (signal === undefined) return subscribing;
  await untilAborted(subscribing, signal).catch(() => {}); // A failure is thrown below.
  if (await endsWithin(subscribing, 1_000, clock)) return subscribing;
  subscribing.then((late) => late.close()).catch(() => {}); // The event system forgets a silent reader.
  throw cancelledBy(signal, wasAborted);
}

/** Removes an item without keeping the order. A set would allocate for each event. */
function takeOut<V>(list: V[], item: V): void {
  const last = list.pop() as V;
  if (last !== item) list[list.indexOf(item)] = last;
}

/** The store has failed, and not the event. */
function isOutage(error: unknown): boolean {
  return error instanceof StoreError && (error.retryable || error.code === 'closed');
}

function isPublisher(subscriber: object): subscriber is Publisher {
  return 'publish' in subscriber;
}
