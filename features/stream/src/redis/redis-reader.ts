/**
 * The `Subscription` on Redis Streams: reads a topic as one member of a consumer group.
 *
 * `#poll` takes the events that are due for redelivery, or else blocks in XREADGROUP for new ones. Acks, retries and
 * hand-backs are Lua scripts (`scripts.ts`). `#sendHeartbeat` also cleans up after dead readers. After a lost reply,
 * `#handBackMissed` returns the events that never arrived.
 */
import { isRefusal, type Script } from '@muster/backends/redis';
import { backoffDelay, ClusterError, pause, type Timer } from '@muster/base';
import { brokerClosed, inTime, notHandedBack } from '../brokers.ts';
import type { CloseOptions, Delivery, Subscription } from '../events.ts';
import { isRetryable, retryWhileUnavailable } from '../pause.ts';
import type { EventsConnection } from './connection.ts';
import * as scripts from './scripts.ts';

export interface RedisReaderOptions {
  readonly connection: EventsConnection;
  /** Its own connection: reading blocks it. */
  readonly blocking: EventsConnection;
  readonly topic: string;
  readonly key: string;
  readonly group: string;
  readonly consumer: string;
  /** Where the group begins if it is new. Empty: by default. */
  readonly start: string;
  readonly ended: () => void;
}

/** Milliseconds. */
const times = {
  /** A reader that was not heard for so long is dead, and others get its events. */
  life: 30_000,
  /** The time between two heartbeats. */
  beat: 8_000,
  /** Between two polls for events that are due again, and for the end. */
  look: 500,
  /** The first poll after the last event, which is often followed by the end. The next ones come twice as late each. */
  firstLook: 50,
  /** Between two polls after the topic's end, while some events are not acknowledged. */
  lastLook: 50,
};

/** Milliseconds for which a read blocks at most. */
export const longestBlock: number = times.look;

/** Milliseconds of silence after which a reader is dead. */
export const readerTtl: number = times.life;

/** The name of the field of a message without an object, m. */
const plain = 0x6d;

/** The entries of one stream. One that was deleted has no fields. */
type ReadReply = readonly [
  key: Buffer,
  entries: readonly (readonly [position: Buffer, fields: readonly Buffer[] | null])[],
];

type Again = readonly [position: Buffer, bytes: Buffer, attempt: number, isSuspect: number];

interface Found extends Delivery {
  /** The message surely names no object, so Redis need not read it again when it is acknowledged. */
  readonly isPlain?: boolean;
}

/** One member of a group of a Redis stream. */
export class RedisReader implements Subscription {
  readonly #options: RedisReaderOptions;
  readonly #keys: readonly string[];
  #isClosed = false;
  #isInterrupted = false;
  /** The server has refused a sign of life, so others will get this reader's events. */
  #refusal: unknown;
  /** Bytes of the largest event that may come next, as far as it is known. */
  #largest = 0;
  /** Events that one read asks for at most. It shrinks when an answer has not arrived in time, and grows again slowly. */
  #maxPerRead = Infinity;
  /** The topic has ended, and the group has acknowledged everything. */
  #isOver = false;
  /** Ends a read that waits for events. */
  #stop: (() => void) | undefined;
  #nextPoll = 0;
  /** Reads in a row that returned no event. The next read blocks longer for each. */
  #emptyReads = 0;
  #beat: Timer | undefined;
  /** The events that this reader holds, by position. */
  readonly #held = new Map<string, { readonly isPlain: boolean }>();
  /** An answer was lost: the server may count events as this reader's that have never arrived. */
  #mayMiss = false;
  /** Objects that a dead process has left, until somebody is there to remove them. */
  #left: Delivery[] = [];
  #remove: ((deliveries: readonly Delivery[]) => void) | undefined;

  constructor(options: RedisReaderOptions) {
    this.#options = options;
    this.#keys = scripts.keysOf(options.key, `again:${options.group}`, `alive:${options.consumer}`);
  }

  /** Resolves when the group exists. */
  async join(): Promise<void> {
    const { connection, group, start, consumer } = this.#options;
    await this.#live(false);
    const joined = await connection.run<number>(scripts.join, this.#keys, group, start, consumer);
    // Only a new group waits for replicas, so that consumers can start while these are away.
    if (joined > 0) await connection.confirm(this.#keys);
    if (joined === 2) this.#left.push(...deliveriesIn(await connection.run(scripts.sweep, this.#keys)));
  }

  /** Ends without telling the server. */
  abandon(): void {
    this.#isClosed = true;
    this.#beat?.cancel();
    this.#options.blocking.leave();
    this.#options.ended();
  }

  async read(max: number): Promise<readonly Delivery[] | undefined> {
    while (!this.#isClosed && !this.#isOver) {
      if (this.#refusal) throw this.#refusal;
      try {
        const found = await this.#untilOver(this.#poll(Math.min(max, this.#maxPerRead, 2 ** 30)));
        this.#maxPerRead += 1;
        for (const { position, isPlain = false } of found ?? []) this.#held.set(position, { isPlain });
        if (found === undefined || found.length > 0) return found;
      } catch (error) {
        if (this.#isClosed) break;
        if (isRetryable(error)) this.#maxPerRead = Math.ceil(this.#fitting(max) / 4);
        await this.#recover(error);
      }
    }
    if (this.#isInterrupted && !this.#isOver) throw brokerClosed(this.#options.connection.name);
    return undefined;
  }

  async acknowledge(deliveries: readonly Delivery[]): Promise<readonly Delivery[]> {
    if (deliveries.length > scripts.perCall)
      return (await inParts(deliveries, (some) => this.acknowledge(some))).flat();
    const { connection, group } = this.#options;
    const positions = deliveries.map(({ position }) => position);
    const marked = positions.map((position) => (this.#held.get(position)?.isPlain ? `m${position}` : position));
    const [over, state] = await this.#retrying(() =>
      connection.run<[over: unknown[], state: number]>(scripts.acknowledge, this.#keys, group, ...marked),
    );
    for (const position of positions) this.#held.delete(position);
    if (state === 1) this.#end();
    return [...deliveriesIn(over), ...this.#left.splice(0)];
  }

  async removed(deliveries: readonly Delivery[]): Promise<void> {
    const { connection, key } = this.#options;
    if (deliveries.length > 0)
      await connection.send(key, ['HDEL', `${key}:over`, ...deliveries.map(({ position }) => position)]);
  }

  onAbandoned(remove: (deliveries: readonly Delivery[]) => void): void {
    this.#remove = remove;
    this.#reportAbandoned();
  }

  async retry({ position }: Delivery, ms: number): Promise<void> {
    await this.#giveBack([position], ms, scripts.retry, position, `${ms}`);
  }

  async handBack(deliveries: readonly Delivery[], ms: number = 0): Promise<void> {
    if (deliveries.length > scripts.perCall) return void (await inParts(deliveries, (some) => this.handBack(some, ms)));
    const positions = deliveries.map(({ position }) => position);
    await this.#giveBack(positions, ms, scripts.handBack, `${ms}`, ...positions);
  }

  async begin({ position }: Delivery): Promise<void> {
    const { connection, group, consumer } = this.#options;
    await this.#retrying(() => connection.run(scripts.begin, this.#keys, group, consumer, position));
  }

  async #giveBack(positions: readonly string[], ms: number, script: Script, ...args: readonly string[]): Promise<void> {
    const { connection, group, consumer } = this.#options;
    const held = positions.map((position) => this.#held.get(position));
    // After a lost answer, this reader may have got the event again. That delivery is not the one to give back.
    const isSame = (): boolean => positions.every((position, at) => this.#held.get(position) === held[at]);
    await this.#retrying(async () => isSame() && connection.run(script, this.#keys, group, consumer, ...args));
    for (const [at, position] of positions.entries())
      if (this.#held.get(position) === held[at]) this.#held.delete(position);
    this.#nextPoll = Math.min(this.#nextPoll, connection.clock.now() + ms);
  }

  async behind(): Promise<number> {
    return this.#options.connection.run(scripts.behind, this.#keys, this.#options.group);
  }

  async hasEnded(): Promise<boolean> {
    return (await this.#options.connection.run<number>(scripts.state, this.#keys, this.#options.group)) !== 0;
  }

  async close({ removeGroup = false }: CloseOptions = {}): Promise<readonly Delivery[]> {
    if (this.#isClosed) return [];
    this.abandon();
    const { connection, topic, group, consumer } = this.#options;
    const departing = connection.run(scripts.depart, this.#keys, group, consumer, removeGroup ? '1' : '0');
    try {
      return [...deliveriesIn(await inTime(departing, connection.clock, connection.name)), ...this.#left.splice(0)];
    } catch (error) {
      if (removeGroup && group !== consumer) throw error;
      if (this.#held.size > 0 && group !== consumer) connection.warn(notHandedBack(topic, error));
      return []; // Other readers find that it is gone.
    }
  }

  /** Closes it because its event system closes, which must not look like the end of the topic. */
  async interrupt(): Promise<void> {
    this.#isInterrupted = true;
    await this.close();
  }

  /** Redis is late with the end of a blocking call, so the last acknowledgement ends it here. */
  #end(): void {
    this.#isOver = true;
    this.#options.blocking.leave();
    this.#stop?.();
  }

  /** Returns the result of `reading`, or undefined as soon as the topic is over. */
  #untilOver<T>(reading: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      this.#stop = () => resolve(undefined);
      reading.then(resolve, reject);
    });
  }

  /** Returns events that are due again, or else new ones. Undefined: the topic is over. */
  async #poll(max: number): Promise<readonly Found[] | undefined> {
    const { connection, blocking, key, group, consumer } = this.#options;
    if (this.#mayMiss) await this.#handBackMissed();
    const now = connection.clock.now();
    if (now >= this.#nextPoll) {
      type Due = [found: Again[], next: number, state: number, largest: number, held: number];
      const arrived = this.#held.size;
      this.#nextPoll = Infinity; // A hand-back during this poll brings it forward.
      const [found, next, state, largest, held] = await blocking.run<Due>(
        scripts.again,
        this.#keys,
        group,
        consumer,
        `${max}`,
      );
      if (state === 1) return undefined;
      this.#largest = largest;
      // A read may reach the server long after its connection was given up.
      if (held > arrived) this.#mayMiss = true;
      const usual = state === 2 ? times.lastLook : times.look;
      this.#nextPoll = Math.min(this.#nextPoll, now + (next < 0 ? usual : Math.min(usual, next)));
      if (found.length > 0 || this.#mayMiss) return found.map(deliveryOf);
    }
    const quiet = backoffDelay({ first: times.firstLook, max: times.look }, this.#emptyReads);
    const wait = `${Math.max(1, Math.ceil(Math.min(quiet, this.#nextPoll - connection.clock.now())))}`;
    const read = ['XREADGROUP', 'GROUP', group, consumer, 'COUNT', `${this.#fitting(max)}`, 'BLOCK', wait];
    const found = entriesIn(await blocking.send(key, [...read, 'STREAMS', key, '>']));
    for (const { bytes } of found) this.#largest = Math.max(this.#largest, bytes.length);
    if (found.length === 0) this.#nextPoll = 0;
    this.#emptyReads = found.length > 0 ? 0 : this.#emptyReads + 1;
    return found;
  }

  /** Redis limits an answer only by the number of events. */
  #fitting(max: number): number {
    return Math.min(max, this.#maxPerRead, Math.ceil(scripts.pageBytes / this.#largest));
  }

  /**
   * Hands back the events that the server has assigned to this reader but that never arrived. Reading them again would
   * count an attempt.
   */
  async #handBackMissed(): Promise<void> {
    const { blocking, key, group, consumer } = this.#options;
    for (let after = '-'; ;) {
      const page = await blocking.send<Buffer[][]>(key, ['XPENDING', key, group, after, '+', '500', consumer]);
      const own = page.map(([position]) => String(position));
      const missed = own.filter((position) => !this.#held.has(position));
      if (missed.length > 0) await blocking.run(scripts.handBack, this.#keys, group, consumer, '0', ...missed);
      if (missed.length > 0) this.#nextPoll = 0;
      if (own.length < 500) break;
      after = `(${own.at(-1)}`;
    }
    this.#mayMiss = false;
  }

  /** Recovers from a failed read. Joins the group again if a restarted server has lost it. */
  async #recover(error: unknown): Promise<void> {
    this.#mayMiss = true;
    this.#nextPoll = 0;
    const { connection, group } = this.#options;
    if (isRefusal((error as Error).cause, 'NOGROUP')) {
      const joining = connection.run(scripts.join, this.#keys, group, '0', this.#options.consumer, '1');
      if ((await joining.catch((next: unknown) => this.#recover(next))) === -1) throw takenForDead();
    } else if (isRetryable(error)) await pause(50, { clock: connection.clock, holdsProcess: true });
    else if (!this.#isClosed) throw error;
  }

  #retrying<T>(call: () => Promise<T>): Promise<T> {
    return retryWhileUnavailable(
      call,
      this.#options.connection.clock,
      (error) => !this.#isClosed && isRetryable(error),
    );
  }

  /** Sends this reader's heartbeat, and cleans up after dead readers. */
  async #live(isAgain: boolean): Promise<void> {
    const { connection, consumer } = this.#options;
    this.#beat = connection.clock.after(times.beat, () => {
      this.#live(true).catch((error: unknown) => (this.#refusal = isRetryable(error) ? undefined : error));
    });
    const needed = await connection.run<Buffer[]>(
      scripts.live,
      this.#keys,
      consumer,
      `${times.life}`,
      isAgain ? '1' : '0',
    );
    this.#left = deliveriesIn(await connection.run(scripts.sweep, [...this.#keys, ...needed]));
    this.#reportAbandoned();
  }

  #reportAbandoned(): void {
    if (this.#remove && this.#left.length > 0) this.#remove(this.#left.splice(0));
  }
}

/** Splits deliveries among several script calls, which are sent in order within one tick. */
function inParts<T>(all: readonly Delivery[], call: (some: readonly Delivery[]) => Promise<T>): Promise<T[]> {
  const { perCall } = scripts;
  const length = Math.ceil(all.length / perCall);
  return Promise.all(Array.from({ length }, (_, at) => call(all.slice(at * perCall, (at + 1) * perCall))));
}

function takenForDead(): ClusterError {
  const text = `This consumer without a group was not heard for ${times.life / 1_000} s, so it has missed events: open a new one, with a group to keep its place.`;
  return new ClusterError('fenced', text);
}

function entriesIn(answer: unknown): Found[] {
  const [, entries] = (answer ?? [undefined, []]) as ReadReply;
  return entries.flatMap(([position, fields]) => {
    const [kind, bytes] = fields ?? [];
    return bytes ? [{ position: position.toString('latin1'), bytes, attempt: 1, isPlain: kind?.[0] === plain }] : [];
  });
}

function pairs(list: readonly unknown[]): [unknown, unknown][] {
  return list.flatMap((name, at) => (at % 2 === 0 ? [[name, list[at + 1]] as [unknown, unknown]] : []));
}

/** Decodes a script's reply, in which positions and messages alternate. */
export function deliveriesIn(list: unknown): Delivery[] {
  return pairs(list as unknown[]).map(([position, bytes]) => ({
    position: String(position),
    bytes: bytes as Buffer,
    attempt: 1,
  }));
}

function deliveryOf([position, bytes, attempt, isSuspect]: Again): Delivery {
  return { position: String(position), bytes, attempt, isSuspect: isSuspect === 1 };
}
