/** Dead letters: copies events that have failed for good to the topic `TOPIC.dead`, together with their last error. */
import { ClusterError, messageOf, Semaphore, type Clock } from '@muster/base';
import { StoreError, type ObjectRef, type Store } from '@muster/store';
import { checkTopic } from '../arguments.ts';
import { homeOf } from '../borrowed.ts';
import { isDurable, type Delivery, type Publisher } from '../events.ts';
import { encodeFrame, type PackedEvent } from '../frame.ts';
import { isRetryable, retryWhileUnavailable } from '../pause.ts';
import { Verbatim } from '../producer/staged-values.ts';
import { StreamProducer } from '../producer/stream-producer.ts';
import { endsWithin } from '../stopping.ts';
import { warn } from '../warning.ts';
import type { StreamEvent } from './stream-event.ts';

/** The group for which dead letters are kept. */
export const deadLetterGroup = 'dead-letters';

/** The topic to which events of `topic` go after their last attempt. */
export function deadLetterTopic(topic: string): string {
  checkTopic(topic);
  return `${topic}.dead`;
}

/** The metadata of a dead letter. */
export interface DeadLetter {
  /** The deduplication key of the event; empty if it was no event of ours, or is too large for one letter. */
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
  /** Letters are made only while the topic has no group. */
  readonly yieldsToGroups: boolean;
}

interface MayKnowGroups {
  describe?(topic: string): Promise<{ readonly groups: readonly unknown[] } | undefined>;
}

const closeTimeout = 5_000;
const maxErrorLength = 4_096;
/** Stored values that are in memory at a time, on their way to their copies. */
const maxCopies = 8;
/** Error codes with which a store says that a value is lost for good. After other errors it may still exist. */
const gone: ReadonlySet<string> = new Set(['missing', 'evicted', 'server_gone', 'corrupt']);

/**
 * Copies events to the dead-letter topic. The value is stored again: other groups may still need the object of the event, and it
 * is removed after the last of them.
 */
export class DeadLetters {
  readonly #options: DeadLettersOptions;
  /** By the store that gets the copies. */
  readonly #producers = new Map<Store | undefined, StreamProducer>();
  readonly #copies = new Semaphore(maxCopies);
  #opening: Promise<void> | undefined;
  #hasGroups = false;

  constructor(options: DeadLettersOptions) {
    this.#options = options;
  }

  /** Whether to create a dead letter. For other event systems, and without the permission to ask, no group is known. */
  async areWanted(): Promise<boolean> {
    const { publisher, topic, yieldsToGroups } = this.#options;
    if (!yieldsToGroups) return true;
    if (this.#hasGroups) return false;
    const asking = (publisher as MayKnowGroups).describe?.(topic);
    const report = await asking?.catch((error: unknown) => (isRetryable(error) ? Promise.reject(error) : undefined));
    this.#hasGroups ||= report?.groups[0] !== undefined;
    return !this.#hasGroups;
  }

  /** @throws if the letter was not accepted, or would lack a value that may still exist */
  async add(event: StreamEvent<unknown>, error: unknown, attempts: number, signal: AbortSignal): Promise<void> {
    await this.#haveGroup(signal);
    const { ref } = event;
    if (ref === undefined) {
      const value = decodedOr(() => event.inlineValue, event.arrival.frame.events[event.at]?.body);
      return this.#send(event, value, reasonOf(error), attempts, signal);
    }
    await this.#copies.take(signal);
    try {
      let reason = reasonOf(error);
      const value = await valueOf(ref, await homeOf(ref.key, this.#options.store), signal).catch((cause: unknown) => {
        if (!(cause instanceof StoreError && gone.has(cause.code))) throw cause;
        reason += ` (its value is not there any more: ${cause.message})`;
      });
      await this.#send(event, value, reason, attempts, signal);
    } finally {
      this.#copies.give();
    }
  }

  /** Adds a message that is no event, as bytes. */
  async addForeign({ bytes, attempt }: Delivery, error: unknown, signal: AbortSignal): Promise<void> {
    await this.#haveGroup(signal);
    signal.throwIfAborted();
    const [reason, producer] = [reasonOf(error), this.#producerFor(this.#plainStore)];
    // A store may have a limit too, and parts need none.
    const isWhole = await fits(this.#sendBare(producer, Buffer.from(bytes), reason, attempt)).catch((cause: unknown) =>
      cause instanceof StoreError ? false : Promise.reject(cause),
    );
    if (!isWhole) await this.#sendParts(bytes, reason, attempt, signal);
  }

  /** Gives up letters that are not accepted within 5 s. Their events were not acknowledged. */
  async close(): Promise<void> {
    const stop = new AbortController();
    const closing = [...this.#producers.values()].map((producer) =>
      producer.close({ end: false, signal: stop.signal }),
    );
    if (!(await endsWithin(Promise.allSettled(closing), closeTimeout, this.#options.clock))) stop.abort();
  }

  /**
   * Creates the dead-letter group again, in case an operator has removed it to clear the letters. A producer creates it
   * only once, so later letters would be dropped.
   */
  async #haveGroup(signal: AbortSignal): Promise<void> {
    const { publisher, topic, clock } = this.#options;
    if (this.#producers.size === 0 || !isDurable(publisher)) return;
    const open = (): Promise<void> =>
      publisher.open(deadLetterTopic(topic), { groups: [deadLetterGroup], behind: unlimited.behind });
    const isTemporary = (error: unknown): boolean => !signal.aborted && isRetryable(error);
    await (this.#opening ??= retryWhileUnavailable(open, clock, isTemporary).finally(
      () => (this.#opening = undefined),
    ));
  }

  async #send(
    event: StreamEvent<unknown>,
    value: unknown,
    error: string,
    attempts: number,
    signal: AbortSignal,
  ): Promise<void> {
    const [{ group, store: own }, { ref }] = [this.#options, event];
    const plain = this.#plainStore;
    const store = ref && (plain === undefined || value instanceof Verbatim) ? await homeOf(ref.key, own) : plain;
    signal.throwIfAborted(); // Nobody would close a producer that is made now.
    const [producer, topic, { id }] = [this.#producerFor(store), deadLetterTopic(event.topic), event];
    const { frame } = event.arrival;
    const packed = frame.events[event.at] as PackedEvent;
    const metadata = decodedOr(() => event.metadata, packed.metadata);
    const letter: DeadLetter = { id, metadata, group, attempts, error };
    if (await fits(producer.send(topic, value, { metadata: letter, id }))) return;
    if (await fits(producer.send(topic, value, { metadata, id: packed.id })))
      return warn(`The event ${id} went to "${topic}" unchanged, since it is too large to carry its error: ${error}`);
    // It has come through another event system, or before a limit was lowered.
    const reason = `the event ${id}, which is too large for one letter: ${error}`;
    if (packed.isKey) await this.#sendBare(producer, value, `The value of ${reason}`, attempts);
    const bytes = encodeFrame({ ...frame, first: frame.first + event.at, events: [packed] });
    await this.#sendParts(bytes, reason, attempts, signal);
  }

  /** Sends a letter that is no event, and so cannot be sent again. */
  #sendBare(producer: StreamProducer, value: unknown, error: string, attempts: number): Promise<void> {
    const { publisher, topic, group } = this.#options;
    const short = error.slice(0, Math.min(maxErrorLength, publisher.largest / 16));
    const letter: DeadLetter = { id: '', metadata: undefined, group, attempts, error: short };
    return producer.send(deadLetterTopic(topic), value, { metadata: letter });
  }

  async #sendParts(bytes: Uint8Array, error: string, attempts: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const size = Math.floor(this.#options.publisher.largest / 2);
    const count = Math.ceil(bytes.length / size);
    const send = (at: number): Promise<void> => {
      const part = Buffer.from(bytes.subarray(at * size, (at + 1) * size));
      return this.#sendBare(
        this.#producerFor(undefined),
        part,
        `Part ${at + 1} of ${count} of a message: ${error}`,
        attempts,
      );
    };
    await Promise.all(Array.from({ length: count }, (_, at) => send(at)));
  }

  /** The consumer's store, unless its codec could change or refuse a value that has come another way. */
  get #plainStore(): Store | undefined {
    const { store } = this.#options;
    return store?.hasOwnCodec ? undefined : store;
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

/**
 * Fetches a stored value for its dead letter. Returns the raw bytes if the codec rejects them, or if the store has its
 * own codec, whose result may not be serializable.
 */
async function valueOf(ref: ObjectRef<unknown>, home: Store | undefined, signal: AbortSignal): Promise<unknown> {
  if (home === undefined) return ref.get({ signal });
  const verbatim = async (): Promise<Verbatim> => new Verbatim(await home.bytes(ref.key, { signal }));
  if (home.hasOwnCodec) return verbatim();
  return ref
    .get({ signal })
    .catch((error: unknown) =>
      error instanceof StoreError && error.code === 'corrupt' ? verbatim() : Promise.reject(error),
    );
}

/** @returns false if the letter was refused for what it holds, so that it would be refused again */
async function fits(sending: Promise<void>): Promise<boolean> {
  try {
    await sending;
    return true;
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'not_serializable') return false;
    throw error;
  }
}

/** A value that cannot be decoded is sent as bytes. */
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
