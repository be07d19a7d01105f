/**
 * The event system that broadcasts through the local object server. Each publish is stored for a minute as the topic's
 * next numbered object (see `TopicSequences`), and each reader waits for the next number.
 */
import { backoffDelay, ClusterError, pause, systemClock, systemEntropy, type Clock } from '@muster/base';
import { StoreError, type ServerConnector } from '@muster/store';
import { serverConnector, type ServerConnectorSettings } from '@muster/store/server';
import type { Message, Publisher, Subscriber, SubscribeOptions, Subscription } from '../events.ts';
import { Inbox } from '../inbox.ts';
import { warn } from '../warning.ts';
import { joined, split } from './parts.ts';
import { TopicSequences, unless } from './topic-sequences.ts';

/** Milliseconds for which messages stay: a reader that falls back further misses some. */
const stay = 60_000;
/** Milliseconds for which a reader waits for an object, before it asks again. */
const longestWait = 30_000;
/** Milliseconds between two attempts to reach a server that is away, at first and at most. */
const backoff = { first: 20, max: 1_000 };

/**
 * Broadcasts events through the object server of this machine, which is started if there is none: no other broker is needed. Consumers
 * miss what was sent before they came, what is older than a minute, and what they have not fetched when the server ends.
 * @throws ClusterError as `serverConnector` does
 */
export async function serverEvents(settings: ServerConnectorSettings): Promise<Publisher & Subscriber> {
  return new ServerEvents(await serverConnector(settings), settings.clock ?? systemClock);
}

/** Half a minute of publishing at one instance of the server. Its messages go with one lease. */
interface Period {
  readonly lease: string;
  readonly instance: string;
  readonly began: number;
  /** The number to try next, by topic. A later period cannot trust it: others may have used it for messages that have expired. */
  readonly next: Map<string, number>;
}

class ServerEvents implements Publisher, Subscriber {
  readonly name: string;
  readonly largest: number;
  readonly #clock: Clock;
  readonly #connector: ServerConnector;
  readonly #readers = new Set<Inbox>();
  /** The last publish of each topic. One runs at a time, since a failure must leave no gap in the numbers. */
  readonly #publishing = new Map<string, Promise<unknown>>();
  #period: Period | undefined;

  constructor(connector: ServerConnector, clock: Clock) {
    this.#clock = clock;
    this.name = connector.name;
    this.#connector = connector;
    this.largest = Math.min(2 ** 24, connector.capabilities.largest - 1_024);
  }

  async publish(topic: string, messages: readonly Message[]): Promise<readonly Message[]> {
    const bytes = joined(messages.map((message) => message.bytes));
    const put = (): Promise<void> => this.#put(topic, bytes);
    const publishing = this.#publishing.get(topic)?.then(put, put) ?? put();
    this.#publishing.set(topic, publishing);
    try {
      await publishing;
      return [];
    } catch (cause) {
      if (!(cause instanceof StoreError)) throw cause;
      if (cause.code === 'closed')
        throw new ClusterError('closed', `The event system "${this.name}" was closed.`, { cause });
      throw new ClusterError('unavailable', `The object server did not take an event: ${cause.message}`, { cause });
    } finally {
      if (this.#publishing.get(topic) === publishing) this.#publishing.delete(topic);
    }
  }

  async subscribe(topic: string, { group, from = 'new' }: SubscribeOptions = {}): Promise<Subscription> {
    if (group !== undefined || from !== 'new') {
      const text = `The object server has neither groups nor old events: use redisStreams or jetStream for "${topic}".`;
      throw new ClusterError('bad_options', text);
    }
    const sequences = new TopicSequences(this.#connector, topic);
    const start = await sequences.free().catch(unless('server_gone'));
    const leaving = new AbortController();
    const end = async (): Promise<void> => {
      this.#readers.delete(inbox);
      leaving.abort();
    };
    const inbox = new Inbox(end, () => new TopicSequences(this.#connector, topic).end());
    this.#readers.add(inbox);
    void this.#follow(sequences, start ?? 1, inbox, leaving.signal);
    return inbox;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#readers].map((reader) => reader.interrupt(this.name)));
    await this.#connector.close();
  }

  async #put(topic: string, bytes: Uint8Array): Promise<void> {
    const connector = this.#connector;
    const { lease, instance, began, next } = await this.#currentPeriod();
    const sequences = new TopicSequences(connector, topic, instance);
    const isPut = (at: number): Promise<boolean | undefined> =>
      connector.set(sequences.keyOf(at), bytes).then(() => true, unless('settled'));
    let at = next.get(topic) ?? (await sequences.free());
    while (!(await isPut(at))) at += 1;
    next.set(topic, at + 1);
    if (this.#clock.now() - began >= stay) {
      // This process has stalled. The number may have expired meanwhile, and then no reader waits for it.
      await connector.attach((await this.#currentPeriod()).lease, sequences.keyOf(at));
      throw new StoreError('timeout', { store: this.name });
    }
    // The message is out, and a failure would repeat it. Readers also advance the end.
    const noted = Promise.allSettled([sequences.advance(at + 1), sequences.note(at)]);
    await Promise.all([connector.attach(lease, sequences.keyOf(at)), noted]);
  }

  async #currentPeriod(): Promise<Period> {
    const [known, began] = [this.#period, this.#clock.now()];
    if (known?.instance === this.#connector.instance && began - known.began < stay / 2) return known;
    const lease = await this.#connector.lease(stay + stay / 2);
    this.#period = { lease, instance: this.#connector.instance, began, next: new Map() };
    return this.#period;
  }

  /** Reads until the consumer leaves, however often the server ends meanwhile. */
  async #follow(first: TopicSequences, start: number, inbox: Inbox, signal: AbortSignal): Promise<void> {
    let [sequences, at] = [first, start];
    let ended: TopicSequences | undefined;
    const warnOfEnd = (): void => {
      if (ended !== sequences && !signal.aborted)
        warn(
          `A consumer of "${sequences.topic}" may have missed events, and the end of the topic: the object server has ended, as it does with the process that has started it. Start it in one that outlives the producers.`,
        );
      ended = sequences;
    };
    for (let failures = 0; !signal.aborted;) {
      try {
        if (!sequences.isCurrent) {
          warnOfEnd();
          // The next server begins anew.
          [sequences, at] = [new TopicSequences(this.#connector, sequences.topic), 1];
        }
        at = await this.#read(sequences, at, inbox, signal);
        failures = 0;
      } catch (error) {
        if (error instanceof StoreError && error.code === 'closed') {
          void inbox.interrupt(this.name);
          return;
        }
        if (error instanceof StoreError && error.code === 'server_gone') warnOfEnd();
        await pause(backoffDelay(backoff, failures, systemEntropy), { clock: this.#clock, signal, holdsProcess: true });
        failures += 1;
      }
    }
  }

  /** Waits a while for the messages at a number. @returns the number to read next */
  async #read(sequences: TopicSequences, at: number, inbox: Inbox, signal: AbortSignal): Promise<number> {
    const connector = this.#connector;
    const [key, end] = await Promise.all([connector.promiseFor(sequences.nameOf(at), { signal }), sequences.end()]);
    if (!sequences.isCurrent) return at;
    const bytes = await (at < end
      ? connector.fetch(key, { signal }).catch(unless('pending', 'evicted'))
      : connector.wait(key, { signal, timeout: longestWait }).catch(unless('timeout', 'evicted')));
    if (bytes) {
      for (const message of split(bytes)) inbox.add(message);
      return at + 1;
    }
    if (at < end) {
      await connector.evict(key); // Nobody will fulfil this future.
      warn(`A consumer of "${sequences.topic}" has missed events: it was more than a minute behind the object server.`);
      return sequences.stored(at + 1, end);
    }
    // Publishers of earlier builds do not advance the end, and others may die before they do.
    if ((await sequences.end()) < at) await sequences.advance(at);
    return at;
  }
}
