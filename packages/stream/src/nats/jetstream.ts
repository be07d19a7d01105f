import { importPeer } from '@muster/backends';
import type { JetStreamManager, StreamInfo } from '@nats-io/jetstream';
import { checkOptions, ClusterError, oneOf, systemEntropy, type Rules } from '@muster/base';
import { IdSource } from '@muster/store';
import type {
  Draft,
  DurablePublisher,
  Message,
  PublishOptions,
  Subscriber,
  SubscribeOptions,
  Subscription,
  TopicSettings,
} from '../events.ts';
import { waitForRoom } from '../pause.ts';
import { connectionRules, Nats } from './connection.ts';
import type { NatsEventsOptions } from './options.ts';
import { JetStreamReader } from './jetstream-reader.ts';
import { isLog, Places } from './places.ts';
import { PublishAcks } from './publish-acks.ts';
import { Trimmer } from './trimmer.ts';

export interface JetStreamEventsOptions extends NatsEventsOptions {
  /** Copies of each event, when a topic is made. Default 1. */
  readonly replicas?: number | undefined;
  /** Where events are stored, when a topic is made. Default `file`. */
  readonly storage?: 'file' | 'memory' | undefined;
}

const rules: Rules<JetStreamEventsOptions> = {
  ...connectionRules,
  replicas: { holds: (value) => [1, 2, 3, 4, 5].includes(value as number), is: 'a number from 1 to 5' },
  storage: oneOf('file', 'memory'),
};

/** A topic as this process knows it. */
interface Known {
  readonly behind: number;
  /** So many messages fit before the stream must be looked at again. */
  room: number;
  /** Its stream at the last look. */
  stream: StreamInfo | undefined;
}

/**
 * Stores events in NATS JetStream: a stream for each topic, a durable consumer for each group. An event is deleted when all
 * groups have acknowledged it.
 * @throws ClusterError `bad_options`, also if a client is not installed; `unavailable` if no server answers
 */
export async function jetStream(options: JetStreamEventsOptions = {}): Promise<DurablePublisher & Subscriber> {
  checkOptions(options, rules, { of: 'a JetStream event system' });
  const { replicas, storage, ...rest } = options;
  const library = await importPeer('jetstream event system', '@nats-io/jetstream', () => import('@nats-io/jetstream'));
  const nats = await Nats.open(rest);
  try {
    const manager = await library.jetstreamManager(nats.connection);
    const events = new JetStream(nats, manager, { num_replicas: replicas ?? 1, storage: storage ?? 'file' });
    await events.start();
    return events;
  } catch (cause) {
    await nats.close();
    const text = `The NATS server "${nats.name}" has no JetStream: start it with --jetstream.`;
    throw new ClusterError('unavailable', text, { cause });
  }
}

class JetStream implements DurablePublisher, Subscriber {
  readonly name: string;
  readonly #nats: Nats;
  readonly #places: Places;
  readonly #acks: PublishAcks;
  readonly #ids = new IdSource(systemEntropy);
  readonly #topics = new Map<string, Promise<Known>>();
  readonly #readers = new Set<JetStreamReader>();
  /** For the topics that this process has published to. */
  readonly #trimmers = new Map<string, Trimmer>();
  readonly #warned = new Set<string>();
  /** By topic and producer: the numbers of its drafts, and whether their events are still to come. */
  readonly #drafts = new Map<string, Map<number, boolean>>();

  constructor(
    nats: Nats,
    manager: JetStreamManager,
    kept: { readonly num_replicas: number; readonly storage: string },
  ) {
    this.name = nats.name;
    this.#nats = nats;
    this.#places = new Places(nats, manager, kept);
    this.#acks = new PublishAcks(nats);
  }

  get largest(): number {
    return this.#nats.largest;
  }

  async start(): Promise<void> {
    await this.#places.haveProducers();
    await this.#acks.start();
  }

  async open(
    topic: string,
    { behind, groups = [], producer }: TopicSettings & { readonly producer?: string | undefined } = {},
  ): Promise<void> {
    await this.#topic(topic, behind);
    for (const group of groups) await this.#places.haveGroup(topic, group, 'new');
    if (producer !== undefined) await this.#places.register(topic, producer);
  }

  async publish(
    topic: string,
    messages: readonly Message[],
    { producer, signal }: PublishOptions,
  ): Promise<readonly Message[]> {
    const known = await this.#topic(topic);
    const unread: Message[] = [];
    for (let left = messages; left.length > 0;) {
      await this.#room(topic, known, signal);
      const fitting = left.slice(0, known.room);
      known.room -= fitting.length;
      left = left.slice(fitting.length);
      const places = await this.#acks.publish(
        (message) => this.#places.subject(topic, message.hasObject),
        fitting,
        producer,
      );
      const objects = fitting
        .map((message, at) => ({ message, place: places[at] ?? 0 }))
        .filter(({ message }) => message.hasObject);
      const isNeeded = await this.#areNeeded(
        topic,
        known,
        objects.map(({ place }) => place),
      );
      unread.push(...objects.filter((_, at) => !isNeeded[at]).map(({ message }) => message));
      for (const { draft } of fitting) if (draft !== undefined) this.#draftsOf(topic, producer).set(draft, false);
    }
    return unread;
  }

  async draft(topic: string, drafts: readonly Draft[], { producer }: PublishOptions): Promise<void> {
    const known = this.#draftsOf(topic, producer);
    for (const { number } of drafts) known.set(number, true);
    await this.#places.claim(topic);
    const recorded = drafts.map((draft) => this.#places.draft(topic, producer, draft));
    await Promise.all(drafts.length === 0 ? [this.#places.register(topic, producer)] : recorded);
  }

  async end(topic: string, producer: string): Promise<void> {
    await this.#places.claim(topic);
    const drafts = [...this.#draftsOf(topic, producer)];
    const published = drafts.filter(([, isOpen]) => !isOpen).map(([number]) => `${number}`);
    // Those of events that were never accepted stay: readers remove their objects.
    const names = published.length > 0 && published.length === drafts.length ? ['*'] : published;
    await Promise.all(names.map((name) => this.#places.forgetDraft(topic, `${producer}.${name}`)));
    this.#drafts.delete(`${topic} ${producer}`);
    await this.#places.end(topic, producer);
  }

  async subscribe(topic: string, { group, from = 'new' }: SubscribeOptions = {}): Promise<Subscription> {
    const known = await this.#topic(topic);
    const consumer = group ?? this.#ids.next();
    await this.#places.haveGroup(topic, consumer, from, group === undefined);
    const reader = new JetStreamReader({
      nats: this.#nats,
      places: this.#places,
      topic,
      stream: (await this.#places.info(topic)) ?? known.stream,
      group: consumer,
      isTemporary: group === undefined,
      inbox: `_INBOX.${this.#ids.next()}`,
      ended: () => void this.#readers.delete(reader),
    });
    await reader.start();
    this.#readers.add(reader);
    return reader;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#readers].map((reader) => reader.close()));
    const trimmers = [...this.#trimmers.values()];
    this.#trimmers.clear();
    await Promise.all(trimmers.map(async (trimmer) => (await trimmer.stop()) && trimmer.leave()));
    await this.#nats.close();
  }

  /** For messages with objects that were just published: false if no reader will get them any more. */
  async #areNeeded(topic: string, { stream }: Known, objects: readonly number[]): Promise<readonly boolean[]> {
    // A message that is gone already has had its readers, who remove its object as well, or none.
    if (!isLog(stream)) return Promise.all(objects.map((place) => this.#places.has(topic, place)));
    const trimmer = this.#trimmer(topic);
    trimmer.soon();
    const mayBeUnread = objects.length > 0 && (await this.#places.info(topic))?.state.consumer_count === 0;
    if (!mayBeUnread) return objects.map(() => true);
    const unread = await trimmer.take();
    const own = new Set(objects);
    await this.#places.spend(
      topic,
      unread.filter(({ place }) => !own.has(place)),
    );
    const gone = new Set(unread.map(({ place }) => place));
    return objects.map((place) => !gone.has(place));
  }

  #trimmer(topic: string): Trimmer {
    const trimmer = this.#trimmers.get(topic) ?? new Trimmer({ clock: this.#nats.clock, places: this.#places, topic });
    this.#trimmers.set(topic, trimmer);
    return trimmer;
  }

  async #haveTopic(topic: string): Promise<StreamInfo | undefined> {
    const stream = await this.#places.haveTopic(topic);
    if (stream === undefined || isLog(stream) || this.#warned.has(topic)) return stream;
    this.#warned.add(topic);
    const { name, retention } = stream.config;
    warn(
      `The topic "${topic}" has the retention "${retention}", with which nats-server 2.9 can lose events when it restarts. ` +
        `Stop its producers, let all groups finish, stop them, and delete the stream ${name}. The topic is then made anew.`,
    );
    return stream;
  }

  #draftsOf(topic: string, producer: string): Map<number, boolean> {
    const name = `${topic} ${producer}`;
    const known = this.#drafts.get(name) ?? new Map<number, boolean>();
    this.#drafts.set(name, known);
    return known;
  }

  /** The topic, whose stream is made if there is none. */
  #topic(topic: string, behind?: number): Promise<Known> {
    const known = behind === undefined ? this.#topics.get(topic) : undefined;
    if (known) return known;
    const made = this.#haveTopic(topic).then((stream): Known => ({ behind: behind ?? 10_000, room: 0, stream }));
    this.#topics.set(topic, made);
    made.catch(() => this.#topics.delete(topic));
    return made;
  }

  /** Waits until messages fit. Half of the room is left to other producers, who may look at the same time. */
  async #room(topic: string, known: Known, signal: AbortSignal | undefined): Promise<void> {
    for (let attempt = 0; known.room <= 0; attempt += 1) {
      known.stream = await this.#haveTopic(topic); // The server may have lost what it stored.
      const stored = known.stream?.state.messages ?? 0;
      // A log may have acknowledged messages, also behind a slow one, where they cannot be deleted yet.
      const isFull = stored >= known.behind && isLog(known.stream);
      const waiting = (isFull ? await this.#trimmer(topic).leave() : undefined) ?? stored;
      known.room = Math.ceil((known.behind - waiting) / 2);
      if (known.room > 0) return;
      await waitForRoom(attempt, this.#nats.clock, signal);
    }
  }
}

/** Node prints it to stderr, or passes it to listeners of `warning`. */
function warn(text: string): void {
  // oxlint-disable-next-line no-restricted-globals -- warnings go to whoever runs the process
  process.emitWarning(text, 'MusterStreamWarning');
}
