/**
 * Keeps a JetStream reader's messages in order after a lost connection, a server restart or a change of leader: finds
 * the messages whose redelivery the server would delay, and asks for them at once. A `place` is a stream sequence
 * number.
 */
import { hasLeader } from '@muster/backends/nats';
import type { ConsumerInfo } from '@nats-io/jetstream';
import { endsWithin } from '../stopping.ts';
import type { Attempts } from './attempts.ts';
import type { Nats } from './connection.ts';
import type { Gaps } from './gaps.ts';
import { answerAll, nakAfter, replyTo } from './held.ts';
import type { TopicLayout } from './topic-layout.ts';

export interface RedeliveryOptions {
  readonly nats: Nats;
  readonly layout: TopicLayout;
  readonly topic: string;
  readonly group: string;
  readonly attempts: Attempts;
  readonly gaps: Gaps;
  /** The messages that the reader holds, by position. */
  readonly held: ReadonlyMap<string, unknown>;
  /** Called when redeliveries have been requested. */
  readonly reminded: () => void;
}

/** Milliseconds for which a reader that closes waits at most for messages that are on their way. */
const lingering = 1_000;

/** Asks the server to redeliver lost messages at once. By itself it would do so after `ackWait`, behind later ones. */
export class Redelivery {
  readonly #options: RedeliveryOptions;
  /** The consumer has made at least this many deliveries, to all its readers. */
  count = 0;
  /** The consumer may have another leader than when messages were given back. */
  #mayBeNew = true;
  /** The delivery count of a first delivery that may have overtaken messages that were given back. */
  #overtaker: number | undefined;
  /** The sequence numbers that this reader has given back, while nobody can have got them again. */
  readonly #back = new Set<number>();
  /**
   * The messages in `#back` whose return a leader has confirmed, and those that a first delivery has overtaken since.
   */
  readonly #awaited = new Set<number>();
  #overtaken: number[] = [];

  constructor(options: RedeliveryOptions) {
    this.#options = options;
  }

  /** No message may be handed out before `check`. */
  get mustCheck(): boolean {
    return this.#overtaker !== undefined || this.#overtaken.length > 0;
  }

  doubt(): void {
    this.#mayBeNew = true;
  }

  /** Watches for messages that go back with this answer. The leader may change while no request is open, and then nothing tells. */
  async follow(back: readonly { readonly place: number }[], answer: Promise<void>): Promise<void> {
    if (this.#options.nats.connection.isInCluster) for (const { place } of back) this.#back.add(place);
    await answer;
    for (const { place } of back) if (this.#back.has(place)) this.#awaited.add(place);
  }

  hear(count: number, deliveries: number, place: number): void {
    if (this.#back.size > 0) this.#compare(count, deliveries, place);
    if (this.#mayBeNew && deliveries === 1 && this.#options.nats.connection.isInCluster) this.#overtaker ??= count;
    [this.count, this.#mayBeNew] = [count, false];
  }

  /**
   * A new leader does not know which messages were given back, and nothing in its state shows that it is new. But a leader sends such
   * messages first. So it has forgotten them if the very next delivery after their notes is a first one.
   */
  async check(): Promise<void> {
    await this.#askAgain(this.#overtaken.splice(0), this.count);
    const count = this.#overtaker;
    if (count === undefined) return;
    const due = await this.#options.attempts.due();
    if (due.some((note) => note.count === count - 1)) await this.#askAgain(placesOf(due), count);
    this.#overtaker = undefined;
  }

  /**
   * Requests the given-back messages again after a server restart, which forgets them. A restart shows in the missing
   * time of the last delivery.
   */
  async remind(info: ConsumerInfo | undefined): Promise<void> {
    if (info === undefined) return;
    if (info.num_ack_pending === 0 && hasLeader(info)) this.#mayBeNew = false;
    if (info.num_ack_pending > 0 && !info.delivered.last_active)
      await this.#askAgain(placesOf(await this.#options.attempts.due()), info.delivered.consumer_seq);
  }

  /** Requests the messages that were lost with the connection. */
  async closeGap(): Promise<void> {
    const info = await this.#info();
    await this.remind(info);
    const { delivered = { consumer_seq: 0, stream_seq: 0 } } = info ?? {};
    await this.#askAgain(this.#options.gaps.close(delivered), delivered.consumer_seq);
  }

  /**
   * For a reader that closes. Waits for what the leader has sent, which may be on another server.
   * @returns whether this reader has got all that was delivered
   */
  async hearOut(asked: () => number): Promise<boolean> {
    const { nats, gaps } = this.#options;
    const state = { isAlone: false, isLate: false };
    const hearing = async (): Promise<void> => {
      for (let before = Infinity; asked() > 0 && asked() < before && !state.isLate;) {
        before = asked();
        const info = await this.#info();
        if (info === undefined || !hasLeader(info)) return;
        // An answer about no message. Its reply comes behind the messages, unlike that to a question about the consumer.
        await answerAll(nats, [{ reply: replyTo(this.#options, Number.MAX_SAFE_INTEGER, 1) }], '+WPI');
        state.isAlone = gaps.isAloneUpTo(info.delivered);
      }
    };
    await endsWithin(hearing(), lingering, nats.clock).catch(nats.warnOfRefusal);
    state.isLate = true;
    return state.isAlone;
  }

  /** Recovers the messages that the leader sent after `hearOut`, before it knew that the only reader had stopped listening. */
  async recover({ delivered, num_waiting: others }: ConsumerInfo): Promise<void> {
    const { gaps, attempts } = this.#options;
    if (others > 0 || gaps.isAloneUpTo(delivered)) return;
    await this.#askAgain([...gaps.close(delivered), ...placesOf(await attempts.due())], delivered.consumer_seq);
  }

  #compare(count: number, deliveries: number, place: number): void {
    // Otherwise another member has got something in between.
    const isNext = count === this.count + 1;
    if (isNext && deliveries === 1) this.#overtaken = [...this.#overtaken, ...this.#awaited];
    const over = isNext ? (deliveries === 1 ? [...this.#awaited] : [place]) : [...this.#back];
    for (const one of over) for (const set of [this.#back, this.#awaited]) set.delete(one);
  }

  #info(): Promise<ConsumerInfo | undefined> {
    const { layout, topic, group } = this.#options;
    return layout.consumer(topic, group);
  }

  async #askAgain(all: readonly number[], count: number): Promise<void> {
    const { nats, held, reminded } = this.#options;
    const lost = all.filter((place) => !held.has(`${place}`)).sort((a, b) => a - b);
    const replies = lost.map((place) => ({ reply: replyTo(this.#options, place, count) }));
    await answerAll(nats, replies, nakAfter(0));
    if (lost.length > 0) reminded();
  }
}

function placesOf(notes: readonly { readonly place: number }[]): number[] {
  return notes.map(({ place }) => place);
}
