import { createHash } from 'node:crypto';
import type { JetStreamClient, JetStreamManager, StoredMsg } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/transport-node';
import { ClusterError, type Rules } from '@muster/base';
import { holdNats, natsAddress, natsLibraries, openNats, someTime } from '@muster/store/clients';
import type { LogBackend, Span } from '../backend/backend.ts';
import type { LogSeams } from '../backend/backed-logs.ts';
import { BackedLogs } from '../backend/backed-logs.ts';
import { readRecord } from '../backend/record.ts';
import { Watchers } from '../backend/watchers.ts';
import { LogError, type LogErrorCode } from '../errors.ts';
import type { LogStore } from '../log.ts';
import { checkStore } from './options.ts';

export interface NatsLogsOptions extends LogSeams {
  /** Addresses of servers. Default `nats://127.0.0.1:4222`. */
  readonly servers?: readonly string[];
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
  /** Named in errors. Default `nats`. */
  readonly name?: string;
  /** The JetStream stream that holds the logs; made if it is not there. Default `MUSTER_LOG`. */
  readonly stream?: string;
  /** Servers that keep each entry, if the stream is made: 3 survive the loss of one. Default 1. */
  readonly replicas?: number;
  /** Milliseconds for connecting, and for a call. Default 10 s. */
  readonly timeout?: number;
}

const rules: Rules<Omit<NatsLogsOptions, 'name' | keyof LogSeams>> = {
  ...natsAddress,
  stream: {
    holds: (value) => typeof value === 'string' && /^[^\s.*>/\\]+$/.test(value),
    is: 'a text without spaces, dots, slashes, * and >',
  },
  replicas: { holds: (value) => [1, 2, 3, 4, 5].includes(value as number), is: 'a number from 1 to 5' },
  timeout: someTime,
};

/** Bytes of a message that are left to what is beside the values. */
const headroom = 8_192;
/** JetStream's number of the error that another message has the expected sequence. */
const wrongSequence = 10_071;
/** The errors of JetStream, by number, that mean that there is no room: account, server, disk, stream. */
const fullCodes = [10_002, 10_023, 10_028, 10_047, 10_077, 10_122];
/** Records that are asked for one by one, before a consumer is made for the rest. */
const singleReads = 16;
/** Records that a consumer is asked for at a time. */
const pageRecords = 256;

/** Logs that are remembered; of more, those that were set longest ago are forgotten, and looked up again. */
const maxLogs = 10_000;

/** Of each log the sequence of one message, by the position at which it ends. */
class Marks {
  readonly #all: Map<string, { readonly position: number; readonly sequence: number }> = new Map();

  get(log: string, position: number): number | undefined {
    const known = this.#all.get(log);
    return known?.position === position ? known.sequence : undefined;
  }

  set(log: string, position: number, sequence: number): void {
    this.#all.delete(log);
    if (this.#all.size >= maxLogs) this.#all.delete(this.#all.keys().next().value as string);
    this.#all.set(log, { position, sequence });
  }

  delete(log: string): void {
    this.#all.delete(log);
  }
}

/**
 * Logs in a stream of NATS JetStream, a subject each. Needs `@nats-io/transport-node` and `@nats-io/jetstream`. An append is acknowledged
 * when the servers of the stream have it; each writes to its disk every two minutes unless its `sync_interval` says `always`.
 * @throws ClusterError `bad_options`, also if a package is not installed, or for a stream that holds no logs; LogError `unavailable`
 */
export async function natsLogs(options: NatsLogsOptions = {}): Promise<LogStore> {
  checkStore('nats', options, rules);
  const { name = 'nats', servers = ['nats://127.0.0.1:4222'], stream = 'MUSTER_LOG', timeout = 10_000 } = options;
  const { transport, library } = await natsLibraries('nats log');
  let connection: NatsConnection | undefined;
  try {
    connection = await openNats(transport, { ...options, servers, timeout });
    const manager = await library.jetstreamManager(connection, { timeout });
    const isDirect = await haveStream(manager, stream, options.replicas ?? 1);
    const client = library.jetstream(connection, { timeout });
    const maxBytes = Math.min(1_000_000, (connection.info?.max_payload ?? Infinity) - headroom);
    const backend = new NatsBackend({ connection, manager, client, stream, isDirect });
    return new BackedLogs({ ...options, name, reach: 'network', timeout, maxBytes, backend });
  } catch (cause) {
    await connection?.close();
    if (cause instanceof ClusterError) throw cause;
    throw new LogError('unavailable', {
      store: name,
      detail: `no JetStream answers: ${(cause as Error).message}`,
      cause,
    });
  }
}

/** Finds the stream or makes it. True if any of its servers may be asked: with several, only the leader knows the newest entry. */
async function haveStream(manager: JetStreamManager, name: string, replicas: number): Promise<boolean> {
  const subjects = [`${name}.*`];
  const { config } = await manager.streams.info(name).catch(() =>
    manager.streams.add({
      name,
      subjects,
      num_replicas: replicas,
      allow_direct: true,
      // Nothing goes to make room for something else.
      discard: 'new',
      // Tells followers of what is stored.
      republish: { src: `${name}.*`, dest: `${name}_STORED.{{wildcard(1)}}`, headers_only: true },
    }),
  );
  if (config.subjects?.[0] !== subjects[0] || config.discard !== 'new' || config.max_age > 0 || !config.republish)
    throw new ClusterError(
      'bad_options',
      `The stream ${name} exists and holds no logs: give another name as "stream".`,
    );
  return config.num_replicas === 1 && config.allow_direct;
}

interface NatsParts {
  readonly connection: NatsConnection;
  readonly manager: JetStreamManager;
  readonly client: JetStreamClient;
  readonly stream: string;
  readonly isDirect: boolean;
}

/**
 * Each record is a message. JetStream stores one only if the newest message of its subject has the expected sequence, which this
 * backend remembers beside the position.
 */
class NatsBackend implements LogBackend {
  readonly #parts: NatsParts;
  readonly #watchers: Watchers = new Watchers();
  /** Sequence of the message that ends at a position: of each log the newest, and the one that was read last. */
  readonly #ends: Marks = new Marks();
  readonly #read: Marks = new Marks();
  /** Each ends a request that waits for its answer. */
  readonly #requests: Set<(error: Error) => void> = new Set();
  #isBusy = false;

  constructor(parts: NatsParts) {
    this.#parts = parts;
    this.busy(false);
    void this.#follow();
  }

  async append(log: string, record: Uint8Array, { first, last }: Span): Promise<boolean> {
    const sequence = this.#ends.get(log, first - 1) ?? (await this.#endAt(log, first - 1));
    if (sequence === undefined) return false;
    this.#ends.delete(log);
    try {
      const expect = { lastSubjectSequence: sequence };
      const publishing = this.#parts.client.publish(this.#subject(log), record, { expect });
      const { seq } = await this.#unlessCut(publishing);
      this.#ends.set(log, last, seq);
      return true;
    } catch (error) {
      if ((error as { code?: unknown }).code === wrongSequence) return false;
      throw error;
    }
  }

  /** The sequence to expect if the log ends there; undefined if it does not. */
  async #endAt(log: string, position: number): Promise<number | undefined> {
    const newest = await this.#newest(log);
    const end = newest === undefined ? 0 : readRecord(newest.data).last;
    return end === position ? (newest?.seq ?? 0) : undefined;
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    return (await this.#newest(log))?.data;
  }

  async *read(log: string, after: number): AsyncGenerator<readonly Uint8Array[]> {
    const newest = await this.#newest(log);
    if (newest === undefined || readRecord(newest.data).last <= after) return;
    let next = await this.#find(log, after, newest.seq);
    for (let n = 0; n < singleReads && next <= newest.seq; n += 1) {
      const message = await this.#message({ seq: next, next_by_subj: this.#subject(log) });
      if (message === undefined) return;
      this.#read.set(log, readRecord(message.data).last, message.seq);
      yield [message.data];
      next = message.seq + 1;
    }
    if (next <= newest.seq) yield* this.#consume(log, next, newest.seq);
  }

  async *#consume(log: string, from: number, to: number): AsyncGenerator<readonly Uint8Array[]> {
    const { client, stream } = this.#parts;
    const options = { filter_subjects: this.#subject(log), deliver_policy: 'by_start_sequence', opt_start_seq: from };
    const consumer = await client.consumers.get(stream, options as never);
    try {
      for (let at = from - 1; at < to;) {
        const page: Uint8Array[] = [];
        for await (const message of await consumer.fetch({ max_messages: pageRecords })) {
          page.push(message.data);
          at = message.seq;
          if (at >= to) break;
        }
        // The rest was trimmed meanwhile.
        if (page.length === 0) return;
        yield page;
      }
    } finally {
      await consumer.delete().catch(() => undefined);
    }
  }

  /** The sequence from which on the records lie that end behind the position: found by halving, because logs share the stream. */
  async #find(log: string, after: number, newest: number): Promise<number> {
    const known = this.#read.get(log, after);
    if (known !== undefined) return known + 1;
    if (after === 0) return 0;
    let [from, to] = [0, newest];
    while (from < to) {
      const middle = Math.floor((from + to) / 2);
      const message = await this.#message({ seq: middle, next_by_subj: this.#subject(log) });
      if (message !== undefined && readRecord(message.data).last <= after) from = message.seq + 1;
      else to = middle;
    }
    return from;
  }

  async trim(log: string, upTo: number): Promise<void> {
    const newest = await this.#newest(log);
    if (newest === undefined || upTo === 0) return;
    const { manager, stream } = this.#parts;
    const isAll = readRecord(newest.data).last <= upTo;
    const seq = isAll ? newest.seq : await this.#find(log, upTo, newest.seq);
    // To the server, 0 and 1 mean that everything goes.
    if (seq > 1) await manager.streams.purge(stream, { filter: this.#subject(log), seq });
  }

  async remove(log: string): Promise<void> {
    this.#ends.delete(log);
    this.#read.delete(log);
    await this.#parts.manager.streams.purge(this.#parts.stream, { filter: this.#subject(log) });
  }

  watch(log: string, wake: () => void): () => void {
    const { connection, stream } = this.#parts;
    const stop = this.#watchers.add(log, wake);
    const subscription = connection.subscribe(`${stream}_STORED.${tokenOf(log)}`, { callback: () => wake() });
    // The server has the subscription when it has answered.
    connection.flush().then(wake, wake);
    return () => {
      stop();
      subscription.unsubscribe();
    };
  }

  busy(is: boolean): void {
    this.#isBusy = is;
    holdNats(this.#parts.connection, is);
  }

  /** After a new connection, followers may have missed appends. The client also makes new timers and sockets, which keep the process alive. */
  async #follow(): Promise<void> {
    for await (const { type } of this.#parts.connection.status()) {
      this.busy(this.#isBusy);
      if (type !== 'disconnect' && type !== 'reconnect') continue;
      // The client loses what it was given while it was connecting, too.
      for (const fail of this.#requests) fail(new Error('the connection was cut'));
      this.#watchers.wakeAll();
    }
  }

  async close(): Promise<void> {
    await this.#parts.connection.close();
  }

  codeOf(error: unknown): LogErrorCode | undefined {
    return fullCodes.includes((error as { code?: number }).code ?? 0) ? 'full' : undefined;
  }

  #newest(log: string): Promise<StoredMsg | undefined> {
    return this.#message({ last_by_subj: this.#subject(log) });
  }

  async #message(
    query: { last_by_subj: string } | { next_by_subj: string; seq: number },
  ): Promise<StoredMsg | undefined> {
    const { manager, stream, isDirect } = this.#parts;
    const asked = isDirect ? manager.direct.getMessage(stream, query) : manager.streams.getMessage(stream, query);
    return (await this.#unlessCut(asked)) ?? undefined;
  }

  /** The client waits for an answer also when the connection is gone on which it would have come. */
  #unlessCut<T>(request: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#requests.add(reject);
      request.then(resolve, reject).finally(() => this.#requests.delete(reject));
    });
  }

  #subject(log: string): string {
    return `${this.#parts.stream}.${tokenOf(log)}`;
  }
}

/** Names may have dots, spaces and whatever else means something in a subject. */
function tokenOf(log: string): string {
  return createHash('sha256').update(log).digest('base64url');
}
