// The log store on NATS JetStream. All logs share one stream: each log is a subject, and each record a message.
// - An append names the expected sequence of the subject's newest message, so only one writer wins.
// - A read finds the sequence for a position in `SequenceIndex`, or by binary search.
// - Followers are woken by republished headers, and by a poll that catches lost notifications.
// - Names with lone surrogates may hash to the same subject; `#claim` decides which one keeps it.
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
  Padding,
  ReplicaCheck,
  lossIn,
  riskOf,
  freeBytesIn,
  type Newest,
  type StoredMessage,
  type WantedStream,
} from '@muster/backends/nats';
import { aFunction, aSwitch, ClusterError, warn as warnAs, type Rules, type Timer } from '@muster/base';
import type { LogBackend, Span } from '../backend/backend.ts';
import type { LogSeams } from '../backend/backed-logs.ts';
import { BackedLogs, logErrorOf } from '../backend/backed-logs.ts';
import { hasId, idOf, readRecord } from '../backend/record.ts';
import { Watchers } from '../backend/watchers.ts';
import { LogError } from '../errors.ts';
import type { LogStore } from '../log.ts';
import { checkStore } from './options.ts';

/** Options of `natsLogs`. */
export interface NatsLogsOptions extends LogSeams, NatsOptions, JetStreamOptions {
  /** Writes although the stream is unexpectedly in memory, or deletes messages at a limit. Default false: such writes fail. */
  readonly trustServer?: boolean | undefined;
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
  trustServer: aSwitch,
  report: aFunction,
};

type Stream = Awaited<ReturnType<typeof haveStream>>;

/** Bytes of a message that are reserved for everything but the values. */
const headroom = 8_192;
/** Records that are asked for one by one, before a consumer is made for the rest. */
const singleReads = 16;

/** The most logs in a `SequenceIndex`. Those that were set longest ago are evicted, and looked up again. */
const maxLogs = 10_000;

/** Subjects are hashes, so each record says the name of its log in this header: as JSON, in base64url. */
const nameHeader = 'Muster-Log';
/**
 * Holds the id of the record before, in base64url, by which a reader tells a trimmed log from one that was written anew. Earlier
 * builds neither write nor read it.
 */
const behindHeader = 'Muster-Behind';
/** Followed logs that are checked at a time. Readers wait behind no more than these. */
const checksUnderWay = 8;
/** Logs whose names are asked for at a time. */
const namesPerPage = 32;

interface Mark {
  readonly position: number;
  readonly sequence: number;
  /** That of the record. Undefined: the log is empty. */
  readonly id: Uint8Array | undefined;
}

/**
 * Maps log positions to JetStream sequences: for each log, it keeps the sequence of one message and the position at which that
 * ends.
 */
class SequenceIndex {
  readonly #all: Map<string, Mark> = new Map();

  get(log: string, position: number, id?: Uint8Array): Mark | undefined {
    const known = this.#all.get(log);
    if (id !== undefined && (known?.id === undefined || Buffer.compare(known.id, id) !== 0)) return undefined;
    return known?.position === position ? known : undefined;
  }

  set(log: string, record: Uint8Array, position: number, sequence: number): void {
    this.#all.delete(log);
    if (this.#all.size >= maxLogs) this.#all.delete(this.#all.keys().next().value as string);
    this.#all.set(log, { position, sequence, id: Uint8Array.from(idOf(record)) });
  }

  delete(log: string): void {
    this.#all.delete(log);
  }

  clear(): void {
    this.#all.clear();
  }
}

/**
 * Stores logs in a stream of NATS JetStream, with one subject for each log. Needs `@nats-io/transport-node` and
 * `@nats-io/jetstream`. An append is acknowledged when the servers of the stream have it; each writes to its disk every two
 * minutes unless its `sync_interval` says `always`.
 * @throws ClusterError `bad_options`, also if a package is not installed, or for a stream that holds no logs or has too few replicas; LogError `unavailable`
 */
export async function natsLogs(options: NatsLogsOptions = {}): Promise<LogStore> {
  checkStore('nats', options, rules);
  const { name = 'nats', stream = 'MUSTER_LOG', replicas, budget, report = warn } = options;
  // Notifies followers of stored records.
  const republish = { src: `${stream}.*`, dest: `${stream}_STORED.{{wildcard(1)}}`, headers_only: true };
  const wanted: WantedStream = {
    config: { name: stream, subjects: [`${stream}.*`], allow_direct: true, republish },
    replicas,
    budget,
    fits: (config) =>
      config.retention === 'limits' &&
      config.discard === 'new' &&
      config.max_age === 0 &&
      config.republish !== undefined,
    otherwise: 'holds no logs: give another name as "stream"',
    padding: new Padding(Buffer.byteLength(`${stream}.=owner-${tokenOf('')}`)),
  };
  let nats: NatsConnection | undefined;
  try {
    nats = await NatsConnection.open('nats log', options);
    const found = await haveStream(nats, wanted);
    for (const risk of [riskOf(found, nats.version), wanted.padding.riskOf(found, nats.version)])
      if (risk) report(risk);
    nats.reportOutages(`The log store "${name}"`, report);
    const { bytes, limit } = freeBytesIn(nats, found, headroom);
    const bound = bytes < 1_000_000 && { maxBytes: bytes, limit };
    const backend = new NatsBackend(nats, found, wanted, options.trustServer ? undefined : lossIn(found.config));
    return new BackedLogs({ ...options, name, reach: 'network', timeout: nats.timeout, ...bound, backend });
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
  readonly answers: { count: number };
  refusal: string | undefined;
  readonly #nats: NatsConnection;
  readonly #messages: Messages;
  readonly #wanted: WantedStream;
  readonly #replicas: ReplicaCheck;
  readonly #mayHaveReplicas: boolean;
  readonly #watchers: Watchers = new Watchers();
  /** Sequence of the message that ends at a position: of each log the newest, and the one that was read last. */
  readonly #ends: SequenceIndex = new SequenceIndex();
  readonly #read: SequenceIndex = new SequenceIndex();
  /** For each name that `isAmbiguous` finds: whether it owns the shared subject. */
  readonly #isOwner: Map<string, boolean> = new Map();
  /** The ambiguous names whose owner the server has confirmed since it could last have lost its data. */
  readonly #claimed: Set<string> = new Set();
  /** Set while polling is active. Reads wait for it, so that a poll finds whatever has changed since any of them. */
  #firstPoll: Promise<void> | undefined;
  #pollTimer: Timer | undefined;

  constructor(nats: NatsConnection, stream: Stream, wanted: WantedStream, refusal: string | undefined) {
    this.#nats = nats;
    this.#messages = new Messages(nats, stream);
    this.answers = this.#messages.answers;
    this.#mayHaveReplicas = nats.isInCluster || stream.config.num_replicas > 1;
    this.#wanted = wanted;
    this.refusal = refusal;
    this.#replicas = new ReplicaCheck(nats, wanted);
    nats.hold(false);
    nats.observe({
      lost: () => this.#forget(),
      // Followers may have missed appends.
      back: () => void nats.flush().then(wakeAll, wakeAll),
    });
    const wakeAll = (): void => this.#watchers.wakeAll();
  }

  async append(log: string, record: Uint8Array, { first, last, behind, isGivenUp }: Span): Promise<boolean> {
    // Somebody may have corrected the settings.
    if (this.refusal !== undefined) this.refusal = lossIn((await haveStream(this.#nats, this.#wanted)).config);
    if (this.refusal !== undefined) throw new BackendError('refused', this.refusal);
    if (this.#replicas.isDue) await this.#replicas.run();
    let end = this.#ends.get(log, first - 1, behind) ?? (await this.#endAt(log, first - 1, behind));
    while (end !== undefined) {
      // The question for the end may have waited for a leader, and the writer may since have read that its append is not there.
      if (isGivenUp?.()) throw new BackendError('timeout', 'the end of the log was found too late');
      this.#ends.delete(log);
      const stored = await this.#store(this.#subject(log), record, end.sequence, log, end.id);
      if (stored !== undefined) {
        this.#ends.set(log, record, last, stored);
        return true;
      }
      // The server may expect another sequence although the log still ends there: see `Newest`.
      const now = await this.#endAt(log, first - 1, behind);
      end = now?.sequence === end.sequence ? undefined : now;
    }
    return false;
  }

  /** Returns the sequence to expect if the log ends at this position; undefined if it does not. */
  async #endAt(log: string, position: number, id: Uint8Array | undefined): Promise<Mark | undefined> {
    const newest = await this.#newest(log);
    const end = newest === undefined ? 0 : readRecord(newest.data).last;
    if (end !== position || !hasId(newest?.data, id)) return undefined;
    return { position, sequence: newest?.expected ?? 0, id: newest && idOf(newest.data) };
  }

  async newest(log: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return (await this.#newest(log, signal))?.data;
  }

  async *read(
    log: string,
    after: number,
    seen?: Uint8Array,
    signal?: AbortSignal,
  ): AsyncGenerator<readonly Uint8Array[]> {
    await this.#firstPoll;
    const newest = await this.#newest(log, signal);
    const oldest = newest && (await this.#firstBehind(log, after, newest));
    if (seen !== undefined && !(isBehind(oldest, seen) ?? (await this.#goesOnFrom(log, seen, newest))))
      throw lostUpTo(log, after);
    if (newest === undefined || oldest === undefined) return;
    let before: Uint8Array | undefined;
    for await (const page of this.#pagesFrom(log, oldest, newest)) {
      if (before && isBehind(page[0], before) === false) throw lostUpTo(log, readRecord(before).last);
      const { data, sequence } = page.at(-1) as StoredMessage;
      this.#read.set(log, data, readRecord(data).last, sequence);
      before = data;
      yield page.map((message) => message.data);
    }
  }

  /** Yields the messages from `oldest` to `newest`, in pages that are never empty. */
  async *#pagesFrom(log: string, oldest: StoredMessage, newest: Newest): AsyncGenerator<readonly StoredMessage[]> {
    for (let n = 1, message: StoredMessage | undefined = oldest; message !== undefined; n += 1) {
      yield [message];
      let next: number = message.sequence + 1;
      let before: StoredMessage = message;
      if (n % singleReads === 0 && next <= newest.sequence)
        for await (const page of this.#messages.pages(this.#subject(log), next)) {
          // Pages come from any replica. Only the leader can say that a record is gone.
          if (hasGap([before, ...page])) {
            next = await this.#find(log, readRecord(before.data).last, newest.sequence);
            break;
          }
          yield page;
          before = page.at(-1) as StoredMessage;
          next = before.sequence + 1;
          if (next > newest.sequence) return;
        }
      message = next > newest.sequence ? undefined : await this.#next(log, next);
    }
  }

  /** The first record that ends behind the position. */
  async #firstBehind(log: string, after: number, newest: Newest): Promise<StoredMessage | undefined> {
    const { first, last } = readRecord(newest.data);
    if (last <= after) return undefined;
    if (first <= after + 1) return newest;
    return (await this.#behindMark(log, after)) ?? this.#next(log, await this.#find(log, after, newest.sequence));
  }

  /** Whether the log still has this record, or has trimmed it. */
  async #goesOnFrom(log: string, seen: Uint8Array, newest: Newest | undefined): Promise<boolean> {
    const { last, id } = readRecord(seen);
    if (newest === undefined || readRecord(newest.data).last < last) return false;
    if (Buffer.compare(newest.data, seen) === 0) return true;
    const from = this.#read.get(log, last, id)?.sequence ?? (await this.#find(log, last - 1, newest.sequence));
    const there = await this.#next(log, from);
    return there === undefined || readRecord(there.data).first > last || Buffer.compare(there.data, seen) === 0;
  }

  /** The record behind the one that was read last, if it continues at the position. The stream may have been made anew. */
  async #behindMark(log: string, after: number): Promise<StoredMessage | undefined> {
    const known = this.#read.get(log, after);
    const message = known && (await this.#next(log, known.sequence + 1));
    return message && readRecord(message.data).first === after + 1 ? message : undefined;
  }

  /** Finds the sequence at which the records after a position begin. A binary search, because logs share the stream. */
  async #find(log: string, after: number, newest: number): Promise<number> {
    if (after === 0) return 0;
    let [from, to] = [0, newest];
    while (from < to) {
      const middle = Math.floor((from + to) / 2);
      const message = await this.#next(log, middle);
      if (message !== undefined && readRecord(message.data).last <= after) from = message.sequence + 1;
      else to = middle;
    }
    // The search may have met a log that was written anew meanwhile.
    return Math.min(from, newest);
  }

  async trim(log: string, upTo: number, writer?: Uint8Array): Promise<void> {
    const newest = await this.#newest(log);
    if (newest === undefined || upTo === 0 || !hasId(newest.data, writer)) return;
    const isAll = readRecord(newest.data).last <= upTo;
    const kept = isAll ? newest : await this.#behindMark(log, upTo);
    // Messages after the newest record may belong to a log that was written anew meanwhile.
    const seq = Math.min(kept?.sequence ?? (await this.#find(log, upTo, newest.sequence)), newest.sequence);
    // To the server, 0 and 1 mean that everything goes.
    if (seq > 1) await this.#purge({ filter: this.#subject(log), seq });
  }

  async remove(log: string): Promise<void> {
    this.#ends.delete(log);
    this.#read.delete(log);
    await this.#claim(log);
    await this.#purge({ filter: this.#subject(log) });
    const left = this.#messages.removesOneByOne ? await this.#next(log, 1) : undefined;
    const first = left ? readRecord(left.data).first : 1;
    if (first > 1)
      throw new LogError('conflict', {
        log,
        detail: `it was continued at ${first} during its removal, and is only trimmed`,
      });
  }

  /** A purge has no condition, but it can spare the messages that come later. */
  async removeAt(log: string, last: number, id?: Uint8Array): Promise<void> {
    const newest = await this.#newest(log);
    if (newest === undefined || readRecord(newest.data).last !== last || !hasId(newest.data, id)) return;
    this.#ends.delete(log);
    this.#read.delete(log);
    await this.#purge({ filter: this.#subject(log), seq: newest.sequence + 1 });
  }

  async *list(): AsyncGenerator<readonly string[]> {
    const { name } = this.#wanted.config;
    const all = await this.#messages.subjects(`${name}.*`).catch((error: unknown) => this.#mend(error));
    const subjects = all.filter((subject) => !subject.startsWith(`${name}.=owner-`));
    let unnamed = 0;
    for (let at = 0; at < subjects.length; at += namesPerPage) {
      const newest = await Promise.all(
        subjects.slice(at, at + namesPerPage).map((each) => this.#messages.newest(each)),
      ).catch((error: unknown) => this.#mend(error));
      const headers = newest.flatMap((message) => (message ? [message.headers?.get(nameHeader) ?? ''] : []));
      const named = headers.filter((header) => header !== '');
      unnamed += headers.length - named.length;
      yield named.map((header) => JSON.parse(Buffer.from(header, 'base64url').toString()) as string);
    }
    if (unnamed === 0) return;
    const detail = `the list would lack ${unnamed} logs, since an earlier build wrote their newest entries without their names; each gets its name with the next append of this build`;
    throw new BackendError('refused', detail);
  }

  watch(log: string, wake: () => void, refused: (error: unknown) => void): () => void {
    const tokens = isAmbiguous(log) ? [tokenOf(log), ownTokenOf(log)] : [tokenOf(log)];
    const subjects = tokens.map((token) => `${this.#wanted.config.name}_STORED.${token}`);
    const needed = [...subjects, `$JS.API.STREAM.INFO.${this.#wanted.config.name}`];
    const undo = [
      this.#watchers.add(log, wake),
      this.#nats.observe({ denied: (error, subject) => void (needed.includes(subject) && refused(error)) }),
      ...subjects.map((subject) => this.#nats.listen(subject, () => wake())),
    ];
    this.#firstPoll ??= this.#info().then(
      (stream) => this.#pollLater(stream),
      () => this.#pollLater(undefined),
    );
    // Nobody needs waking: the subscription reaches the server before the follower's first read.
    this.#nats.flush().catch((error: BackendError) => error.retryable || refused(error));
    return () => undo.forEach((run) => run());
  }

  /**
   * The notification of an append is lost while the route between two servers is broken, and no client notices. A removal has no
   * notification. So one request for all followers asks now and then whether the stream has changed since `known`.
   */
  #pollLater(known: Stream | undefined): void {
    if (this.#firstPoll) this.#pollTimer = this.#nats.clock.after(this.#nats.timeout / 2, () => void this.#poll(known));
  }

  async #poll(known: Stream | undefined): Promise<void> {
    if (this.#watchers.size === 0) return void (this.#firstPoll = undefined);
    const now = await this.#wakeChanged(known).catch((error: unknown) => {
      if (isAnswer(error, 'noStream')) this.#watchers.wakeAll();
      return known;
    });
    this.#pollLater(now);
  }

  #info(options?: { readonly subjects_filter: string }): Promise<Stream> {
    return this.#messages.leader.ask(({ streams }) => streams.info(this.#wanted.config.name, options));
  }

  /** Wakes only the followers whose log has grown or is empty, since each fetches a whole record. */
  async #wakeChanged(known: Stream | undefined): Promise<Stream> {
    const now = await this.#info();
    if (known?.created !== now.created || now.state.last_seq < known.state.last_seq) {
      this.#watchers.wakeAll();
      return now;
    }
    const added = now.state.last_seq - known.state.last_seq;
    const hasShrunk = now.state.messages !== known.state.messages + added;
    const check = async (log: string): Promise<void> => {
      const subject = this.#subject(log);
      const isGone = hasShrunk && !(await this.#info({ subjects_filter: subject })).state.subjects?.[subject];
      if (isGone || (added > 0 && (await this.#messages.hasFrom(subject, known.state.last_seq + 1))))
        this.#watchers.wake(log);
    };
    const { logs } = this.#watchers;
    for (let at = 0; at < logs.length; at += checksUnderWay)
      await Promise.all(logs.slice(at, at + checksUnderWay).map(check));
    return now;
  }

  busy(is: boolean): void {
    this.#nats.hold(is);
  }

  close(): Promise<void> {
    this.#pollTimer?.cancel();
    this.#firstPoll = undefined;
    return this.#nats.close();
  }

  async #newest(log: string, signal?: AbortSignal): Promise<Newest | undefined> {
    await this.#claim(log);
    return this.#messages.newest(this.#subject(log), signal).catch((error: unknown) => this.#mend(error));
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

  /** Publishes a message, and returns its sequence. Undefined: the subject's newest sequence is not `behind`. */
  #store(
    subject: string,
    data: Uint8Array,
    behind: number,
    log?: string,
    id?: Uint8Array,
  ): Promise<number | undefined> {
    const headers = this.#nats.newHeaders();
    headers.set('Nats-Expected-Last-Subject-Sequence', String(behind));
    if (log !== undefined) headers.set(nameHeader, Buffer.from(JSON.stringify(log)).toString('base64url'));
    if (id !== undefined) headers.set(behindHeader, Buffer.from(id).toString('base64url'));
    // With replicas, a server of 2.9 checks that before it orders the messages, so two can pass. It checks ids afterwards.
    if (behind > 0 && this.#mayHaveReplicas && this.#nats.version.startsWith('2.9.'))
      headers.set('Nats-Msg-Id', `behind-${behind}`);
    const { leader } = this.#messages;
    const sending = { headers, padding: this.#wanted.padding, check: leader.checkStream };
    const stored = leader.once(() => this.#nats.storeNew(subject, data, sending));
    return stored.catch((error: unknown) => (isAnswer(error, 'wrongSequence') ? undefined : this.#mend(error)));
  }

  async #next(log: string, seq: number): Promise<StoredMessage | undefined> {
    await this.#claim(log);
    return this.#messages.get({ seq, next_by_subj: this.#subject(log) }).catch((error: unknown) => this.#mend(error));
  }

  #purge(which: { readonly filter: string; readonly seq?: number }): Promise<unknown> {
    return this.#messages.remove(which, which.seq !== undefined).catch((error: unknown) => this.#mend(error));
  }

  /**
   * Rethrows an error. If the server has lost the stream, first recreates it for the retry. Writers then get
   * `conflict`.
   */
  async #mend(error: unknown): Promise<never> {
    if (!isAnswer(error, 'noStream') && !isUnheard(error)) throw error;
    this.#forget();
    await haveStream(this.#nats, this.#wanted);
    throw new BackendError('unreachable', `the stream ${this.#wanted.config.name} was away`, { cause: error });
  }

  /**
   * Clears the caches. A recreated stream gives the same sequences to other messages, and shared subjects to other
   * names.
   */
  #forget(): void {
    this.#claimed.clear();
    this.#ends.clear();
    this.#read.clear();
  }

  #subject(log: string): string {
    return `${this.#wanted.config.name}.${this.#isOwner.get(log) === false ? ownTokenOf(log) : tokenOf(log)}`;
  }
}

/** Whether the message was stored right behind this record. Undefined: it does not say so, or lies at another position. */
function isBehind(message: StoredMessage | undefined, record: Uint8Array): boolean | undefined {
  const named = message?.headers?.get(behindHeader);
  if (!message || !named || readRecord(message.data).first !== readRecord(record).last + 1) return undefined;
  return hasId(record, Buffer.from(named, 'base64url'));
}

function hasGap(messages: readonly StoredMessage[]): boolean {
  const records = messages.map(({ data }) => readRecord(data));
  return records.some(({ last }, at) => (records[at + 1]?.first ?? 0) > last + 1);
}

function lostUpTo(log: string, position: number): LogError {
  return new LogError('conflict', { log, detail: `the entries up to ${position} were lost or removed` });
}

function warn(text: string): void {
  warnAs(text, 'MusterLogWarning');
}

/** Hashes a log's name into a subject token, since names may have dots, spaces and wildcards. */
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
