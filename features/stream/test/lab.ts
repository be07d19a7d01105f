import { virtualClock, type VirtualClock } from '@muster/rexi/testing';
import { MemoryConnector, Store, StoreError } from '@muster/store';
import { deadLetterGroup, deadLetterTopic, type DeadLetter } from '../src/consumer/dead-letters.ts';
import { StreamConsumer, type StreamConsumerOptions } from '../src/consumer/stream-consumer.ts';
import type { Subscription } from '../src/events.ts';
import type { StreamEvent } from '../src/index.ts';
import { MemoryEvents } from '../src/memory/memory-events.ts';
import type { StreamProducerOptions } from '../src/producer/options.ts';
import { StreamProducer } from '../src/producer/stream-producer.ts';

export const never = (): Promise<never> => new Promise(() => {});

/** A topic `t` with a group `g`, in memory and in virtual time. */
export class Lab {
  readonly clock: VirtualClock = virtualClock();
  readonly events: MemoryEvents = new MemoryEvents({ clock: this.clock });
  readonly connector: MemoryConnector = new MemoryConnector();
  readonly store: Store = new Store({ name: 'values', connector: this.connector });
  /** How the store answers calls that read or remove. */
  storeIs: 'up' | 'away' | 'silent' = 'up';

  constructor() {
    const { connector } = this;
    const [get, evict] = [connector.get.bind(connector), connector.evict.bind(connector)];
    connector.get = (...args) => this.#fault() ?? get(...args);
    connector.evict = (...args) => this.#fault() ?? evict(...args);
  }

  producer(options: Partial<StreamProducerOptions> = {}): StreamProducer {
    const { events: publisher, store, clock } = this;
    return new StreamProducer({ publisher, store, clock, groups: ['g'], ...options });
  }

  /** `change` replaces calls of the subscription. */
  consumer<T = number>(
    options: Partial<StreamConsumerOptions> = {},
    change: (real: Subscription) => Partial<Record<keyof Subscription, unknown>> = () => ({}),
  ): Promise<StreamConsumer<T>> {
    const { events, store, clock } = this;
    const subscribe: MemoryEvents['subscribe'] = async (...args) => {
      const real = await events.subscribe(...args);
      return { ...real, ...change(real) } as Subscription;
    };
    const subscriber = { name: 'lab', subscribe, close: () => events.close() };
    return StreamConsumer.open<T>({
      subscriber,
      deadLetters: events,
      topic: 't',
      group: 'g',
      backoff: 0,
      store,
      clock,
      ...options,
    });
  }

  /** Sends the numbers from 1 to `count`, and ends the topic. */
  async fill(count: number, options: Partial<StreamProducerOptions> = {}): Promise<void> {
    const producer = this.producer(options);
    const sent = Array.from({ length: count }, (_, at) => producer.send('t', at + 1));
    await Promise.all([...sent, producer.close()]);
  }

  /** Acknowledges what the group has left. @returns each value with its attempt, as `value/attempt` */
  async rest(open?: StreamConsumer<number>): Promise<string[]> {
    const consumer = open ?? (await this.consumer());
    const found: string[] = [];
    for await (const event of consumer) found.push(`${await event.get()}/${event.attempt}`);
    await consumer.close();
    return found;
  }

  /** Takes the dead letters. */
  async letters(): Promise<(Partial<DeadLetter> & { readonly value: unknown })[]> {
    const consumer = await this.consumer<unknown>({ topic: deadLetterTopic('t'), group: deadLetterGroup });
    const found = [];
    for (let left = await consumer.behind(); left > 0; left -= 1) {
      const letter = await consumer.receive();
      found.push({ ...(letter?.metadata as DeadLetter), value: await letter?.get() });
      await letter?.acknowledge();
    }
    await consumer.close();
    return found;
  }

  /** Lets `ms` pass. @returns the outcome of `work`, which must be over by then */
  async within<T>(ms: number, work: Promise<T>): Promise<T> {
    const state = { isOver: false };
    void Promise.allSettled([work]).then(() => (state.isOver = true));
    await this.clock.pass(ms);
    if (!state.isOver) throw new Error(`It is not over after ${ms} ms.`);
    return work;
  }

  #fault(): Promise<never> | undefined {
    if (this.storeIs === 'up') return undefined;
    return this.storeIs === 'away' ? Promise.reject(new StoreError('lost')) : never();
  }
}

export const numbers = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, at) => first + at);

export async function next<T>(consumer: StreamConsumer<T>): Promise<StreamEvent<T>> {
  const event = await consumer.receive();
  if (event === undefined) throw new Error('The topic has ended.');
  return event;
}

export async function batch<T>(consumer: StreamConsumer<T>, count: number): Promise<StreamEvent<T>[]> {
  const events: StreamEvent<T>[] = [];
  while (events.length < count) events.push(await next(consumer));
  return events;
}
