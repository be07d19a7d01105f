/**
 * The event system on Redis Streams, which stores events. The class has the producer's side, the calls of `muster
 * topics`, and the mapping of names to keys. `subscribe` returns a `RedisReader`. The logic on the server is in
 * `scripts.ts`.
 */
import { asBuffer, ClusterError, encodeName, systemEntropy, type Timer } from '@muster/base';
import { IdSource } from '@muster/store';
import {
  badPosition,
  decodeName,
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
  From,
  Message,
  OpenOptions,
  PublishOptions,
  Subscriber,
  SubscribeOptions,
  Subscription,
} from '../events.ts';
import { orRefused, orUnsent, waitForCapacity } from '../pause.ts';
import { EventsConnection, type RedisEventsOptions } from './connection.ts';
import { deliveriesIn, longestBlock, readerTtl, RedisReader } from './redis-reader.ts';
import * as scripts from './scripts.ts';

const { keysOf } = scripts;

/** Milliseconds for which Redis knows a producer's last message and its drafts: as long as one may be published again. */
const known = 3_600_000;
/** A producer that finds its topic full looks for dead readers at once, and then about every 2 s. */
const refusalsPerPoll = 10;
/** The names of encoded groups, and of those that belong to one reader. */
const reservedGroup = /^~(~|[\w-]{22}$)/;
const ofOneReader = /^~[\w-]{22}$/;
/** Between the names of a topic and a group, in a key. */
const again = '}:again:';

/** The settings with which a producer has opened its topic, to do so again if the server loses it. */
interface Opened {
  readonly key: string;
  /** The arguments of `scripts.open` before the groups. */
  readonly settings: readonly string[];
  readonly groups: readonly string[];
  /** The groups of the topic at the last poll. Their consumers may be away when the server loses them. */
  seen: readonly string[];
  beat: Timer | undefined;
}

/**
 * Stores events in Redis Streams. Works with one server, Sentinel or a cluster, Redis 6.2 or newer. What it has accepted survives a
 * restart as far as Redis itself does: set `appendonly yes` and `appendfsync always` against crashes, and `replicas` against the loss of a machine.
 * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; `unavailable` if no server answers
 */
export async function redisStreams(options: RedisEventsOptions = {}): Promise<DurablePublisher & Subscriber> {
  return redisTopics(options);
}

/** Like `redisStreams`, with the calls for `muster topics`. */
export async function redisTopics(options: RedisEventsOptions): Promise<Topics> {
  const connection = await EventsConnection.open(options, ({ cluster, prefix = '' }) => {
    if (cluster && /^[^{]*\{\}/.test(prefix))
      return `In a Redis Cluster, the prefix "${prefix}" would spread the keys of a topic: leave out "{}".`;
    return undefined;
  });
  return new RedisStreams(connection, await connection.guard());
}

class RedisStreams implements Topics {
  readonly name: string;
  readonly largest: number = 2 ** 29 - 2 ** 16;
  readonly #connection: EventsConnection;
  readonly #expectSafe: (key: string) => Promise<void>;
  readonly #ids = new IdSource(systemEntropy);
  readonly #readers = new Set<RedisReader>();
  readonly #openings = new Openings();
  readonly #opened = new Map<string, Opened>();

  constructor(connection: EventsConnection, expectSafe: (key: string) => Promise<void>) {
    this.name = connection.name;
    this.#connection = connection;
    this.#expectSafe = expectSafe;
  }

  open(topic: string, options: OpenOptions = {}): Promise<void> {
    return this.#openings.add(topic, options.producer, this.#open(topic, options));
  }

  async #open(topic: string, { behind, keep, groups = [], producer = '', name }: OpenOptions): Promise<void> {
    const key = await this.#key(topic);
    const names = await Promise.all(groups.map((group) => this.#group(topic, group)));
    const { ms, bytes } = limitsOf(keep);
    const settings = [
      `${behind ?? ''}`,
      keep ? `${ms} ${bytes}` : '',
      producer,
      name === undefined ? '' : `=${encodeName(name)}`,
    ];
    const args = ['0', ...settings, `${names.length}`, ...names];
    const seen = (await this.#connection.write<Buffer[] | null>(scripts.open, keysOf(key), ...args))?.map(String);
    if (seen === undefined) throw keepRemains(topic);
    if (producer === '') return;
    const opened: Opened = { key, settings, groups: names, seen, beat: undefined };
    this.#opened.get(`${producer} ${topic}`)?.beat?.cancel();
    this.#opened.set(`${producer} ${topic}`, opened);
    opened.beat = signsOfLife(this.#connection.clock, () => this.#openAgain(opened)); // A send reports a refusal.
  }

  async #openAgain(opened: Opened): Promise<void> {
    const { key, settings, groups, seen } = opened;
    const args = ['1', ...settings, `${groups.length}`, ...groups, ...seen.filter((group) => !ofOneReader.test(group))];
    opened.seen = (await this.#connection.run<Buffer[]>(scripts.open, keysOf(key), ...args)).map(String);
  }

  async publish(
    topic: string,
    messages: readonly Message[],
    { producer, signal, onProgress, onFull, onUnsent }: PublishOptions,
  ): Promise<readonly Message[]> {
    const key = await this.#key(topic);
    const keys = keysOf(key, `last:${producer}`, `drafts:${producer}`);
    let refusals = 0;
    for (let left = messages; left.length > 0;) {
      await orRefused(this.#expectSafe(key), left, onUnsent);
      const first = left[0]?.number ?? 0;
      const items = left
        .slice(0, scripts.perCall)
        .flatMap(({ bytes, hasObject, draft = '' }) => [hasObject ? `o${draft}` : 'm', asBuffer(bytes)]);
      const opened = this.#opened.get(`${producer} ${topic}`);
      const { groups = [] } = opened ?? {};
      const args = [producer, `${first}`, `${known}`, `${opened ? groups.length : -1}`, ...groups, ...items];
      const [accepted, readers, isFenced] = await this.#connection.write<number[]>(scripts.publish, keys, ...args);
      if (opened && accepted === undefined) await this.#openAgain(opened);
      if (accepted === undefined) continue;
      // The messages are accepted, whatever becomes of this look.
      if (opened && readers !== opened.seen.length) await this.#openAgain(opened).catch(() => {});
      if (isFenced) throw fenced(topic);
      left = left.slice(accepted);
      if (accepted > 0) onProgress?.();
      else onFull?.(readers === 0 ? 'unread' : undefined);
      refusals = accepted > 0 ? 0 : refusals + 1;
      if (refusals % refusalsPerPoll === 1) await this.#dismissDead(key).catch(() => {}); // The next look may succeed.
      // After a failure the whole batch comes again, however long its rest has waited.
      if (refusals % refusalsPerPoll === 2 && left.length < messages.length)
        await this.#connection.run(scripts.remember, keys, producer, `${known}`).catch(() => {});
      if (left.length > 0)
        await orUnsent(waitForCapacity(refusals, this.#connection.clock, signal), left, { signal, onUnsent });
    }
    return [];
  }

  /** Removes dead readers without a group. Readers do this too, but the dead one may have been the last. */
  async #dismissDead(key: string): Promise<void> {
    const needed = await this.#connection.run<Buffer[]>(scripts.ungrouped, keysOf(key), `${readerTtl}`);
    if (needed.length > 0) await this.#connection.run(scripts.dismiss, [...keysOf(key), ...needed]);
  }

  async draft(topic: string, drafts: readonly Draft[], { producer }: PublishOptions): Promise<void> {
    const items = drafts.flatMap(({ number, bytes }) => [`${number}`, asBuffer(bytes)]);
    const keys = keysOf(await this.#key(topic), `drafts:${producer}`);
    await this.#connection.write(scripts.draft, keys, producer, `${known}`, ...items);
  }

  end(topic: string, producer: string): Promise<void> {
    return this.#stop(topic, producer, '0');
  }

  leave(topic: string, producer: string): Promise<void> {
    return this.#stop(topic, producer, '1');
  }

  async #stop(topic: string, producer: string, onlyLeaves: '0' | '1'): Promise<void> {
    await this.#openings.settled(topic, producer);
    const opened = this.#opened.get(`${producer} ${topic}`);
    opened?.beat?.cancel();
    const keys = keysOf(await this.#key(topic), `drafts:${producer}`);
    await this.#connection.write(scripts.end, keys, producer, opened ? '1' : '0', onlyLeaves);
    this.#opened.delete(`${producer} ${topic}`);
  }

  async list(): Promise<readonly TopicReport[]> {
    const { prefix } = this.#connection;
    const reports: TopicReport[] = [];
    const found = [
      ...(await this.#connection.keys(`${prefix}{`, '}')),
      ...(await this.#connection.keys(`${prefix}={`, '}')),
    ];
    for (const key of found) {
      const inner = key.slice(prefix.length + 1, -1);
      const report = await this.#report(key[prefix.length] === '=' ? decodeName(inner.slice(1)) : inner, key);
      if (report) reports.push(report);
    }
    return reports;
  }

  async describe(topic: string): Promise<TopicReport | undefined> {
    return this.#report(topic, await this.#key(topic));
  }

  async #report(topic: string, key: string): Promise<TopicReport | undefined> {
    if (String(await this.#connection.send(key, ['TYPE', key])) !== 'stream') return undefined;
    type Report = [events: number, producers: number, ...groups: [name: Buffer, behind: number][]];
    const [events, producers, ...lags] = await this.#connection.run<Report>(scripts.report, keysOf(key));
    const groups = lags.map(([name, behind]) => ({ group: groupNamed(name), behind }));
    return { topic, events, producers, groups, needsMove: false };
  }

  async removeGroup(topic: string, group: string): ReturnType<Topics['removeGroup']> {
    const [key, name] = [await this.#key(topic), await this.#group(topic, group)];
    const keys = keysOf(key, `again:${name}`, 'alive:');
    const state = await this.#stateOf(key, name);
    if (state !== 'idle') return state;
    await this.#connection.write(scripts.depart, keys, name, '', '1');
    return 'removed';
  }

  async absentGroups(topic: string): Promise<readonly string[]> {
    const key = await this.#key(topic);
    const absent: string[] = [];
    for (const name of await this.#connection.run<Buffer[]>(scripts.blocking, keysOf(key)))
      if ((await this.#stateOf(key, String(name))) === 'idle') absent.push(groupNamed(name));
    return absent;
  }

  async #stateOf(key: string, group: string): Promise<'unknown' | 'in use' | 'idle'> {
    const members = await this.#connection.run<Buffer[] | null>(scripts.members, keysOf(key), group);
    if (!members) return 'unknown';
    for (const member of members)
      if ((await this.#connection.send(key, ['EXISTS', `${key}:alive:${String(member)}`])) === 1) return 'in use';
    return 'idle';
  }

  async expired(topic: string): Promise<readonly Delivery[]> {
    return deliveriesIn(await this.#connection.run(scripts.expired, keysOf(await this.#key(topic))));
  }

  async removed(topic: string, deliveries: readonly Delivery[]): Promise<void> {
    const key = await this.#key(topic);
    await this.#connection.send(key, ['HDEL', `${key}:over`, ...deliveries.map(({ position }) => position)]);
  }

  async subscribe(topic: string, { group, from }: SubscribeOptions = {}): Promise<Subscription> {
    const key = await this.#key(topic);
    const name = group === undefined ? undefined : await this.#group(topic, group);
    const start = from === undefined && group !== undefined ? '' : startOf(from ?? 'new');
    const blocking = this.#connection.another(longestBlock);
    const consumer = group === undefined ? `~${this.#ids.next()}` : this.#ids.next();
    const reader = new RedisReader({
      connection: this.#connection,
      blocking,
      topic,
      key,
      group: name ?? consumer,
      consumer,
      start,
      ended: () => void this.#readers.delete(reader),
    });
    this.#readers.add(reader);
    await reader.join().catch((error: unknown) => {
      reader.abandon();
      throw error;
    });
    return reader;
  }

  async close(): Promise<void> {
    for (const { beat } of this.#opened.values()) beat?.cancel();
    await Promise.all([...this.#readers].map((reader) => reader.interrupt()));
    this.#connection.close();
  }

  async #key(topic: string): Promise<string> {
    const { prefix, isCluster } = this.#connection;
    // With nothing between the first braces, a cluster would spread the topic's keys. No encoded name is `_`.
    if (isCluster && /^(\}|$)/.test(topic)) return `${prefix}={${encodeName(topic) || '_'}}`;
    const released = `${prefix}{${topic}}`;
    let isFree = await this.#owns(released, topic);
    for (let at = topic.indexOf(again); isFree && at >= 0; at = topic.indexOf(again, at + 1))
      isFree = await this.#shares(`${prefix}{${topic.slice(0, at)}}`, topic.slice(at + again.length), 'topics');
    return isFree ? released : `${prefix}={${encodeName(topic)}}`;
  }

  async #group(topic: string, group: string): Promise<string> {
    const key = await this.#key(topic);
    let isFree = !reservedGroup.test(group) && (await this.#owns(key, topic, group));
    if (isFree && group.includes('}')) isFree = await this.#shares(key, group, 'groups');
    // As Redis lists it.
    return isFree ? Buffer.from(group).toString() : `~~${encodeName(group)}`;
  }

  /** The topic `a}:again:x` has the same key as the group `x}` of the topic `a`. The kind that comes first keeps such keys. */
  async #shares(key: string, name: string, kind: 'groups' | 'topics'): Promise<boolean> {
    const field = `~~${name.split('}', 1).join('')}`;
    return String(await this.#connection.write(scripts.claim, keysOf(key, 'owners'), field, kind)) === kind;
  }

  /**
   * Whether this name owns its key. Redis gets names as UTF-8, in which half of a surrogate pair is U+FFFD. It is asked
   * each time, since it may have lost the owners.
   */
  async #owns(key: string, topic: string, group?: string): Promise<boolean> {
    if (!Buffer.from(group ?? topic).includes('\ufffd')) return true;
    const name = encodeName(group ?? topic);
    return String(await this.#connection.write(scripts.claim, keysOf(key, 'owners'), group ?? '', name)) === name;
  }
}

/** The name that its consumers have given to a group that Redis lists. */
function groupNamed(listed: Buffer): string {
  return String(listed).replace(/^~~(.*)/, (_, encoded: string) => decodeName(encoded));
}

/** The position behind which a group begins. */
function startOf(from: From): string {
  if (from === 'new') return '$';
  if (from === 'oldest') return '0';
  const position = 'time' in from ? `${Math.max(0, from.time.getTime())}` : from.position;
  if (!/^\d{1,19}(-\d{1,19})?$/.test(position)) throw badPosition(position);
  const [ms = '0', count = '0'] = position.split('-');
  if (BigInt(ms) + BigInt(count) === 0n) return '0';
  return BigInt(count) === 0n ? `${BigInt(ms) - 1n}-18446744073709551615` : `${ms}-${BigInt(count) - 1n}`;
}

function fenced(topic: string): ClusterError {
  const text = `Redis has lost its data, or has not heard this producer for an hour. It no longer knows the stored values of events for "${topic}": send them again.`;
  return new ClusterError('fenced', text, { detail: topic });
}
