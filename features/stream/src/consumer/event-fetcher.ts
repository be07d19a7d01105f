/**
 * The reading half of a `StreamConsumer`: fetches messages from the subscription, decodes them into events, and hands
 * those to the user's code in order.
 *
 * `#read` fills the queue `#ready` while the window has capacity, and `next` and `receive` take from it. An event
 * counts towards the window until `release`. Delivery pauses during a backoff (`rest`, `keepPlace`), and while
 * `PoisonIsolation` runs an event alone. `ReadAhead` sizes the reads, and `ConcurrencyDetector` decides when to report
 * the end of the topic.
 */
import { ClusterError, holdProcess, onAbort, systemClock, type Clock, type Timer } from '@muster/base';
import type { Delivery, Subscription } from '../events.ts';
import { decodeFrame, type Frame } from '../frame.ts';
import { tickEvery, type EndOfTopicTracker } from '../end-of-topic-tracker.ts';
import { holding } from '../pause.ts';
import type { ReceivedMetrics } from '../topic-metrics.ts';
import { ReadAhead } from './read-ahead.ts';
import { ConcurrencyDetector } from './concurrency-detector.ts';
import { StreamEvent, type Arrival, type Decision, type EventState, type Handler } from './stream-event.ts';
import { isSuspect, PoisonIsolation } from './poison-isolation.ts';

export interface EventFetcherOptions<T> {
  readonly subscription: Subscription;
  readonly handler: Handler<T>;
  readonly metrics: ReceivedMetrics;
  readonly clock: Clock;
  readonly attempts: number;
  /** It fetches only what it will soon need, and leaves the rest to other members of its group. */
  readonly shares: boolean;
  /** Events that it may hold at a time. */
  window(): number;
  /** Whether the user is to get this event. Otherwise it has been settled. */
  sift(event: StreamEvent<T>): boolean;
  readonly producers: EndOfTopicTracker;
  /** The event system knows the producers, and says when the topic has ended. */
  readonly isDurable: boolean;
  /** Takes a message that no producer of ours has sent. It counts as held until `release`. */
  foreign(delivery: Delivery, error: unknown): void;
  /** Takes a message without events. */
  empty(delivery: Delivery): void;
  /** Calls the event system, for no longer than the consumer is open. */
  tell(call: () => Promise<void> | undefined): Promise<void>;
  /** Whether a dead letter is being written. The consumer calls `changed` when that is done. */
  isBurying(): boolean;
  /** Nothing more will be read. */
  ended(): void;
}

/** The maximum time in ms for which reading one event at a time (`#isCareful`) may block a user who asks for more. */
const carefulTimeout = 5_000;
/** A retried event that is overdue by this many milliseconds has gone to another member. */
const placeMs = 600_000;

/**
 * A user who waits for nothing else would starve timers and sockets. The fetcher yields to the event loop after this many events,
 * if this many ms have passed.
 */
const yieldAfter = { events: 16, ms: 20 };

const handed: EventState = { is: 'handed' };

/** Fetches the events of a consumer, and hands them to the user in order. */
export class EventFetcher<T> {
  /** Calls of `dispatch` that run. They settle each event without waiting for further ones. */
  dispatches = 0;
  readonly #options: EventFetcherOptions<T>;
  readonly #isolation: PoisonIsolation;
  readonly #concurrency: ConcurrencyDetector;
  readonly #ahead: ReadAhead | undefined;
  /** Events that were fetched, and the first that the user has not got. */
  #ready: StreamEvent<T>[] = [];
  #at = 0;
  /** Events that count towards the window, and those of them that the user has. */
  #held = 0;
  #handed = 0;
  /** Calls of `receive` that are not answered. */
  #asking = 0;
  /** Further attempts that this consumer has to make itself. */
  readonly #retries = new Set<Timer>();
  /** `isOvertaking`: it may bring events that come after some that were handed back meanwhile. */
  #reading: { isOvertaking: boolean } | undefined;
  /** Hand-backs under way. No read begins before they are stored. */
  #returning = 0;
  /**
   * An event system without `handBack` counts a crash against all that was read ahead. So the consumer reads one event at a time from
   * it, until a new one has come, or the user seems to be collecting a batch.
   */
  #isCareful: boolean;
  /** Why nothing more is read. The user hears it after the events that are ready. */
  #end: 'topic' | { readonly error: unknown } | undefined;
  /** Why the user gets no more events. */
  #stop: 'closed' | { readonly error: unknown } | undefined;
  #tick: Timer | undefined;
  /** The timer of a backoff. While it runs, the user gets no event. */
  #backoffTimer: Timer | undefined;
  /** By event id: when the backoff ends, for events that were given back without a delay to keep their order. */
  readonly #due: Map<string, number> = new Map();
  /** Events whose backoff has passed in this consumer. */
  readonly waited: WeakSet<StreamEvent<T>> = new WeakSet();
  #taken = 0;
  /** When the fetcher last yielded to the event loop. Undefined while it yields. */
  #yieldedAt: number | undefined = 0;
  /** Calls of `receive` that wait for something to change. */
  readonly #waiting = new Set<() => void>();

  constructor(options: EventFetcherOptions<T>) {
    const { subscription, clock, attempts, shares, tell } = options;
    this.#options = options;
    this.#concurrency = new ConcurrencyDetector(options.handler.topic, subscription, clock);
    this.#ahead = shares ? new ReadAhead() : undefined;
    this.#isCareful = subscription.handBack === undefined;
    const begin = (delivery: Delivery): Promise<void> =>
      tell(() => subscription.begin?.(delivery)).catch((error: unknown) => this.fail(error));
    const settlesEach = (): boolean => this.dispatches > 0;
    this.#isolation = new PoisonIsolation({ clock, attempts, settlesEach, begin, changed: () => this.#wake() });
  }

  get held(): number {
    return this.#held;
  }

  /** The next event, if the user may have it now. */
  next(): StreamEvent<T> | undefined {
    const event = this.#ready[this.#at];
    if (event === undefined || this.#stop || this.#backoffTimer || this.#yieldedAt === undefined) return undefined;
    if (this.#due.size > 0 && this.#startsBackoffFor(event)) return undefined;
    if (!this.#isolation.admits(event, this.#handed)) return undefined;
    if ((this.#taken += 1) % yieldAfter.events === 0) this.#yieldToLoop(this.#yieldedAt);
    this.#at += 1;
    this.#handed += 1;
    event.state = handed;
    this.#concurrency.took();
    this.#ahead?.took();
    if (this.#ready.length - this.#at < (this.#ahead?.size ?? this.#options.window()) / 2) this.#read();
    return event;
  }

  #yieldToLoop(last: number): void {
    const { clock } = this.#options;
    // Another clock may stand still until the user has got the next event.
    if (clock !== systemClock || clock.now() - last < yieldAfter.ms) return;
    this.#yieldedAt = undefined;
    clock.soon(() => {
      this.#yieldedAt = clock.now();
      this.#wake();
    });
  }

  async receive(signal: AbortSignal | undefined): Promise<StreamEvent<T> | undefined> {
    for (;;) {
      if (typeof this.#stop === 'object') throw this.#stop.error;
      if (this.#stop || signal?.aborted) return undefined;
      const event = this.next();
      if (event) return event;
      if (this.#at === this.#ready.length) {
        if (typeof this.#end === 'object') throw this.#end.error;
        this.#read();
      }
      this.#asking += 1;
      const isOver = await this.#wait(signal);
      this.#asking -= 1;
      if (isOver === true && !this.#stop && this.#at === this.#ready.length && this.#retries.size === 0) {
        this.#wake(); // Nothing else ends the wait that was given up.
        return undefined;
      }
    }
  }

  /** Waits for a change. @returns true if the user is to hear the end instead */
  #wait(signal: AbortSignal | undefined): Promise<boolean | void> {
    const isDry = this.#at === this.#ready.length && this.#retries.size === 0;
    const isHolding = this.#handed > 0 && this.dispatches === 0;
    // Only a broadcast topic ends before its letters are made, and nobody else has their events.
    if (isDry && this.#end && this.#options.isBurying()) return this.#waitForChange(signal);
    if (isDry && this.#end)
      return isHolding && this.#options.subscription.retry === undefined
        ? this.#concurrency.afterEnd(() => this.#waitForChange(signal))
        : Promise.resolve(true);
    if (!isDry || !isHolding) return this.#waitForChange(signal);
    // The user may finish a batch when the signal says so, and the timer of `AbortSignal.timeout` keeps no process alive.
    const change = signal ? this.#waitForChange(signal).finally(holdProcess()) : this.#waitForChange(signal);
    if (this.#concurrency.isSideBySide) return change;
    const isFull = !this.#reading && this.#handed >= this.#options.window();
    return this.#concurrency.beforeEnd(change, this.#handed, isFull);
  }

  /** The next events, whose values may be fetched in advance. The value of a suspect may be what kills a process. */
  upcoming(count: number): StreamEvent<T>[] {
    return this.#ready.slice(this.#at, this.#at + count).filter((event) => !isSuspect(event));
  }

  /** Records the one decision about an event. It counts towards the window until `release`. */
  settle(event: StreamEvent<T>, stored: Promise<void>, as: Decision): void {
    if (event.state.is === 'handed') {
      this.#handed -= 1;
      if (as !== 'handed back') this.#concurrency.decided(this.#handed, this.#asking > 0);
    }
    event.state = { is: 'settled', stored, as };
    this.#isolation.settled(event, stored);
    this.#wake();
  }

  /** Resolves when the user has decided about these events. */
  async decided(events: readonly StreamEvent<T>[]): Promise<void> {
    while (events.some(({ state }) => state.is === 'handed')) await this.#waitForChange(undefined);
  }

  release(): void {
    this.#held -= 1;
    this.#wake();
  }

  /** The window has grown, or a dead letter is made. */
  changed(): void {
    this.#wake();
  }

  /** Hands out nothing for `ms`, so that a backoff changes no order. */
  rest(ms: number): void {
    if (ms <= 0 || this.#stop) return;
    this.#backoffTimer?.cancel();
    this.#backoffTimer = holding(this.#options.clock, ms, () => {
      this.#backoffTimer = undefined;
      this.#wake();
    });
  }

  /**
   * Lets a retried event wait here when it has come again, so that its backoff changes no order. Returns false where
   * there is no order to keep: under `dispatch`, and if another member has tried the event, since that member could get
   * it again too soon.
   */
  keepPlace(event: StreamEvent<T>, ms: number): boolean {
    if (ms <= 0 || this.dispatches > 0 || (event.cameWith > 1 && !this.waited.has(event))) return false;
    const now = this.#options.clock.now();
    for (const [id, due] of this.#due) {
      if (due > now - placeMs) break;
      this.#due.delete(id);
    }
    this.#due.set(event.id, now + ms);
    return true;
  }

  #startsBackoffFor(event: StreamEvent<T>): boolean {
    const due = this.#due.get(event.id);
    if (due === undefined) return false;
    this.#due.delete(event.id);
    this.waited.add(event);
    this.rest(Math.ceil(due - this.#options.clock.now()));
    return this.#backoffTimer !== undefined;
  }

  /** Offers a settled event again after `ms`, since its event system has forgotten it. */
  retry({ arrival, at }: StreamEvent<T>, ms: number, attempt: number): void {
    const offer = (): void => this.#offerFirst([new StreamEvent(this.#options.handler, arrival, at, attempt)]);
    if (this.#stop) return;
    if (ms <= 0) return offer();
    const timer = holding(this.#options.clock, ms, () => {
      this.#retries.delete(timer);
      offer();
    });
    this.#retries.add(timer);
  }

  /**
   * Gives back the user's `events` and all that were fetched, without counting an attempt. They come again in their order, and after
   * what `earlier` gives back. Never rejects: a failure stops the consumer.
   */
  handBack(events: readonly StreamEvent<T>[], earlier?: Promise<void>): Promise<void> {
    if (this.#stop) return Promise.resolve(); // `close` hands them back.
    const { subscription, handler } = this.#options;
    const all = events.filter(({ state }) => state.is !== 'settled');
    if (subscription.handBack === undefined) {
      for (const event of all) this.settle(event, Promise.resolve(), 'handed back');
      this.#offerFirst(all.map(({ arrival, at, cameWith }) => new StreamEvent(handler, arrival, at, cameWith)));
      return Promise.resolve();
    }
    const back = [...all, ...this.#ready.splice(this.#at)];
    if (this.#reading) this.#reading.isOvertaking = true;
    const stored = this.#return([...new Set(back.map(({ arrival }) => arrival.delivery))], earlier);
    for (const event of back) this.settle(event, stored, 'handed back');
    this.#held -= back.length;
    this.#isolation.stopWaiting();
    return stored;
  }

  /** Each further `receive` throws this. */
  fail(error: unknown): void {
    this.#halt({ error });
  }

  close(): void {
    this.#halt('closed');
  }

  #halt(why: 'closed' | { readonly error: unknown }): void {
    this.#stop ??= why;
    this.#isolation.stopWaiting();
    for (const timer of this.#retries) timer.cancel();
    this.#tick?.cancel();
    this.#backoffTimer?.cancel();
    this.#wake();
  }

  async #return(deliveries: readonly Delivery[], earlier?: Promise<void>): Promise<void> {
    const { subscription, tell } = this.#options;
    this.#returning += 1;
    try {
      await Promise.all([earlier, deliveries.length > 0 && tell(() => subscription.handBack?.(deliveries))]);
    } catch (error) {
      this.fail(error);
    }
    this.#returning -= 1;
    this.#wake();
  }

  #offerFirst(events: readonly StreamEvent<T>[]): void {
    this.#ready = [...events.filter(this.#options.sift), ...this.#ready.slice(this.#at)];
    this.#at = 0;
    this.#wake();
  }

  async #waitForChange(signal: AbortSignal | undefined): Promise<void> {
    const { clock } = this.#options;
    const isHeldUp = this.#isCareful && this.#handed > 0 && !this.#stop;
    const timer = isHeldUp ? holding(clock, carefulTimeout, () => this.#stopBeingCareful()) : undefined;
    this.#ahead?.waits(clock.now());
    await new Promise<void>((resolve) => {
      const forget = signal && onAbort(signal, () => this.#wake());
      this.#waiting.add(() => (forget?.(), resolve()));
    });
    timer?.cancel();
    this.#ahead?.resumes(clock.now());
  }

  #stopBeingCareful(): void {
    this.#isCareful = false;
    this.#wake();
  }

  #wake(): void {
    if (this.#waiting.size === 0) return;
    for (const resolve of this.#waiting) resolve();
    this.#waiting.clear();
  }

  /** Reads while there is capacity in the window. */
  #read(): void {
    if (this.#reading || this.#returning > 0 || this.#end || this.#stop) return;
    const window = this.#options.window();
    const room = (this.#isCareful ? 1 : window) - this.#held;
    if (room <= 0) return;
    this.#ahead?.estimate(this.#options.clock.now(), window);
    void this.#fetch(Math.min(room, Math.max(1, this.#ahead?.size ?? room)));
  }

  async #fetch(count: number): Promise<void> {
    const reading = { isOvertaking: false };
    this.#reading = reading;
    try {
      const deliveries = await this.#options.subscription.read(count);
      if (this.#stop) return;
      if (deliveries === undefined) this.#end = 'topic';
      else if (reading.isOvertaking) void this.#return(deliveries);
      else this.#take(deliveries);
    } catch (error) {
      this.#end = { error };
    } finally {
      if (this.#end === 'topic') this.#options.ended();
      this.#reading = undefined;
      this.#wake();
    }
  }

  #take(deliveries: readonly Delivery[]): void {
    const { handler, metrics, sift, producers, isDurable } = this.#options;
    this.#isCareful &&= !deliveries.some(({ attempt }) => attempt === 1);
    this.#ready = this.#ready.slice(this.#at);
    this.#at = 0;
    for (const delivery of deliveries) {
      const frame = this.#decoded(delivery);
      if (frame === undefined) continue;
      if ((!isDurable || frame.isEnd) && producers.hear(frame)) this.#end = 'topic';
      if (frame.events.length === 0) this.#options.empty(delivery);
      const arrival: Arrival = { delivery, frame, left: frame.events.length };
      this.#held += arrival.left;
      metrics.received.add(arrival.left);
      for (let at = 0; at < frame.events.length; at += 1) {
        const event = new StreamEvent<T>(handler, arrival, at, delivery.attempt);
        if (sift(event)) this.#ready.push(event);
        else this.#ahead?.took();
      }
    }
    this.#countSilence();
  }

  /** Counts silence only while a read waits, because a busy or blocked consumer does not receive the producers' heartbeats. */
  #countSilence(): void {
    const { producers, subscription, clock, ended } = this.#options;
    if (this.#tick || this.#end || this.#stop || !producers.mayFallSilent) return;
    this.#tick = clock.after(tickEvery, () => {
      this.#tick = undefined;
      if (subscription.wasCutOff?.() === true) producers.missed();
      if (!(this.#reading && producers.tick())) return this.#countSilence();
      this.#end = 'topic';
      ended();
      this.#wake();
    });
  }

  /** Undefined for a message that no producer of ours has sent. @throws ClusterError `version_mismatch` */
  #decoded(delivery: Delivery): Frame | undefined {
    try {
      return decodeFrame(delivery.bytes);
    } catch (error) {
      // A later build has sent it, and consumers of that build can read it.
      if (error instanceof ClusterError && error.code === 'version_mismatch') throw error;
      this.#held += 1;
      this.#options.metrics.received.add();
      this.#options.foreign(delivery, error);
      return undefined;
    }
  }
}
