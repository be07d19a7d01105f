/**
 * The event system on NATS JetStream, which stores events.
 *
 * The class `JetStream` has the producer's side: `open` creates the stream and groups and starts the heartbeats, and
 * `publish` waits for capacity and resumes interrupted batches. It remembers what it has created, to restore that if
 * the server loses it. `subscribe` returns a `JetStreamReader`. `list`, `describe`, `removeGroup` and `move` serve
 * `muster topics`. `TopicLayout` has the names and the requests to the server. A `place` is a stream sequence number.
 */
import type { JetStreamOptions } from '@muster/backends';
import { hasLeader, jetStreamRules, lossIn, riskOf } from '@muster/backends/nats';
import type { ConsumerConfig, StreamInfo } from '@nats-io/jetstream';
import { aSwitch, badOptions, checkOptions, oneOf, systemEntropy, type Rules, type Timer } from '@muster/base';
import { IdSource } from '@muster/store';
import {
  awaitsFirstGroup,
  inTime,
  keepRemains,
  limitsOf,
  Openings,
  signsOfLife,
  type TopicReport,
  type Topics,
} from '../brokers.ts';
import type {
  Delivery,
  Draft,
  DurablePublisher,
  Message,
  OpenOptions,
  PublishOptions,
  Subscriber,
  SubscribeOptions,
  Subscription,
} from '../events.ts';
import { orRefused, orUnsent, waitForCapacity } from '../pause.ts';
import { connectionRules, Nats } from './connection.ts';
import type { NatsEventsOptions } from './options.ts';
import { forgetRemoved, ProducerStagedValues } from './staged-values.ts';
import { JetStreamReader } from './jetstream-reader.ts';
import { labelOf } from './label.ts';
import { fillLostEnd } from './lost-end.ts';
import { Move } from './move.ts';
import {
  isBounded,
  isGroup,
  isLog,
  nameOf,
  TopicLayout,
  timeOf,
  trusted,
  waitingFor,
  type Survey,
} from './topic-layout.ts';
import { Producers } from './producers.ts';
import { Trimmer } from './trimmer.ts';

/** Options of `jetStream`. */
export interface JetStreamEventsOptions extends NatsEventsOptions, JetStreamOptions {
  /** Where events are stored, when a topic is made. Default `file`. */
  readonly storage?: 'file' | 'memory' | undefined;
  /** Writes although the stream is unexpectedly in memory, or deletes messages at a limit. Default false: such writes fail. */
  readonly trustServer?: boolean | undefined;
}

const rules: Rules<JetStreamEventsOptions> = {
  ...connectionRules,
  ...jetStreamRules,
  storage: oneOf('file', 'memory'),
  trustServer: aSwitch,
};

/** A topic as this process knows it. */
interface Known {
  readonly behind: number;
  /** The number of messages that fit before the stream must be checked again. */
  room: number;
  /** Its stream at the last poll. */
  stream: StreamInfo;
  /** How often the connection had been lost by then. */
  losses: number;
  /** When its free space was measured. */
  looked: number;
  /** No consumer is beyond the end of the stream, and the server cannot have restarted since that was found. */
  isWhole?: boolean;
  /** The last messages have failed, so the stream may be without a leader. */
  hasFailed?: boolean;
}

/**
 * Returns why publishing to a topic could lose events, if it could. With `looksAgain`, it rereads the settings of the
 * producers' stream.
 */
type LossOf = (topic: StreamInfo, looksAgain?: boolean) => Promise<string | undefined>;

const dropsAll = ({ state, config }: StreamInfo): boolean =>
  config.retention === 'interest' && state.consumer_count === 0;

/** How far a batch has come. */
interface Progress {
  /** The messages that the server has not confirmed. */
  left: readonly Message[];
  /** The sequence number of the last confirmed message, and when its stream was created. */
  last: number;
  created: string;
  /** The confirmed messages that have objects, until it is known whether a reader will get them. */
  objects: readonly { readonly message: Message; readonly place: number }[];
  readonly unread: Message[];
}

/** The state that `open` has created on the server for a topic, and must create again if the server loses it. */
interface Opened {
  /** When the stream was made. */
  created: string;
  readonly groups: Set<string>;
  /** The groups at the last poll. Their consumers may be away when the server loses them. */
  seen: readonly ConsumerConfig[];
  keep: OpenOptions['keep'];
  readonly producers: Map<string, Living>;
}

/** A producer for which this process sends signs of life. */
interface Living {
  readonly name: string | undefined;
  beat?: Timer;
  /** How often the connection had been lost before its last sign of life. */
  losses: number;
}

/** Bytes that all readers together ask for at a time, twice at most. A server cuts off a client for which 64 MiB wait. */
const readBytes = 16 * 2 ** 20;
/**
 * The minimum downtime of a machine after a power cut, in ms. Clients of a cluster's other servers stay connected, and
 * do not notice it.
 */
const minReboot = 5_000;

/**
 * Stores events in NATS JetStream: a stream for each topic, a durable consumer for each group. An event is deleted when all
 * groups have acknowledged it.
 * @throws ClusterError `bad_options`, also if a client is not installed or a stream has too few replicas; `unauthorized`; `unavailable` if no server answers
 */
export async function jetStream(options: JetStreamEventsOptions = {}): Promise<DurablePublisher & Subscriber> {
  checkOptions(options, rules, { of: 'a JetStream event system' });
  const nats = await Nats.open(options, true);
  try {
    const layout = new TopicLayout(nats, options);
    let { config } = await layout.haveProducers();
    const lossOf: LossOf = async (topic, looksAgain) => {
      if (options.trustServer) return undefined;
      if (looksAgain) ({ config } = await layout.haveProducers());
      // It keeps attempts and the ends of topics. One record for each subject is all that it needs.
      return lossIn({ ...config, max_msgs_per_subject: -1 }, options.storage) ?? lossIn(topic.config, options.storage);
    };
    return new JetStream(nats, layout, lossOf);
  } catch (error) {
    await nats.close();
    throw error;
  }
}

/** For `muster topics`. It makes no stream when it opens: one with the wrong replicas would keep the services from starting. */
export async function jetStreamTopics(options: NatsEventsOptions): Promise<Topics> {
  checkOptions(options, connectionRules, { of: 'a JetStream event system' });
  const nats = await Nats.open(options, true);
  return new JetStream(nats, new TopicLayout(nats, {}), async () => undefined);
}

class JetStream implements Topics {
  readonly name: string;
  readonly #nats: Nats;
  readonly #layout: TopicLayout;
  readonly #lossOf: LossOf;
  readonly #ids = new IdSource(systemEntropy);
  readonly #topics = new Map<string, Promise<Known>>();
  readonly #readers = new Set<JetStreamReader>();
  /** For the topics that this process has published to. */
  readonly #trimmers = new Map<string, Trimmer>();
  readonly #openings = new Openings();
  readonly #opened = new Map<string, Opened>();
  /** By topic and producer. */
  readonly #drafts = new Map<string, ProducerStagedValues>();
  /** The progress of failed batches, which their producers will publish again. */
  readonly #interrupted = new WeakMap<readonly Message[], Progress>();
  /** How often the connection was lost. */
  #losses = 0;

  constructor(nats: Nats, layout: TopicLayout, lossOf: LossOf) {
    this.name = nats.name;
    this.#nats = nats;
    this.#layout = layout;
    this.#lossOf = lossOf;
    nats.connection.observe({ lost: () => void (this.#losses += 1) });
  }

  get largest(): number {
    return this.#nats.largest;
  }

  open(topic: string, options: OpenOptions = {}): Promise<void> {
    return this.#openings.add(topic, options.producer, this.#open(topic, options));
  }

  async #open(topic: string, options: OpenOptions): Promise<void> {
    const { behind, keep, groups = [], producer, name } = options;
    const stream = await this.#poll(topic, behind);
    if (awaitsFirstGroup(options) && labelOf(stream.config).keep && !(await this.#layout.hasGroup(topic)))
      throw keepRemains(topic);
    const opened: Opened = this.#opened.get(topic) ?? {
      created: stream.created,
      groups: new Set(),
      seen: [],
      keep,
      producers: new Map(),
    };
    this.#opened.set(topic, opened);
    if (keep) await this.#layout.setKeep(topic, stream, limitsOf(keep));
    opened.keep = keep ?? opened.keep;
    const start = groups.length > 0 ? await this.#layout.startOfGroup(topic) : undefined;
    for (const group of groups) {
      await this.#layout.haveGroup(topic, group, start);
      opened.groups.add(group);
    }
    if (producer === undefined || opened.producers.has(producer)) return;
    if (stream.state.consumer_count > 0)
      this.#remember(topic, await this.#layout.survey(topic).catch(this.#nats.warnOfRefusal));
    const losses = this.#losses;
    await new Producers(this.#layout, topic).add(producer, name);
    const beat = signsOfLife(this.#nats.clock, () => this.#sendHeartbeat(topic, producer), this.#nats.warnOfRefusal);
    opened.producers.get(producer)?.beat?.cancel();
    opened.producers.set(producer, { name, beat, losses });
  }

  /** Sends a producer's heartbeat, unless it has stopped. */
  async #sendHeartbeat(topic: string, producer: string): Promise<void> {
    const living = this.#opened.get(topic)?.producers.get(producer);
    if (!living?.beat) return;
    const losses = this.#losses;
    await new Producers(this.#layout, topic).note(producer, living.name);
    living.losses = losses;
  }

  #remember(topic: string, survey: Survey | undefined): void {
    const opened = this.#opened.get(topic);
    if (survey && opened?.created === survey.stream.created)
      opened.seen = survey.consumers.map(({ config }) => config).filter((config) => config.durable_name);
  }

  async publish(topic: string, messages: readonly Message[], options: PublishOptions): Promise<readonly Message[]> {
    const known = await this.#topic(topic);
    await orRefused(this.#mustBeSafe(topic, known), messages, options.onUnsent);
    const earlier = this.#interrupted.get(messages);
    // The server knows a repeated message only for two minutes, and after a restart only if it was not deleted. Its object may be gone.
    const progress =
      earlier && (await this.#stillHolds(topic, earlier))
        ? earlier
        : { left: messages, last: 0, created: '', objects: [], unread: [] };
    if (earlier) this.#interrupted.delete(messages);
    try {
      await this.#continue(topic, known, progress, options);
    } catch (error) {
      if (progress.last > 0) this.#interrupted.set(messages, progress);
      throw error;
    }
    return progress.unread;
  }

  /**
   * Throws if the server's settings could lose events. It rereads them first, since an operator may have corrected
   * them.
   */
  async #mustBeSafe(topic: string, known: Known): Promise<void> {
    if ((await this.#lossOf(known.stream)) === undefined) return;
    known.stream = await this.#haveTopic(topic);
    const loss = await this.#lossOf(known.stream, true);
    if (loss !== undefined) throw badOptions(`Events of "${topic}" could be lost: ${loss}.`);
  }

  /** False if the server has lost messages that it had confirmed. */
  async #stillHolds(topic: string, { created, last }: Progress): Promise<boolean> {
    const stream = await this.#haveTopic(topic);
    if (!hasLeader(stream)) throw this.#nats.failure('unreachable', `the stream ${stream.config.name} is away`);
    return stream.created === created && stream.state.last_seq >= last;
  }

  async #continue(topic: string, known: Known, progress: Progress, options: PublishOptions): Promise<void> {
    const { producer, signal, onProgress, onUnsent } = options;
    const drafts = this.#draftsOf(topic, producer);
    for (;;) {
      const { left, last, objects } = progress;
      if (last > 0) {
        await drafts.check(objects.map(({ message }) => message));
        const isNeeded = await this.#areNeeded(
          topic,
          known,
          objects.map(({ place }) => place),
        );
        progress.unread.push(...objects.filter((_, at) => !isNeeded[at]).map(({ message }) => message));
        progress.objects = [];
      }
      if (left.length === 0) return;
      const room = (): Promise<void> => orUnsent(this.#waitForSpace(topic, known, options), left, { signal, onUnsent });
      // The check after the publication decides. This one spares consumers an event without its value.
      if (left.some(({ hasObject }) => hasObject)) await room().then(() => drafts.check(left));
      await room();
      await orRefused(this.#mustKeep(topic, known), left, onUnsent);
      // A full stream may refuse one message and take the next, which would then be ahead of it. So may one that is getting a leader.
      const fitting = left.slice(0, isBounded(known.stream) || known.hasFailed ? 1 : known.room);
      known.room -= fitting.length;
      const layout = await this.#layout.publish(topic, fitting, producer, known.stream).catch((error: unknown) => {
        known.room = 0; // The stream may be gone.
        known.hasFailed = true;
        known.isWhole = false;
        throw error;
      });
      known.hasFailed = false;
      if (layout.some((place, at) => place < (layout[at - 1] ?? last)))
        this.#nats.warn(
          `NATS has stored events of "${topic}" out of order, since it got a new leader or was full. None is lost. To keep the order, give the producer "batch: { count: 1 }".`,
        );
      progress.left = left.slice(fitting.length);
      progress.last = layout.at(-1) ?? last;
      progress.created ||= known.stream.created;
      progress.objects = fitting
        .map((message, at) => ({ message, place: layout[at] ?? 0 }))
        .filter(({ message }) => message.hasObject);
      drafts.published(fitting);
      onProgress?.();
    }
  }

  async draft(topic: string, drafts: readonly Draft[], { producer }: PublishOptions): Promise<void> {
    // The server may have lost the producer's record, without which its drafts count as abandoned.
    const mayBeUnknown = this.#opened.get(topic)?.producers.get(producer)?.losses !== this.#losses;
    if (mayBeUnknown || drafts.length === 0) await this.#sendHeartbeat(topic, producer);
    await this.#draftsOf(topic, producer).record(drafts);
  }

  async end(topic: string, producer: string): Promise<void> {
    await this.#stop(topic, producer);
    await new Producers(this.#layout, topic).end(producer);
    this.#opened.get(topic)?.producers.delete(producer);
    const changes = this.#layout.changes(topic);
    this.#nats.connection.send(changes);
    await this.#nats.call((connection) => connection.flush(changes)).catch(this.#nats.warnOfRefusal);
  }

  async leave(topic: string, producer: string): Promise<void> {
    await this.#stop(topic, producer);
    const producers = this.#opened.get(topic)?.producers;
    const living = producers?.get(producer);
    // Before the write: a second one could bring back a record that a successor has just taken.
    producers?.delete(producer);
    if (living) await new Producers(this.#layout, topic).note(producer, living.name, true);
  }

  async absentGroups(topic: string): Promise<readonly string[]> {
    const { behind, stream } = await this.#topic(topic);
    const groups = ((await this.#layout.consumers(topic)) ?? []).filter(isGroup);
    const absent: string[] = [];
    for (const group of groups.filter((one) => waitingFor(one, stream).most >= behind))
      if (!(await this.#layout.hasReader(topic, group))) absent.push(nameOf(group.name, group.config));
    return absent;
  }

  async expired(topic: string): Promise<readonly Delivery[]> {
    if ((await this.#layout.info(topic))?.state.consumer_count !== 0) return [];
    await this.#trimmer(topic).leave();
    return this.#layout.spent(topic);
  }

  removed(topic: string, deliveries: readonly Delivery[]): Promise<void> {
    return forgetRemoved(this.#layout, topic, deliveries);
  }

  async list(): Promise<readonly TopicReport[]> {
    const reports: TopicReport[] = [];
    // A claim would make a name the owner of a token that an earlier release has used for another one.
    for (const [token, stream] of await this.#layout.topics())
      reports.push(await this.#report(nameOf(token, stream.config), stream, new TopicLayout(this.#nats, {}, token)));
    return reports;
  }

  async describe(topic: string): Promise<TopicReport | undefined> {
    await this.#layout.claim(topic);
    const stream = await this.#layout.info(topic);
    return stream && this.#report(topic, stream, this.#layout);
  }

  async #report(topic: string, stream: StreamInfo, layout: TopicLayout): Promise<TopicReport> {
    const consumers = (await layout.consumers(topic)) ?? [];
    // In the lists of a cluster, what is on a server that is away appears as if it were empty.
    if (!(timeOf(stream.created) > 0) || consumers.some(({ name }) => name === ''))
      throw this.#nats.failure('unreachable', `the topic "${topic}" or one of its groups is on a server that is away`);
    const groups: TopicReport['groups'][number][] = [];
    for (const one of consumers.filter(({ config }) => config.durable_name))
      groups.push({ group: nameOf(one.name, one.config), behind: await layout.behind(topic, one, stream) });
    const producers = await new Producers(layout, topic).count();
    const needsMove = !isLog(stream) || (await new Move(this.#nats, layout, topic).isBegun());
    const plans = stream.config.name === layout.stream(topic) ? 0 : 1; // The copy of a move also holds its plan.
    return { topic, events: stream.state.messages - plans, producers, groups, needsMove };
  }

  async removeGroup(topic: string, group: string): ReturnType<Topics['removeGroup']> {
    await this.#layout.claim(topic);
    await this.#layout.claim(topic, group);
    const consumer = await this.#layout.consumer(topic, group);
    if (consumer === undefined) return 'unknown';
    if (consumer.num_waiting > 0) return 'in use';
    await this.#trimmer(topic).removeConsumer(group);
    await this.#trimmer(topic).leave();
    return 'removed';
  }

  async move(topic: string, signal?: AbortSignal): Promise<number | undefined> {
    await this.#layout.claim(topic);
    return new Move(this.#nats, this.#layout, topic, signal).run();
  }

  /** Ends the signs of life of a producer, and forgets the drafts whose events were accepted. */
  async #stop(topic: string, producer: string): Promise<void> {
    await this.#openings.settled(topic, producer);
    const living = this.#opened.get(topic)?.producers.get(producer);
    living?.beat?.cancel();
    delete living?.beat;
    await this.#layout.claim(topic);
    await this.#draftsOf(topic, producer).forgetPublished();
    this.#drafts.delete(`${topic} ${producer}`);
  }

  async subscribe(topic: string, { group, from }: SubscribeOptions = {}): Promise<Subscription> {
    const stream = await this.#poll(topic);
    const consumer = group ?? this.#ids.next();
    const info = await this.#layout.haveGroup(topic, consumer, from, group === undefined);
    const reader = new JetStreamReader({
      nats: this.#nats,
      layout: this.#layout,
      topic,
      stream,
      consumer: info,
      group: consumer,
      isTemporary: group === undefined,
      share: () => Math.floor(readBytes / Math.max(4, this.#readers.size)),
      ended: () => void this.#readers.delete(reader),
    });
    await reader.start();
    this.#readers.add(reader);
    return reader;
  }

  async close(): Promise<void> {
    for (const { producers } of this.#opened.values()) for (const { beat } of producers.values()) beat?.cancel();
    const trimmers = [...this.#trimmers.values()];
    this.#trimmers.clear();
    const readers = Promise.all([...this.#readers].map((reader) => reader.interrupt()));
    const trimmed = readers.then(() =>
      Promise.all(trimmers.map(async (trimmer) => (await trimmer.stop()) && trimmer.leave())),
    );
    // Any later client deletes what these passes leave.
    await inTime(trimmed, this.#nats.clock, this.name).catch(() => {});
    await readers;
    await this.#nats.close();
  }

  /** For messages with objects that were just published: false if no reader will get them any more. */
  async #areNeeded(topic: string, { stream }: Known, objects: readonly number[]): Promise<readonly boolean[]> {
    // A message that is gone already has had its readers, who remove its object as well, or none.
    if (!isLog(stream)) return Promise.all(objects.map((place) => this.#layout.has(topic, place)));
    this.#trimmer(topic).soon();
    return objects.map(() => true);
  }

  /** The server drops the messages of a stream that is no log while it has no consumer. One may have come since the last poll. */
  async #mustKeep(topic: string, known: Known): Promise<void> {
    if (!dropsAll(known.stream)) return;
    known.stream = await this.#haveTopic(topic);
    if (!dropsAll(known.stream)) return;
    const todo = 'give the producer "groups", or run "muster topics move"';
    throw this.#nats.failure('refused', `the topic "${topic}" would drop events, since it has no group: ${todo}`);
  }

  #trimmer(topic: string): Trimmer {
    const trimmer =
      this.#trimmers.get(topic) ??
      new Trimmer({
        nats: this.#nats,
        layout: this.#layout,
        topic,
        surveyed: (survey) => this.#remember(topic, survey),
      });
    this.#trimmers.set(topic, trimmer);
    return trimmer;
  }

  /** Finds the stream of a topic, or makes it. */
  async #haveTopic(topic: string): Promise<StreamInfo> {
    const stream = await this.#layout.haveTopic(topic);
    const { retention } = stream.config;
    const risk = riskOf(stream, this.#nats.connection.version);
    if (risk) this.#nats.warn(risk);
    if (!isLog(stream))
      this.#nats.warn(
        `The topic "${topic}" has the retention "${retention}", with which nats-server 2.9 can lose events when it restarts. ` +
          'Stop its producers and consumers, and run "muster topics move".',
      );
    const opened = this.#opened.get(topic);
    if (opened === undefined || opened.created === stream.created) return stream;
    // Without their groups, events would be acknowledged and then deleted unread.
    for (const group of opened.groups) await this.#layout.haveGroup(topic, group, 'oldest');
    for (const group of opened.seen) await this.#layout.restoreGroup(topic, group);
    if (opened.keep) await this.#layout.setKeep(topic, stream, limitsOf(opened.keep));
    for (const [producer, { name, beat }] of opened.producers) {
      if (beat) await new Producers(this.#layout, topic).anchor(producer, name);
      await this.#sendHeartbeat(topic, producer);
    }
    opened.created = stream.created;
    return stream;
  }

  /** The stream of a topic as it is now. */
  async #poll(topic: string, behind?: number): Promise<StreamInfo> {
    const isKnown = behind === undefined && this.#topics.has(topic);
    const known = await this.#topic(topic, behind);
    return isKnown ? this.#haveTopic(topic) : known.stream;
  }

  #draftsOf(topic: string, producer: string): ProducerStagedValues {
    const name = `${topic} ${producer}`;
    const known = this.#drafts.get(name) ?? new ProducerStagedValues(this.#layout, topic, producer);
    this.#drafts.set(name, known);
    return known;
  }

  /** The topic, whose stream is made if there is none. */
  #topic(topic: string, behind?: number): Promise<Known> {
    const known = behind === undefined ? this.#topics.get(topic) : undefined;
    if (known) return known;
    const made = this.#haveTopic(topic).then((stream): Known => ({
      behind: behind ?? 10_000,
      room: 0,
      stream,
      losses: this.#losses,
      looked: -Infinity,
    }));
    this.#topics.set(topic, made);
    made.catch(() => this.#topics.delete(topic));
    return made;
  }

  #fillLostEnd(topic: string, stream: StreamInfo): Promise<void> {
    const { groups = [], seen = [] } = this.#opened.get(topic) ?? {};
    const named = [...groups].map((group) => this.#layout.group(topic, group));
    const known = [...named, ...seen.flatMap(({ durable_name: name }) => name ?? [])];
    return fillLostEnd({ nats: this.#nats, layout: this.#layout, topic, known }, stream);
  }

  /** Waits until messages fit. Half of the space is left to other producers, which may check at the same time. */
  async #waitForSpace(topic: string, known: Known, { signal, onFull }: PublishOptions): Promise<void> {
    const { clock } = this.#nats;
    if (known.losses !== this.#losses) known.isWhole = false;
    if (known.losses !== this.#losses || clock.now() - known.looked >= trusted)
      [known.room, known.losses] = [0, this.#losses];
    for (let attempt = 0; known.room <= 0; attempt += 1) {
      const { isWhole, looked, losses } = known;
      known.looked = clock.now();
      known.isWhole = false; // If this look fails, the server may be restarting.
      known.stream = await this.#haveTopic(topic); // The server may have lost what it stored.
      const mayBeUnnoticed = this.#nats.connection.isInCluster && clock.now() - looked >= minReboot;
      if (!isWhole || losses !== this.#losses || mayBeUnnoticed) await this.#fillLostEnd(topic, known.stream);
      known.isWhole = true;
      const stored = known.stream.state.messages;
      // A log may have acknowledged messages, also behind a slow one, where they cannot be deleted yet.
      const isFull = stored >= known.behind && isLog(known.stream);
      const waiting = (isFull ? await this.#trimmer(topic).leave() : undefined) ?? stored;
      known.room = Math.ceil((known.behind - waiting) / 2);
      if (known.room > 0) return;
      onFull?.(known.stream.state.consumer_count === 0 ? 'unread' : undefined);
      await waitForCapacity(attempt, clock, signal);
    }
  }
}
