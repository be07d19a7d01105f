/**
 * The `Subscription` on JetStream: reads a topic as one member of a consumer group.
 *
 * - Reading: `read` sends pull requests. `#hear` puts arriving messages in `#waiting`, and in `#held` until they are
 *   settled.
 * - Redeliveries: before any is returned, `#gather` fetches them all, and `#resolveAttempts` counts their attempts and
 *   sorts them.
 * - Settling: `acknowledge` sends acks. `#giveBack` stores a note with the attempt count (see `Attempts`), then sends a
 *   NAK.
 * - Recovery: after a lost connection, `Gaps` and `Redelivery` get back the messages that were in transit, and
 *   `#prepare` creates a lost consumer again.
 *
 * A `place` is a stream sequence number. A suspect is a message whose previous reader vanished. A filler is a message
 * without an event (see `fillLostEnd`). A pass is one run of the `Trimmer`, which deletes acknowledged messages.
 */
import { factsOf, hasLeader } from '@muster/backends/nats';
import { ClusterError, pause, type Timer } from '@muster/base';
import type { ConsumerConfig, ConsumerInfo, StreamInfo } from '@nats-io/jetstream';
import type { Msg } from '@nats-io/transport-node';
import { brokerClosed, inTime, notHandedBack } from '../brokers.ts';
import type { CloseOptions, Delivery, Subscription } from '../events.ts';
import { isRetryable, retryWhileUnavailable } from '../pause.ts';
import { Attempts, judge, type Note } from './attempts.ts';
import type { Nats } from './connection.ts';
import { forgetRemoved, takeAbandoned } from './staged-values.ts';
import { Gaps } from './gaps.ts';
import { ack, answerAll, inPlace, nakAfter, nakInTime, noteOf, replyTo, requestsTo, type Held } from './held.ts';
import { ackWait, isLog, trusted, type TopicLayout } from './topic-layout.ts';
import { Producers } from './producers.ts';
import { Redelivery } from './redelivery.ts';
import { ReaderCursor } from './reader-cursor.ts';
import { Trimmer } from './trimmer.ts';

export interface JetStreamReaderOptions {
  readonly nats: Nats;
  readonly layout: TopicLayout;
  readonly topic: string;
  readonly stream: StreamInfo;
  readonly group: string;
  /** The consumer's state when this reader was created. */
  readonly consumer: ConsumerInfo;
  /** The group has only this reader, and ends with it. */
  readonly isTemporary: boolean;
  /** Bytes that it may ask for at a time. */
  readonly share: () => number;
  readonly ended: () => void;
}

/** Milliseconds for which a request for messages stays with the server. */
const expires = 5_000;
/** Milliseconds before a failed or refused request is repeated. */
const retryAfter = 100;
/** Milliseconds between two searches for objects that dead producers have left. */
const sweep = 60_000;
/** Milliseconds between two checks whether other members have finished, once the topic has ended. */
const endPollMs = 50;
/** Messages that the first request asks for while redeliveries are gathered, and the bytes at which gathering ends. */
const gathering = { batch: 32, bytes: 64 * 2 ** 20 };

/**
 * Reads a topic as one member of a group. It sends its own pull requests, because it must bound each one by messages and by
 * bytes, and must know how many messages are still due to find gaps and to order redeliveries.
 *
 * Speed is the lesser reason: events take about 20 % longer with the client's `fetch`, and under 10 % longer with its `consume`
 * (`npm run bench -- stream --only events/jetStream`).
 */
export class JetStreamReader implements Subscription {
  readonly hasEnded: () => Promise<boolean>;
  readonly #options: JetStreamReaderOptions;
  readonly #held = new Map<string, Held>();
  #waiting: Held[] = [];
  readonly #attempts: Attempts;
  readonly #gaps = new Gaps();
  readonly #redelivery: Redelivery;
  /** Redeliveries in `waiting` whose attempts are not known yet. */
  readonly #unjudged = new Set<Held>();
  /** The places of held messages that are being acknowledged or given back. */
  readonly #settling = new Set<number>();
  /** More redeliveries may wait at the server, also of earlier messages than those in `waiting`. */
  #mayGather = false;
  #isLastFresh = true;
  /** Requests that the server has ended. */
  #endings = 0;
  #drain: (() => Promise<void>) | undefined;
  #closing: Promise<readonly Delivery[]> | undefined;
  /** Messages that the server was asked for and has not sent. */
  #asked = 0;
  /** The expected size of a message in bytes: the largest so far, which decays with each later message. */
  #size: number;
  #timeout: Timer | undefined;
  #beat: Timer | undefined;
  #wake: (() => void) | undefined;
  /** A subject of its own, for what the server sends. */
  readonly #inbox: string;
  /** Each ends a subscription or an observer. */
  readonly #undo: (() => void)[] = [];
  /** The consumer, with the limits of its requests. Undefined: it may have changed, or be gone. */
  #config: ConsumerConfig | undefined;
  /** When the stream was made. */
  #created: string;
  /** Undefined in a group. */
  #cursor: ReaderCursor | undefined;
  /** Since when the group is missing from its stream. */
  #missing: number | undefined;
  /** Why the last request has ended, if it has failed or was refused. */
  #failure: unknown;
  /** Whether a message has come since the last request. */
  #isServed = false;
  #mayBeOver = true;
  /** The server may have forgotten messages: it was away, or this reader has just come. */
  #mayMiss = true;
  #isClosed = false;
  #isInterrupted = false;
  #losses = 0;
  #sweep: Timer | undefined;
  /** Undefined: the server deletes the messages of this topic. */
  readonly #trimmer: Trimmer | undefined;
  #remove: ((deliveries: readonly Delivery[]) => void) | undefined;

  constructor(options: JetStreamReaderOptions) {
    const { nats, layout, topic, group, stream, consumer } = options;
    this.#options = options;
    this.#inbox = nats.connection.newInbox();
    this.#created = stream.created;
    this.hasEnded = new Producers(layout, topic).areOver;
    this.#cursor = options.isTemporary ? new ReaderCursor(consumer.delivered.stream_seq) : undefined;
    this.#size = consumer.num_ack_pending > 0 ? nats.largest : 0;
    this.#attempts = new Attempts(nats, layout, topic, options.isTemporary ? undefined : group);
    const reminded = (): void => void ([this.#mayGather, this.#isLastFresh] = [true, false]);
    const known = { attempts: this.#attempts, gaps: this.#gaps, held: this.#held };
    this.#redelivery = new Redelivery({ nats, layout, topic, group, ...known, reminded });
    const cameAfter = options.isTemporary ? Math.max(stream.state.last_seq, consumer.delivered.stream_seq) : undefined;
    if (isLog(stream))
      this.#trimmer = new Trimmer({ ...options, cameAfter, remover: () => this.#remove }, stream.created);
  }

  async start(): Promise<void> {
    const { nats, layout, topic, consumer, isTemporary } = this.#options;
    const changes = layout.changes(topic);
    try {
      const listening = await nats.listen(this.#inbox, (message) => this.#hear(message));
      this.#undo.push(listening);
      this.#drain = listening.drain;
      this.#undo.push(await nats.listen(changes, () => this.#noteUnsent(0)));
      if (!isTemporary) this.#undo.push(await nats.listen(layout.presence(topic, consumer.name), () => {}));
    } catch (error) {
      for (const run of this.#undo) run();
      throw error;
    }
    const lost = (): void => {
      this.#losses += 1;
      this.#mayMiss = true;
      this.#trimmer?.forget();
      this.#attempts.doubt();
      this.#gaps.broke();
      this.#redelivery.doubt();
      this.#resetRequests();
    };
    const denied = ({ detail }: { readonly detail: string }, subject: string): void => {
      if ([requestsTo(this.#options), this.#inbox, changes].includes(subject))
        this.#resetRequests(nats.failure('denied', detail));
    };
    this.#undo.push(nats.connection.observe({ lost, denied }));
    this.#scheduleHeartbeat();
  }

  async read(max: number): Promise<readonly Delivery[] | undefined> {
    while (!this.#closing) {
      const mayOvertake = this.#mayGather || this.#gaps.isOvertaken || this.#redelivery.mustCheck;
      if (this.#waiting.length > 0 && this.#unjudged.size === 0 && !mayOvertake) {
        const found = this.#waiting.slice(0, max);
        this.#waiting = this.#waiting.slice(found.length);
        return found;
      }
      try {
        if (this.#gaps.isOpen) await this.#redelivery.closeGap();
        if (this.#redelivery.mustCheck) await this.#redelivery.check();
        if (this.#unjudged.size > 0) await this.#resolveAttempts();
        if (this.#mayGather) await this.#gather();
        if (this.#waiting.length > 0) continue;
        await this.#prepare();
        if (this.#mayMiss) await this.#recall();
        if (this.#waiting.length > 0) continue;
        if (this.#mayBeOver && (await this.#isOver())) return undefined;
        if (this.#gaps.isOpen) continue;
        if (!this.#closing) this.#requestMore(max);
        if (this.#waiting.length === 0 && !this.#mayBeOver && !this.#closing) await this.#waitForChange();
      } catch (error) {
        if (this.#closing) break;
        this.#mayBeOver = true;
        if (!isRetryable(error)) throw error;
        await pause(retryAfter, { clock: this.#options.nats.clock, holdsProcess: true });
      }
    }
    if (this.#isInterrupted) throw brokerClosed(this.#options.nats.name);
    return undefined;
  }

  /** Finds out which attempts the redeliveries are, and puts them in their order. */
  async #resolveAttempts(): Promise<void> {
    const all = [...this.#unjudged];
    const notes = await Promise.all(all.map(({ place }) => this.#attempts.find(place)));
    const judged = new Map<Held, Held>();
    for (const [at, held] of all.entries()) {
      const latest = this.#heldAs(held);
      if (!this.#unjudged.delete(held) || latest === undefined) continue;
      const { wasDelayed, ...verdict } = judge(latest, notes[at]);
      this.#mayGather ||= !wasDelayed;
      judged.set(held, { ...latest, ...verdict });
      this.#held.set(held.position, { ...latest, ...verdict });
    }
    this.#waiting = this.#waiting.map((held) => judged.get(held) ?? held).sort((a, b) => a.place - b.place);
  }

  /**
   * The server delivers again in the order in which it got messages back. A consumer that takes some and closes puts them behind the
   * rest. So all are fetched before the first is handed out; a new message shows that there are no more.
   */
  async #gather(): Promise<void> {
    const { nats, layout, topic, group } = this.#options;
    const pending = this.#isLastFresh ? 0 : ((await layout.consumer(topic, group))?.num_ack_pending ?? 0);
    const bytes = this.#waiting.reduce((sum, held) => sum + held.bytes.length, 0);
    const [size, endings] = [this.#held.size, this.#endings];
    const batch = Math.min(pending - size, Math.max(gathering.batch, this.#waiting.length), this.#maxBatch);
    if (batch > 0 && bytes < gathering.bytes && !this.#isLastFresh && !this.#closing) {
      const goal = this.#waiting.length + batch;
      this.#request({ batch, no_wait: true });
      const state = { isLate: false };
      const timer = nats.clock.after(expires, () => ((state.isLate = true), this.#wake?.()));
      while (this.#waiting.length < goal && this.#endings === endings && !state.isLate && !this.#closing)
        await this.#waitForChange();
      timer.cancel();
    }
    this.#mayGather = false; // Until one of those that have come is judged.
  }

  async acknowledge(deliveries: readonly Delivery[]): Promise<readonly Delivery[]> {
    const { nats, layout, topic } = this.#options;
    const own = this.#settle(deliveries);
    const held = own.every((one) => this.#isTrusted(one))
      ? own
      : await this.#retrying(() => inPlace(layout, topic, own, () => this.#losses));
    const forgotten = held.filter(({ reply }) => reply === '');
    await Promise.all(forgotten.map((one) => this.#whileInPlace(one, () => layout.remove(topic, one.place))));
    const objects = held.filter(({ hasObject, reply }) => hasObject && reply !== '');
    const plain = held.filter(({ hasObject, reply }) => !hasObject && reply !== '');
    // Without an answer they may be lost, and the server delivers their messages again.
    const counted = answerAll(nats, plain, ack).catch((error: unknown) =>
      isRetryable(error) ? this.#retrying(() => nats.flush()) : Promise.reject(error),
    );
    // Only after the server has processed the ack can we ask whether another group needs the object.
    await Promise.all([
      counted,
      ...objects.map((one) =>
        this.#whileInPlace(one, () => nats.call((connection) => connection.request(one.reply, ack))),
      ),
    ]);
    for (const one of own) this.#release(one);
    for (const { place } of held) this.#cursor?.acknowledge(place);
    for (const { place, deliveries: count } of held) if (count > 1) this.#attempts.drop(place);
    if (this.#trimmer) return this.#trimmer.takeAfter(held, this.#losses);
    const gone = await this.#retrying(() => deleted(layout, topic, objects));
    return [...forgotten.filter(({ hasObject }) => hasObject), ...gone];
  }

  #settle(deliveries: readonly Delivery[]): Held[] {
    const own = deliveries.flatMap((delivery) => this.#heldAs(delivery) ?? []);
    for (const { place } of own) this.#settling.add(place);
    return own;
  }

  /** A redelivery that has come meanwhile stays: it is on its way to the caller. */
  #release(held: Held): void {
    this.#settling.delete(held.place);
    if (this.#held.get(held.position) === held) this.#held.delete(held.position);
  }

  /** The latest delivery of the same message. */
  #heldAs(delivery: Delivery): Held | undefined {
    const held = this.#held.get(delivery.position);
    return held?.time === (delivery as Held).time ? held : undefined;
  }

  #isTrusted({ losses, came, reply }: Held): boolean {
    return reply !== '' && losses === this.#losses && this.#options.nats.clock.now() - came < trusted;
  }

  /** Repeats a call about a message until it succeeds, or the server has lost the message. */
  async #whileInPlace(held: Held, call: () => Promise<unknown>): Promise<void> {
    const { layout, topic } = this.#options;
    let attempts = 0;
    await this.#retrying(async () => {
      attempts += 1;
      if (attempts === 1 || (await inPlace(layout, topic, [held], () => this.#losses)).length > 0) await call();
    });
  }

  onAbandoned(remove: (deliveries: readonly Delivery[]) => void): void {
    const { nats, layout, topic } = this.#options;
    this.#remove = remove;
    const look = async (): Promise<void> => {
      this.#sweep = nats.clock.after(sweep, () => void look().catch(nats.warnOfRefusal)); // The next look may succeed.
      this.#trimmer?.soon(); // A reader may have died before its pass.
      const left = await takeAbandoned(layout, topic);
      if (left.length > 0 && !this.#isClosed) remove(left);
      await this.#attempts.sweep();
    };
    look().catch(nats.warnOfRefusal);
  }

  removed(deliveries: readonly Delivery[]): Promise<void> {
    return forgetRemoved(this.#options.layout, this.#options.topic, deliveries);
  }

  async retry(delivery: Delivery, ms: number): Promise<void> {
    await this.#giveBack(this.#settle([delivery]), 'retried', ms);
  }

  async handBack(deliveries: readonly Delivery[], ms: number = 0): Promise<void> {
    // What waits here is later, and would overtake them.
    const later = ms === 0 && deliveries.length > 0 ? this.#waiting.filter((held) => !this.#unjudged.has(held)) : [];
    if (later.length > 0) this.#waiting = this.#waiting.filter((held) => this.#unjudged.has(held));
    await this.#giveBack(this.#settle([...deliveries, ...later]), 'handed back', ms);
  }

  async begin(delivery: Delivery): Promise<void> {
    const held = this.#heldAs(delivery);
    if (held) await this.#retrying(() => this.#attempts.write(noteOf(held, 'begun')));
  }

  /**
   * Gives messages back to the server. It writes their notes first: a redelivery without one would look like a crash.
   */
  async #giveBack(some: readonly Held[], step: Note['step'], ms: number): Promise<void> {
    const { nats } = this.#options;
    const all = some.toSorted((a, b) => a.place - b.place);
    const known = all.filter(({ reply }) => reply !== '');
    const notes = known.map((held) => ({ ...noteOf(held, step, ms), count: this.#redelivery.count }));
    const noted = Promise.all(notes.map((note) => this.#retrying(() => this.#attempts.write(note))));
    if (this.#closing) return nakInTime(nats, known, ms, noted);
    await noted;
    for (const held of all) {
      this.#release(held);
      if (held.reply === '') nats.clock.after(ms, () => this.#offer({ ...held, attempt: noteOf(held, step).attempt }));
    }
    // Without the answer the server delivers them again later.
    await this.#redelivery.follow(
      ms === 0 ? known : [],
      answerAll(nats, known, nakAfter(ms)).catch(nats.warnOfRefusal),
    );
    // A request that was still open may have brought later messages meanwhile.
    if (ms === 0 && this.#waiting.length > 0) [this.#mayGather, this.#isLastFresh] = [true, false];
  }

  async behind(): Promise<number> {
    const { layout, topic, group } = this.#options;
    const [stream, info] = [await layout.info(topic), await layout.consumer(topic, group)];
    return stream && info ? layout.behind(topic, info, stream) : 0;
  }

  async close({ removeGroup = false }: CloseOptions = {}): Promise<readonly Delivery[]> {
    if (this.#closing) return Promise.allSettled([this.#closing]).then(() => []);
    // Later, so that it finds this field set.
    this.#closing = Promise.resolve().then(() => this.#close(removeGroup || this.#options.isTemporary));
    this.#wake?.();
    return this.#closing;
  }

  /** Closes it because its event system closes, which must not look like the end of the topic. */
  async interrupt(): Promise<void> {
    this.#isInterrupted = this.#closing === undefined;
    await this.close();
  }

  async #close(removeGroup: boolean): Promise<readonly Delivery[]> {
    const { ended, nats, topic, isTemporary } = this.#options;
    this.#failure = undefined;
    const state = { isDone: false };
    const closing = async (): Promise<readonly Delivery[]> => {
      if (removeGroup && !this.#trimmer) return this.#leave();
      await (removeGroup ? this.#trimmer?.removeConsumer(this.#options.group) : this.#handBackAll());
      state.isDone = true;
      return this.#trimmer?.takeLast() ?? [];
    };
    const closed = closing();
    try {
      return await inTime(closed, nats.clock, nats.name);
    } catch (error) {
      // A pass that ends late has deleted messages whose objects this reader no longer removes.
      closed.then((left) => this.#remove?.(left), nats.warnOfRefusal);
      // A server that is away forgets a reader without a group by itself.
      if (state.isDone || isTemporary) nats.warnOfRefusal(error);
      else if (removeGroup) throw error;
      else if (this.#held.size > 0) nats.warn(notHandedBack(topic, error));
      return [];
    } finally {
      this.#isClosed = true;
      this.#beat?.cancel();
      this.#sweep?.cancel();
      this.#timeout?.cancel();
      void this.#trimmer?.stop();
      for (const run of this.#undo) run();
      ended();
      this.#wake?.();
    }
  }

  async #handBackAll(): Promise<void> {
    const { nats, layout, topic, group } = this.#options;
    // Messages that are on their way must go back too, and none may come back to this reader.
    await this.#retrying(() => nats.flush());
    const isAlone = await this.#redelivery.hearOut(() => this.#asked);
    await this.#drain?.().catch(() => {}); // Nothing is on its way on a broken connection.
    // This question makes the server drop the requests that nobody hears any more. If a server of 2.9 finds only such a request for a
    // redelivery, it puts that off for `ackWait`, and delivers its newest message again as if for the first time.
    const info = await this.#retrying(() => layout.consumer(topic, group));
    if (info) this.#redelivery.count = info.delivered.consumer_seq;
    if (this.#redelivery.mustCheck) await this.#redelivery.check().catch(nats.warnOfRefusal);
    if (info && isAlone) await this.#redelivery.recover(info).catch(nats.warnOfRefusal);
    await this.#resolveAttempts();
    await this.#giveBack(
      [...this.#held.values()].filter(({ place, reply }) => reply !== '' && !this.#settling.has(place)),
      'handed back',
      0,
    );
  }

  /** Reads the rest, forgets the group, and finds what the server has deleted with it. */
  async #leave(): Promise<readonly Delivery[]> {
    const { layout, topic, group } = this.#options;
    const info = await layout.consumer(topic, group);
    for (
      let left = info?.num_pending ?? 0;
      left > 0 && this.#held.size < (info?.num_pending ?? 0) + (info?.num_ack_pending ?? 0);
    ) {
      await this.#prepare();
      this.#requestMore(left);
      await this.#waitForChange();
      left = (await layout.consumer(topic, group))?.num_pending ?? 0;
    }
    await layout.removeGroup(topic, group);
    const objects = [...this.#held.values()].filter(({ hasObject }) => hasObject);
    return (await deleted(layout, topic, objects)).toSorted((a, b) => a.place - b.place);
  }

  /** Throws why the last request has failed, or sees that the consumer is there. */
  async #prepare(): Promise<void> {
    const { layout, topic, group } = this.#options;
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
    if (this.#config) return;
    // After a loss of data, other names may own the tokens.
    await layout.claim(topic);
    await layout.claim(topic, group);
    const info = await layout.consumer(topic, group);
    await this.#redelivery.remind(info);
    if (info) await this.#cursor?.confirm(layout, topic);
    this.#config = info?.config;
    if (this.#config === undefined) return this.#restore();
    this.#missing = undefined;
  }

  /** Makes the consumer again if the server has lost the topic, or it has expired. A group that somebody has removed stays so. */
  async #restore(): Promise<never> {
    const { nats, layout, topic, group, isTemporary } = this.#options;
    const away = nats.failure('unreachable', `the group "${group}" is away`);
    // This reader may just have removed it.
    if (this.#closing) throw away;
    const { created } = await layout.haveTopic(topic);
    if (created !== this.#created) {
      // Their places now belong to other messages.
      this.#held.clear();
      this.#unjudged.clear();
      this.#waiting = [];
      await layout.haveGroup(topic, group, 'oldest', isTemporary);
      this.#created = created;
      this.#cursor &&= new ReaderCursor(0);
    } else if (this.#cursor) {
      await this.#cursor.resume(layout, topic, group);
    } else if (nats.clock.now() - (this.#missing ??= nats.clock.now()) > ackWait) {
      // Not at once: a server that starts may know the stream before its consumers.
      throw nats.failure(
        'refused',
        `the group "${group}" of the topic "${topic}" was removed: open the consumer again`,
      );
    }
    throw away;
  }

  get #maxBytes(): number {
    const { nats, share } = this.#options;
    return Math.min(Math.max(share(), nats.largest + 8_192), this.#config?.max_bytes || Infinity);
  }

  /** A request should end by its count. A server of 2.9 puts off a redelivery for `ackWait` that exceeds the bytes of a request. */
  get #maxBatch(): number {
    const fitting = Math.floor(this.#maxBytes / (1.25 * this.#size + 1_024));
    return Math.min(Math.max(1, fitting), this.#config?.max_batch || Infinity);
  }

  #requestMore(max: number): void {
    const wanted = Math.min(max, this.#maxBatch);
    const batch = wanted - this.#asked;
    // Each request has a bound of bytes of its own, so there must be few of them.
    if (batch <= 0 || batch < wanted / 2) return;
    this.#request({ batch, expires: Math.min(expires * 1_000_000, this.#config?.max_expires || Infinity) });
  }

  #request(request: { readonly batch: number; readonly expires?: number; readonly no_wait?: true }): void {
    const { nats } = this.#options;
    this.#asked += request.batch;
    this.#gaps.expect(request.batch);
    this.#isServed = false;
    const text = JSON.stringify({ ...request, max_bytes: this.#maxBytes });
    nats.connection.send(requestsTo(this.#options), text, { reply: this.#inbox });
    this.#timeout?.cancel();
    // The consumer's server may be away, or have forgotten the request.
    this.#timeout = nats.clock.after(expires + 1_000, () => this.#resetRequests());
  }

  #hear(message: Msg): void {
    const { subject, reply, data } = message;
    // Messages have a subject for their acknowledgement; anything else says that a request is over.
    if (reply === undefined || reply === '') return this.#ended(message);
    this.#asked = Math.max(0, this.#asked - 1);
    this.#isServed = true;
    this.#size = Math.max(data.length, 0.95 * this.#size);
    const { sequence: place, attempt: deliveries, count, time } = factsOf(message);
    this.#gaps.hear(count, place);
    this.#redelivery.hear(count, deliveries, place);
    this.#cursor?.hear(place);
    const hasObject = subject.endsWith('.object');
    if (this.#isClosed) return;
    if (subject.endsWith('.filler'))
      return (this.#options.nats.connection.send(reply, ack), this.#cursor?.acknowledge(place), this.#wake?.());
    const arrival = { reply, deliveries, losses: this.#losses, came: this.#options.nats.clock.now() };
    const held = { place, position: `${place}`, bytes: data, attempt: 1, hasObject, time, ...arrival };
    this.#isLastFresh = deliveries === 1;
    const earlier = this.#heldAs(held);
    if (earlier && !this.#settling.has(place)) {
      // The server has not heard this reader for a while. The caller has the message already, or will get it.
      this.#held.set(held.position, { ...earlier, ...arrival });
      return this.#wake?.();
    }
    if (deliveries > 1) this.#unjudged.add(held);
    this.#offer(held);
  }

  #ended({ headers }: Msg): void {
    const { nats } = this.#options;
    const { code, description = '' } = headers ?? {};
    this.#endings += 1;
    const unsent = Number(headers?.get('Nats-Pending-Messages') || Infinity);
    this.#gaps.expect(-unsent);
    const isFull = /exceeds maxbytes|batch completed/i.test(description);
    const { max_bytes: maxBytes = 0 } = this.#config ?? {};
    const isStuck = isFull && !this.#isServed && maxBytes > 0 && maxBytes <= nats.largest && unsent >= this.#asked;
    if (code === 404 || code === 408 || (isFull && !isStuck)) return this.#noteUnsent(unsent, code === 408);
    // Limits that have changed are read again. Too many waiting requests, a shutdown and a new leader pass.
    const isFinal = isStuck || code === 400 || /push based/i.test(description);
    const detail = `the server refuses to send events: ${code} ${description}`;
    if (/maxwaiting/i.test(description))
      nats.warn(`A group of "${this.#options.topic}" has too many members: ${detail}.`);
    this.#resetRequests(nats.failure(isFinal ? 'refused' : 'unreachable', detail));
  }

  #offer(held: Held): void {
    this.#held.set(held.position, held);
    this.#waiting.push(held);
    this.#wake?.();
  }

  /** Takes over messages that the server has forgotten. They may have been handled already. */
  async #recall(): Promise<void> {
    const { nats, layout, topic } = this.#options;
    this.#mayMiss = false;
    if (this.#trimmer) return;
    const arrival = { reply: '', attempt: 1, deliveries: 1, losses: this.#losses, came: nats.clock.now() };
    const failed = (error: unknown): Promise<never> => ((this.#mayMiss = true), Promise.reject(error));
    for (const message of await layout.forgotten(topic).catch(failed))
      if (!this.#held.has(`${message.place}`)) this.#offer({ ...message, position: `${message.place}`, ...arrival });
  }

  /**
   * Notes that `unsent` of the requested messages will not come. `read` requests them again, unless the topic has
   * ended.
   */
  #noteUnsent(unsent: number, mayBeOver = true): void {
    this.#asked = Math.max(0, this.#asked - unsent);
    this.#mayBeOver ||= mayBeOver;
    this.#wake?.();
  }

  /** Treats all open requests as lost, and makes `read` check the consumer again. */
  #resetRequests(failure?: unknown): void {
    if (this.#asked > 0 || failure !== undefined) this.#redelivery.doubt();
    this.#config = undefined;
    this.#failure ??= failure;
    this.#noteUnsent(Infinity);
  }

  async #isOver(): Promise<boolean> {
    const { nats, layout, topic, group } = this.#options;
    this.#mayBeOver = false;
    if (!(await this.hasEnded())) return false;
    const info = await layout.consumer(topic, group);
    if (info?.num_ack_pending === 0 && hasLeader(info) && (await layout.undelivered(topic, info)) === 0) {
      if (this.#losses > 0) await this.#recall();
      return this.#waiting.length === 0;
    }
    // The rest is in work, here or at other members, who may hand it back.
    nats.clock.after(endPollMs, () => this.#noteUnsent(0));
    return false;
  }

  async #waitForChange(): Promise<void> {
    const other = this.#wake;
    await new Promise<void>((resolve) => {
      this.#wake = () => {
        this.#wake = undefined;
        other?.();
        resolve();
      };
    });
  }

  /**
   * Regularly tells the server that the held messages are in progress, so that it does not give them to another reader.
   */
  #scheduleHeartbeat(): void {
    const { nats, isTemporary } = this.#options;
    this.#beat = nats.clock.after(ackWait / 3, () => {
      for (const { reply } of this.#held.values()) if (reply !== '') nats.connection.send(reply, '+WPI');
      // Any answer keeps a consumer from expiring while its reader does not read, also one about no message.
      if (isTemporary) nats.connection.send(replyTo(this.#options, 0, 0), '+WPI');
      this.#scheduleHeartbeat();
    });
  }

  #retrying<T>(call: () => Promise<T>): Promise<T> {
    const isTemporary = (error: unknown): boolean => !(error instanceof ClusterError) || error.retryable;
    return retryWhileUnavailable(call, this.#options.nats.clock, (error) => !this.#isClosed && isTemporary(error));
  }
}

/** Returns the messages that the server has deleted because no group needs them. Only for a stream that is no log. */
async function deleted(layout: TopicLayout, topic: string, all: readonly Held[]): Promise<readonly Held[]> {
  const isLeft = await Promise.all(all.map(({ place }) => layout.has(topic, place)));
  const absent = all.filter((_, at) => !isLeft[at]);
  // A move deletes the stream and gives its messages other places, while other groups still need them.
  const stream = absent.length > 0 ? await layout.info(topic) : undefined;
  return stream && !isLog(stream) ? absent : [];
}
