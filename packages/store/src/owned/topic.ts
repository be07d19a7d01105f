// Topics: ordered streams of values through an object server. `Topic` is the sender, and `followTopic` the reader.

import { ClusterError, isInteger, onAbort, refuseUnknown } from '@muster/base';
import { endedBy } from '@muster/rexi';
import { ofCalls, type CallOptions } from '../connector.ts';
import { StoreError } from '../errors.ts';
import { keyOf, type KeyLike } from '../object-ref.ts';
import type { HoldContext } from './hold-token.ts';
import { checkedMs } from './owned.ts';
import { Renewal } from './renewal.ts';

/*
 *     future 1 ──> { items, next: future 2 } ──> { items, next: future 3 } ──> { items }
 *
 * Each part of a topic is a future, whose value names the next: a follower waits at the server, and misses nothing however late
 * it starts. All parts share one lease, which the sender extends while it lives.
 */
interface Part<T> {
  readonly items: readonly T[];
  /** The key of the next part. Absent in the last one. */
  readonly next?: string;
}

/** A copy of a value at the time of `send`. */
interface Unsent<T> {
  readonly value: T;
  readonly bytes: number;
  /** False until it is known that it fits in a part. */
  fits: boolean;
}

/** An upper bound of the bytes that a part needs besides its values and the next key. */
const partBytes = 256;

/** A part that is being sent. */
interface Sending {
  readonly bytes: Uint8Array;
  /** Number of its values. */
  readonly count: number;
  readonly isLast: boolean;
}

/** Options of `topic`, which opens a topic for writing. */
export interface TopicOptions extends CallOptions {
  /** Number of values to send together. Default: 1. */
  readonly batch?: number | undefined;
  /** How long values stay after the topic was closed or its process has died, in ms. Default: 60,000. */
  readonly ms?: number | undefined;
}

/** Options of `follow`, which reads a topic. */
export interface FollowOptions extends CallOptions {
  /** Removes values after reading them, for a topic with a single reader. Default: they stay for other readers. */
  readonly drop?: boolean | undefined;
}

/**
 * A sequence of values for everyone who has its key.
 *
 * Every follower gets all values in order, however late it starts. A value may have 510 levels, and must fit into one
 * object of the server. Only the server's budget slows a fast sender.
 */
export class Topic<T> implements AsyncDisposable {
  /** The start for readers. */
  readonly key: string;
  readonly #ground: HoldContext;
  readonly #lease: string;
  readonly #ms: number;
  readonly #batch: number;
  readonly #renewal: Renewal;
  /** Bytes for the values of one part. */
  readonly #room: number;
  readonly #unsent: Unsent<T>[] = [];
  /** The connector's keys of the next part to send, and of the one after it. */
  #current: string;
  #next: string | undefined;
  /** A part whose sending has failed, but which may have been stored. It is sent again unchanged before any other. */
  #unconfirmed: Sending | undefined;
  #isOver = false;
  #sending: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;

  /** @internal */
  constructor(
    ground: HoldContext,
    first: string,
    lease: string,
    { ms, batch }: { readonly ms: number; readonly batch: number },
  ) {
    this.#ground = ground;
    this.key = ground.store.wireKey(first);
    this.#current = first;
    this.#lease = lease;
    this.#ms = ms;
    this.#batch = batch;
    this.#room = ground.server.capabilities.largest - this.key.length - partBytes;
    this.#renewal = new Renewal(ground.clock, ms, () => ground.server.extend(lease, ms));
  }

  /**
   * Sends a copy of the value. Large ones are sent as references. Resolves when the value can be read, or waits for its
   * batch.
   * @throws ClusterError `not_serializable` for a value that cannot be serialized or is too large; it is skipped
   * @throws StoreError `closed`, `full`; unsent values are sent with the next ones
   */
  async send(value: T, options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'send');
    if (this.#closing || this.#isOver || this.#unconfirmed?.isLast)
      throw new StoreError('closed', { key: this.key, detail: 'the topic was closed' });
    const unsent = this.#copy(value);
    this.#unsent.push(unsent);
    if (!unsent.fits) await this.#inOrder(() => this.#check(unsent));
    if (this.#unsent.length >= this.#batch) await this.flush(options);
  }

  /** Sends an incomplete batch now. */
  flush(options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'flush');
    return this.#inOrder(() => this.#send(options, false));
  }

  /** Sends the remaining values and the end. Values stay for `ms`. May be called twice. */
  close(options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'close');
    this.#closing ??= this.#inOrder(async () => {
      try {
        await this.#send(options, true);
      } catch (error) {
        this.#closing = undefined;
        throw error;
      }
      this.#renewal.stop();
      await this.#ground.server.extend(this.#lease, this.#ms, options);
    });
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #copy(value: T): Unsent<T> {
    try {
      const copy = this.#ground.store.measuredCopy(value);
      return { ...copy, fits: copy.bytes <= this.#room };
    } catch (error) {
      throw error instanceof ClusterError && error.text.includes('nested deeper') ? tooDeep(error) : error;
    }
  }

  /** Packs a value that may be too large, so that its own `send` fails and no other call. It may fit once it is compressed. */
  async #check(unsent: Unsent<T>): Promise<void> {
    try {
      await this.#pack([unsent], { next: this.key });
      unsent.fits = true;
    } catch (error) {
      this.#unsent.splice(this.#unsent.indexOf(unsent), 1);
      throw error;
    }
  }

  async #send(options: CallOptions, last: boolean): Promise<void> {
    if (this.#unconfirmed) await this.#store(this.#unconfirmed, options);
    // A value that waits for its check was sent after this call.
    const unchecked = this.#unsent.findIndex(({ fits }) => !fits);
    let left = unchecked < 0 ? this.#unsent.length : unchecked;
    // The end is a part even without values.
    const min = last ? 0 : 1;
    while (!this.#isOver && left >= min) {
      const part = await this.#part(options, this.#fitting(left), last);
      await this.#store(part, options);
      left -= part.count;
    }
  }

  /** How many of the next `max` values fit in one part. */
  #fitting(max: number): number {
    let bytes = 0;
    const beyond = this.#unsent.findIndex((unsent, at) => at === max || (bytes += unsent.bytes) > this.#room);
    return beyond < 0 ? max : Math.max(1, beyond);
  }

  /** The next `count` values, or fewer if they exceed a limit together. */
  async #part(options: CallOptions, count: number, last: boolean): Promise<Sending> {
    const { server, store } = this.#ground;
    const isLast = last && count === this.#unsent.length;
    if (!isLast) this.#next ??= await server.promise({ ...options, lease: this.#lease });
    const next = isLast || this.#next === undefined ? {} : { next: store.wireKey(this.#next) };
    try {
      return { bytes: await this.#pack(this.#unsent.slice(0, count), next), count, isLast };
    } catch (error) {
      if (!(error instanceof ClusterError && error.code === 'not_serializable')) throw error;
      if (count > 1) return this.#part(options, Math.ceil(count / 2), last);
      // The value never fits, and would block all others.
      this.#unsent.shift();
      throw error;
    }
  }

  async #pack(values: readonly Unsent<T>[], next: Pick<Part<T>, 'next'>): Promise<Uint8Array> {
    const { server, store } = this.#ground;
    const bytes = await store.pack({ items: values.map(({ value }) => value), ...next } satisfies Part<T>);
    const { largest } = server.capabilities;
    if (bytes.length <= largest) return bytes;
    const text = `The value has ${bytes.length} bytes, and an object of this server ${largest} at most: send it in parts.`;
    throw new ClusterError('not_serializable', text);
  }

  async #store(part: Sending, options: CallOptions): Promise<void> {
    const isAgain = part === this.#unconfirmed;
    this.#unconfirmed = part;
    try {
      await this.#ground.server.set(this.#current, part.bytes, options);
    } catch (error) {
      // Only this topic settles its parts, so the first attempt was successful.
      if (!(isAgain && error instanceof StoreError && error.code === 'settled')) throw error;
    }
    this.#unconfirmed = undefined;
    this.#isOver = part.isLast;
    this.#unsent.splice(0, part.count);
    this.#current = this.#next ?? this.#current;
    this.#next = undefined;
  }

  #inOrder(work: () => Promise<void>): Promise<void> {
    const sent = this.#sending.then(work);
    this.#sending = sent.catch(() => {});
    return sent;
  }
}

function tooDeep(cause: ClusterError): ClusterError {
  const text = `${cause.text}. A topic needs 2 of these levels: store the value, and send its reference.`;
  return new ClusterError('not_serializable', text, { cause });
}

/** Creates a topic. @throws ClusterError `bad_options` */
export async function openTopic<T>(
  ground: HoldContext,
  { batch = 1, ms = 60_000, ...options }: TopicOptions,
): Promise<Topic<T>> {
  if (!isInteger(batch, 1, Infinity))
    throw new ClusterError('bad_options', `batch must be a positive integer; got ${String(batch)}.`, {
      detail: 'batch',
    });
  const terms = { batch, ms: checkedMs(ms) };
  const lease = await ground.server.lease(ms, options);
  return new Topic<T>(ground, await ground.server.promise({ ...options, lease }), lease, terms);
}

/**
 * Reads the values of a topic from the first one. Ends with the topic, or when the reader stops, even while it waits.
 * With a `timeout`, it waits up to that for each part, otherwise without a limit.
 * @throws StoreError `evicted` if the sender has died or the topic ended long ago, `timeout`, `cancelled`
 */
export function followTopic<T>(
  { store }: HoldContext,
  from: KeyLike,
  options: FollowOptions,
): AsyncGenerator<T, void, undefined> {
  const waiting = new AbortController();
  let hasLeft = false;
  const values = valuesOf<T>(store, from, options, waiting);
  return endedBy(
    ignoreCancel(values, () => hasLeft),
    () => {
      hasLeft = true;
      waiting.abort();
    },
  );
}

/** A reader that stops does not get an error for the cancelled wait. */
async function* ignoreCancel<T>(values: AsyncIterable<T>, hasLeft: () => boolean): AsyncGenerator<T, void, undefined> {
  try {
    yield* values;
  } catch (error) {
    if (!hasLeft()) throw error;
  }
}

async function* valuesOf<T>(
  store: HoldContext['store'],
  from: KeyLike,
  { drop = false, signal, ...options }: FollowOptions,
  waiting: AbortController,
): AsyncGenerator<T, void, undefined> {
  const cancel = (): void => waiting.abort(signal?.reason);
  if (signal?.aborted === true) cancel();
  const forget = signal && onAbort(signal, cancel);
  const bounds = { ...options, signal: waiting.signal };
  try {
    for (let key: string | undefined = keyOf(from); key !== undefined;) {
      const { items, next }: Part<T> = await partAt<T>(store, key, bounds);
      yield* items;
      if (drop) await store.drop(key, bounds);
      key = next;
    }
  } finally {
    forget?.();
  }
}

/** A topic may be idle for longer than the maximum duration of one request. */
async function partAt<T>(store: HoldContext['store'], key: string, options: CallOptions): Promise<Part<T>> {
  for (;;) {
    try {
      return (await store.get(key, options)) as Part<T>;
    } catch (error) {
      const isQuiet = error instanceof StoreError && error.code === 'timeout';
      if (!isQuiet || options.timeout !== undefined || options.deadline !== undefined) throw error;
    }
  }
}
