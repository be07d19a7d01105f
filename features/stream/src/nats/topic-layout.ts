/**
 * How topics are stored in JetStream, and the requests that read and change that state.
 *
 * `TopicLayout` names the streams, consumers and subjects (see its comment), creates them (`haveTopic`, `haveGroup`),
 * and publishes, reads and deletes messages. It also keeps records (`record`, `recorded`, `forget`): named values in
 * the stream of producers, one per subject. The functions around it interpret the server's reports.
 *
 * A `place` is a stream sequence number. A token is a name as it appears in a subject. A log is a stream with the
 * retention `limits`, from which Muster deletes messages itself.
 */
import { reasonOf } from '@muster/backends';
import {
  consumersOf,
  hasLeader,
  haveStream,
  isAnswer,
  isUnheard,
  Leader,
  Padding,
  streamsOf,
  subjectsOf,
  type NatsConnection,
  type WantedStream,
} from '@muster/backends/nats';
import { encodeName, within } from '@muster/base';
import type { ConsumerConfig, ConsumerInfo, JetStreamManager, StoredMsg, StreamInfo } from '@nats-io/jetstream';
import type { MsgHdrs } from '@nats-io/transport-node';
import { decodeName, type Keep } from '../brokers.ts';
import type { Delivery, From, Message } from '../events.ts';
import { keysIn } from '../frame.ts';
import { KeyOwners } from '../key-owners.ts';
import { isRetryable } from '../pause.ts';
import { checkedGroup, type Kept } from './checked-group.ts';
import { labelled, labelOf } from './label.ts';
import { sharesToken, tokenOf, type Nats } from './connection.ts';
import { startOf, type StartFacts } from './start.ts';

/** Nanoseconds per millisecond. JetStream states times in nanoseconds. */
const ms = 1_000_000;
/** Bytes in the name of a stream or consumer. */
const longestName = 255;

/** Milliseconds of a reader's silence after which its events go to another reader. */
export const ackWait = 10_000;
/** Milliseconds for which a stream is taken to be the same one. It can be lost and made anew while the connection stays. */
export const trusted = 1_000;

/** Records that are removed side by side, where no purge can be used. */
const dropsAtOnce = 256;

/** Bytes in the subject of a record up to which `Padding` protects others from it. Each record then takes about 300 bytes, or a multiple. */
const longestRecord = 256;

/** The name under which objects wait for a reader that removes them. No producer has it, so they count as abandoned drafts. */
export const spent = '=spent';

/** Behind the id of a producer, the name of its anchor. Consumers of the earlier release take that for another producer, and wait too. */
export const anchor = '=anchor';

/** A message of a stream. */
export interface Stored extends Delivery {
  readonly place: number;
}

/** A stream, and the state of all its consumers at a later time. */
export interface Survey {
  readonly stream: StreamInfo;
  readonly consumers: readonly ConsumerInfo[];
}

/** Whether Muster deletes the messages of this stream. From others, the server deletes what has no interest. */
export function isLog(stream: StreamInfo | undefined): boolean {
  return stream?.config.retention === 'limits';
}

/** Whether the consumer is that of a group. Any other consumer belongs to one reader. */
export function isGroup({ config }: ConsumerInfo): boolean {
  return Boolean(config.durable_name);
}

/** Whether the stream refuses messages when it is full. */
export function isBounded({ config }: StreamInfo): boolean {
  return config.discard === 'new' && (config.max_bytes > 0 || config.max_msgs > 0);
}

interface Forgotten {
  readonly place: number;
  readonly bytes: Uint8Array;
  readonly hasObject: boolean;
  readonly time: number;
}

/**
 * Maps a topic to JetStream's streams, consumers and subjects.
 *
 *     stream PREFIX-events-TOPIC        subjects PREFIX.events.TOPIC.value and .object; see `Trimmer`
 *                                       PREFIX.events.TOPIC.filler: no event; see `fillLostEnd`
 *     its consumers                     one for each group, and one for each reader without a group, which expires with that
 *     stream PREFIX-producers           PREFIX.producers.TOPIC.ID: a producer that has not ended the topic; see `Producers`
 *                                       PREFIX.producers.TOPIC.ID=anchor: its first record once more; see `Producers.anchor`
 *                                       PREFIX.producers.TOPIC.ID.NUMBER: an object that it is storing, or has stored
 *                                       PREFIX.producers.TOPIC.=marking.of.drafts: see `takeAbandoned`
 *                                       PREFIX.producers.TOPIC.=over: some producer has ended it
 *                                       PREFIX.producers.TOPIC.=spent.PLACE: an object whose event a producer has deleted
 *                                       PREFIX.producers.TOPIC.=latest.of.NAME: the last producer that has come with this name
 *                                       PREFIX.producers.TOPIC.=attempts.GROUP.PLACE: see `Attempts`
 *                                       PREFIX.producers.=clock: written to learn the server's time, or whether it has space
 *                                       PREFIX.producers.=owner.TOPIC and .TOPIC.GROUP: see `KeyOwners`. It decides between
 *                                       names that come at once; afterwards the `Label` of the stream or consumer does
 */
export class TopicLayout {
  readonly #nats: Nats;
  readonly #kept: Kept;
  readonly #owners = new KeyOwners();
  readonly #recordPadding = new Padding(longestRecord);
  readonly #checkRegistry: () => Promise<unknown>;

  readonly #only: string | undefined;

  /** With `only`, that token stands for any topic: for a stream whose name is known, while its topic may not be. */
  constructor(nats: Nats, kept: Kept, only?: string) {
    this.#only = only;
    this.#nats = nats;
    this.#kept = kept;
    this.#checkRegistry = new Leader(nats.connection, this.#registry).checkStream;
    if (only === undefined) nats.connection.observe({ lost: () => this.#owners.doubt() });
  }

  /** Messages that name an object have a subject of their own, by which readers know them. */
  subject(topic: string, hasObject: boolean): string {
    return `${this.#nats.prefix}.events.${this.#token(topic)}.${hasObject ? 'object' : 'value'}`;
  }

  stream(topic: string): string {
    return `${this.#nats.prefix}-events-${this.#token(topic)}`;
  }

  group(topic: string, group: string): string {
    return this.#token(topic, group);
  }

  /** Decides the token of a topic, or of a group of it. It must have resolved before any other use of that name. */
  async claim(topic: string, group?: string): Promise<void> {
    if (!sharesToken(group ?? topic) || !this.#fits(tokenOf(group ?? topic), group)) return;
    const shared = group === undefined ? tokenOf(topic) : `${this.#token(topic)}.${tokenOf(group)}`;
    const subject = `${this.#nats.prefix}.producers.=owner.${shared}`;
    await this.#owners.claim(topic, group, async (name) => {
      const stream = (token: string): string => `${this.#nats.prefix}-events-${token}`;
      const find = (token: string): Promise<ConsumerInfo | StreamInfo | undefined> =>
        this.asked<ConsumerInfo | StreamInfo>(({ streams, consumers }) =>
          group === undefined ? streams.info(stream(token)) : consumers.info(this.stream(topic), token),
        );
      // A name that has a key of its own keeps it, whatever has become of the owner.
      if (await find(`=_${name}`)) return '';
      const token = tokenOf(group ?? topic);
      const found = await find(token);
      const known = found && labelOf(found.config).owner;
      if (known !== undefined) return known;
      const owner = await this.#elect(subject, name);
      if (found === undefined) return owner;
      // An earlier release has made it.
      const label = labelled(found.config, { owner });
      await this.asked<unknown>(({ streams, consumers }) =>
        group === undefined ? streams.update(stream(token), label) : consumers.update(this.stream(topic), token, label),
      ).catch(this.#nats.warnOfRefusal);
      return owner;
    });
  }

  async #elect(subject: string, name: string): Promise<string> {
    return (await this.#replace(subject, 0, name)) ? name : (await this.#last(subject)).string();
  }

  /** Writes an empty record unless there is one. So no refusal can delete it. */
  async recordOnce(topic: string, name: string): Promise<void> {
    if (!(await this.recorded(topic, name))) await this.#replace(this.#producer(topic, name), 0, '');
  }

  /** Writes a record again as it is, unless it was written or removed meanwhile. Returns whether it has. */
  recordAgain({ subject, seq, data }: StoredMsg): Promise<boolean> {
    return this.#replace(subject, seq, data);
  }

  /** Returns false unless the record of the subject has this sequence. 0: there is none. */
  async #replace(subject: string, sequence: number, data: Uint8Array | string): Promise<boolean> {
    const headers = this.#nats.connection.newHeaders();
    headers.set('Nats-Expected-Last-Subject-Sequence', `${sequence}`);
    try {
      await this.#store(subject, data, headers);
      return true;
    } catch (error) {
      if (!isAnswer(error, 'wrongSequence')) throw error;
      return false;
    }
  }

  async #last(subject: string): Promise<StoredMsg> {
    const found = await this.asked(({ streams }) => streams.getMessage(this.#registry, { last_by_subj: subject }));
    if (!found) throw this.#nats.failure('unreachable', `the stream ${this.#registry} is away`);
    return found;
  }

  /** For comparisons with the times of records, since this machine's clock may be wrong. It fails unless `room` bytes fit. */
  async serverTime(room: number = 0): Promise<number> {
    await this.#store(this.#clockSubject, new Uint8Array(room));
    return (await this.#last(this.#clockSubject)).time.getTime();
  }

  get #clockSubject(): string {
    return `${this.#nats.prefix}.producers.=clock`;
  }

  /** The token of a topic, or of a group of it. No token of an earlier release contains `=_`. */
  #token(topic: string, group?: string): string {
    if (this.#only !== undefined && group === undefined) return this.#only;
    const name = group ?? topic;
    const token = tokenOf(name);
    return this.#fits(token, group) && !this.#owners.isTaken(topic, group) ? token : `=_${encodeName(name)}`;
  }

  #fits(token: string, group: string | undefined): boolean {
    return token.length + (group === undefined ? `${this.#nats.prefix}-events-`.length : 0) <= longestName;
  }

  haveProducers(): Promise<StreamInfo> {
    return this.#haveStream(
      this.#recordPadding,
      { name: this.#registry, subjects: [`${this.#nats.prefix}.producers.>`], max_msgs_per_subject: 1 },
      // It has no consumers, so with `interest` it would keep no record, and no topic would end.
      {
        fits: ({ retention }) => retention !== 'interest',
        otherwise: 'has other subjects or the retention "interest": choose another "prefix"',
      },
    );
  }

  async haveTopic(topic: string): Promise<StreamInfo> {
    await this.claim(topic);
    const config: WantedStream['config'] = {
      ...ownedBy(topic),
      name: this.stream(topic),
      subjects: [`${this.#nats.prefix}.events.${this.#token(topic)}.*`],
      // With `interest`, a server of 2.9 that shuts down drops messages when it has stopped their consumers.
      retention: 'limits',
      allow_direct: true,
    };
    const todo = 'let "muster topics move" finish or run it again';
    const either = `${todo} if it was begun, or else choose another "prefix"`;
    const otherwise = `has other subjects: ${either}`;
    const stream = await this.#haveStream(this.#paddingOf(topic), config, { otherwise }).catch((error: unknown) => {
      if (!isAnswer(error, 'subjectsInUse')) throw error;
      throw this.#nats.failure('refused', `another stream has subjects of the topic "${topic}": ${either}`);
    });
    if (!labelOf(stream.config).isMoving) return stream;
    throw this.#nats.failure('unreachable', `the topic "${topic}" is being moved: ${todo}`);
  }

  /** The streams of all topics by their tokens, also those whose subjects a move has taken. Its copy stands for one that it has deleted. */
  async topics(): Promise<ReadonlyMap<string, StreamInfo>> {
    const all = await this.#nats.call((connection) => streamsOf(connection, `${this.#nats.prefix}.>`));
    const behind = (front: string): (readonly [string, StreamInfo])[] =>
      all
        .filter(({ config }) => config.name.startsWith(front))
        .map((one) => [one.config.name.slice(front.length), one]);
    return new Map([...behind(`${this.#nats.prefix}-moving-`), ...behind(`${this.#nats.prefix}-events-`)]);
  }

  async setKeep(topic: string, stream: StreamInfo, keep: Keep): Promise<void> {
    const label = labelled(stream.config, { keep: keep.ms === 0 ? undefined : keep });
    if (label.description === (stream.config.description ?? '')) return;
    if (!isLog(stream))
      throw this.#nats.failure(
        'refused',
        `an earlier release has made the topic "${topic}", so it cannot keep events: run "muster topics move"`,
      );
    await this.asked(({ streams }) => streams.update(this.stream(topic), label));
  }

  /** Makes a group again that the server has lost with its stream. */
  async restoreGroup(topic: string, old: ConsumerConfig): Promise<void> {
    const { opt_start_seq: _, opt_start_time: __, ...config } = old;
    const stream = this.stream(topic);
    if (await this.asked(({ consumers }) => consumers.info(stream, config.durable_name ?? ''))) return;
    await this.asked(({ consumers }) => consumers.add(stream, { ...config, deliver_policy: 'all' }));
  }

  /** Makes the consumer of a group if there is none. */
  async haveGroup(
    topic: string,
    group: string,
    from: From | undefined,
    isTemporary: boolean = false,
  ): Promise<ConsumerInfo> {
    await this.claim(topic, group);
    const name = this.group(topic, group);
    const known = isTemporary ? undefined : await this.consumer(topic, group);
    if (known) return checkedGroup(this.#nats, group, known, this.#kept);
    // By default, a temporary consumer of a log lives on one server, and ends with it.
    const replicas = isTemporary ? (await this.info(topic))?.config.num_replicas : undefined;
    const begin = from ?? (isTemporary ? 'new' : await this.startOfGroup(topic));
    const start = await startOf(begin, this.#startFacts(topic, isTemporary));
    const add = (pending: number): Promise<ConsumerInfo | undefined> =>
      this.asked(({ consumers }) =>
        consumers.add(this.stream(topic), {
          ...(isTemporary ? { name, inactive_threshold: 6 * ackWait * ms } : { durable_name: name }),
          ...(replicas !== undefined && { num_replicas: replicas }),
          ...ownedBy(group),
          ack_policy: 'explicit',
          ack_wait: ackWait * ms,
          max_ack_pending: pending,
          ...start,
        }),
      );
    const adding = add(100_000).catch((error: unknown) => {
      // Only the refusal tells the server's limit. With 0, the server chooses.
      if (isAnswer(error, 'tooManyPending')) return add(Number(/limit of (\d+)/.exec(reasonOf(error))?.[1] ?? 0));
      throw error;
    });
    // Another member may have been faster, with another start.
    const made = await adding.catch(
      async (error: unknown) => (!isRetryable(error) && (await this.consumer(topic, group))) || Promise.reject(error),
    );
    if (!made) throw this.#nats.failure('unreachable', `the stream ${this.stream(topic)} is away`);
    return made;
  }

  #startFacts(topic: string, isTemporary: boolean): StartFacts {
    const { isInCluster, version } = this.#nats.connection;
    const stream = this.stream(topic);
    return {
      // A backup may be restored in a cluster. After 2.9, a fixed start would take an idle group out of the check of `fillLostEnd`.
      mayBeCopied: isInCluster || (!isTemporary && version.startsWith('2.9.')),
      state: async () => {
        const info = await this.info(topic);
        if (info && hasLeader(info)) return info.state;
        throw this.#nats.failure('unreachable', `the stream ${stream} is away`);
      },
      timeFrom: async (place) => {
        const ask = { seq: place, next_by_subj: `${this.#nats.prefix}.events.${this.#token(topic)}.*` };
        return (await this.asked(({ streams }) => streams.getMessage(stream, ask)))?.time.getTime();
      },
    };
  }

  /**
   * Resolves with the sequence numbers of the messages. All leave in one tick, on one connection: if that breaks, the server has
   * the first of them and misses the rest, so that the same batch can be sent again and keeps its order. But a leader that comes
   * in that moment stores only the rest.
   */
  publish(
    topic: string,
    messages: readonly Message[],
    producer: string,
    stream: StreamInfo,
  ): Promise<readonly number[]> {
    const [value, object] = [this.subject(topic, false), this.subject(topic, true)];
    const padding = this.#paddingOf(topic).fit(stream);
    return this.#nats.call((connection) =>
      Promise.all(
        messages.map(({ hasObject, bytes, number }) =>
          connection.store(hasObject ? object : value, bytes, {
            headers: new MessageId(`${producer}.${number}`) as never,
            padding,
          }),
        ),
      ),
    );
  }

  /** Stores messages that are no events. Resolves with their sequence numbers. */
  fill(topic: string, length: number, stream: StreamInfo): Promise<readonly number[]> {
    const subject = `${this.#nats.prefix}.events.${this.#token(topic)}.filler`;
    const padding = this.#paddingOf(topic).fit(stream);
    return this.#nats.call((connection) =>
      Promise.all(Array.from({ length }, () => connection.store(subject, '', { padding }))),
    );
  }

  #paddingOf(topic: string): Padding {
    return new Padding(this.subject(topic, true).length);
  }

  /** Where a new group begins by default. The first one gets what was stored while the topic had none. */
  async startOfGroup(topic: string): Promise<From> {
    const stream = await this.info(topic);
    if (stream === undefined || !isLog(stream)) return 'new';
    if (stream.state.consumer_count > 0 && (await this.hasGroup(topic))) return 'new';
    const { vacated } = labelOf(stream.config);
    return vacated === undefined ? 'oldest' : { position: `${vacated + 1}` };
  }

  async hasGroup(topic: string): Promise<boolean> {
    // A consumer whose server is away has no name in the list.
    return (await this.consumers(topic))?.some((one) => one.name === '' || isGroup(one)) === true;
  }

  /** A subject to which the readers of a group subscribe, to show that they live. They never answer on it. */
  presence(topic: string, consumer: string): string {
    return `${this.changes(topic)}=read=by=${consumer}`;
  }

  /**
   * Whether a group has a live reader. A busy reader requests no messages, so this probes the `presence` subject: the
   * server says at once if it has no subscriber.
   */
  async hasReader(topic: string, { name, num_waiting: waiting }: ConsumerInfo): Promise<boolean> {
    if (waiting > 0) return true;
    const request = this.#nats.call((connection) => connection.request(this.presence(topic, name)));
    return (await within(request.catch(isUnheard), { ms: 1_000, clock: this.#nats.clock })) !== true;
  }

  /** Before a group is removed: kept events up to here have had their group. */
  async vacate(topic: string, stream: StreamInfo): Promise<void> {
    if (labelOf(stream.config).keep === undefined) return;
    const label = labelled(stream.config, { vacated: stream.state.last_seq });
    await this.asked(({ streams }) => streams.update(this.stream(topic), label)).catch(this.#nats.warnOfRefusal);
  }

  async removeGroup(topic: string, group: string): Promise<void> {
    await this.asked(({ consumers }) => consumers.delete(this.stream(topic), this.group(topic, group)));
    await this.forget(topic, `=attempts.${this.group(topic, group)}.*`);
  }

  async consumer(topic: string, group: string): Promise<ConsumerInfo | undefined> {
    return this.asked(({ consumers }) => consumers.info(this.stream(topic), this.group(topic, group)));
  }

  /**
   * The messages that a consumer has not delivered; too many if some of them were deleted. Its leader counts only those that its
   * own replica of the stream has, which may lag. So only the stream's leader can confirm that none is left.
   */
  async undelivered(topic: string, { num_pending: pending, delivered }: ConsumerInfo): Promise<number> {
    if (pending > 0) return pending;
    const ask = { seq: delivered.stream_seq + 1, next_by_subj: `${this.#nats.prefix}.events.${this.#token(topic)}.*` };
    const next = await this.asked(({ streams }) => streams.getMessage(this.stream(topic), ask));
    return next ? Math.max(0, ((await this.info(topic))?.state.last_seq ?? 0) - next.seq) + 1 : 0;
  }

  /** The messages that a consumer has not acknowledged. */
  async behind(topic: string, consumer: ConsumerInfo, stream: StreamInfo): Promise<number> {
    const { least: min, most: max } = waitingFor(consumer, stream);
    return min === max ? min : Math.max(min, consumer.num_ack_pending + (await this.undelivered(topic, consumer)));
  }

  async info(topic: string): Promise<StreamInfo | undefined> {
    return this.asked(({ streams }) => streams.info(this.stream(topic)));
  }

  /** The state of a stream, with the sequence numbers behind its first message that were deleted. */
  async deletions(topic: string): Promise<{ readonly first_seq: number; readonly deleted?: readonly number[] }> {
    const info = await this.asked(({ streams }) => streams.info(this.stream(topic), { deleted_details: true }));
    if (info && hasLeader(info)) return info.state;
    throw this.#nats.failure('unreachable', `the stream ${this.stream(topic)} is away`);
  }

  /**
   * Asks the leaders of a log and of its consumers. Undefined: it is no log, or the list may lack a consumer, as when a
   * server is away or shuts down.
   */
  async survey(topic: string): Promise<Survey | undefined> {
    const stream = await this.info(topic);
    if (stream === undefined || !isLog(stream) || labelOf(stream.config).isMoving) return undefined;
    const consumers = await this.consumers(topic);
    const later = await this.info(topic);
    const isWhole = (info: StreamInfo | undefined): boolean =>
      info?.created === stream.created && info.state.consumer_count === consumers?.length && hasLeader(info);
    return consumers?.every(hasLeader) && isWhole(stream) && isWhole(later) ? { stream, consumers } : undefined;
  }

  /** All pages of the list. */
  consumers(topic: string): Promise<readonly ConsumerInfo[] | undefined> {
    return this.#found((connection) => consumersOf(connection, this.stream(topic)));
  }

  /** The first message from a sequence number on that names an object, according to the leader. */
  async nextObject(topic: string, from: number): Promise<Stored | undefined> {
    const ask = { seq: from, next_by_subj: this.subject(topic, true) };
    const found = await this.asked(({ streams }) => streams.getMessage(this.stream(topic), ask));
    return found ? { place: found.seq, position: `${found.seq}`, bytes: found.data, attempt: 1 } : undefined;
  }

  /**
   * Deletes messages one by one. A purge would be faster, but with it a server of 2.9 forgets which later messages its
   * consumers have not acknowledged, and never delivers them again.
   */
  async removeAll(topic: string, all: readonly number[]): Promise<void> {
    const [stream, last] = [this.stream(topic), all.at(-1)];
    if (last === undefined) return;
    await this.asked(async ({ streams }) => {
      // Only the last request gets an answer. The next pass finds what the others have left.
      for (const place of all.slice(0, -1))
        this.#nats.connection.send(`$JS.API.STREAM.MSG.DELETE.${stream}`, `{"seq":${place},"no_erase":true}`);
      await streams.deleteMessage(stream, last, false).catch((error: unknown) => {
        if (!isAnswer(error, 'notDeleted')) throw error;
      });
    });
  }

  /** Records objects that no consumer needs, for a reader that removes them. */
  async spend(topic: string, objects: readonly Stored[]): Promise<void> {
    await Promise.all(objects.map(({ place, bytes }) => this.record(topic, `${spent}.${place}`, bytes)));
  }

  /** The objects that `spend` has recorded. The positions are the names that `forget` takes. */
  async spent(topic: string): Promise<readonly Stored[]> {
    const names = await this.records(topic, `${spent}.*`);
    const messages = await Promise.all(names.map((name) => this.recorded(topic, name)));
    return names.flatMap((position, at) => {
      const bytes = messages[at]?.data;
      return bytes ? [{ place: Number(position.slice(spent.length + 1)), position, bytes, attempt: 1 }] : [];
    });
  }

  /**
   * Whether a stream that is no log still has the message at a sequence number: some group has not acknowledged it. Only its
   * leader knows.
   */
  async has(topic: string, place: number): Promise<boolean> {
    return (await this.timeAt(topic, place)) !== undefined;
  }

  /** When the message at a sequence number was stored, according to the leader. */
  async timeAt(topic: string, place: number): Promise<number | undefined> {
    return (await this.message(topic, place))?.time.getTime();
  }

  async message(topic: string, place: number): Promise<StoredMsg | undefined> {
    return (await this.asked(({ streams }) => streams.getMessage(this.stream(topic), { seq: place }))) ?? undefined;
  }

  /**
   * Messages that JetStream has not deleted from a stream that is no log, though it counts them as acknowledged by all groups. After a crash, servers of 2.9 do so with
   * messages that were on their way to a consumer.
   */
  async forgotten(topic: string): Promise<readonly Forgotten[]> {
    const stream = this.stream(topic);
    const consumers = (await this.consumers(topic)) ?? [];
    const floor = Math.min(...consumers.map(({ ack_floor: { stream_seq: last } }) => last));
    const found: Forgotten[] = [];
    for (let place = 1; consumers.length > 0 && place <= floor;) {
      const ask = { seq: place, next_by_subj: `${this.#nats.prefix}.events.${this.#token(topic)}.*` };
      const message = await this.asked(({ streams }) => streams.getMessage(stream, ask));
      if (!message || message.seq > floor) break;
      const hasObject = message.subject.endsWith('.object');
      found.push({ place: message.seq, bytes: message.data, hasObject, time: message.time.getTime() });
      place = message.seq + 1;
    }
    return found;
  }

  async remove(topic: string, place: number): Promise<void> {
    await this.asked(({ streams }) => streams.deleteMessage(this.stream(topic), place));
  }

  /** Removes the records with this name, which may have wildcards. Returns whether there were any. */
  async forget(topic: string, name: string): Promise<boolean> {
    const filter = this.#producer(topic, name);
    const { isInCluster, version } = this.#nats.connection;
    // A replica of 2.9 that repeats a purge after a crash forgets its filter, and deletes all records.
    if (!isInCluster || !version.startsWith('2.9.'))
      return ((await this.asked(({ streams }) => streams.purge(this.#registry, { filter })))?.purged ?? 0) > 0;
    const drop = async (one: string): Promise<boolean> => {
      const found = await this.recorded(topic, one);
      return found !== undefined && this.dropRecord(found.seq);
    };
    const names = /[*>]/.test(name) ? await this.records(topic, name) : [name];
    let hadAny = false;
    for (let at = 0; at < names.length; at += dropsAtOnce)
      hadAny = (await Promise.all(names.slice(at, at + dropsAtOnce).map(drop))).includes(true) || hadAny;
    return hadAny;
  }

  /** Removes a record unless it was written again. Returns whether it has. */
  async dropRecord(sequence: number): Promise<boolean> {
    const isDeleted = await this.asked(({ streams }) =>
      streams
        .deleteMessage(this.#registry, sequence, false)
        .catch((error: unknown) => (isAnswer(error, 'notDeleted') ? false : Promise.reject(error))),
    );
    return isDeleted === true;
  }

  async dropRecords(sequences: readonly number[]): Promise<void> {
    for (let at = 0; at < sequences.length; at += dropsAtOnce)
      await Promise.all(sequences.slice(at, at + dropsAtOnce).map((sequence) => this.dropRecord(sequence)));
  }

  /** A subject on which readers hear that a producer has ended the topic. */
  changes(topic: string): string {
    return `${this.#nats.prefix}.changes.${this.#token(topic)}`;
  }

  /** The names of the records that match. */
  async records(topic: string, pattern: string): Promise<string[]> {
    const front = this.#producer(topic, '');
    const subjects = await this.#found((connection) => subjectsOf(connection, this.#registry, `${front}${pattern}`));
    return (subjects ?? []).map((subject) => subject.slice(front.length));
  }

  async recorded(topic: string, name: string): Promise<StoredMsg | undefined> {
    const ask = { last_by_subj: this.#producer(topic, name) };
    return (await this.asked(({ streams }) => streams.getMessage(this.#registry, ask))) ?? undefined;
  }

  /** The keys of all objects that stored events name. */
  async keysOfEvents(topic: string): Promise<ReadonlySet<string>> {
    const keys = new Set<string>();
    for (let place = 1; ;) {
      const ask = { seq: place, next_by_subj: this.subject(topic, true) };
      const message = await this.asked(({ streams }) => streams.getMessage(this.stream(topic), ask));
      if (!message) return keys;
      for (const key of keysIn(message.data)) keys.add(key);
      place = message.seq + 1;
    }
  }

  get #registry(): string {
    return `${this.#nats.prefix}-producers`;
  }

  #producer(topic: string, producer: string): string {
    return `${this.#nats.prefix}.producers.${this.#token(topic)}.${producer}`;
  }

  /** In an account that is above its limit, nats-server 2.9 deletes the old record and then refuses the new one. */
  get losesRecords(): boolean {
    return this.#nats.connection.version.startsWith('2.9.');
  }

  /** Writes a record of a topic, in place of one with the same name. Returns its sequence. */
  record(topic: string, name: string, data?: Uint8Array | string): Promise<number> {
    return this.#store(this.#producer(topic, name), data);
  }

  /**
   * Like `record`, for one whose absence has a meaning. A record that nobody needs goes first, and takes the refusal of an account that
   * stays above its limit.
   */
  async renew(topic: string, name: string, data?: string): Promise<void> {
    if (this.losesRecords)
      await this.#store(this.#clockSubject).catch((error: unknown) => {
        if (!isAnswer(error, 'notStored')) throw error; // A full stream keeps the old record.
      });
    await this.record(topic, name, data);
  }

  /** Stores a message in the stream of producers, which the server may have lost. */
  async #store(subject: string, data?: Uint8Array | string, headers?: MsgHdrs): Promise<number> {
    const padding = this.#recordPadding;
    // The commands for operators have not looked at the stream yet.
    if (!padding.isFitted) await this.haveProducers();
    if (padding.isTooLong(subject, this.#nats.connection.version))
      this.#nats.warn(
        `The NATS stream ${this.#registry} gets subjects above ${longestRecord} bytes, for which nats-server 2.9 can delete its oldest record when it is full. Give topics, groups and producers shorter names.`,
      );
    const store = (): Promise<number> =>
      this.#nats.call((connection) =>
        connection.store(subject, data, { ...(headers && { headers }), padding, check: this.#checkRegistry }),
      );
    return store().catch((error: unknown) =>
      isUnheard(error) || isAnswer(error, 'noStream') ? this.haveProducers().then(store) : Promise.reject(error),
    );
  }

  async #haveStream(
    padding: Padding,
    config: WantedStream['config'],
    check?: Pick<WantedStream, 'fits' | 'otherwise'>,
  ): Promise<StreamInfo> {
    const { replicas, budget, storage = 'file' } = this.#kept;
    const otherwise = 'has other subjects: choose another "prefix"';
    const stream = await this.#nats.call((connection) =>
      haveStream(connection, { config: { ...config, storage }, replicas, budget, otherwise, padding, ...check }),
    );
    const risk = padding.riskOf(stream, this.#nats.connection.version);
    if (risk) this.#nats.warn(risk);
    return stream;
  }

  /**
   * Sends a request to the JetStream API. Returns undefined if the stream, consumer or message does not exist.
   * @throws ClusterError
   */
  asked<T>(question: (manager: JetStreamManager) => Promise<T>): Promise<T | undefined> {
    return this.#found((connection) => connection.ask(question));
  }

  #found<T>(find: (connection: NatsConnection) => Promise<T>): Promise<T | undefined> {
    return this.#nats.call((connection) =>
      find(connection).catch((error: unknown) =>
        isAnswer(error, 'noStream', 'noConsumer', 'noMessage') ? undefined : Promise.reject(error),
      ),
    );
  }
}

/** The consumer needs no message up to this sequence number. One that has got nothing yet has no floor, only its start. */
export function positionOf({ ack_floor: floor, delivered }: ConsumerInfo): number {
  return delivered.consumer_seq === 0 ? delivered.stream_seq : floor.stream_seq;
}

/**
 * Bounds for the messages that a consumer has not acknowledged. Its own count is that of a replica that may lag, and the stream does
 * not say on which side of its position the deleted ones were.
 */
export function waitingFor(
  { num_pending: pending, num_ack_pending: held, delivered }: ConsumerInfo,
  { state }: StreamInfo,
): { readonly least: number; readonly most: number } {
  const ahead = Math.min(state.messages, state.last_seq - delivered.stream_seq);
  const before = Math.max(0, delivered.stream_seq + 1 - state.first_seq);
  return {
    least: held + Math.max(pending, Math.min(ahead, state.messages - before)),
    most: held + Math.max(pending, ahead),
  };
}

/** Milliseconds since 1970 of a time that the server has written as text. */
export function timeOf(text: string): number {
  // oxlint-disable-next-line no-restricted-globals -- reads no clock
  return Date.parse(text);
}

function ownedBy(name: string): object {
  return sharesToken(name) ? labelled({}, { owner: encodeName(name) }) : {};
}

/** The name of a topic or group, from its token. */
export function nameOf(token: string, config: ConsumerConfig | StreamInfo['config']): string {
  const encoded = token.startsWith('=_') ? token.slice(2) : labelOf(config).owner;
  if (encoded !== undefined) return decodeName(encoded);
  const escaped = /=([0-7][\da-f]|[cd][\da-f]{3}|e[\da-f]{5})/g;
  return token.replaceAll(escaped, (_, hex: string) => Buffer.from(hex, 'hex').toString());
}

/**
 * The header `Nats-Msg-Id`, by which the server drops duplicates. It is encoded here, since the client's headers are
 * slower.
 */
class MessageId {
  readonly #id: string;

  constructor(id: string) {
    this.#id = id;
  }

  encode(): Uint8Array {
    return Buffer.from(`NATS/1.0\r\nNats-Msg-Id: ${this.#id}\r\n\r\n`, 'latin1');
  }
}
