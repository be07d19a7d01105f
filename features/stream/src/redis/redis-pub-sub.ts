/** The event system on Redis pub/sub, which broadcasts events and stores nothing. */
import { ClusterError, encodeName, hasLoneSurrogate } from '@muster/base';
import type { Message, Publisher, Subscriber, SubscribeOptions, Subscription } from '../events.ts';
import { Inbox } from '../inbox.ts';
import { EventsConnection, type RedisEventsOptions } from './connection.ts';

/** Logs announce their positions on channels that begin so, unless they have another prefix. */
const logChannels = 'muster:log:';

/**
 * Broadcasts events over channels of Redis. Redis stores nothing: consumers miss what is sent while they are disconnected or too slow.
 * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; `unavailable` if no server answers
 */
export async function redisPubSub(options: RedisEventsOptions = {}): Promise<Publisher & Subscriber> {
  const objection = ({ replicas = 0 }: RedisEventsOptions): string | undefined =>
    replicas > 0 ? 'Redis pub/sub stores nothing, so it has no replicas: use redisStreams.' : undefined;
  return new RedisPubSub(await EventsConnection.open(options, objection));
}

class RedisPubSub implements Publisher, Subscriber {
  readonly name: string;
  /** Redis disconnects a subscriber for which more than 32 MiB wait, unless it is told otherwise. */
  readonly largest: number = 2 ** 20;
  readonly #connection: EventsConnection;
  readonly #listener: EventsConnection;
  /** With the function that stops each. */
  readonly #subscriptions = new Map<Inbox, () => void>();

  constructor(connection: EventsConnection) {
    this.name = connection.name;
    this.#connection = connection;
    this.#listener = connection.another();
  }

  async publish(topic: string, messages: readonly Message[]): Promise<readonly Message[]> {
    const channel = this.#channel(topic);
    const heard = await Promise.all(
      messages.map(({ bytes }) => this.#connection.send<number>(channel, ['PUBLISH', channel, Buffer.from(bytes)])),
    );
    // A member of a cluster counts only its own subscribers.
    return this.#connection.isCluster ? [] : messages.filter((_, at) => heard[at] === 0);
  }

  async subscribe(topic: string, { group, from = 'new' }: SubscribeOptions = {}): Promise<Subscription> {
    if (group !== undefined || from !== 'new') {
      const text = `Redis pub/sub stores nothing, so it has neither groups nor old events: use redisStreams for "${topic}".`;
      throw new ClusterError('bad_options', text);
    }
    const channel = this.#channel(topic);
    const end = async (): Promise<void> => {
      this.#subscriptions.get(inbox)?.();
      this.#subscriptions.delete(inbox);
    };
    // HELLO needs no permission.
    const inbox = new Inbox(end, () => this.#listener.send(channel, ['HELLO', '3']));
    const mayBeLog = channel.startsWith(logChannels);
    const hear = (message: Buffer): void => {
      if (!(mayBeLog && /^\d+$/.test(message.toString('latin1', 0, 20)))) inbox.add(message);
    };
    await new Promise<void>((resolve, reject) => {
      const listening = (): void => (inbox.cutOff(false), resolve());
      const failed = (error: ClusterError): void => {
        if (error.retryable) inbox.cutOff(true);
        else inbox.fail(error);
        reject(error);
      };
      this.#subscriptions.set(inbox, this.#listener.listen(channel, { hear, listening, failed }));
    }).catch(async (error: unknown) => {
      await inbox.close();
      throw error;
    });
    return inbox;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#subscriptions.keys()].map((inbox) => inbox.interrupt(this.name)));
    this.#connection.close();
  }

  #channel(topic: string): string {
    const { prefix } = this.#connection;
    // Every text behind the prefix is the channel of some topic.
    return hasLoneSurrogate(topic) ? `=${prefix}${encodeName(topic)}` : `${prefix}${topic}`;
  }
}
