import {
  backoffDelay,
  ClusterError,
  encodeName,
  hasLoneSurrogate,
  pause,
  systemClock,
  systemEntropy,
  type Clock,
} from '@muster/base';
import { StoreError, type ServerConnector } from '@muster/store';
import { serverConnector, type ServerConnectorSettings } from '@muster/store/server';
import type { Message, Publisher, Subscriber, SubscribeOptions, Subscription } from '../events.ts';
import { Inbox } from '../inbox.ts';
import { joined, split } from './parts.ts';

/*
 * The object server has no topics. A topic is a row of objects whose keys follow from its name and their number: each publisher puts its
 * messages at the first number that is free, and readers wait for the next one.
 *
 *     TOPIC/1   TOPIC/2   TOPIC/3   TOPIC/4 (to come)        TOPIC/last: a number from which newcomers go on looking
 */

/** Milliseconds for which messages stay: a reader that falls back further misses some. */
const stay = 60_000;
/** Milliseconds for which a reader waits for an object, before it asks again. */
const longestWait = 30_000;
/** Milliseconds between two attempts to reach a server that is away, at first and at most. */
const backoff = { first: 20, max: 1_000 };

/**
 * Broadcasts events through the object server of this machine, which is started if there is none: no other broker is needed. Consumers
 * miss what was sent before they came, and what is older than a minute.
 * @throws ClusterError as `serverConnector` does
 */
export async function serverEvents(settings: ServerConnectorSettings): Promise<Publisher & Subscriber> {
  return new ServerEvents(await serverConnector(settings), settings.clock ?? systemClock);
}

class ServerEvents implements Publisher, Subscriber {
  readonly name: string;
  readonly largest: number;
  readonly #clock: Clock;
  readonly #connector: ServerConnector;
  /** The number that this process would try next, by topic. */
  readonly #next = new Map<string, number>();
  readonly #readers = new Set<Subscription>();
  /** The server that this process knows. The next one has none of its objects. */
  #instance = '';
  /** Messages of half a minute go with one lease. */
  #lease: { readonly id: Promise<string>; readonly until: number } | undefined;

  constructor(connector: ServerConnector, clock: Clock) {
    this.#clock = clock;
    this.name = connector.name;
    this.#connector = connector;
    this.largest = Math.min(2 ** 24, connector.capabilities.largest - 1_024);
  }

  async publish(topic: string, messages: readonly Message[]): Promise<readonly Message[]> {
    const bytes = joined(messages.map((message) => message.bytes));
    try {
      this.#meet();
      for (let at = this.#next.get(topic) ?? (await this.#end(topic)); ; at += 1) {
        this.#next.set(topic, at + 1);
        if (await this.#put(topic, at, bytes)) return [];
      }
    } catch (cause) {
      this.#next.delete(topic);
      if (!(cause instanceof StoreError)) throw cause;
      if (cause.code === 'closed')
        throw new ClusterError('closed', `The event system "${this.name}" was closed.`, { cause });
      throw new ClusterError('unavailable', `The object server did not take an event: ${cause.message}`, { cause });
    }
  }

  /** Forgets what the server had that has ended. */
  #meet(): void {
    const { instance } = this.#connector;
    if (instance === this.#instance) return;
    this.#instance = instance;
    this.#next.clear();
    this.#lease = undefined;
  }

  async subscribe(topic: string, { group, from = 'new' }: SubscribeOptions = {}): Promise<Subscription> {
    if (group !== undefined || from !== 'new') {
      const text = `The object server has neither groups nor old events: use redisStreams or jetStream for "${topic}".`;
      throw new ClusterError('bad_options', text);
    }
    const leaving = new AbortController();
    const inbox = new Inbox(async () => {
      this.#readers.delete(inbox);
      leaving.abort();
    });
    this.#readers.add(inbox);
    const start = await this.#end(topic);
    void this.#follow(topic, start, inbox, leaving.signal);
    return inbox;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#readers].map((reader) => reader.close()));
    await this.#connector.close();
  }

  /** @returns whether the place was free */
  async #put(topic: string, at: number, bytes: Uint8Array): Promise<boolean> {
    const lease = await this.#leased();
    const key = this.#connector.keyFor(placeOf(topic, at));
    try {
      await this.#connector.set(key, bytes);
    } catch (error) {
      if (error instanceof StoreError && error.code === 'settled') return false;
      throw error;
    }
    await Promise.all([this.#connector.attach(lease, key), this.#note(topic, at)]);
    return true;
  }

  async #leased(): Promise<string> {
    const now = this.#clock.now();
    if (this.#lease === undefined || this.#lease.until < now)
      this.#lease = { id: this.#connector.lease(stay + stay / 2), until: now + stay / 2 };
    return this.#lease.id;
  }

  /** Remembers a number for newcomers, now and then. */
  async #note(topic: string, at: number): Promise<void> {
    if (at % 16 !== 0) return;
    const key = this.#connector.keyFor(placeOf(topic, 'last'));
    await this.#connector.evict(key);
    await this.#connector.set(key, Buffer.from(`${at}`)).catch(() => {}); // Somebody else has said it.
  }

  /** The first number that is free. */
  async #end(topic: string): Promise<number> {
    const last = await this.#connector.get(this.#connector.keyFor(placeOf(topic, 'last')));
    let at = last === undefined ? 1 : Number(Buffer.from(last).toString());
    while (await this.#connector.exists(this.#connector.keyFor(placeOf(topic, at)))) at += 1;
    return at;
  }

  /** Reads until the consumer leaves, however often the server ends meanwhile. */
  async #follow(topic: string, start: number, inbox: Inbox, signal: AbortSignal): Promise<void> {
    let [at, { instance }] = [start, this.#connector];
    for (let failures = 0; !signal.aborted;) {
      try {
        const key = await this.#connector.promiseFor(placeOf(topic, at), { signal });
        failures = 0;
        if (instance !== this.#connector.instance) {
          // The next server begins anew.
          [at, { instance }] = [1, this.#connector];
          continue;
        }
        for (const message of split(await this.#connector.wait(key, { signal, timeout: longestWait })))
          inbox.add(message);
        at += 1;
      } catch (error) {
        const code = error instanceof StoreError ? error.code : undefined;
        if (code === 'timeout') continue;
        if (code === 'closed') return void inbox.close();
        if (code === 'evicted') {
          // It was older than a minute.
          at = Math.max(at + 1, await this.#end(topic).catch(() => at));
          continue;
        }
        await pause(backoffDelay(backoff, failures, systemEntropy), { clock: this.#clock, signal, holdsProcess: true });
        failures += 1;
      }
    }
  }
}

function placeOf(topic: string, at: number | 'last'): string {
  return hasLoneSurrogate(topic) ? `${encodeName(topic)}/=${at}` : `${topic}/${at}`;
}
