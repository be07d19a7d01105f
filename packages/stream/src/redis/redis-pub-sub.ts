import { ClusterError, encodeName, hasLoneSurrogate } from '@muster/base';
import type { Message, Publisher, Subscriber, SubscribeOptions, Subscription } from '../events.ts';
import { Inbox } from '../inbox.ts';
import { RedisConnection, type RedisEventsOptions } from './connection.ts';

/**
 * Broadcasts events over channels of Redis. Redis stores nothing: consumers miss what is sent while they are disconnected or too slow.
 * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; `unavailable` if no server answers
 */
export async function redisPubSub(options: RedisEventsOptions = {}): Promise<Publisher & Subscriber> {
  return new RedisPubSub(await RedisConnection.open(options));
}

class RedisPubSub implements Publisher, Subscriber {
  readonly name: string;
  /** Redis disconnects a subscriber for which more than 32 MiB wait, unless it is told otherwise. */
  readonly largest: number = 2 ** 20;
  readonly #connection: RedisConnection;
  readonly #subscriptions = new Set<Subscription>();

  constructor(connection: RedisConnection) {
    this.name = connection.name;
    this.#connection = connection;
  }

  async publish(topic: string, messages: readonly Message[]): Promise<readonly Message[]> {
    const heard = await Promise.all(
      messages.map(({ bytes }) => this.#connection.call<number>('PUBLISH', this.#channel(topic), Buffer.from(bytes))),
    );
    return messages.filter((_, at) => heard[at] === 0);
  }

  async subscribe(topic: string, { group, from = 'new' }: SubscribeOptions = {}): Promise<Subscription> {
    if (group !== undefined || from !== 'new') {
      const text = `Redis pub/sub stores nothing, so it has neither groups nor old events: use redisStreams for "${topic}".`;
      throw new ClusterError('bad_options', text);
    }
    const connection = await this.#connection.another();
    const inbox = new Inbox(async () => {
      this.#subscriptions.delete(inbox);
      await connection.silence(this.#channel(topic));
      connection.close();
    });
    await connection.listen(this.#channel(topic), (message) => inbox.add(message));
    this.#subscriptions.add(inbox);
    return inbox;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#subscriptions].map((subscription) => subscription.close()));
    this.#connection.close();
  }

  #channel(topic: string): string {
    const { prefix } = this.#connection;
    // Every text behind the prefix is the channel of some topic.
    return hasLoneSurrogate(topic) ? `=${prefix}${encodeName(topic)}` : `${prefix}${topic}`;
  }
}
