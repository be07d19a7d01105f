import { ClusterError, type Timer } from '@muster/base';
import type { Msg } from '@nats-io/transport-node';
import type { Message } from '../events.ts';
import type { Nats } from './connection.ts';

/** Milliseconds without any acknowledgement after which messages count as lost. */
const patience = 10_000;

/** Messages that are under way together. */
interface Batch {
  /** Where each of them is in the stream. */
  readonly places: number[];
  left: number;
  readonly resolve: (places: readonly number[]) => void;
  readonly reject: (error: unknown) => void;
  timer: Timer;
}

interface PublishAck {
  readonly seq?: number;
  readonly error?: { readonly code: number; readonly description: string };
}

/**
 * Publishes to JetStream and hears what the server has stored. All messages of a batch leave in one turn, on one connection: if that
 * breaks, the server has the first of them and misses the rest, so that the same batch can be sent again and keeps its order.
 */
export class PublishAcks {
  readonly #nats: Nats;
  readonly #inbox: string;
  readonly #batches = new Map<number, Batch>();
  #last = 0;

  constructor(nats: Nats) {
    this.#nats = nats;
    this.#inbox = `_INBOX.muster.${nats.connection.info?.client_id}.${nats.clock.now()}`.replaceAll(/\.(\d+)$/g, '-$1');
  }

  async start(): Promise<void> {
    await this.#nats.listen(`${this.#inbox}.*.*`, (message) => this.#hear(message));
    this.#nats.onLoss(() => {
      for (const id of [...this.#batches.keys()]) this.#fail(id, this.#nats.away());
    });
  }

  /** Resolves with the messages' places in the stream. @throws ClusterError `unavailable`, `overloaded`: publish the same again */
  publish(
    subjectOf: (message: Message) => string,
    messages: readonly Message[],
    producer: string,
  ): Promise<readonly number[]> {
    this.#nats.mustBeThere();
    this.#last += 1;
    const id = this.#last;
    return new Promise((resolve, reject) => {
      const places = Array.from<number>({ length: messages.length }).fill(0);
      this.#batches.set(id, { places, left: messages.length, resolve, reject, timer: this.#watch(id) });
      for (const [at, message] of messages.entries())
        this.#nats.connection.publish(subjectOf(message), message.bytes, {
          reply: `${this.#inbox}.${id}.${at}`,
          headers: new MessageId(`${producer}.${message.number}`) as never,
        });
    });
  }

  #hear({ subject, data }: Msg): void {
    const [id = 0, at = 0] = subject
      .slice(this.#inbox.length + 1)
      .split('.')
      .map(Number);
    const batch = this.#batches.get(id);
    if (batch === undefined) return;
    // An empty answer says that nobody has heard the message.
    const answer: PublishAck = data.length === 0 ? { error: { code: 503, description: 'no stream' } } : parse(data);
    if (answer.seq === undefined || answer.error) return this.#fail(id, this.#refused(answer));
    batch.places[at] = answer.seq;
    batch.left -= 1;
    if (batch.left > 0) return;
    batch.timer.cancel();
    this.#batches.delete(id);
    batch.resolve(batch.places);
  }

  #refused({ error }: PublishAck): ClusterError {
    const reason = error?.description ?? 'it has answered something else';
    if (error?.code === 503) return this.#nats.away(new Error(reason));
    return new ClusterError('overloaded', `JetStream "${this.#nats.name}" did not store an event: ${reason}.`);
  }

  #watch(id: number): Timer {
    return this.#nats.clock.after(patience, () =>
      this.#fail(id, this.#nats.away(new Error('no acknowledgement came'))),
    );
  }

  #fail(id: number, error: ClusterError): void {
    const batch = this.#batches.get(id);
    batch?.timer.cancel();
    this.#batches.delete(id);
    batch?.reject(error);
  }
}

function parse(data: Uint8Array): PublishAck {
  return JSON.parse(Buffer.from(data).toString()) as PublishAck;
}

/** The one header that a message needs, by which the server recognises what it has stored. Written as it travels: the client's own take longer. */
class MessageId {
  readonly #id: string;

  constructor(id: string) {
    this.#id = id;
  }

  encode(): Uint8Array {
    return Buffer.from(`NATS/1.0\r\nNats-Msg-Id: ${this.#id}\r\n\r\n`, 'latin1');
  }
}
