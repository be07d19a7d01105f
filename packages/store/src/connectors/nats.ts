// The `nats` connector: stores objects in a JetStream stream, under the subjects `stream.id.index`.

import { BackendError, type JetStreamOptions, type NatsOptions } from '@muster/backends';
import {
  aStreamName,
  haveStream,
  isAnswer,
  isUnheard,
  jetStreamRules,
  Messages,
  NatsConnection,
  natsRules,
  Padding,
  ReplicaCheck,
  freeBytesIn,
  type StoredMessage,
  type WantedStream,
} from '@muster/backends/nats';
import { ClusterError, type Rules } from '@muster/base';
import { settleEach, type Backend } from '../backend/backend.ts';
import { BackendConnector, namedKeys, warn, type ConnectorSeams } from '../backend/backend-connector.ts';
import type { Connector } from '../connector.ts';
import { checkConnector } from '../backend/connector-rules.ts';
import { WriteOrder } from '../backend/write-order.ts';
import { StoreError, type StoreErrorCode } from '../errors.ts';

/** Options of `natsConnector`. */
export interface NatsConnectorOptions extends ConnectorSeams, NatsOptions, JetStreamOptions {
  /** Named in keys and errors. Default `nats`. */
  readonly name?: string;
  /** The JetStream stream that holds the objects; made when it is not there, and never changed or removed. Default `MUSTER`. */
  readonly stream?: string;
}

const rules: Rules<Omit<NatsConnectorOptions, 'name' | keyof ConnectorSeams>> = {
  ...natsRules,
  ...jetStreamRules,
  stream: aStreamName,
};

type Headers = ReturnType<NatsConnection['newHeaders']>;

/** Bytes of the largest message, headers included. This is also the server's default limit. */
const messageBytes = 2 ** 20;
/** The bytes of a message that are reserved for its headers. */
const headerBytes = 1024;
/** Maximum bytes of a subject behind the stream's name: an id of 23 and an index of 10, each after a dot. */
const afterName = 35;
/** Maximum number of chunks of one object in flight. */
const chunksUnderWay = 8;
/**
 * The first message of a chunked object has this header instead of a body, so that a lookup transfers no bytes. It holds the
 * object's size and its number of messages.
 */
const sizeHeader = 'Muster-Size';
const chunksHeader = 'Muster-Chunks';

/** The id of an object that was put as a single message ends with an extra 1. */
const idForm = /^[A-Za-z0-9_-]{21}[AQgw]1?$/;

/**
 * Stores objects as messages of a JetStream stream. The object and key-value stores of NATS do the same, but this leaves no
 * marker for an evicted object. Needs `@nats-io/transport-node` and `@nats-io/jetstream`. An object above 1 MiB takes several
 * messages, and exists once the last is acknowledged. A stream at its limit fails with `full`.
 * @throws ClusterError `bad_options`, also if a package is not installed, or for a stream that is not Muster's or has too few
 * replicas; StoreError `lost`.
 */
export async function natsConnector(options: NatsConnectorOptions = {}): Promise<Connector> {
  checkConnector('nats', options, rules);
  const { name = 'nats', stream = 'MUSTER', replicas = 1, budget, clock, entropy, report = warn } = options;
  const wanted: WantedStream = {
    config: { name: stream, subjects: [`${stream}.*.*`], allow_direct: true, max_msgs_per_subject: 1 },
    replicas,
    budget,
    fits: ({ retention, discard, max_age: age }) => retention === 'limits' && discard === 'new' && age === 0,
    otherwise: 'is none that keeps objects: give another name as "stream"',
    padding: new Padding(Buffer.byteLength(stream) + afterName),
  };
  let nats: NatsConnection | undefined;
  try {
    nats = await NatsConnection.open('nats connector', options);
    const found = await haveStream(nats, wanted);
    const risk = wanted.padding.riskOf(found, nats.version);
    if (risk) report(risk);
    const chunk = Math.min(messageBytes - headerBytes, freeBytesIn(nats, found, headerBytes).bytes);
    const backend = new NatsBackend(nats, new Messages(nats, found), wanted, chunk);
    const { servers, timeout } = nats;
    const given = Object.entries({ ...options, ...nats.files }).filter(
      ([option, value]) => option in rules && value !== undefined,
    );
    return new BackendConnector({
      clock,
      entropy,
      report,
      timeout,
      keys: namedKeys(name, idForm),
      backend,
      config: { kind: 'nats', name, servers, stream, replicas, timeout, ...Object.fromEntries(given) },
      capabilities: { reach: 'network', durable: true, largest: 2 ** 30 },
    });
  } catch (cause) {
    await nats?.close();
    if (!(cause instanceof BackendError)) throw cause;
    const { code, detail } = cause;
    if (code === 'refused')
      throw new ClusterError('bad_options', `The nats connector cannot open: ${detail}.`, { cause });
    throw new StoreError(code === 'full' ? code : 'lost', { store: name, detail, cause });
  }
}

class NatsBackend implements Backend {
  readonly #nats: NatsConnection;
  readonly #messages: Messages;
  readonly #wanted: WantedStream;
  readonly #replicas: ReplicaCheck;
  /** Bytes of an object in one message. */
  readonly #chunk: number;
  readonly #order: WriteOrder;

  constructor(nats: NatsConnection, messages: Messages, wanted: WantedStream, chunk: number) {
    this.#nats = nats;
    this.#messages = messages;
    this.#wanted = wanted;
    this.#replicas = new ReplicaCheck(nats, wanted);
    this.#chunk = chunk;
    const { clock, timeout } = nats;
    this.#order = new WriteOrder({ clock, timeout, reach: () => nats.flush(), silences: () => nats.silences });
    nats.hold(false);
  }

  busy(is: boolean): void {
    this.#nats.hold(is);
  }

  /** The server has lost the stream, or somebody has removed it. */
  isUnprepared(error: unknown): boolean {
    return isAnswer(error, 'noStream') || isUnheard(error);
  }

  prepare(): Promise<unknown> {
    return haveStream(this.#nats, this.#wanted);
  }

  /** Timeouts are retried too, since a call may allow more time than the connection does. */
  isTemporary(error: unknown): boolean {
    return error instanceof BackendError && (error.code === 'unreachable' || error.code === 'timeout');
  }

  idFor(id: string, size: number): string {
    return size > this.#chunk ? id : `${id}1`;
  }

  async read(id: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#objectOf(id, await this.#message(id, 0, signal), signal);
  }

  async #objectOf(id: string, first: StoredMessage | undefined, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const chunks = headerOf(first, chunksHeader);
    if (first === undefined || chunks === 0) return first?.data;
    const indexes = Array.from({ length: chunks }, (_, at) => at + 1);
    const found = (await settleEach(indexes, chunksUnderWay, (index) => this.#message(id, index, signal))).map(valueOf);
    // The object may have been evicted meanwhile, and set again. If not, a newer chunk is a late copy.
    if (found.some((chunk) => chunk === undefined || chunk.sequence > first.sequence)) {
      const now = await this.#message(id, 0, signal);
      signal.throwIfAborted();
      if (now?.sequence !== first.sequence) return this.#objectOf(id, now, signal);
    }
    if (!found.every((chunk) => chunk !== undefined)) {
      const missing = found.filter((chunk) => chunk === undefined).length;
      throw new StoreError('corrupt', { detail: `${missing} of its ${chunks} parts are missing` });
    }
    return Buffer.concat(
      found.map(({ data }) => data),
      sizeOf(first),
    );
  }

  write(id: string, bytes: Uint8Array, signal: AbortSignal, isNew = false): Promise<unknown> {
    const send = (): Promise<unknown> => this.#publish(id, bytes, signal, isNew);
    return isNew ? send() : this.#order.run('set', id, signal, send);
  }

  /** The message that describes the chunks is published last, so that the object appears atomically. */
  async #publish(id: string, bytes: Uint8Array, signal: AbortSignal, isNew: boolean): Promise<unknown> {
    if (this.#replicas.isDue) await this.#replicas.run();
    signal.throwIfAborted();
    const [chunk, check] = [this.#chunk, this.#messages.leader.checkStream];
    const sending = { signal, check, padding: this.#wanted.padding };
    const publish = (index: number, data?: Uint8Array, more?: { headers: Headers }): Promise<number> => {
      const send = (): Promise<number> => this.#nats.store(this.#subject(id, index), data, { ...more, ...sending });
      // Only puts are resent: a delayed duplicate of a `set` could replace a later `set`.
      return isNew ? this.#messages.leader.resending(send, signal) : send();
    };
    if (bytes.length <= chunk) return publish(0, bytes);
    const count = Math.ceil(bytes.length / chunk);
    for (let at = 0; at < count; at += chunksUnderWay) {
      signal.throwIfAborted();
      const indexes = Array.from({ length: Math.min(chunksUnderWay, count - at) }, (_, n) => at + n);
      const parts = indexes.map((index) => publish(index + 1, bytes.subarray(index * chunk, (index + 1) * chunk)));
      // Wait for all chunks, so that none arrives after a failed write was undone.
      for (const outcome of await Promise.allSettled(parts)) valueOf(outcome);
    }
    signal.throwIfAborted();
    const headers = this.#nats.newHeaders();
    headers.set(sizeHeader, String(bytes.length));
    headers.set(chunksHeader, String(count));
    return publish(0, undefined, { headers });
  }

  async size(id: string, signal: AbortSignal): Promise<number | undefined> {
    const first = await this.#message(id, 0, signal);
    return first && sizeOf(first);
  }

  remove(id: string, signal: AbortSignal): Promise<unknown> {
    const isSmallPut = id.length > 22;
    const send = (): Promise<void> => this.#purge(id, isSmallPut);
    return isSmallPut ? send() : this.#order.run('evict', id, signal, send);
  }

  async #purge(id: string, isSmallPut: boolean): Promise<void> {
    // A wildcard takes the server three times as long as an exact subject.
    const filter = this.#subject(id, isSmallPut ? 0 : '*');
    try {
      // While its first message is there, an object without one of its parts counts as damaged.
      await this.#messages.remove({ filter }, isSmallPut, this.#subject(id, 0));
    } catch (error) {
      if (!isAnswer(error, 'noStream')) throw error;
    }
  }

  close(): Promise<void> {
    return this.#nats.close();
  }

  codeOf(error: unknown): StoreErrorCode | undefined {
    return error instanceof BackendError && (error.code === 'timeout' || error.code === 'full')
      ? error.code
      : undefined;
  }

  #message(id: string, index: number, signal: AbortSignal): Promise<StoredMessage | undefined> {
    return this.#messages.get({ last_by_subj: this.#subject(id, index) }, signal);
  }

  #subject(id: string, index: number | '*'): string {
    return `${this.#wanted.config.name}.${id}.${index}`;
  }
}

/** Reads a numeric header, or returns 0. Only messages without a body describe chunks. */
function headerOf(message: StoredMessage | undefined, name: string): number {
  return message?.data.length === 0 ? Number(message.headers?.get(name) ?? 0) : 0;
}

function sizeOf(message: StoredMessage): number {
  return message.data.length || headerOf(message, sizeHeader);
}

function valueOf<T>(outcome: PromiseSettledResult<T>): T {
  if (outcome.status === 'fulfilled') return outcome.value;
  throw outcome.reason;
}
