import { ClusterError, pause, type Timer } from '@muster/base';
import type { StreamInfo } from '@nats-io/jetstream';
import type { Msg, Subscription as NatsSubscription } from '@nats-io/transport-node';
import type { CloseOptions, Delivery, Subscription } from '../events.ts';
import { isRetryable, retryWhileAway } from '../pause.ts';
import type { Nats } from './connection.ts';
import { ackWait, isLog, type Places } from './places.ts';
import { Trimmer } from './trimmer.ts';

export interface JetStreamReaderOptions {
  readonly nats: Nats;
  readonly places: Places;
  readonly topic: string;
  readonly stream: StreamInfo | undefined;
  readonly group: string;
  /** The group has only this reader, and ends with it. */
  readonly isTemporary: boolean;
  /** A subject of its own, for what the server sends. */
  readonly inbox: string;
  readonly ended: () => void;
}

/** A message of the stream, with the subject that acknowledges it; empty if the server has forgotten to whom it was delivered. */
interface Held extends Delivery {
  readonly reply: string;
  readonly place: number;
  readonly hasObject: boolean;
  /** How often the connection had been lost when it came. */
  readonly losses: number;
}

/** Milliseconds for which a request for messages stays with the server. */
const expires = 5_000;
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
  #heard: readonly NatsSubscription[] = [];
  #mayBeOver = true;
  /** The server may have forgotten messages: it was away, or this reader has just come. */
  #mayMiss = true;
  #isClosed = false;
  #losses = 0;
  #forget: (() => void) | undefined;
  #sweep: Timer | undefined;
  /** Undefined: the server deletes the messages of this topic. */
  readonly #trimmer: Trimmer | undefined;
  #remove: ((deliveries: readonly Delivery[]) => void) | undefined;

  constructor(options: JetStreamReaderOptions) {
    const { nats, places, topic, group, stream } = options;
    this.#options = options;
    const trimming = { clock: nats.clock, places, topic, group, remover: () => this.#remove };
    this.#trimmer = isLog(stream) ? new Trimmer(trimming, stream?.created) : undefined;
  }

  async start(): Promise<void> {
    const { nats, places, topic, inbox } = this.#options;
    this.#heard = [
      await nats.listen(inbox, (message) => this.#hear(message)),
      await nats.listen(places.changes(topic), () => this.#look()),
    ];
    this.#forget = nats.onLoss(() => {
      this.#losses += 1;
      this.#mayMiss = true;
      this.#trimmer?.forget();
    });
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
        if (this.#mayMiss) await this.#recall();
        if (this.#waiting.length > 0) continue;
        if (this.#mayBeOver && (await this.#isOver())) return undefined;
        this.#ask(most);
        if (this.#waiting.length === 0 && !this.#mayBeOver) await this.#change();
      } catch (error) {
        if (!isRetryable(error)) throw error;
        this.#asked = 0;
        await pause(100, { clock: this.#options.nats.clock, holdsProcess: true });
      }
    }
    return undefined;
  }

  async acknowledge(deliveries: readonly Delivery[]): Promise<readonly Delivery[]> {
    const { nats, places, topic } = this.#options;
    const held = deliveries.flatMap(({ position }) => this.#held.get(position) ?? []);
    const forgotten = held.filter(({ reply }) => reply === '');
    await Promise.all(forgotten.map(({ place }) => this.#retrying(() => places.remove(topic, place))));
    const objects = held.filter(({ hasObject, reply }) => hasObject && reply !== '');
    const plain = held.filter(({ hasObject, reply }) => !hasObject && reply !== '');
    const counted = this.#acknowledgeTogether(plain);
    // Who else needs an object is asked when the server has counted this acknowledgement.
    await Promise.all([
      counted,
      ...objects.map(({ reply }) => this.#retrying(() => nats.connection.request(reply, ack))),
    ]);
    for (const { position } of held) this.#held.delete(position);
    if (this.#trimmer) return this.#trim(this.#trimmer, held);
    const left = await Promise.all(objects.map(({ place }) => this.#retrying(() => places.has(topic, place))));
    return [...forgotten.filter(({ hasObject }) => hasObject), ...objects.filter((_, at) => !left[at])];
  }

  /** The server counts them in order, but later than it answers a flush. So the last one asks for an answer. */
  async #acknowledgeTogether(all: readonly Held[]): Promise<void> {
    const { nats } = this.#options;
    const last = all.at(-1);
    if (last === undefined) return;
    for (const { reply } of all.slice(0, -1)) nats.connection.publish(reply, ack);
    // Without an answer they may be lost, and the server delivers their messages again.
    await nats.connection.request(last.reply, ack).catch(() => this.#retrying(() => nats.flush()));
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
      this.#sweep = nats.clock.after(sweep, () => void look().catch(() => {})); // The next look may succeed.
      this.#trimmer?.soon(); // A reader may have died before its pass.
      const left = await places.abandoned(topic);
      if (left.length > 0 && !this.#isClosed) remove(left);
    };
    look().catch(() => {});
  }

  async removed(deliveries: readonly Delivery[]): Promise<void> {
    const { places, topic } = this.#options;
    const drafts = deliveries.filter(({ position }) => position.includes('.'));
    await Promise.all(drafts.map(({ position }) => places.forgetDraft(topic, position)));
  }

  async retry({ position }: Delivery, ms: number): Promise<void> {
    const held = this.#held.get(position);
    if (held === undefined) return;
    this.#held.delete(position);
    const { nats } = this.#options;
    if (held.reply === '') return void nats.clock.after(ms, () => this.#offer({ ...held, attempt: held.attempt + 1 }));
    nats.connection.publish(held.reply, `-NAK ${JSON.stringify({ delay: ms * 1_000_000 })}`);
    await nats.flush().catch(() => {}); // Without the answer the server delivers it again later.
  }

  async behind(): Promise<number> {
    const { places, topic, group } = this.#options;
    const info = await places.consumer(topic, group);
    return (info?.num_pending ?? 0) + (info?.num_ack_pending ?? 0);
  }

  async close({ removeGroup = this.#options.isTemporary }: CloseOptions = {}): Promise<readonly Delivery[]> {
    if (this.#isClosed) return [];
    const { ended, nats } = this.#options;
    try {
      if (this.#trimmer) return await this.#trimLast(this.#trimmer, removeGroup);
      return removeGroup ? await this.#leave() : [];
    } catch {
      return []; // The server is away, and forgets this reader by itself.
    } finally {
      this.#isClosed = true;
      this.#beat?.cancel();
      this.#sweep?.cancel();
      this.#forget?.();
      this.#timeout?.cancel();
      for (const subscription of this.#heard) subscription.unsubscribe();
      for (const { reply } of this.#held.values())
        if (!removeGroup && reply !== '') nats.connection.publish(reply, '-NAK');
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
      this.#ask(left);
      await this.#change();
      left = (await places.consumer(topic, group))?.num_pending ?? 0;
    }
    await places.removeGroup(topic, group);
    const objects = [...this.#held.values()].filter(({ hasObject }) => hasObject);
    const isLeft = await Promise.all(objects.map(({ place }) => places.has(topic, place)));
    return objects.filter((_, at) => !isLeft[at]).toSorted((a, b) => a.place - b.place);
  }

  #ask(most: number): void {
    const { nats, places, topic, group, inbox } = this.#options;
    const batch = most - this.#asked;
    if (batch <= 0) return;
    nats.mustBeThere();
    this.#asked += batch;
    const request = JSON.stringify({ batch, expires: expires * 1_000_000 });
    nats.connection.publish(
      `$JS.API.CONSUMER.MSG.NEXT.${places.stream(topic)}.${places.group(topic, group)}`,
      request,
      {
        reply: inbox,
      },
    );
    this.#timeout?.cancel();
    // Also if the server was away, and has forgotten the request.
    this.#timeout = nats.clock.after(expires + 1_000, () => this.#look());
  }

  #hear({ subject, reply, data, headers }: Msg): void {
    // Messages have a subject for their acknowledgement; anything else says that a request is over.
    if (reply === undefined || reply === '') return this.#look(headers?.code);
    this.#asked = Math.max(0, this.#asked - 1);
    const facts = reply.split('.');
    const at = facts.length > 9 ? 2 : 0;
    const place = Number(facts[5 + at]);
    const held = {
      reply,
      place,
      position: `${place}`,
      bytes: data,
      attempt: Number(facts[4 + at]),
      hasObject: subject.endsWith('.object'),
      losses: this.#losses,
    };
    if (this.#isClosed) return;
    this.#offer(held);
  }

  #offer(held: Held): void {
    this.#held.set(held.position, held);
    this.#waiting.push(held);
    this.#wake?.();
  }

  /** Takes over messages that the server has forgotten. They may have been handled already. */
  async #recall(): Promise<void> {
    const { places, topic } = this.#options;
    this.#mayMiss = false;
    if (this.#trimmer) return;
    for (const message of await places.forgotten(topic))
      if (!this.#held.has(`${message.place}`))
        this.#offer({ ...message, reply: '', position: `${message.place}`, attempt: 2, losses: this.#losses });
  }

  /** Nothing is on its way: what was asked for is asked for again, unless the topic is over. */
  #look(_code?: number): void {
    this.#asked = 0;
    this.#mayBeOver = true;
    this.#wake?.();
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
      for (const { reply } of this.#held.values()) if (reply !== '') nats.connection.publish(reply, '+WPI');
      this.#live();
    });
  }

  #retrying<T>(call: () => Promise<T>): Promise<T> {
    const isTemporary = (error: unknown): boolean => !(error instanceof ClusterError) || error.retryable;
    return retryWhileAway(call, this.#options.nats.clock, (error) => !this.#isClosed && isTemporary(error));
  }
}

const ack = '+ACK';
