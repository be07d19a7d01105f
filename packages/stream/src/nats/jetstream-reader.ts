import { factsOf } from '@muster/backends/nats';
import { ClusterError, pause, type Timer } from '@muster/base';
import type { ConsumerConfig, StreamInfo } from '@nats-io/jetstream';
import type { Msg } from '@nats-io/transport-node';
import type { CloseOptions, Delivery, From, Subscription } from '../events.ts';
import { isRetryable, retryWhileAway } from '../pause.ts';
import type { Nats } from './connection.ts';
import { ackWait, isLog, trusted, type Places } from './places.ts';
import { Trimmer } from './trimmer.ts';

export interface JetStreamReaderOptions {
  readonly nats: Nats;
  readonly places: Places;
  readonly topic: string;
  readonly stream: StreamInfo;
  readonly group: string;
  readonly from: From;
  /** The group has only this reader, and ends with it. */
  readonly isTemporary: boolean;
  /** Bytes that it may ask for at a time. */
  readonly share: () => number;
  readonly ended: () => void;
}

/** A message of the stream, with the subject that acknowledges it; empty if the server has forgotten to whom it was delivered. */
interface Held extends Delivery {
  readonly reply: string;
  readonly place: number;
  readonly hasObject: boolean;
  /** When the server has stored it. This tells it from a message that has got its place after a loss of data. */
  readonly time: number;
  /** How often the connection had been lost when it came. */
  readonly losses: number;
  readonly came: number;
}

/** Milliseconds for which a request for messages stays with the server. */
const expires = 5_000;
/** Milliseconds before a failed or refused request is repeated. */
const retryAfter = 100;
/** Milliseconds between two looks for objects that dead producers have left. */
const sweep = 60_000;
/** Milliseconds between two looks whether other members have finished, when the topic is over. */
const lastLook = 50;

/** One member of a group. Speaks to the consumer of JetStream itself, which is several times faster than the client's iterators. */
export class JetStreamReader implements Subscription {
  readonly #options: JetStreamReaderOptions;
  readonly #held = new Map<string, Held>();
  #waiting: Held[] = [];
  /** Messages that the server was asked for and has not sent. */
  #asked = 0;
  #timeout: Timer | undefined;
  #beat: Timer | undefined;
  #wake: (() => void) | undefined;
  /** A subject of its own, for what the server sends. */
  readonly #inbox: string;
  /** Each ends a subscription or an observer. */
  readonly #undo: (() => void)[] = [];
  /** The consumer, with the limits of its requests. Undefined: it may have changed, or be gone. */
  #config: ConsumerConfig | undefined;
  /** When the stream was made, and the last place that it has delivered. */
  #created: string;
  #last: number | undefined;
  /** Since when the group is missing from its stream. */
  #missing: number | undefined;
  /** Why the last request has ended, if it has failed or was refused. */
  #failure: unknown;
  /** Whether a message has come since the last request. */
  #isServed = false;
  #mayBeOver = true;
  /** The server may have forgotten messages: it was away, or this reader has just come. */
  #mayMiss = true;
  #isClosing = false;
  #isClosed = false;
  #losses = 0;
  #sweep: Timer | undefined;
  /** Undefined: the server deletes the messages of this topic. */
  readonly #trimmer: Trimmer | undefined;
  #remove: ((deliveries: readonly Delivery[]) => void) | undefined;

  constructor(options: JetStreamReaderOptions) {
    const { nats, places, topic, group, stream } = options;
    this.#options = options;
    this.#inbox = nats.connection.newInbox();
    this.#created = stream.created;
    const trimming = { nats, places, topic, group, remover: () => this.#remove };
    this.#trimmer = isLog(stream) ? new Trimmer(trimming, stream.created) : undefined;
  }

  async start(): Promise<void> {
    const { nats, places, topic } = this.#options;
    const changes = places.changes(topic);
    try {
      this.#undo.push(await nats.listen(this.#inbox, (message) => this.#hear(message)));
      this.#undo.push(await nats.listen(changes, () => this.#look(0)));
    } catch (error) {
      for (const run of this.#undo) run();
      throw error;
    }
    const lost = (): void => {
      this.#losses += 1;
      this.#mayMiss = true;
      this.#trimmer?.forget();
      this.#doubt();
    };
    const denied = ({ detail }: { readonly detail: string }, subject: string): void => {
      if ([this.#next, this.#inbox, changes].includes(subject)) this.#doubt(nats.failure('denied', detail));
    };
    this.#undo.push(nats.connection.observe({ lost, denied }));
    this.#live();
  }

  async read(most: number): Promise<readonly Delivery[] | undefined> {
    while (!this.#isClosed) {
      if (this.#waiting.length > 0) {
        const found = this.#waiting.slice(0, most);
        this.#waiting = this.#waiting.slice(found.length);
        return found;
      }
      try {
        await this.#prepare();
        if (this.#mayMiss) await this.#recall();
        if (this.#waiting.length > 0) continue;
        if (this.#mayBeOver && (await this.#isOver())) return undefined;
        this.#ask(most);
        if (this.#waiting.length === 0 && !this.#mayBeOver && !this.#isClosed) await this.#change();
      } catch (error) {
        if (this.#isClosed) break;
        this.#mayBeOver = true;
        if (!isRetryable(error)) throw error;
        await pause(retryAfter, { clock: this.#options.nats.clock, holdsProcess: true });
      }
    }
    return undefined;
  }

  async acknowledge(deliveries: readonly Delivery[]): Promise<readonly Delivery[]> {
    const { nats, places, topic } = this.#options;
    const own = deliveries.flatMap((delivery) => this.#heldAs(delivery) ?? []);
    const held = own.every((one) => this.#isTrusted(one)) ? own : await this.#retrying(() => this.#inPlace(own));
    const forgotten = held.filter(({ reply }) => reply === '');
    await Promise.all(forgotten.map((one) => this.#whileInPlace(one, () => places.remove(topic, one.place))));
    const objects = held.filter(({ hasObject, reply }) => hasObject && reply !== '');
    const plain = held.filter(({ hasObject, reply }) => !hasObject && reply !== '');
    const counted = this.#acknowledgeTogether(plain);
    // Who else needs an object is asked when the server has counted this acknowledgement.
    await Promise.all([
      counted,
      ...objects.map((one) =>
        this.#whileInPlace(one, () => nats.call((connection) => connection.request(one.reply, ack))),
      ),
    ]);
    for (const one of own) if (this.#heldAs(one)) this.#held.delete(one.position);
    if (this.#trimmer) return this.#trim(this.#trimmer, held);
    const left = await Promise.all(objects.map(({ place }) => this.#retrying(() => places.has(topic, place))));
    return [...forgotten.filter(({ hasObject }) => hasObject), ...objects.filter((_, at) => !left[at])];
  }

  /** The latest delivery of the same message. */
  #heldAs(delivery: Delivery): Held | undefined {
    const held = this.#held.get(delivery.position);
    return held?.time === (delivery as Held).time ? held : undefined;
  }

  #isTrusted({ losses, came }: Held): boolean {
    return losses === this.#losses && this.#options.nats.clock.now() - came < trusted;
  }

  /** Leaves out messages that the server has lost. It would count their acknowledgements for those that have their places now. */
  async #inPlace(all: readonly Held[]): Promise<readonly Held[]> {
    const { places, topic } = this.#options;
    const stream = await places.info(topic);
    if (stream === undefined) return [];
    // oxlint-disable-next-line no-restricted-globals -- reads no clock
    const [created, first] = [Date.parse(stream.created), Date.parse(stream.state.first_ts)];
    const found: Held[] = [];
    // One by one, because each answer has the whole message.
    for (const held of all) {
      const { place, time, losses } = held;
      if (place > stream.state.last_seq) continue;
      // A server that was away may also have lost only the end of the stream.
      const isSure = losses === this.#losses && time >= Math.max(created, first);
      const stored = isSure ? time : await places.timeAt(topic, place);
      if (stored === undefined ? time >= created : stored === time) found.push(held);
    }
    return found;
  }

  /** Repeats a call about a message until it succeeds, or the server has lost the message. */
  async #whileInPlace(held: Held, call: () => Promise<unknown>): Promise<void> {
    let attempts = 0;
    await this.#retrying(async () => {
      attempts += 1;
      if (attempts === 1 || (await this.#inPlace([held])).length > 0) await call();
    });
  }

  /** The server counts them in order, but later than it answers a flush. So the last one asks for an answer. */
  async #acknowledgeTogether(all: readonly Held[]): Promise<void> {
    const { nats } = this.#options;
    const last = all.at(-1);
    if (last === undefined) return;
    for (const { reply } of all.slice(0, -1)) nats.connection.send(reply, ack);
    // Without an answer they may be lost, and the server delivers their messages again.
    await nats
      .call((connection) => connection.request(last.reply, ack))
      .catch((error: unknown) => (isRetryable(error) ? this.#retrying(() => nats.flush()) : Promise.reject(error)));
  }

  /** Objects go at once. Other messages wait a moment, and go together. */
  async #trim(trimmer: Trimmer, acknowledged: readonly Held[]): Promise<readonly Delivery[]> {
    for (const held of acknowledged)
      if (held.losses === this.#losses) trimmer.done(held.place, held.hasObject ? held : undefined);
    const objects = acknowledged.filter(({ hasObject }) => hasObject);
    if (objects.length > 0) return trimmer.take(objects);
    trimmer.soon();
    return [];
  }

  onAbandoned(remove: (deliveries: readonly Delivery[]) => void): void {
    const { nats, places, topic } = this.#options;
    this.#remove = remove;
    const look = async (): Promise<void> => {
      this.#sweep = nats.clock.after(sweep, () => void look().catch(nats.warnOfRefusal)); // The next look may succeed.
      this.#trimmer?.soon(); // A reader may have died before its pass.
      const left = await places.abandoned(topic);
      if (left.length > 0 && !this.#isClosed) remove(left);
    };
    look().catch(nats.warnOfRefusal);
  }

  async removed(deliveries: readonly Delivery[]): Promise<void> {
    const { places, topic } = this.#options;
    const drafts = deliveries.filter(({ position }) => position.includes('.'));
    await Promise.all(drafts.map(({ position }) => places.forgetDraft(topic, position)));
  }

  async retry(delivery: Delivery, ms: number): Promise<void> {
    const held = this.#heldAs(delivery);
    if (held === undefined) return;
    this.#held.delete(held.position);
    const { nats } = this.#options;
    if (held.reply === '') return void nats.clock.after(ms, () => this.#offer({ ...held, attempt: held.attempt + 1 }));
    // The server takes a delay that is no whole number of 64 bits as none.
    const delay = Math.min(Math.round(ms * 1_000_000), 2 ** 62);
    nats.connection.send(held.reply, `-NAK ${JSON.stringify({ delay })}`);
    // Without the answer the server delivers it again later.
    await nats.call((connection) => connection.flush(held.reply)).catch(nats.warnOfRefusal);
  }

  async behind(): Promise<number> {
    const { places, topic, group } = this.#options;
    const info = await places.consumer(topic, group);
    return (info?.num_pending ?? 0) + (info?.num_ack_pending ?? 0);
  }

  async close({ removeGroup = this.#options.isTemporary }: CloseOptions = {}): Promise<readonly Delivery[]> {
    if (this.#isClosed) return [];
    const { ended, nats } = this.#options;
    this.#isClosing = true;
    this.#failure = undefined;
    try {
      if (this.#trimmer) return await this.#trimLast(this.#trimmer, removeGroup);
      return removeGroup ? await this.#leave() : [];
    } catch (error) {
      nats.warnOfRefusal(error);
      return []; // A server that is away forgets this reader by itself.
    } finally {
      this.#isClosed = true;
      this.#beat?.cancel();
      this.#sweep?.cancel();
      this.#timeout?.cancel();
      for (const run of this.#undo) run();
      for (const { reply } of this.#held.values())
        if (!removeGroup && reply !== '') nats.connection.send(reply, '-NAK');
      await nats.flush().catch(() => {});
      ended();
      this.#wake?.();
    }
  }

  async #trimLast(trimmer: Trimmer, removeGroup: boolean): Promise<readonly Delivery[]> {
    const { places, topic, group } = this.#options;
    await trimmer.stop();
    if (removeGroup) await places.removeGroup(topic, group);
    const taken = await trimmer.take();
    const spent = await places.spent(topic).catch(() => []);
    // Two passes may have met the same message.
    const recorded = new Set(spent.map(({ place }) => place));
    return [...taken.filter(({ place }) => !recorded.has(place)), ...spent].sort((a, b) => a.place - b.place);
  }

  /** Reads the rest, forgets the group, and finds what the server has deleted with it. */
  async #leave(): Promise<readonly Delivery[]> {
    const { places, topic, group } = this.#options;
    const info = await places.consumer(topic, group);
    for (
      let left = info?.num_pending ?? 0;
      left > 0 && this.#held.size < (info?.num_pending ?? 0) + (info?.num_ack_pending ?? 0);
    ) {
      await this.#prepare();
      this.#ask(left);
      await this.#change();
      left = (await places.consumer(topic, group))?.num_pending ?? 0;
    }
    await places.removeGroup(topic, group);
    const objects = [...this.#held.values()].filter(({ hasObject }) => hasObject);
    const isLeft = await Promise.all(objects.map(({ place }) => places.has(topic, place)));
    return objects.filter((_, at) => !isLeft[at]).toSorted((a, b) => a.place - b.place);
  }

  /** The subject on which the consumer takes requests. */
  get #next(): string {
    const { places, topic, group } = this.#options;
    return `$JS.API.CONSUMER.MSG.NEXT.${places.stream(topic)}.${places.group(topic, group)}`;
  }

  /** Throws why the last request has failed, or sees that the consumer is there. */
  async #prepare(): Promise<void> {
    const { places, topic, group } = this.#options;
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
    if (this.#config) return;
    // After a loss of data, other names may own the tokens.
    await places.claim(topic);
    await places.claim(topic, group);
    this.#config = (await places.consumer(topic, group))?.config;
    if (this.#config === undefined) return this.#restore();
    this.#missing = undefined;
  }

  /** Makes the consumer again if the server has lost the topic, or it has expired. A group that somebody has removed stays so. */
  async #restore(): Promise<never> {
    const { nats, places, topic, group, from, isTemporary } = this.#options;
    const away = nats.failure('unreachable', `the group "${group}" is away`);
    // This reader may just have removed it.
    if (this.#isClosing) throw away;
    const { created } = await places.haveTopic(topic);
    if (created !== this.#created) {
      // Their places now belong to other messages.
      this.#held.clear();
      await places.haveGroup(topic, group, 'oldest', isTemporary);
      [this.#created, this.#last] = [created, 0];
    } else if (isTemporary) {
      await places.haveGroup(topic, group, this.#last === undefined ? from : { position: `${this.#last + 1}` }, true);
    } else if (nats.clock.now() - (this.#missing ??= nats.clock.now()) > ackWait) {
      // Not at once: a server that starts may know the stream before its consumers.
      throw nats.failure(
        'refused',
        `the group "${group}" of the topic "${topic}" was removed: open the consumer again`,
      );
    }
    throw away;
  }

  #ask(most: number): void {
    const { nats, share } = this.#options;
    const { max_batch: maxBatch, max_bytes: maxBytes, max_expires: maxExpires } = this.#config ?? {};
    const wanted = Math.min(most, maxBatch || Infinity);
    const batch = wanted - this.#asked;
    // Each request has a bound of bytes of its own, so there must be few of them.
    if (batch <= 0 || batch < wanted / 2) return;
    this.#asked += batch;
    this.#isServed = false;
    const bytes = Math.min(Math.max(share(), nats.largest + 8_192), maxBytes || Infinity);
    const request = { batch, max_bytes: bytes, expires: Math.min(expires * 1_000_000, maxExpires || Infinity) };
    nats.connection.send(this.#next, JSON.stringify(request), { reply: this.#inbox });
    this.#timeout?.cancel();
    // The consumer's server may be away, or have forgotten the request.
    this.#timeout = nats.clock.after(expires + 1_000, () => this.#doubt());
  }

  #hear(message: Msg): void {
    const { subject, reply, data } = message;
    // Messages have a subject for their acknowledgement; anything else says that a request is over.
    if (reply === undefined || reply === '') return this.#ended(message);
    this.#asked = Math.max(0, this.#asked - 1);
    this.#isServed = true;
    const { sequence: place, attempt, time } = factsOf(message);
    this.#last = Math.max(this.#last ?? 0, place);
    const hasObject = subject.endsWith('.object');
    if (this.#isClosed) return;
    const [losses, came] = [this.#losses, this.#options.nats.clock.now()];
    this.#offer({ reply, place, position: `${place}`, bytes: data, attempt, hasObject, time, losses, came });
  }

  #ended({ headers }: Msg): void {
    const { nats } = this.#options;
    const { code, description = '' } = headers ?? {};
    const unsent = Number(headers?.get('Nats-Pending-Messages') || Infinity);
    const isFull = /exceeds maxbytes|batch completed/i.test(description);
    const { max_bytes: maxBytes = 0 } = this.#config ?? {};
    const isStuck = isFull && !this.#isServed && maxBytes > 0 && maxBytes <= nats.largest && unsent >= this.#asked;
    if (code === 408 || (isFull && !isStuck)) return this.#look(unsent, code === 408);
    // Limits that have changed are read again. Too many waiting requests, a shutdown and a new leader pass.
    const isFinal = isStuck || code === 400 || /push based/i.test(description);
    const detail = `the server refuses to send events: ${code} ${description}`;
    if (/maxwaiting/i.test(description))
      nats.warn(`A group of "${this.#options.topic}" has too many members: ${detail}.`);
    this.#doubt(nats.failure(isFinal ? 'refused' : 'unreachable', detail));
  }

  #offer(held: Held): void {
    this.#held.set(held.position, held);
    this.#waiting.push(held);
    this.#wake?.();
  }

  /** Takes over messages that the server has forgotten. They may have been handled already. */
  async #recall(): Promise<void> {
    const { nats, places, topic } = this.#options;
    this.#mayMiss = false;
    if (this.#trimmer) return;
    for (const message of await places.forgotten(topic))
      if (!this.#held.has(`${message.place}`))
        this.#offer({
          ...message,
          reply: '',
          position: `${message.place}`,
          attempt: 2,
          losses: this.#losses,
          came: nats.clock.now(),
        });
  }

  /** So many of the messages that were asked for will not come. They are asked for again, unless the topic is over. */
  #look(unsent: number, mayBeOver = true): void {
    this.#asked = Math.max(0, this.#asked - unsent);
    this.#mayBeOver ||= mayBeOver;
    this.#wake?.();
  }

  /** Nothing is on its way, and the consumer must be looked at. */
  #doubt(failure?: unknown): void {
    this.#config = undefined;
    this.#failure ??= failure;
    this.#look(Infinity);
  }

  async #isOver(): Promise<boolean> {
    const { nats, places, topic, group } = this.#options;
    this.#mayBeOver = false;
    if (!(await places.isOver(topic))) return false;
    const info = await places.consumer(topic, group);
    if (info?.num_pending === 0 && info.num_ack_pending === 0) {
      if (this.#losses > 0) await this.#recall();
      return this.#waiting.length === 0;
    }
    // The rest is in work, here or at other members, who may hand it back.
    nats.clock.after(lastLook, () => {
      this.#mayBeOver = true;
      this.#wake?.();
    });
    return false;
  }

  async #change(): Promise<void> {
    await new Promise<void>((resolve) => (this.#wake = resolve));
  }

  /** Says that what this reader has is in work, before the server gives it to another one. */
  #live(): void {
    const { nats } = this.#options;
    this.#beat = nats.clock.after(ackWait / 3, () => {
      for (const { reply } of this.#held.values()) if (reply !== '') nats.connection.send(reply, '+WPI');
      this.#live();
    });
  }

  #retrying<T>(call: () => Promise<T>): Promise<T> {
    const isTemporary = (error: unknown): boolean => !(error instanceof ClusterError) || error.retryable;
    return retryWhileAway(call, this.#options.nats.clock, (error) => !this.#isClosed && isTemporary(error));
  }
}

const ack = '+ACK';
