/**
 * Tracks the producers of a JetStream topic through their heartbeat records, to decide when the topic has ended. A new
 * producer can succeed (replace) one that has left or died. An anchor is a backup of a producer's record.
 */
import { encodeName } from '@muster/base';
import type { StoredMsg } from '@nats-io/jetstream';
import { producerTimes } from '../brokers.ts';
import { draftTtl, isFull } from './staged-values.ts';
import { anchor, type TopicLayout } from './topic-layout.ts';

/**
 * The record of a producer. A producer of an earlier release has an empty one, sends no heartbeats, and is never
 * succeeded.
 */
interface Registration {
  /** Encoded; `=` for a producer without a name. */
  readonly name?: string;
  readonly hasLeft?: boolean;
}

interface Registered extends Registration {
  readonly producer: string;
  readonly record: StoredMsg;
  /** The record is its anchor, which does not tell when the producer was last heard. */
  readonly isLost: boolean;
}

interface Candidate extends Registered {
  /** The record of the last producer that came with its name. */
  readonly latest: StoredMsg | undefined;
}

const unnamed = '=';
const over = '=over';

/**
 * Tracks in JetStream which producers keep a topic open. The record of one that has a successor stays for an hour unless it has
 * left: its drafts would count as abandoned without it, and it may only be slow.
 */
export class Producers {
  readonly #layout: TopicLayout;
  readonly #topic: string;
  /** The server time at which this reader first found a producer overdue while the server was working. */
  #overdueSince = 0;
  /** The server time of the last check that found a producer overdue. */
  #lastOverdueCheck = 0;
  /** For each producer that has only its anchor, the time of the server since which it has had space for its record. */
  readonly #lostAt = new Map<string, number>();

  constructor(layout: TopicLayout, topic: string) {
    this.#layout = layout;
    this.#topic = topic;
  }

  /** Registers a new producer, which succeeds earlier ones. */
  async add(producer: string, name: string | undefined): Promise<void> {
    await this.#register(producer, name);
    const others = (await this.#registered(await this.#listed())).filter((other) => other.name === tokenOf(name));
    let mayTake = true;
    for (const other of others) {
      // Only one removal finds the record, so two new producers never succeed the same one.
      if (other.hasLeft && mayTake) mayTake = !(await this.#forget(other.producer)) || name !== undefined;
    }
    const now = others.find((own) => own.producer === producer)?.record.time.getTime() ?? 0;
    for (const { producer: other, record, hasLeft, isLost } of others) {
      const isDead = !hasLeft && !isLost && now - record.time.getTime() > draftTtl;
      if (isDead && (await this.#layout.dropRecord(record.seq))) await this.#layout.forget(this.#topic, other + anchor);
    }
  }

  /** A producer that is refused has not opened the topic, and will never end it. So none of its records may stay. */
  async #register(producer: string, name: string | undefined): Promise<void> {
    // An earlier attempt may have succeeded another producer, and must keep the topic open in its place.
    const isFirst = !(await this.#layout.recorded(this.#topic, producer));
    try {
      await this.note(producer, name);
      await this.anchor(producer, name);
      await this.#layout.record(this.#topic, `=latest.of.${tokenOf(name)}`, producer);
    } catch (error) {
      if (isFirst && isFull(error)) await this.#forget(producer);
      throw error;
    }
  }

  /**
   * Writes a copy of the record that no sign of life replaces, so no refusal can delete it. Any write can be refused: the event of
   * another topic takes a full account above its limit for a moment, before it is refused itself.
   */
  async anchor(producer: string, name: string | undefined): Promise<void> {
    if (this.#layout.losesRecords) await this.#layout.record(this.#topic, producer + anchor, recordOf(name, false));
  }

  /** Writes a producer's heartbeat, or records that it has left. */
  async note(producer: string, name: string | undefined, hasLeft: boolean = false): Promise<void> {
    await this.#layout.renew(this.#topic, producer, recordOf(name, hasLeft));
  }

  async end(producer: string): Promise<void> {
    await this.#layout.renew(this.#topic, over);
    await this.#forget(producer);
  }

  /** Returns whether it has found the record. */
  async #forget(producer: string): Promise<boolean> {
    await this.#layout.forget(this.#topic, producer + anchor);
    return this.#layout.forget(this.#topic, producer);
  }

  /** All producers, or their successors, have ended the topic. */
  readonly areOver = async (): Promise<boolean> => {
    const listed = await this.#listed();
    if (!listed.includes(over)) return false;
    if (listed.length === 1) return true;
    for (const one of await this.#candidates(listed))
      if (!(await this.#isSucceeded(one, producerTimes.grace))) return false;
    // A successor that has come meanwhile is not in the first list.
    return (await this.#listed()).every((producer) => listed.includes(producer));
  };

  async count(): Promise<number> {
    const all = await this.#candidates(await this.#listed());
    return (await Promise.all(all.map((one) => this.#isSucceeded(one, 0)))).filter((is) => !is).length;
  }

  /** Whether some producer still sends signs of life. */
  async isAnyHeard(): Promise<boolean> {
    const some = (await this.#registered(await this.#listed())).filter((one) => one.hasLeft === false);
    const now = some.length > 0 ? await this.#layout.serverTime() : 0;
    return some.some(({ record }) => now - record.time.getTime() < producerTimes.life);
  }

  /**
   * Each name is looked up once. While a successor registers, two lookups could each find that the other producer is the latest.
   */
  async #candidates(listed: readonly string[]): Promise<Candidate[]> {
    const all = await this.#registered(listed);
    const latest = new Map<string | undefined, StoredMsg | undefined>();
    for (const { name } of all)
      if (name !== undefined && !latest.has(name))
        latest.set(name, await this.#layout.recorded(this.#topic, `=latest.of.${name}`));
    return all.map((one) => ({ ...one, latest: latest.get(one.name) }));
  }

  async #isSucceeded({ producer, name, hasLeft, record, isLost, latest }: Candidate, grace: number): Promise<boolean> {
    if (!isLost) this.#lostAt.delete(producer);
    if (latest === undefined || latest.string() === producer) return false;
    if (name !== unnamed) return true;
    if (hasLeft || latest.seq < record.seq) return false;
    // A server without space for a sign of life tells no time. Consumers must go on, since they make space.
    const room = Buffer.byteLength(record.subject) + record.data.length;
    const now = await this.#layout.serverTime(room).catch((error: unknown) => {
      this.#overdueSince = 0; // The producer cannot be heard either, so its grace begins again.
      if (isFull(error)) return 0;
      throw error;
    });
    // A producer whose record does not fit is not silent: the server refuses its signs of life.
    if (isLost && (now === 0 || !this.#lostAt.get(producer))) this.#lostAt.set(producer, now);
    const overdue = (this.#lostAt.get(producer) ?? record.time.getTime()) + producerTimes.life - grace;
    if (now <= overdue) return false;
    // The server may have been away or full until now.
    if (this.#overdueSince <= overdue || now - this.#lastOverdueCheck > producerTimes.gap) this.#overdueSince = now;
    this.#lastOverdueCheck = now;
    return now - Math.max(this.#overdueSince, latest.time.getTime()) >= grace;
  }

  async #listed(): Promise<string[]> {
    const names = await this.#layout.records(this.#topic, '*');
    return [...new Set(names.map((name) => (name.endsWith(anchor) ? name.slice(0, -anchor.length) : name)))];
  }

  async #registered(listed: readonly string[]): Promise<Registered[]> {
    const producers = listed.filter((producer) => producer !== over);
    const read = async (producer: string): Promise<Registered[]> => {
      const own = await this.#layout.recorded(this.#topic, producer);
      const record = own ?? (await this.#layout.recorded(this.#topic, producer + anchor));
      if (record === undefined) return [];
      return [{ ...(record.data.length > 0 && record.json<Registration>()), producer, record, isLost: !own }];
    };
    return (await Promise.all(producers.map(read))).flat();
  }
}

function recordOf(name: string | undefined, hasLeft: boolean): string {
  return JSON.stringify({ name: tokenOf(name), hasLeft });
}

function tokenOf(name: string | undefined): string {
  return name === undefined ? unnamed : `_${encodeName(name)}`;
}
