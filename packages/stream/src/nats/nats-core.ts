import { ClusterError, encodeName } from '@muster/base';
import type { Message, Publisher, Subscriber, SubscribeOptions, Subscription } from '../events.ts';
import { Inbox } from '../inbox.ts';
import { Nats, sharesToken, tokenOf } from './connection.ts';
import type { NatsEventsOptions } from './options.ts';

/** Tells topics apart that share a subject. Earlier builds neither send nor read it. */
const topicHeader = 'Muster-Topic';

/**
 * Broadcasts events over subjects of NATS. NATS stores nothing: consumers miss what is sent while they are disconnected or too slow.
 * @throws ClusterError `bad_options`, also if `@nats-io/transport-node` is not installed; `unavailable` if no server answers
 */
export async function natsCore(options: NatsEventsOptions = {}): Promise<Publisher & Subscriber> {
  return new NatsCore(await Nats.open(options));
}

class NatsCore implements Publisher, Subscriber {
  readonly name: string;
  readonly #nats: Nats;
  readonly #inboxes = new Set<Inbox>();

  constructor(nats: Nats) {
    this.name = nats.name;
    this.#nats = nats;
  }

  get largest(): number {
    return this.#nats.largest;
  }

  async publish(topic: string, messages: readonly Message[]): Promise<readonly Message[]> {
    this.#nats.mustBeThere();
    const headers = sharesToken(topic) ? this.#nats.newHeaders() : undefined;
    headers?.set(topicHeader, encodeName(topic));
    for (const { bytes } of messages)
      this.#nats.connection.publish(this.#subject(topic), bytes, headers && { headers });
    await this.#nats.flush();
    return [];
  }

  async subscribe(topic: string, { group, from = 'new' }: SubscribeOptions = {}): Promise<Subscription> {
    if (group !== undefined || from !== 'new') {
      const text = `NATS core stores nothing, so it has neither groups nor old events: use jetStream for "${topic}".`;
      throw new ClusterError('bad_options', text);
    }
    const inbox = new Inbox(async () => {
      this.#inboxes.delete(inbox);
      subscription.unsubscribe();
    });
    const own = encodeName(topic);
    const subscription = await this.#nats.listen(this.#subject(topic), ({ data, headers }) => {
      if ((headers?.get(topicHeader) || own) === own) inbox.add(data);
    });
    this.#inboxes.add(inbox);
    return inbox;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#inboxes].map((inbox) => inbox.close()));
    await this.#nats.close();
  }

  #subject(topic: string): string {
    return `${this.#nats.prefix}.broadcast.${tokenOf(topic)}`;
  }
}
