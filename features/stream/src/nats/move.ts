/**
 * Implements `muster topics move`, which migrates a JetStream topic to the retention `limits` through a temporary copy.
 */
import { isAnswer, stateOf } from '@muster/backends/nats';
import { badOptions, ClusterError, pause } from '@muster/base';
import type { ConsumerConfig, JetStreamManager, StoredMsg, StreamConfig, StreamInfo } from '@nats-io/jetstream';
import type { Nats } from './connection.ts';
import { labelled, labelOf } from './label.ts';
import { isLog, positionOf, type TopicLayout } from './topic-layout.ts';
import { Producers } from './producers.ts';

/** The last message of a copy: all that is needed to make the topic again. */
interface Plan {
  readonly config: StreamConfig;
  /** `passed` counts the copied messages that a group needs no more. */
  readonly groups: readonly { readonly config: ConsumerConfig; readonly passed: number }[];
}

/** The header of a copied message that says where it was in the old stream. */
const origin = 'Place';
/** Milliseconds between two attempts to take a subject, at most. */
const longestWait = 2_000;

/**
 * Migrates a topic to the retention `limits`, which nats-server 2.9 cannot change in place:
 *
 *     take the subjects from the old stream, so that it accepts nothing
 *     copy its messages, and then the plan, to PREFIX-moving-TOPIC
 *     give the copy one of the topic's subjects, so that no client can make the stream while it is missing
 *     delete the stream, make it again with a label that keeps clients away, copy back, make the groups
 *     remove the label, delete the copy
 *
 * At each moment one of the two streams has everything, so a move that was cut off can be run again.
 */
export class Move {
  readonly #nats: Nats;
  readonly #layout: TopicLayout;
  readonly #topic: string;
  readonly #stream: string;
  readonly #copy: string;
  /** The subjects of both streams, without their last token. */
  readonly #events: string;
  readonly #moving: string;
  readonly #signal: AbortSignal | undefined;

  constructor(nats: Nats, layout: TopicLayout, topic: string, signal?: AbortSignal) {
    this.#signal = signal;
    this.#nats = nats;
    this.#layout = layout;
    this.#topic = topic;
    this.#stream = layout.stream(topic);
    const token = this.#stream.slice(`${nats.prefix}-events-`.length);
    this.#copy = `${nats.prefix}-moving-${token}`;
    this.#events = `${nats.prefix}.events.${token}`;
    this.#moving = `${nats.prefix}.moving.${token}`;
  }

  /** Returns how many events it has moved; undefined if there was nothing to do. */
  async run(): Promise<number | undefined> {
    const stream = await this.#layout.info(this.#topic);
    let plan = await this.#plan();
    const isOurs = stream && (labelOf(stream.config).isMoving === true || this.#isClosed(stream.config));
    if (plan && stream && !isOurs && labelOf(stream.config).isMoving === false) return this.#finish();
    if (plan && stream && !isOurs && stream.state.messages > 0)
      throw badOptions(
        `The topic "${this.#topic}" has got events during its move. Its earlier events are in the stream ${this.#copy}. Let its groups finish, stop all clients, and move it again.`,
      );
    if (plan === undefined && (stream === undefined || isLog(stream))) return undefined;
    plan ??= await this.#save(stream as StreamInfo);
    // Events that have come since may not fit any more, until somebody raises the stream's limit.
    const { max_msgs, max_bytes } = isOurs ? stream.config : plan.config;
    await this.#restore({ ...plan, config: { ...plan.config, max_msgs, max_bytes } });
    return this.#finish();
  }

  /** Whether a move has begun and not finished. */
  async isBegun(): Promise<boolean> {
    return (await this.#info(this.#copy)) !== undefined;
  }

  #isClosed({ subjects }: StreamConfig): boolean {
    return !subjects.includes(`${this.#events}.*`);
  }

  /** Subjects on which nobody publishes. */
  get #closed(): { subjects: string[] } {
    return { subjects: [`${this.#moving}.closed.*`] };
  }

  async #plan(): Promise<Plan | undefined> {
    const ask = { last_by_subj: `${this.#moving}.plan` };
    return (await this.#ask(({ streams }) => streams.getMessage(this.#copy, ask)))?.json<Plan>();
  }

  async #save(stream: StreamInfo): Promise<Plan> {
    const { config } = stream;
    const running = (await this.#layout.consumers(this.#topic))?.find((one) => one.num_waiting > 0);
    if (running)
      throw badOptions(
        `A consumer of "${running.name}" reads the topic "${this.#topic}": stop its consumers and producers first.`,
      );
    // It would make the deleted stream anew, without the groups that it does not name.
    if (await new Producers(this.#layout, this.#topic).isAnyHeard())
      throw badOptions(
        `A producer has the topic "${this.#topic}" open: stop its producers and consumers first. If one was killed, wait 30 s.`,
      );
    // Messages that an earlier attempt has copied stay: the server may have dropped them from the stream in a restart since.
    if (!this.#isClosed(config) || !(await this.isBegun())) await this.#makeCopy(stream);
    await this.#update(this.#stream, this.#closed);
    const consumers = (await this.#layout.consumers(this.#topic)) ?? [];
    const before = await this.#layout.info(this.#topic);
    const layout: number[] = [];
    for await (const { header } of this.#messages(this.#copy, this.#moving)) layout.push(Number(header.get(origin)));
    let found = 0;
    for await (const message of this.#messages(this.#stream, this.#events)) {
      found += 1;
      if (message.seq <= (layout.at(-1) ?? 0)) continue;
      await this.#store(this.#moving, message, message.seq);
      layout.push(message.seq);
    }
    if (before?.state.consumer_count !== consumers.length || before.state.messages !== found) throw this.#disturbed();
    // If the server has kept messages that all groups have passed, it has forgotten their acks in a crash. Then all groups get
    // everything.
    const isSound = consumers.some((one) => positionOf(one) < (layout[0] ?? Infinity));
    const groups = consumers
      .filter((one) => one.config.durable_name)
      .map((one) => ({
        config: one.config,
        passed: isSound ? layout.filter((place) => place <= positionOf(one)).length : 0,
      }));
    await this.#nats.call((connection) => connection.store(`${this.#moving}.plan`, JSON.stringify({ config, groups })));
    return { config, groups };
  }

  async #makeCopy({ config, state }: StreamInfo): Promise<void> {
    await this.#ask(({ streams }) => streams.delete(this.#copy));
    // The copy also holds the plan, and must last until the move is run again. An account may demand a limit in bytes.
    const needed = state.bytes + 64 * state.messages + this.#nats.largest;
    const bytes = config.max_bytes > 0 ? Math.max(config.max_bytes, needed) : -1;
    const limits = { max_bytes: bytes, max_msgs: -1, max_msgs_per_subject: -1, max_msg_size: -1, max_age: 0 };
    await this.#ask(({ streams }) =>
      streams.add({ ...config, ...limits, name: this.#copy, subjects: [`${this.#moving}.*`], retention: 'limits' }),
    );
  }

  async #restore({ config, groups }: Plan): Promise<void> {
    await this.#update(this.#stream, this.#closed);
    await this.#saveLatecomers();
    await this.#update(this.#copy, { subjects: [`${this.#moving}.*`, `${this.#events}.moving`] });
    await this.#ask(({ streams }) => streams.delete(this.#stream));
    const log = { ...config, ...labelled(config, { isMoving: true }), ...this.#closed, retention: 'limits' as const };
    await this.#ask(({ streams }) => streams.add(log));
    await this.#update(this.#copy, { subjects: [`${this.#moving}.*`] });
    await this.#update(this.#stream, { subjects: [`${this.#events}.*`] });
    let count = 0;
    // An event that comes in between would shift the others, and groups would begin behind it.
    for await (const message of this.#messages(this.#copy, this.#moving))
      if ((await this.#store(this.#events, message)) !== (count += 1)) throw this.#disturbed();
    for (const { config: group, passed } of groups) {
      const { opt_start_time: _, ...rest } = group;
      await this.#ask(({ consumers }) =>
        consumers.add(this.#stream, { ...rest, deliver_policy: 'by_start_sequence', opt_start_seq: passed + 1 }),
      );
    }
    await this.#update(this.#stream, labelled(config, { isMoving: false }));
  }

  /** Producers of the earlier release do not know the label. Their messages have an id, unlike those that were copied back. */
  async #saveLatecomers(): Promise<void> {
    const stream = await this.#info(this.#stream);
    if (!stream || !labelOf(stream.config).isMoving) return;
    for await (const message of this.#messages(this.#stream, this.#events))
      if (message.header.has('Nats-Msg-Id')) await this.#store(this.#moving, message);
  }

  async #finish(): Promise<number> {
    const copy = await this.#info(this.#copy);
    await this.#ask(({ streams }) => streams.delete(this.#copy));
    return (copy?.state.messages ?? 1) - 1;
  }

  /** The events of a stream whose subjects begin with `front`. */
  async *#messages(stream: string, front: string): AsyncGenerator<StoredMsg> {
    const last = (await this.#nats.call((connection) => stateOf(connection, stream))).state.last_seq;
    for (let place = 0; place < last;) {
      const ask = { seq: place + 1, next_by_subj: `${front}.*` };
      const message = await this.#ask(({ streams }) => streams.getMessage(stream, ask));
      if (!message) return;
      if (message.subject !== `${this.#moving}.plan`) yield message;
      place = message.seq;
    }
  }

  async #store(front: string, { subject, data }: StoredMsg, place?: number): Promise<number> {
    const headers = place === undefined ? undefined : this.#nats.connection.newHeaders();
    headers?.set(origin, `${place}`);
    const to = front + subject.slice(subject.lastIndexOf('.'));
    return this.#nats.call((connection) => connection.store(to, data, headers && { headers }));
  }

  #disturbed(): ClusterError {
    const detail = `the stream ${this.#stream} has changed during its move: stop its clients, and move it again`;
    return this.#nats.failure('unreachable', detail);
  }

  #info(stream: string): Promise<StreamInfo | undefined> {
    return this.#ask(({ streams }) => streams.info(stream));
  }

  /** A server of a cluster may not have heard yet that the other stream has given up a subject. */
  async #update(stream: string, changes: Partial<StreamConfig>): Promise<void> {
    for (let wait = 50; ; wait *= 2) {
      try {
        await this.#ask(({ streams }) => streams.update(stream, changes));
        return;
      } catch (error) {
        if (!isAnswer(error, 'subjectsInUse') || wait > longestWait) throw error;
      }
      await pause(wait, { clock: this.#nats.clock, holdsProcess: true });
    }
  }

  async #ask<T>(question: (manager: JetStreamManager) => Promise<T>): Promise<T | undefined> {
    if (!this.#signal?.aborted) return this.#layout.asked(question);
    const text = `The move of "${this.#topic}" was interrupted. Run it again before you start the topic's clients.`;
    throw new ClusterError('cancelled', text, { cause: this.#signal.reason });
  }
}
