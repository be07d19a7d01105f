import { backoffDelay, pause, type Timer } from '@muster/base';
import type { CloseOptions, Delivery, Subscription } from '../events.ts';
import { isRetryable, retryWhileAway } from '../pause.ts';
import type { RedisConnection } from './connection.ts';
import * as scripts from './scripts.ts';

export interface RedisReaderOptions {
  readonly connection: RedisConnection;
  /** Its own connection: reading blocks it. */
  readonly blocking: RedisConnection;
  readonly key: string;
  readonly group: string;
  readonly consumer: string;
  /** Where the group begins if it is new. */
  readonly start: string;
  readonly ended: () => void;
}

/** Milliseconds. */
const times = {
  /** A reader that was not heard for so long is dead, and others get its events. */
  life: 30_000,
  /** Between two signs of life. */
  beat: 8_000,
  /** Between two looks for events that are due again, and for the end. */
  look: 500,
  /** The first look after the last event, which is often followed by the end. The next ones come twice as late each. */
  firstLook: 50,
  /** The same after the end, while some events are not acknowledged. */
  lastLook: 50,
};

/** The name of the field of a message without an object, m. */
const plain = 0x6d;

/** The entries of one stream. One that was deleted has no fields. */
type ReadReply = readonly [
  key: Buffer,
  entries: readonly (readonly [position: Buffer, fields: readonly Buffer[] | null])[],
];

interface Found extends Delivery {
  /** The message surely names no object, so Redis need not read it again when it is acknowledged. */
  readonly isPlain?: boolean;
}

/** One member of a group of a Redis stream. */
export class RedisReader implements Subscription {
  readonly #options: RedisReaderOptions;
  #isClosed = false;
  /** The topic has ended, and the group has acknowledged everything. */
  #isOver = false;
  /** Ends a read that waits for events. */
  #stop: (() => void) | undefined;
  #nextLook = 0;
  /** Milliseconds without a new event after which this reader looks. */
  #emptyReads = 0;
  #beat: Timer | undefined;
  /** Positions of what this reader has. True: the message surely names no object. */
  readonly #held = new Map<string, boolean>();
  /** An answer was lost: the server may count events as this reader's that have never arrived. */
  #mayMiss = false;
  /** Objects that a dead process has left, until somebody is there to remove them. */
  #left: Delivery[] = [];
  #remove: ((deliveries: readonly Delivery[]) => void) | undefined;

  constructor(options: RedisReaderOptions) {
    this.#options = options;
  }

  /** Resolves when the group exists. */
  async join(): Promise<void> {
    const { connection, key, group, start } = this.#options;
    await this.#live();
    await connection.run(scripts.join, key, group, start);
  }

  async read(most: number): Promise<readonly Delivery[] | undefined> {
    while (!this.#isClosed && !this.#isOver) {
      try {
        const found = await this.#untilOver(this.#look(most));
        for (const { position, isPlain = false } of found ?? []) this.#held.set(position, isPlain);
        if (found === undefined || found.length > 0) return found;
      } catch (error) {
        if (this.#isClosed) break;
        await this.#mend(error);
      }
    }
    return undefined;
  }

  async acknowledge(deliveries: readonly Delivery[]): Promise<readonly Delivery[]> {
    const { connection, key, group } = this.#options;
    const positions = deliveries.map(({ position }) => position);
    const marked = positions.map((position) => (this.#held.get(position) ? `m${position}` : position));
    const [over, state] = await this.#retrying(() =>
      connection.run<[over: unknown[], state: number]>(scripts.acknowledge, key, group, ...marked),
    );
    for (const position of positions) this.#held.delete(position);
    if (state === 1) this.#end();
    return [...deliveriesIn(over), ...this.#left.splice(0)];
  }

  async removed(deliveries: readonly Delivery[]): Promise<void> {
    const { connection, key } = this.#options;
    if (deliveries.length > 0)
      await connection.call('HDEL', `${key}:over`, ...deliveries.map(({ position }) => position));
  }

  onAbandoned(remove: (deliveries: readonly Delivery[]) => void): void {
    this.#remove = remove;
    this.#tell();
  }

  async retry({ position }: Delivery, ms: number): Promise<void> {
    const { connection, key, group } = this.#options;
    await this.#retrying(() => connection.run(scripts.retry, key, group, position, `${ms}`));
    this.#held.delete(position);
    this.#nextLook = Math.min(this.#nextLook, connection.clock.now() + ms);
  }

  async behind(): Promise<number> {
    const { connection, key, group } = this.#options;
    const groups = await connection.call<unknown[][]>('XINFO', 'GROUPS', key);
    const facts = groups.map((each) => new Map(pairs(each).map(([name, value]) => [String(name), value])));
    const own = facts.find((each) => String(each.get('name')) === group);
    return Number(own?.get('pending') ?? 0) + Number(own?.get('lag') ?? 0);
  }

  async close({ removeGroup = false }: CloseOptions = {}): Promise<readonly Delivery[]> {
    if (this.#isClosed) return [];
    this.#isClosed = true;
    this.#beat?.cancel();
    const { connection, blocking, key, group, consumer, ended } = this.#options;
    blocking.close();
    ended();
    try {
      return deliveriesIn(await connection.run(scripts.depart, key, group, consumer, removeGroup ? '1' : '0'));
    } catch {
      return []; // Other readers find that it is gone.
    }
  }

  /** Redis is late with the end of a blocking call, so the last acknowledgement ends it here. */
  #end(): void {
    this.#isOver = true;
    this.#options.blocking.close();
    this.#stop?.();
  }

  /** What `reading` finds, or undefined as soon as the topic is over. */
  #untilOver<T>(reading: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      this.#stop = () => resolve(undefined);
      reading.then(resolve, reject);
    });
  }

  /** What is due again, else what is new. Undefined: the topic is over. */
  async #look(most: number): Promise<readonly Found[] | undefined> {
    const { connection, blocking, key, group, consumer } = this.#options;
    if (this.#mayMiss) {
      const missed = await this.#missed(most);
      if (missed.length > 0) return missed;
      this.#mayMiss = false;
    }
    const now = connection.clock.now();
    if (now >= this.#nextLook) {
      type Due = [found: unknown[], next: number, state: number];
      const [found, next, state] = await blocking.run<Due>(scripts.again, key, group, consumer, `${most}`);
      if (state === 1) return undefined;
      const usual = state === 2 ? times.lastLook : times.look;
      this.#nextLook = now + (next < 0 ? usual : Math.min(usual, next));
      if (found.length > 0) return triples(found);
    }
    const quiet = backoffDelay({ first: times.firstLook, max: times.look }, this.#emptyReads);
    const wait = `${Math.max(1, Math.ceil(Math.min(quiet, this.#nextLook - connection.clock.now())))}`;
    const read = ['XREADGROUP', 'GROUP', group, consumer, 'COUNT', `${most}`, 'BLOCK', wait, 'STREAMS', key, '>'];
    const found = entriesIn(await blocking.call(...read));
    if (found.length === 0) this.#nextLook = 0;
    this.#emptyReads = found.length > 0 ? 0 : this.#emptyReads + 1;
    return found;
  }

  /** Events that the server has given to this reader, and that have not arrived. */
  async #missed(most: number): Promise<readonly Found[]> {
    const { blocking, key, group, consumer } = this.#options;
    const missed: Found[] = [];
    for (let after = '0'; missed.length < most;) {
      const read = ['XREADGROUP', 'GROUP', group, consumer, 'COUNT', '500', 'STREAMS', key, after];
      const own = entriesIn(await blocking.call(...read));
      const last = own.at(-1);
      if (last === undefined) break;
      missed.push(...own.filter(({ position }) => !this.#held.has(position)));
      after = last.position;
    }
    return missed.slice(0, most);
  }

  /** After a restart the server may know neither stream nor group. */
  async #mend(error: unknown): Promise<void> {
    this.#mayMiss = true;
    const { connection, key, group } = this.#options;
    if (error instanceof Error && error.message.includes('NOGROUP'))
      await connection.run(scripts.join, key, group, '0');
    else if (isRetryable(error)) await pause(50, { clock: connection.clock, holdsProcess: true });
    else throw error;
  }

  #retrying<T>(call: () => Promise<T>): Promise<T> {
    return retryWhileAway(call, this.#options.connection.clock, (error) => !this.#isClosed && isRetryable(error));
  }

  /** Says that this reader lives, and looks after those that do not. */
  async #live(): Promise<void> {
    const { connection, key, consumer } = this.#options;
    this.#beat = connection.clock.after(times.beat, () => void this.#live().catch(() => {})); // The next one may arrive.
    await connection.call('SET', `${key}:alive:${consumer}`, '1', 'PX', `${times.life}`);
    this.#left = deliveriesIn(await connection.run(scripts.sweep, key));
    this.#tell();
  }

  #tell(): void {
    if (this.#remove && this.#left.length > 0) this.#remove(this.#left.splice(0));
  }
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

/** Positions and messages in turn. */
function deliveriesIn(list: unknown): Delivery[] {
  return pairs(list as unknown[]).map(([position, bytes]) => ({
    position: String(position),
    bytes: bytes as Buffer,
    attempt: 1,
  }));
}

function triples(list: readonly unknown[]): Delivery[] {
  const found: Delivery[] = [];
  for (let at = 0; at < list.length; at += 3)
    found.push({ position: String(list[at]), bytes: list[at + 1] as Buffer, attempt: Number(list[at + 2]) });
  return found;
}
