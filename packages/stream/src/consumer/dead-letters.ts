import { ClusterError, Slots, type Clock } from '@muster/base';
import { findStore, StoreError, storeNameOf, type Store } from '@muster/store';
import type { Delivery, Publisher } from '../events.ts';
import { StreamProducer } from '../producer/stream-producer.ts';
import { endsWithin } from '../stopping.ts';
import { messageOf, warn } from '../warning.ts';
import type { StreamEvent } from './stream-event.ts';

/** The group for which dead letters are kept. */
export const deadLetterGroup = 'dead-letters';

/** The topic to which events of `topic` go after their last attempt. */
export function deadLetterTopic(topic: string): string {
  return `${topic}.dead`;
}

/** The metadata of a dead letter. */
export interface DeadLetter {
  /** The deduplication key of the event; empty if it was no event of ours. */
  readonly id: string;
  /** The metadata of the event. */
  readonly metadata: unknown;
  /** The group whose consumers have failed. */
  readonly group: string | undefined;
  readonly attempts: number;
  /** The message of the last error, up to 4,096 characters. */
  readonly error: string;
}

export interface DeadLettersOptions {
  readonly publisher: Publisher;
  readonly topic: string;
  readonly group: string | undefined;
  readonly store: Store | undefined;
  readonly clock: Clock;
}

const closePatience = 5_000;
const maxErrorLength = 4_096;
/** Stored values that are in memory at a time, on their way to their copies. */
const maxCopies = 8;
/** The store itself says that the value will never be read again. After any other error it may still be there. */
const gone: ReadonlySet<string> = new Set(['missing', 'evicted', 'server_gone', 'corrupt']);

/**
 * Copies events to the dead-letter topic. The value is stored again: other groups may still need the object of the event, and it goes
 * with the last of them.
 */
export class DeadLetters {
  readonly #options: DeadLettersOptions;
  /** By the store that gets the copies. */
  readonly #producers = new Map<Store | undefined, StreamProducer>();
  readonly #copies = new Slots(maxCopies);

  constructor(options: DeadLettersOptions) {
    this.#options = options;
  }

  /** @throws if the letter was not accepted, or would lack a value that may still exist */
  async add(event: StreamEvent<unknown>, error: unknown, attempts: number, signal: AbortSignal): Promise<void> {
    const { ref } = event;
    if (ref === undefined) {
      const value = decodedOr(() => event.inlineValue, event.arrival.frame.events[event.at]?.body);
      return this.#send(event, value, reasonOf(error), attempts, signal);
    }
    await this.#copies.take(signal);
    try {
      let reason = reasonOf(error);
      const value = await ref.get({ signal }).catch((cause: unknown) => {
        if (!(cause instanceof StoreError && gone.has(cause.code))) throw cause;
        reason += ` (its value is not there any more: ${cause.message})`;
      });
      await this.#send(event, value, reason, attempts, signal);
    } finally {
      this.#copies.give();
    }
  }

  /** Adds a message that is no event, as bytes. */
  async addForeign({ bytes, attempt }: Delivery, error: unknown): Promise<void> {
    const { topic, group, store } = this.#options;
    const letter: DeadLetter = { id: '', metadata: undefined, group, attempts: attempt, error: reasonOf(error) };
    await this.#producerFor(store).send(deadLetterTopic(topic), Buffer.from(bytes), { metadata: letter });
  }

  /** Gives up letters that are not accepted within 5 s. Their events were not acknowledged. */
  async close(): Promise<void> {
    const stop = new AbortController();
    const closing = [...this.#producers.values()].map((producer) =>
      producer.close({ end: false, signal: stop.signal }),
    );
    if (!(await endsWithin(Promise.allSettled(closing), closePatience, this.#options.clock))) stop.abort();
  }

  async #send(
    event: StreamEvent<unknown>,
    value: unknown,
    error: string,
    attempts: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { group, store = await storeOf(event) } = this.#options;
    signal.throwIfAborted(); // Nobody would close a producer that is made now.
    const [producer, topic, { id }] = [this.#producerFor(store), deadLetterTopic(event.topic), event];
    const packed = event.arrival.frame.events[event.at];
    const metadata = decodedOr(() => event.metadata, packed?.metadata);
    const letter: DeadLetter = { id, metadata, group, attempts, error };
    try {
      await producer.send(topic, value, { metadata: letter, id });
    } catch (cause) {
      if (!(cause instanceof ClusterError && cause.code === 'not_serializable')) throw cause;
      // The event has fitted into a message, so it fits again if nothing is added.
      await producer.send(topic, value, { metadata, id: packed?.id });
      warn(`The event ${id} went to "${topic}" unchanged, since it is too large to carry its error: ${error}`);
    }
  }

  #producerFor(store: Store | undefined): StreamProducer {
    const { publisher, clock } = this.#options;
    const producer =
      this.#producers.get(store) ??
      new StreamProducer({ publisher, store, clock, groups: [deadLetterGroup], ...unlimited });
    this.#producers.set(store, producer);
    return producer;
  }
}

/** Dead letters may stay unread for long. That must neither stop their group nor end their values. */
const unlimited = { room: Infinity, behind: Number.MAX_SAFE_INTEGER, lease: Infinity };

/** The store that the key of the event's value names. */
async function storeOf({ ref }: StreamEvent<unknown>): Promise<Store | undefined> {
  const name = ref && storeNameOf(ref.key);
  return name === undefined ? undefined : findStore(name);
}

/** What cannot be decoded travels as bytes. */
function decodedOr(decode: () => unknown, bytes: Uint8Array | undefined): unknown {
  try {
    return decode();
  } catch {
    return bytes;
  }
}

function reasonOf(error: unknown): string {
  return messageOf(error).slice(0, maxErrorLength);
}
