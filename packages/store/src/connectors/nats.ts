import { innermost, reasonOf } from '@muster/backends';
import type { JetStreamManager } from '@nats-io/jetstream';
import type { MsgHdrs, NatsConnection } from '@nats-io/transport-node';
import { ClusterError, systemClock, type Rules } from '@muster/base';
import { settleEach, type Backend } from '../backend/backend.ts';
import { BackendConnector, namedKeys, type ConnectorSeams } from '../backend/backend-connector.ts';
import type { Connector } from '../connector.ts';
import { checkConnector, someBytes, someTime } from '../backend/connector-rules.ts';
import { StoreError, type StoreErrorCode } from '../errors.ts';
import { defined, natsAddress, natsLibraries, openNats } from './nats-client.ts';
import { Disconnected, longestRequest, NatsLink } from './nats-link.ts';

export interface NatsConnectorOptions extends ConnectorSeams {
  /** Addresses of servers. Default `nats://127.0.0.1:4222`. */
  readonly servers?: readonly string[];
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
  /** Named in keys and errors. Default `nats`. */
  readonly name?: string;
  /** The JetStream stream that holds the objects; made when it is not there, and never changed or removed. Default `MUSTER`. */
  readonly stream?: string;
  /** Copies of each object, when the stream is made. Default 1. */
  readonly replicas?: number;
  /** Most bytes in the stream, when it is made: a put above is refused. Default: what the server allows. */
  readonly budget?: number;
  /** Milliseconds for connecting, and for a call that says none itself. Default 10 s. */
  readonly timeout?: number;
}

const rules: Rules<Omit<NatsConnectorOptions, 'name' | keyof ConnectorSeams>> = {
  ...natsAddress,
  stream: {
    holds: (value) => typeof value === 'string' && /^[^\s.*>/\\]+$/.test(value),
    is: 'a text without spaces, dots, slashes, * and >',
  },
  replicas: { holds: (value) => [1, 2, 3, 4, 5].includes(value as number), is: 'a number from 1 to 5' },
  budget: someBytes,
  timeout: someTime,
};

/** Bytes of the largest message, headers included. The server's own bound is the same, unless it is told otherwise. */
const messageBytes = 2 ** 20;
/** What of it is left to the headers. */
const headerBytes = 1024;
/** Chunks of one object that are under way. */
const chunksUnderWay = 8;
/** What the first message of an object in several has instead of bytes, so that to ask for the object brings none: how many there are, and in how many messages. */
const sizeHeader = 'Muster-Size';
const chunksHeader = 'Muster-Chunks';

/** The id of what was put in one message ends with a 1. */
const idForm = /^[A-Za-z0-9_-]{21}[AQgw]1?$/;

/** Errors of JetStream, by number: there is no such stream; the servers are choosing a leader. */
const noStream = 10_059;
const unavailable = 10_008;
/** The errors of JetStream, by number, that mean that there is no room: account, server, disk, stream. */
const fullCodes = [10_002, 10_023, 10_028, 10_047, 10_077, 10_122];

/**
 * Bytes as messages of a JetStream stream, which is what the object and key-value stores of NATS are made of; unlike these it
 * leaves no marker of what was evicted. Needs `@nats-io/transport-node` and `@nats-io/jetstream`. Objects above 1 MiB are
 * several messages, and are there when the last was acknowledged. A stream at its bound refuses with `full`.
 * @throws ClusterError `bad_options`, also where a package is not installed, or for a stream that is none of ours; StoreError `lost`.
 */
export async function natsConnector(options: NatsConnectorOptions = {}): Promise<Connector> {
  checkConnector('nats', options, rules);
  const { name = 'nats', servers = ['nats://127.0.0.1:4222'], stream = 'MUSTER', timeout = 10_000 } = options;
  const { clock = systemClock, entropy, report, user, password, token, replicas = 1, budget } = options;
  const { transport, library } = await natsLibraries('nats connector');
  let connection: NatsConnection | undefined;
  try {
    connection = await openNats(transport, { servers, timeout, user, password, token });
    const manager = await library.jetstreamManager(connection, { timeout });
    const prepare = (): Promise<boolean> =>
      haveStream(manager, stream, { num_replicas: replicas, max_bytes: budget ?? -1 });
    const direct = await prepare();
    const patient = await library.jetstreamManager(connection, { timeout: longestRequest, checkAPI: false });
    const sized = (size: number, chunks: number): ReturnType<typeof transport.headers> => {
      const headers = transport.headers();
      headers.set(sizeHeader, String(size));
      headers.set(chunksHeader, String(chunks));
      return headers;
    };
    const chunk = Math.min(messageBytes, connection.info?.max_payload ?? messageBytes) - headerBytes;
    return new BackendConnector({
      clock,
      entropy,
      report,
      timeout,
      keys: namedKeys(name, idForm),
      backend: new NatsBackend({
        link: new NatsLink({ connection, clock, check: () => manager.streams.info(stream) }),
        manager: patient,
        stream,
        prepare,
        direct,
        chunk,
        sized,
      }),
      config: { kind: 'nats', name, servers, stream, replicas, timeout, ...defined({ user, password, token, budget }) },
      capabilities: { reach: 'network', durable: true, largest: 2 ** 30 },
    });
  } catch (cause) {
    await connection?.close();
    if (cause instanceof ClusterError) throw cause;
    throw new StoreError('lost', { store: name, detail: `no JetStream answers: ${reasonOf(cause)}`, cause });
  }
}

/** Finds the stream or makes it. True when any of its copies may be asked: with several, only its leader knows the newest. */
async function haveStream(
  manager: JetStreamManager,
  name: string,
  { num_replicas, max_bytes }: { num_replicas: number; max_bytes: number },
): Promise<boolean> {
  const subjects = [`${name}.*.*`];
  const { config } = await manager.streams.info(name).catch(() =>
    manager.streams.add({
      name,
      subjects,
      num_replicas,
      max_bytes,
      allow_direct: true,
      max_msgs_per_subject: 1,
      // Nothing goes to make room for something else.
      discard: 'new',
    }),
  );
  if (config.subjects?.[0] !== subjects[0] || config.discard !== 'new' || config.max_age > 0) {
    const sentence = `The stream ${name} is there, and is none that keeps objects: give another name as "stream".`;
    throw new ClusterError('bad_options', sentence);
  }
  return config.num_replicas === 1 && config.allow_direct;
}

interface NatsParts {
  readonly link: NatsLink;
  readonly manager: JetStreamManager;
  readonly stream: string;
  /** Makes the stream where there is none. */
  readonly prepare: () => Promise<unknown>;
  readonly direct: boolean;
  readonly chunk: number;
  readonly sized: (size: number, chunks: number) => MsgHdrs;
}

/** A stored message. */
interface Found {
  readonly data: Uint8Array;
  /** Absent: it is the whole object. */
  readonly headers?: Pick<MsgHdrs, 'get'> | undefined;
}

class NatsBackend implements Backend {
  readonly #parts: NatsParts;

  constructor(parts: NatsParts) {
    this.#parts = parts;
  }

  busy(is: boolean): void {
    this.#parts.link.hold(is);
  }

  reconnect(): Promise<void> {
    return this.#parts.link.reconnect();
  }

  /** The server has lost the stream, or somebody has removed it. */
  isUnprepared(error: unknown): boolean {
    return isWithoutStream(error);
  }

  prepare(): Promise<unknown> {
    return this.#parts.prepare();
  }

  isTemporary(error: unknown): boolean {
    return innermost(error) instanceof Disconnected || isUnanswered(error) || codeOf(error) === unavailable;
  }

  idFor(id: string, size: number): string {
    return size > this.#parts.chunk ? id : `${id}1`;
  }

  async read(id: string): Promise<Uint8Array | undefined> {
    const first = await this.#message(id, 0);
    const chunks = Number(first?.headers?.get(chunksHeader) ?? 0);
    if (first === undefined || chunks === 0) return first?.data;
    const indexes = Array.from({ length: chunks }, (_, at) => at + 1);
    const found = (await settleEach(indexes, chunksUnderWay, (index) => this.#message(id, index))).map(valueOf);
    if (!found.every((chunk) => chunk !== undefined)) {
      // Without its first message, the object was evicted meanwhile.
      if ((await this.#message(id, 0)) === undefined) return undefined;
      const missing = found.filter((chunk) => chunk === undefined).length;
      throw new StoreError('corrupt', { detail: `${missing} of its ${chunks} parts are missing` });
    }
    return Buffer.concat(
      found.map(({ data }) => data),
      sizeOf(first),
    );
  }

  /** What tells of the chunks comes last: with it the object is there. */
  async write(id: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    const { chunk, sized } = this.#parts;
    const publish = (index: number, data: Uint8Array, headers?: MsgHdrs): Promise<void> =>
      this.#publish(this.#subject(id, index), data, headers);
    if (bytes.length <= chunk) return publish(0, bytes);
    const count = Math.ceil(bytes.length / chunk);
    for (let at = 0; at < count; at += chunksUnderWay) {
      signal.throwIfAborted();
      const indexes = Array.from({ length: Math.min(chunksUnderWay, count - at) }, (_, n) => at + n);
      const parts = indexes.map((index) => publish(index + 1, bytes.subarray(index * chunk, (index + 1) * chunk)));
      // All of them, before one that failed is undone.
      for (const outcome of await Promise.allSettled(parts)) valueOf(outcome);
    }
    signal.throwIfAborted();
    await publish(0, new Uint8Array(), sized(bytes.length, count));
  }

  async size(id: string): Promise<number | undefined> {
    const first = await this.#message(id, 0);
    return first && sizeOf(first);
  }

  async remove(id: string): Promise<void> {
    const { link, manager, stream } = this.#parts;
    // To look for whatever begins with the id takes the server three times as long.
    const filter = this.#subject(id, id.length > 22 ? 0 : '*');
    try {
      link.mustWork();
      await manager.streams.purge(stream, { filter });
    } catch (error) {
      if (codeOf(error) !== noStream) throw error;
    }
  }

  async close(): Promise<void> {
    await this.#parts.link.close();
  }

  codeOf(error: unknown): StoreErrorCode | undefined {
    if ((error as Error).name === 'TimeoutError') return 'timeout';
    return fullCodes.includes(codeOf(error) ?? 0) ? 'full' : undefined;
  }

  /** Speaks to JetStream itself, because the functions of its client take longer than the server. */
  async #publish(subject: string, data: Uint8Array, headers?: MsgHdrs): Promise<void> {
    const reply = await this.#parts.link.request(subject, data, headers);
    const { error } = JSON.parse(Buffer.from(reply.data).toString()) as { error?: JetStreamError };
    if (error) throw Object.assign(new Error(error.description), { code: error.err_code });
  }

  async #message(id: string, index: number): Promise<Found | undefined> {
    const { link, manager, stream, direct } = this.#parts;
    const subject = this.#subject(id, index);
    if (!direct) {
      link.mustWork();
      const found = await manager.streams.getMessage(stream, { last_by_subj: subject });
      return found ? { data: found.data, headers: found.header } : undefined;
    }
    const found = await link.request(`$JS.API.DIRECT.GET.${stream}.${subject}`);
    // Only messages of the stream have data. Decoding headers takes as long as the rest.
    if (found.data.length > 0) return { data: found.data };
    const { code = 0, description = '' } = found.headers ?? {};
    if (code === 404) return undefined;
    if (code !== 0) throw Object.assign(new Error(description), { code });
    return found;
  }

  #subject(id: string, index: number | '*'): string {
    return `${this.#parts.stream}.${id}.${index}`;
  }
}

interface JetStreamError {
  readonly err_code: number;
  readonly description: string;
}

function codeOf(error: unknown): number | undefined {
  return (innermost(error) as { readonly code?: number }).code;
}

/** Whether nobody has listened: JetStream is off or still starting, or there is no such stream. */
function isUnanswered(error: unknown): boolean {
  return (innermost(error) as Error).name === 'NoResponders';
}

function isWithoutStream(error: unknown): boolean {
  return codeOf(error) === noStream || isUnanswered(error);
}

function sizeOf({ headers, data }: Found): number {
  const said = headers?.get(sizeHeader);
  return said ? Number(said) : data.length;
}

function valueOf<T>(outcome: PromiseSettledResult<T>): T {
  if (outcome.status === 'fulfilled') return outcome.value;
  throw outcome.reason;
}
