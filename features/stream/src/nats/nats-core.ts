/** The event system on NATS without JetStream, which broadcasts events and stores nothing. */
import { checkOptions, ClusterError, encodeName } from '@muster/base';
import type { Message, Publisher, Subscriber, SubscribeOptions, Subscription } from '../events.ts';
import { Inbox } from '../inbox.ts';
import { connectionRules, Nats, sharesToken, tokenOf } from './connection.ts';
import type { NatsEventsOptions } from './options.ts';

/** Tells topics apart that share a subject. Earlier builds neither send nor read it. */
const topicHeader = 'Muster-Topic';
/** A server ends the connection at a command of more than 4,096 bytes. */
const longestSubject = 4_064;

/**
 * Broadcasts events over subjects of NATS. NATS stores nothing: consumers miss what is sent while they are disconnected or too slow.
 * @throws ClusterError `bad_options`, also if `@nats-io/transport-node` is not installed; `unauthorized`; `unavailable` if no server answers
 */
export async function natsCore(options: NatsEventsOptions = {}): Promise<Publisher & Subscriber> {
  checkOptions(options, connectionRules, { of: 'a NATS event system' });
  return new NatsCore(await Nats.open(options, false));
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
    const subject = this.#subject(topic);
    const headers = sharesToken(topic) ? this.#nats.connection.newHeaders() : undefined;
    headers?.set(topicHeader, encodeName(topic));
    await this.#nats.call((connection) => {
      for (const { bytes } of messages) connection.send(subject, bytes, headers && { headers });
      return connection.flush(subject);
    });
    return [];
  }

  async subscribe(topic: string, { group, from = 'new' }: SubscribeOptions = {}): Promise<Subscription> {
    if (group !== undefined || from !== 'new') {
      const text = `NATS core stores nothing, so it has neither groups nor old events: use jetStream for "${topic}".`;
      throw new ClusterError('bad_options', text);
    }
    const end = async (): Promise<void> => {
      this.#inboxes.delete(inbox);
      stop();
      forget();
    };
    const inbox = new Inbox(end, () => this.#nats.flush());
    const own = encodeName(topic);
    const stop = await this.#nats.listen(this.#subject(topic), ({ data, headers }) => {
      if ((headers?.get(topicHeader) || own) === own) inbox.add(data);
    });
    const forget = this.#nats.connection.observe({
      lost: () => inbox.cutOff(true),
      back: () => inbox.cutOff(false),
      // The permission may be taken away later.
      denied: ({ detail }, subject, isSubscription) => {
        if (isSubscription && subject === this.#subject(topic)) inbox.fail(this.#nats.failure('denied', detail));
      },
    });
    this.#inboxes.add(inbox);
    return inbox;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#inboxes].map((inbox) => inbox.interrupt(this.name)));
    await this.#nats.close();
  }

  #subject(topic: string): string {
    const front = `${this.#nats.prefix}.broadcast.`;
    const subject = front + tokenOf(topic);
    return subject.length <= longestSubject ? subject : `${front}=_${encodeName(topic)}`;
  }
}
