/**
 * Reads and removes the messages of a JetStream stream, for the features that store data in NATS.
 *
 * `get` and `newest` read one message, directly from any server or from the leader. `pages` reads many through a
 * temporary consumer. `remove` purges, or deletes one by one. Semaphores bound the replies in flight.
 */
import type { ConsumerInfo, StreamInfo } from '@nats-io/jetstream';
import type { Msg, MsgHdrs } from '@nats-io/transport-node';
import { asBuffer, Semaphore, within, type Timer } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import type { NatsConnection } from './connection.ts';
import { isAnswer, refusalOf } from './errors.ts';
import { Leader } from './leader.ts';
import { stateOf, subjectsOf } from './state.ts';

/** A message of a stream. */
export interface StoredMessage {
  readonly data: Uint8Array;
  readonly sequence: number;
  readonly headers: Pick<MsgHdrs, 'get'> | undefined;
}

export interface Newest extends StoredMessage {
  /** The sequence that the server takes for that of the subject's newest message. */
  readonly expected: number;
}

/** The newest message of a subject, or its first one from a sequence on. */
type Query = { readonly last_by_subj: string } | { readonly next_by_subj: string; readonly seq: number };

// A server cuts off a client for which more than 64 MiB wait. Messages have 1 MiB at most, and a third more from the leader.
const singlesUnderWay = 32;
const pagesUnderWay = 4;
const [leastPageBytes, mostPageBytes] = [2 ** 17, 4 * 2 ** 20];
const pageMessages = 256;
/** Milliseconds after which the server removes a consumer that nobody asks. */
const consumerLife = 60_000;

const never = new AbortController().signal;

/**
 * Reads and removes the messages of one stream. What is under way is bounded by bytes, however many callers read.
 *
 * It sends direct gets itself. With the client's function, a small get takes about 60 % more time and processor time
 * (`npm run bench -- store --only nats/get`).
 */
export class Messages {
  /** Counts the answers, so that callers can tell a long queue from a silent server. */
  readonly answers: { count: number } = { count: 0 };
  readonly leader: Leader;
  readonly #nats: NatsConnection;
  readonly #stream: string;
  /** With several replicas, any of them may answer a direct request, also with what is outdated. So may a mirror. */
  #isDirect: boolean;
  readonly #hasReplicas: boolean;
  readonly #singles = new Semaphore(singlesUnderWay);
  readonly #pages = new Semaphore(pagesUnderWay);
  /** Ends the wait of queued callers that have no signal of their own. */
  #queueAbort = new AbortController();
  #checking: Promise<unknown> | undefined;
  /** Until when no consumer is asked for, because the last one did not come. */
  #withoutConsumers = -Infinity;
  /**
   * The size of a page: the bytes that recently arrived within an eighth of the timeout. All other answers wait behind
   * the pages.
   */
  #pageBytes = 2 * leastPageBytes;

  constructor(nats: NatsConnection, { config }: StreamInfo) {
    this.#nats = nats;
    this.#stream = config.name;
    this.leader = new Leader(nats, config.name);
    this.#hasReplicas = config.num_replicas > 1;
    this.#isDirect = config.num_replicas === 1 && config.allow_direct;
  }

  /**
   * Reads a message that never changes. Only the leader can confirm that it is missing, since the stream may have got
   * replicas.
   */
  get(query: Query, signal?: AbortSignal): Promise<StoredMessage | undefined> {
    return this.#queued(
      async () => (this.#isDirect ? await this.#direct(query, signal) : undefined) ?? this.#fromLeader(query),
      signal,
    );
  }

  /** If the signal is aborted before its turn, it asks nothing. */
  newest(subject: string, signal?: AbortSignal): Promise<Newest | undefined> {
    return this.#queued(async () => {
      signal?.throwIfAborted();
      const last = await this.#fromLeader({ last_by_subj: subject });
      return last ? { ...last, expected: last.sequence } : this.#hiddenNewest(subject);
    });
  }

  /** A replica of 2.9 that repeats a purge after a crash forgets its filter, and deletes all that the stream had until then. */
  get removesOneByOne(): boolean {
    return this.#hasReplicas && this.#nats.version.startsWith('2.9.');
  }

  /** The subjects that have messages. */
  subjects(filter: string): Promise<readonly string[]> {
    return subjectsOf(this.#nats, this.#stream, filter, (send) => this.leader.resending(send));
  }

  /** Whether the subject has a message from this sequence on. */
  async hasFrom(subject: string, seq: number): Promise<boolean> {
    return (await this.#queued(() => this.#fromLeader({ next_by_subj: subject, seq }))) !== undefined;
  }

  /**
   * Removes the messages of these subjects, or those before `seq`. If they go one by one, those of `first` begin, and then the oldest.
   * `isFinal`: nothing is stored there later that a late copy of the request could remove.
   */
  async remove(
    which: { readonly filter: string; readonly seq?: number },
    isFinal: boolean,
    first?: string,
  ): Promise<void> {
    const [stream, asked] = [this.#stream, isFinal ? this.leader : this.#nats];
    if (!this.removesOneByOne) return void (await asked.ask(({ streams }) => streams.purge(stream, which)));
    const end = which.seq ?? (await this.#lastSequence(isFinal)) + 1;
    for (const filter of new Set([first ?? which.filter, which.filter])) await this.#deleteEach(filter, end);
  }

  async #lastSequence(mayRepeat: boolean): Promise<number> {
    const ask = (): Promise<StreamInfo> => stateOf(this.#nats, this.#stream);
    return (await (mayRepeat ? this.leader.resending(ask) : ask())).state.last_seq;
  }

  async #deleteEach(filter: string, end: number): Promise<void> {
    const [stream, leader] = [this.#stream, this.leader];
    for (let seq = 1; seq < end; seq += 1) {
      const query = { next_by_subj: filter, seq };
      const found = await this.#queued(() => this.#fromLeader(query));
      if (found === undefined || found.sequence >= end) return;
      seq = found.sequence;
      await leader
        .ask(({ streams }) => streams.deleteMessage(stream, found.sequence, false))
        .catch(async (error: unknown) => {
          // Somebody else, or another copy of the request, may have been first.
          if (
            !isAnswer(error, 'notDeleted', 'noMessage') ||
            (await this.#fromLeader(query))?.sequence === found.sequence
          )
            throw error;
        });
    }
  }

  /**
   * Runs a request when there is capacity. A silent server fails the whole queue: those callers have given up by then,
   * and would be served before their own retries.
   */
  async #queued<T>(request: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (!this.#singles.tryTake()) await this.#singles.take(signal ?? this.#queueAbort.signal);
    const { count } = this.answers;
    try {
      const answer = await request();
      this.answers.count += 1;
      return answer;
    } catch (error) {
      if (error instanceof BackendError && error.code === 'timeout' && count === this.answers.count) {
        this.#queueAbort.abort(error);
        this.#queueAbort = new AbortController();
      }
      throw error;
    } finally {
      this.#singles.give();
    }
  }

  /** The messages of a subject from a sequence on, without gaps. It may end early: `get` tells whether there are more. */
  async *pages(subject: string, from: number): AsyncGenerator<readonly StoredMessage[]> {
    const [nats, stream] = [this.#nats, this.#stream];
    const consumer = await this.#newConsumer(subject, from);
    if (consumer === undefined) return;
    try {
      for (let count = 0, asked = nats.clock.now(); nats.clock.now() - asked < consumerLife / 2;) {
        await this.#pages.take(never);
        asked = nats.clock.now();
        const page = await this.#pull(consumer).finally(() => this.#pages.give());
        this.#fitPages(page, nats.clock.now() - asked);
        // A cluster can drop messages on their way.
        if (page.length === 0 || page.some((message, at) => factsOf(message).count !== count + at + 1)) return;
        count += page.length;
        yield page.map((message) => new PulledMessage(message));
      }
    } finally {
      nats.ask(({ consumers }) => consumers.delete(stream, consumer.name)).catch(() => {}); // It also expires.
    }
  }

  /** An empty page may have been too small for the next message. */
  #fitPages(page: readonly Msg[], ms: number): void {
    const bytes = page.reduce((sum, { data }) => sum + data.length, 0);
    const fitting = page.length === 0 ? 2 * this.#pageBytes : (bytes * this.#nats.timeout) / 8 / Math.max(1, ms);
    this.#pageBytes = Math.round(Math.min(mostPageBytes, Math.max(leastPageBytes, fitting)));
  }

  /**
   * When a full account has refused a message, a server of 2.9 says that its subject has no newest one, until another is
   * stored. It still finds the messages from a sequence on, so the newest is found by halving.
   */
  async #hiddenNewest(subject: string): Promise<Newest | undefined> {
    let found = await this.#fromLeader({ next_by_subj: subject, seq: 1 });
    if (found === undefined) return undefined;
    let to = await this.#lastSequence(true);
    while (found.sequence < to) {
      const middle: number = Math.ceil((found.sequence + to) / 2);
      const later = await this.#fromLeader({ next_by_subj: subject, seq: middle });
      if (later) found = later;
      else to = middle - 1;
    }
    // The subject may also have been empty a moment ago.
    const last = await this.#fromLeader({ last_by_subj: subject });
    return last ? { ...last, expected: last.sequence } : { ...found, expected: 0 };
  }

  async #fromLeader(query: Query): Promise<StoredMessage | undefined> {
    const found = await this.leader.ask(({ streams }) => streams.getMessage(this.#stream, query));
    // The client gives a Buffer for some answers and a plain array for others, and `String(bytes)` tells them apart.
    return found ? { data: asBuffer(found.data), sequence: found.seq, headers: found.header } : undefined;
  }

  /** Asks any server that has the stream. Undefined: the leader must be asked. */
  async #direct(query: Query, signal: AbortSignal | undefined): Promise<StoredMessage | undefined> {
    const [api, patience] = [`$JS.API.DIRECT.GET.${this.#stream}`, { signal, check: this.#check }];
    const answer = await ('seq' in query
      ? this.#nats.request(api, JSON.stringify(query), patience)
      : this.#nats.request(`${api}.${query.last_by_subj}`, undefined, patience));
    if (answer.headers?.code !== 0) return undefined;
    if (answer.headers.get('Nats-Stream') === this.#stream) return new DirectMessage(answer);
    // A mirror keeps what was removed from the stream.
    this.#isDirect = false;
    return undefined;
  }

  /** Some versions do not answer direct requests for a stream that is missing, or that allows them no more. */
  readonly #check = (): Promise<unknown> =>
    (this.#checking ??= this.#nats
      .ask(({ streams }) => streams.info(this.#stream))
      .then(({ config }) => {
        if (config.allow_direct) return;
        this.#isDirect = false;
        throw new BackendError('unreachable', `allow_direct of the stream ${this.#stream} was turned off`);
      })
      .finally(() => (this.#checking = undefined)));

  /** Undefined: the account has no room for another one, or a cluster has given it to a member that is away. */
  async #newConsumer(subject: string, from: number): Promise<ConsumerInfo | undefined> {
    const { clock, timeout } = this.#nats;
    if (clock.now() < this.#withoutConsumers) return undefined;
    const config = {
      name: this.#nats.newInbox().replace('.', '-'),
      filter_subject: subject,
      deliver_policy: 'by_start_sequence',
      opt_start_seq: from,
      ack_policy: 'none',
      inactive_threshold: consumerLife * 1_000_000,
      mem_storage: true,
      num_replicas: 1,
    } as const;
    const making = this.#nats.ask(({ consumers }) => consumers.add(this.#stream, config));
    // The caller needs the rest of its time to read without one. One that comes late expires.
    const made = await within(making, { ms: timeout / 4, clock }).catch((error: BackendError) => {
      if (error.retryable || isAnswer(error, 'tooManyConsumers')) return undefined;
      throw error;
    });
    if (made === undefined) this.#withoutConsumers = clock.now() + timeout;
    return made;
  }

  /** The client's `fetch` bounds either messages or bytes, and servers may demand both. */
  #pull({ name, config }: ConsumerInfo): Promise<readonly Msg[]> {
    const [nats, inbox] = [this.#nats, this.#nats.newInbox()];
    const subject = `$JS.API.CONSUMER.MSG.NEXT.${this.#stream}.${name}`;
    const batch = Math.min(pageMessages, config.max_batch || Infinity);
    const undo: (() => void)[] = [];
    return new Promise<readonly Msg[]>((resolve, reject) => {
      nats.mustWork();
      const page: Msg[] = [];
      const hear = (message: Msg): void => {
        const { code = 0, description = '' } = message.reply ? {} : (message.headers ?? {});
        if (message.reply) page.push(message);
        if (code === 400) reject(refusalOf({ code, description }));
        else if (!message.reply || page.length === batch || factsOf(message).pending === 0) resolve(page);
      };
      // No status comes if the bytes fit exactly, or if the consumer's server is lost.
      const wait = (had: number): Timer =>
        nats.clock.after(nats.timeout / 4, () =>
          page.length > had ? void (timer = wait(page.length)) : resolve(page),
        );
      let timer = wait(0);
      const lost = (): void => reject(new BackendError('unreachable', 'the connection to NATS is broken'));
      const denied = (error: BackendError, to: string): void => void (to === subject && reject(error));
      undo.push(nats.listen(inbox, hear), nats.observe({ lost, denied }), () => timer.cancel());
      nats.send(subject, JSON.stringify({ batch, max_bytes: this.#pageBytes, no_wait: true }), { reply: inbox });
    }).finally(() => undo.forEach((run) => run()));
  }
}

/** The headers of a pulled message are decoded only for those who ask. */
class DirectMessage implements StoredMessage {
  readonly data: Uint8Array;
  readonly #answer: Msg;

  constructor(answer: Msg) {
    this.data = asBuffer(answer.data);
    this.#answer = answer;
  }

  get headers(): MsgHdrs | undefined {
    return this.#answer.headers;
  }

  get sequence(): number {
    return Number(this.headers?.get('Nats-Sequence'));
  }
}

class PulledMessage extends DirectMessage {
  readonly #sequence: number;

  constructor(message: Msg) {
    super(message);
    this.#sequence = factsOf(message).sequence;
  }

  override get sequence(): number {
    return this.#sequence;
  }
}

/** What the subject for its acknowledgement says about a message from a consumer. */
export function factsOf({ reply = '' }: Msg): Record<'attempt' | 'sequence' | 'count' | 'time' | 'pending', number> {
  const tokens = reply.split('.');
  // The longer form also names a domain and an account.
  const at = tokens.length > 9 ? 6 : 4;
  return {
    attempt: Number(tokens[at]),
    sequence: Number(tokens[at + 1]),
    count: Number(tokens[at + 2]),
    // From nanoseconds to milliseconds.
    time: Number(tokens[at + 3]?.slice(0, -6)),
    pending: Number(tokens[at + 4]),
  };
}
