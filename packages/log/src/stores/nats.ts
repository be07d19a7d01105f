import { createHash } from 'node:crypto';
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
  riskOf,
  type Newest,
  type StoredMessage,
  type WantedStream,
} from '@muster/backends/nats';
import { aFunction, ClusterError, type Rules, type Timer } from '@muster/base';
import type { LogBackend, Span } from '../backend/backend.ts';
import type { LogSeams } from '../backend/backed-logs.ts';
import { BackedLogs, logErrorOf } from '../backend/backed-logs.ts';
import { readRecord } from '../backend/record.ts';
import { Watchers } from '../backend/watchers.ts';
import { LogError } from '../errors.ts';
import type { LogStore } from '../log.ts';
import { checkStore } from './options.ts';

export interface NatsLogsOptions extends LogSeams, NatsOptions, JetStreamOptions {
  /** Named in errors. Default `nats`. */
  readonly name?: string;
  /** The JetStream stream that holds the logs; made if it is not there. Default `MUSTER_LOG`. */
  readonly stream?: string;
  /** Called once per outage, and if the stream's settings can lose entries. Default: a warning of the process. */
  readonly report?: ((text: string) => void) | undefined;
}

const rules: Rules<Omit<NatsLogsOptions, 'name' | keyof LogSeams>> = {
  ...natsRules,
  ...jetStreamRules,
  stream: aStreamName,
  report: aFunction,
};

type Stream = Awaited<ReturnType<typeof haveStream>>;

/** Bytes of a message that are left to what is beside the values. */
const headroom = 8_192;
/** Records that are asked for one by one, before a consumer is made for the rest. */
const singleReads = 16;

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

  clear(): void {
    this.#all.clear();
  }
}

/**
 * Logs in a stream of NATS JetStream, a subject each. Needs `@nats-io/transport-node` and `@nats-io/jetstream`. An append is acknowledged
 * when the servers of the stream have it; each writes to its disk every two minutes unless its `sync_interval` says `always`.
 * @throws ClusterError `bad_options`, also if a package is not installed, or for a stream that holds no logs or has too few replicas; LogError `unavailable`
 */
export async function natsLogs(options: NatsLogsOptions = {}): Promise<LogStore> {
  checkStore('nats', options, rules);
  const { name = 'nats', stream = 'MUSTER_LOG', replicas, budget, report = warn } = options;
  // Tells followers of what is stored.
  const republish = { src: `${stream}.*`, dest: `${stream}_STORED.{{wildcard(1)}}`, headers_only: true };
  const wanted: WantedStream = {
    config: { name: stream, subjects: [`${stream}.*`], allow_direct: true, republish },
    replicas,
    budget,
    fits: (config) => config.discard === 'new' && config.max_age === 0 && config.republish !== undefined,
    otherwise: 'holds no logs: give another name as "stream"',
  };
  let nats: NatsConnection | undefined;
  try {
    nats = await NatsConnection.open('nats log', options);
    const found = await haveStream(nats, wanted);
    const risk = riskOf(found);
    if (risk) report(risk);
    nats.reportOutages(`The log store "${name}"`, report);
    const maxBytes = Math.min(1_000_000, nats.maxPayload - headroom);
    const backend = new NatsBackend(nats, found, wanted);
    return new BackedLogs({ ...options, name, reach: 'network', timeout: nats.timeout, maxBytes, backend });
  } catch (cause) {
    await nats?.close();
    if (!(cause instanceof BackendError)) throw cause;
    const { code, detail } = cause;
    if (code === 'refused') throw new ClusterError('bad_options', `The nats logs cannot open: ${detail}.`, { cause });
    throw logErrorOf(cause, name);
  }
}

/**
 * Each record is a message. JetStream stores one only if the newest message of its subject has the expected sequence, which this
 * backend remembers beside the position.
 */
class NatsBackend implements LogBackend {
  readonly #nats: NatsConnection;
  readonly #messages: Messages;
  readonly #wanted: WantedStream;
  readonly #mayHaveReplicas: boolean;
  readonly #watchers: Watchers = new Watchers();
  /** Sequence of the message that ends at a position: of each log the newest, and the one that was read last. */
  readonly #ends: Marks = new Marks();
  readonly #read: Marks = new Marks();
  /** Of the names that `isAmbiguous` finds: whether each has the subject that they share. */
  readonly #isOwner: Map<string, boolean> = new Map();
  /** Those of them for which the server has said so since it could last have lost its data. */
  readonly #claimed: Set<string> = new Set();
  #looking: Timer | undefined;

  constructor(nats: NatsConnection, stream: Stream, wanted: WantedStream) {
    this.#nats = nats;
    this.#messages = new Messages(nats, stream);
    this.#mayHaveReplicas = nats.isInCluster || stream.config.num_replicas > 1;
    this.#wanted = wanted;
    nats.hold(false);
    nats.observe({
      lost: () => this.#forget(),
      // Followers may have missed appends.
      back: () => void nats.flush().then(wakeAll, wakeAll),
    });
    const wakeAll = (): void => this.#watchers.wakeAll();
  }

  async append(log: string, record: Uint8Array, { first, last }: Span): Promise<boolean> {
    let sequence = this.#ends.get(log, first - 1) ?? (await this.#endAt(log, first - 1));
    while (sequence !== undefined) {
      this.#ends.delete(log);
      const stored = await this.#store(this.#subject(log), record, sequence);
      if (stored !== undefined) {
        this.#ends.set(log, last, stored);
        return true;
      }
      // The server may expect another sequence although the log still ends there: see `Newest`.
      const now = await this.#endAt(log, first - 1);
      sequence = now === sequence ? undefined : now;
    }
    return false;
  }

  /** The sequence to expect if the log ends there; undefined if it does not. */
  async #endAt(log: string, position: number): Promise<number | undefined> {
    const newest = await this.#newest(log);
    const end = newest === undefined ? 0 : readRecord(newest.data).last;
    return end === position ? (newest?.expected ?? 0) : undefined;
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    return (await this.#newest(log))?.data;
  }

  async *read(log: string, after: number, seen?: Uint8Array): AsyncGenerator<readonly Uint8Array[]> {
    const newest = await this.#newest(log);
    const end = newest === undefined ? 0 : readRecord(newest.data).last;
    const marked = end > after ? await this.#behindMark(log, after) : undefined;
    if (seen !== undefined && marked === undefined && !(await this.#goesOnFrom(log, seen, newest)))
      throw new LogError('conflict', { log, detail: `the entries up to ${after} were lost or removed` });
    if (newest === undefined || end <= after) return;
    let next = marked?.sequence ?? (await this.#find(log, after, newest.sequence));
    for (let n = 1; next <= newest.sequence; n += 1) {
      const message = marked?.sequence === next ? marked : await this.#next(log, next);
      if (message === undefined) return;
      this.#read.set(log, readRecord(message.data).last, message.sequence);
      yield [message.data];
      next = message.sequence + 1;
      if (n % singleReads !== 0 || next > newest.sequence) continue;
      for await (const page of this.#messages.pages(this.#subject(log), next)) {
        yield page.map(({ data }) => data);
        next = (page.at(-1)?.sequence ?? newest.sequence) + 1;
        if (next > newest.sequence) return;
      }
    }
  }

  /** Whether the log still has this record, or has trimmed it. */
  async #goesOnFrom(log: string, seen: Uint8Array, newest: Newest | undefined): Promise<boolean> {
    const { last } = readRecord(seen);
    if (newest === undefined || readRecord(newest.data).last < last) return false;
    if (Buffer.compare(newest.data, seen) === 0) return true;
    const there = await this.#next(log, await this.#find(log, last - 1, newest.sequence));
    return there === undefined || readRecord(there.data).first > last || Buffer.compare(there.data, seen) === 0;
  }

  /** The record behind the one that was read last, if it continues at the position. The stream may have been made anew. */
  async #behindMark(log: string, after: number): Promise<StoredMessage | undefined> {
    const known = this.#read.get(log, after);
    const message = known === undefined ? undefined : await this.#next(log, known + 1);
    return message && readRecord(message.data).first === after + 1 ? message : undefined;
  }

  /** The sequence from which on the records lie that end behind the position: found by halving, because logs share the stream. */
  async #find(log: string, after: number, newest: number): Promise<number> {
    if (after === 0) return 0;
    let [from, to] = [0, newest];
    while (from < to) {
      const middle = Math.floor((from + to) / 2);
      const message = await this.#next(log, middle);
      if (message !== undefined && readRecord(message.data).last <= after) from = message.sequence + 1;
      else to = middle;
    }
    return from;
  }

  async trim(log: string, upTo: number): Promise<void> {
    const newest = await this.#newest(log);
    if (newest === undefined || upTo === 0) return;
    const isAll = readRecord(newest.data).last <= upTo;
    const kept = isAll ? newest : await this.#behindMark(log, upTo);
    const seq = kept?.sequence ?? (await this.#find(log, upTo, newest.sequence));
    // To the server, 0 and 1 mean that everything goes.
    if (seq > 1) await this.#purge({ filter: this.#subject(log), seq });
  }

  async remove(log: string): Promise<void> {
    this.#ends.delete(log);
    this.#read.delete(log);
    await this.#claim(log);
    await this.#purge({ filter: this.#subject(log) });
  }

  watch(log: string, wake: (isAnew?: boolean) => void, refused: (error: unknown) => void): () => void {
    const tokens = isAmbiguous(log) ? [tokenOf(log), ownTokenOf(log)] : [tokenOf(log)];
    const subjects = tokens.map((token) => `${this.#wanted.config.name}_STORED.${token}`);
    const undo = [
      this.#watchers.add(log, wake),
      this.#nats.observe({ denied: (error, subject) => void (subjects.includes(subject) && refused(error)) }),
      ...subjects.map((subject) =>
        this.#nats.listen(subject, ({ headers }) => wake(headers?.get('Nats-Last-Sequence') === '0')),
      ),
    ];
    this.#looking ??= this.#lookLater();
    // The server has the subscription when it has answered.
    this.#nats.flush().then(
      () => wake(),
      (error: BackendError) => (error.retryable ? wake() : refused(error)),
    );
    return () => undo.forEach((run) => run());
  }

  /**
   * What tells of an append is lost while the route between two servers is broken, and no client notices. Nothing tells of a
   * removal. So one request for all followers asks now and then whether the stream has changed since `known`.
   */
  #lookLater(known?: string): Timer {
    return this.#nats.clock.after(this.#nats.timeout / 2, () => void this.#look(known));
  }

  async #look(known: string | undefined): Promise<void> {
    if (this.#watchers.size === 0) return void (this.#looking = undefined);
    const now = await this.#nats
      .ask(({ streams }) => streams.info(this.#wanted.config.name))
      .then(
        ({ created, state }) => `${created} ${state.last_seq} ${state.messages}`,
        () => undefined,
      );
    if (now !== undefined && now !== known) this.#watchers.wakeAll();
    if (this.#looking !== undefined) this.#looking = this.#lookLater(now);
  }

  busy(is: boolean): void {
    this.#nats.hold(is);
  }

  close(): Promise<void> {
    this.#looking?.cancel();
    this.#looking = undefined;
    return this.#nats.close();
  }

  async #newest(log: string): Promise<Newest | undefined> {
    await this.#claim(log);
    return this.#messages.newest(this.#subject(log)).catch((error: unknown) => this.#mend(error));
  }

  /** Of the names that share a subject, the first one that is used keeps it, and so finds what earlier builds have stored. */
  async #claim(log: string): Promise<void> {
    if (!isAmbiguous(log) || this.#claimed.has(log)) return;
    const [subject, own] = [`${this.#wanted.config.name}.=owner-${tokenOf(log)}`, ownTokenOf(log)];
    while (!this.#claimed.has(log)) {
      const owner = await this.#messages.newest(subject).catch((error: unknown) => this.#mend(error));
      if (owner) {
        this.#isOwner.set(log, Buffer.from(owner.data).toString() === own);
        this.#claimed.add(log);
      } else await this.#store(subject, Buffer.from(own), 0);
    }
  }

  /** Returns the sequence of the message. Undefined: the newest one of the subject has another than `behind`. */
  #store(subject: string, data: Uint8Array, behind: number): Promise<number | undefined> {
    const headers = this.#nats.newHeaders();
    headers.set('Nats-Expected-Last-Subject-Sequence', String(behind));
    // With replicas, a server of 2.9 checks that before it orders the messages, so two can pass. It checks ids afterwards.
    if (behind > 0 && this.#mayHaveReplicas && this.#nats.version.startsWith('2.9.'))
      headers.set('Nats-Msg-Id', `behind-${behind}`);
    const stored = this.#nats.storeNew(subject, data, headers);
    return stored.catch((error: unknown) => (isAnswer(error, 'wrongSequence') ? undefined : this.#mend(error)));
  }

  async #next(log: string, seq: number): Promise<StoredMessage | undefined> {
    await this.#claim(log);
    return this.#messages.get({ seq, next_by_subj: this.#subject(log) }).catch((error: unknown) => this.#mend(error));
  }

  #purge(which: { readonly filter: string; readonly seq?: number }): Promise<unknown> {
    const purged = this.#nats.ask(({ streams }) => streams.purge(this.#wanted.config.name, which));
    return purged.catch((error: unknown) => this.#mend(error));
  }

  /** Makes the stream again if the server has lost it, for the next attempt. Writers then get `conflict`. */
  async #mend(error: unknown): Promise<never> {
    if (!isAnswer(error, 'noStream') && !isUnheard(error)) throw error;
    this.#forget();
    await haveStream(this.#nats, this.#wanted);
    throw new BackendError('unreachable', `the stream ${this.#wanted.config.name} was away`, { cause: error });
  }

  /** A stream that was made anew gives the same sequences to other messages, and shared subjects to other names. */
  #forget(): void {
    this.#claimed.clear();
    this.#ends.clear();
    this.#read.clear();
  }

  #subject(log: string): string {
    return `${this.#wanted.config.name}.${this.#isOwner.get(log) === false ? ownTokenOf(log) : tokenOf(log)}`;
  }
}

function warn(text: string): void {
  // oxlint-disable-next-line no-restricted-globals -- warnings go to whoever runs the process
  process.emitWarning(text, 'MusterLogWarning');
}

/** Names may have dots, spaces and whatever else means something in a subject. */
function tokenOf(log: string): string {
  return createHash('sha256').update(log).digest('base64url');
}

/** Whether other names have the same token: in UTF-8, half of a surrogate pair is U+FFFD. */
function isAmbiguous(log: string): boolean {
  return /[\p{Cs}\ufffd]/u.test(log);
}

function ownTokenOf(log: string): string {
  return `=${createHash('sha256').update(log, 'utf16le').digest('base64url')}`;
}
