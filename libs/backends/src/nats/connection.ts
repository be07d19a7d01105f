/**
 * The connection to NATS and JetStream that the store connector, the logs and the event systems use.
 *
 * `send`, `request`, `store` and `ask` use the current connection of the client, and fail at once without one (`send`
 * drops its message). `#follow` watches that connection, and starts `#reconnect` when it breaks. `#tick` times requests
 * out, and replaces a silent connection. Subscriptions (`listen`) are renewed on each new connection, and observers
 * hear of each loss.
 */
import { AsyncResource } from 'node:async_hooks';
import type * as JetStream from '@nats-io/jetstream';
import type * as Transport from '@nats-io/transport-node';
import type { Msg, MsgHdrs, PublishOptions } from '@nats-io/transport-node';
import { backoffDelay, holdProcess, systemClock, within, type Clock, type Timer } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import { importPeer } from '../import-peer.ts';
import { Outage } from '../outage.ts';
import { timeoutOf } from '../timeout.ts';
import { dial, filesOf, type DialOptions } from './dial.ts';
import { failureOf, refusalOf, type ApiError } from './errors.ts';
import type { NatsOptions } from './options.ts';
import type { Padding } from './padding.ts';
import { Requests, type RequestTimeout } from './requests.ts';

/** One connection of the client, from its login to its end. */
interface ServerConnection {
  readonly client: Transport.NatsConnection;
  readonly manager: JetStream.JetStreamManager | undefined;
  /** Begins the subjects of answers. */
  readonly inbox: string;
  /** Whether the manager has got an answer, for which it subscribes with its first question. */
  isAnswered?: boolean;
  /** The last subscription that a limit has refused. The server does not say which it was. */
  refusal?: BackendError;
}

interface Listener {
  readonly subject: string;
  readonly hear: (message: Msg) => void;
  subscription?: Transport.Subscription;
}

interface Sending extends RequestTimeout {
  readonly headers?: MsgHdrs;
  /** That of the stream which stores the message. */
  readonly padding?: Padding;
}

/** Receives the events of a connection. */
interface NatsObserver {
  /** Messages on their way are lost, and the server may have restarted. */
  lost?(): void;
  /** Connecting again has failed, and goes on. */
  failed?(error: BackendError): void;
  /** It works again, with all subscriptions. */
  back?(): void;
  /** The user may not publish or subscribe to a subject, or has reached the limit of subscriptions. */
  denied?(error: BackendError, subject: string, isSubscription: boolean): void;
}

const reconnecting = { first: 20, max: 500 };
/** Maximum milliseconds between two checks of the requests and of the silence of the server. */
const longestTick = 250;

/**
 * The connection to NATS. It replaces itself when it breaks or falls silent. Meanwhile calls fail at once, and nothing is
 * kept to be sent later, out of order. All its errors are BackendErrors.
 */
export class NatsConnection {
  readonly servers: readonly string[];
  readonly timeout: number;
  readonly clock: Clock;
  /** The options that name files, with full paths. */
  readonly files: ReturnType<typeof filesOf>;
  readonly #options: DialOptions;
  readonly #library: typeof JetStream | undefined;
  readonly #requests: Requests;
  readonly #listeners = new Set<Listener>();
  readonly #observers = new Set<NatsObserver>();
  readonly #ticksOfTimeout: number;
  #current: ServerConnection | undefined;
  /** The server info of the last connection. */
  #info: Transport.ServerInfo | undefined;
  /** Why there is no connection. */
  #down = new BackendError('unreachable', 'there is no connection to NATS');
  /** The count of received messages at the last tick, and the ticks since anything was received. */
  #heard = 0;
  #quiet = 0;
  #silences = 0;
  #replacing: Promise<void> | undefined;
  /** A new connection belongs to whoever opened the first, and not to the job that happens to need it. */
  readonly #connectAsOpener: () => Promise<void> = AsyncResource.bind(() => this.#connect());
  #ticker: Timer | undefined;
  #retry: Timer | undefined;
  #release: (() => void) | undefined;
  #isClosed = false;

  private constructor(options: DialOptions, library: typeof JetStream | undefined) {
    ({ servers: this.servers, timeout: this.timeout, clock: this.clock } = options);
    this.files = filesOf(options);
    this.#options = { ...options, ...this.files };
    this.#library = library;
    this.#ticksOfTimeout = Math.max(8, Math.ceil(options.timeout / longestTick));
    this.#requests = new Requests(options.timeout, this.#ticksOfTimeout);
  }

  /**
   * Returns a connection that keeps the process alive, until `hold` says otherwise. `feature` is named in errors.
   * @throws ClusterError `bad_options` if a client is not installed; BackendError
   */
  static async open(
    feature: string,
    options: NatsOptions & { readonly clock?: Clock | undefined },
    needsJetStream: boolean = true,
  ): Promise<NatsConnection> {
    const { servers = ['nats://127.0.0.1:4222'], clock = systemClock } = options;
    const timeout = timeoutOf(options);
    const { transport, library } = await loadClient(feature, needsJetStream);
    const connection = new NatsConnection({ ...options, servers, timeout, clock, transport }, library);
    connection.hold(true);
    connection.#tick();
    try {
      await connection.#connect();
      return connection;
    } catch (error) {
      await connection.close();
      throw error;
    }
  }

  /** The server's limit for a message with its headers, in bytes. */
  get maxPayload(): number {
    return this.#info?.max_payload ?? 2 ** 20;
  }

  /** How many connections were replaced because they were silent. Messages that were sent over them may still arrive. */
  get silences(): number {
    return this.#silences;
  }

  get isInCluster(): boolean {
    return this.#info?.cluster !== undefined;
  }

  /** The version of the server, such as `2.9.10`. */
  get version(): string {
    return this.#info?.version ?? '';
  }

  newHeaders(): MsgHdrs {
    return this.#options.transport.headers();
  }

  newInbox(): string {
    return this.#options.transport.createInbox();
  }

  /** Sets whether the connection keeps the process alive. */
  hold(is: boolean): void {
    this.#release?.();
    this.#release = is && !this.#isClosed ? holdProcess() : undefined;
  }

  /** Notifies the observer until the returned function is called. */
  observe(observer: NatsObserver): () => void {
    this.#observers.add(observer);
    return () => void this.#observers.delete(observer);
  }

  /** For features whose readers wait for as long as the server is unavailable, so that no error would report it. */
  reportOutages(subject: string, report: (text: string) => void): void {
    const outage = new Outage({ subject, clock: this.clock, report });
    this.observe({ failed: (error) => outage.failed(error), back: () => outage.worked() });
  }

  /** @throws BackendError `unreachable` */
  mustWork(): void {
    this.#working();
  }

  /** Publishes without an answer. Without a connection, the message is dropped. */
  send(subject: string, data?: Uint8Array | string, options?: PublishOptions): void {
    try {
      if (this.#current?.client.isClosed() === false) this.#current.client.publish(subject, data, options);
    } catch (error) {
      throw failureOf(error);
    }
  }

  /** Resolves with the answer, also if that is a status. */
  request(subject: string, data?: Uint8Array | string, options?: Sending): Promise<Msg> {
    return new Promise((resolve, reject) => {
      const { client, inbox } = this.#working();
      const id = this.#requests.add(subject, resolve, reject, options);
      const reply = `${inbox}${id}`;
      try {
        const headers = options?.padding?.headers(subject, data, options.headers) ?? options?.headers;
        client.publish(subject, data, headers ? { reply, headers } : { reply });
      } catch (error) {
        this.#requests.take(id)?.reject(failureOf(error));
      }
    });
  }

  /**
   * Resolves with the sequence of the message when its stream has stored it. Speaks to JetStream itself, because the function
   * of its client takes twice the processor time.
   */
  async store(subject: string, data?: Uint8Array | string, options?: Sending): Promise<number> {
    return acknowledgementIn(await this.request(subject, data, options), subject).seq;
  }

  /** Like `store`. Undefined: the stream has another message with the same `Nats-Msg-Id`, and has not stored this one. */
  async storeNew(
    subject: string,
    data: Uint8Array,
    options: Sending & { headers: MsgHdrs },
  ): Promise<number | undefined> {
    const { seq, duplicate } = acknowledgementIn(await this.request(subject, data, options), subject);
    return duplicate ? undefined : seq;
  }

  /** Uses the API of JetStream. */
  async ask<T>(question: (manager: JetStream.JetStreamManager) => Promise<T>): Promise<T> {
    const line = this.#working();
    try {
      const answer = await question(line.manager as JetStream.JetStreamManager);
      line.isAnswered = true;
      return answer;
    } catch (error) {
      if (line.client.isClosed()) throw this.#down;
      const failure = failureOf(error);
      throw failure.code === 'timeout' && !line.isAnswered ? (line.refusal ?? failure) : failure;
    }
  }

  /** Resolves when the server has read everything that was sent. Rejects if it has denied the use of `subject` meanwhile. */
  flush(subject: string = ''): Promise<unknown> {
    return new Promise((resolve, reject) => this.#ping(this.#working().client, subject, resolve, reject));
  }

  /**
   * Subscribes, also on later connections, until the returned function is called. `flush` tells when the server knows it. `drain`
   * ends the subscription too, but still receives messages in flight.
   */
  listen(subject: string, hear: (message: Msg) => void): (() => void) & { readonly drain: () => Promise<void> } {
    const listener: Listener = { subject, hear };
    this.#listeners.add(listener);
    if (this.#current?.client.isClosed() === false) subscribe(this.#current.client, listener);
    const stop = (): void => {
      this.#listeners.delete(listener);
      listener.subscription?.unsubscribe();
    };
    const drain = async (): Promise<void> => {
      this.#listeners.delete(listener);
      await listener.subscription?.drain().catch((error: unknown) => Promise.reject(failureOf(error)));
    };
    return Object.assign(stop, { drain });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#ticker?.cancel();
    this.#retry?.cancel();
    this.hold(false);
    // The client waits until its socket takes data, which a silent server may never allow.
    const dropped = this.#drop('the connection to NATS was closed');
    await within(dropped, { ms: this.timeout, clock: this.clock, holdsProcess: true });
  }

  #working(): ServerConnection {
    if (this.#current === undefined) throw this.#down;
    return this.#current;
  }

  /** Opens another connection. The present one stays until that works, because its server may only be slow. */
  #replace(): Promise<void> {
    return (this.#replacing ??= this.#connectAsOpener().finally(() => (this.#replacing = undefined)));
  }

  async #connect(): Promise<void> {
    const client = await dial(this.#options, this.#info);
    const inbox = `${this.newInbox()}.`;
    try {
      if (this.#isClosed) throw this.#down;
      // Such a server closes the connection at the first header, without an error message.
      if (this.#library && client.info?.headers === false)
        throw new BackendError('refused', 'the NATS server takes no headers: turn off its no_header_support');
      void this.#follow(client);
      const manager = await this.#library?.jetstreamManager(client, { timeout: this.timeout, checkAPI: false });
      if (manager) await this.#hearAnswers(client, inbox);
      if (this.#isClosed || client.isClosed()) throw this.#down;
      if (this.#current) this.#silences += 1;
      void this.#drop('the connection to NATS has fallen silent');
      for (const listener of this.#listeners) subscribe(client, listener);
      [this.#current, this.#info, this.#quiet] = [{ client, manager, inbox }, client.info, 0];
    } catch (error) {
      void client.close();
      throw failureOf(error);
    }
    this.#retry?.cancel();
    if (this.#listeners.size > 0) this.#confirm([...this.#listeners]);
    for (const observer of [...this.#observers]) observer.back?.();
  }

  /** A new connection may have a lower limit of subscriptions. Any of these may be among the refused, and would hear nothing. */
  #confirm(listeners: readonly Listener[]): void {
    this.flush().catch((error: BackendError) => {
      if (error.code !== 'refused') return;
      for (const { subject } of listeners)
        for (const observer of [...this.#observers]) observer.denied?.(error, subject, true);
    });
  }

  #hearAnswers(client: Transport.NatsConnection, inbox: string): Promise<unknown> {
    const hear = (answer: Msg): void => {
      const request = this.#requests.take(Number(answer.subject.slice(inbox.length)));
      if (answer.data.length > 0 || answer.headers?.code !== 503) request?.resolve(answer);
      else request?.reject(failureOf(new this.#options.transport.NoRespondersError(request.subject)));
    };
    subscribe(client, { subject: `${inbox}*`, hear });
    return new Promise((resolve, reject) => this.#ping(client, `${inbox}*`, resolve, reject));
  }

  #ping(
    client: ServerConnection['client'],
    subject: string,
    resolve: (_: unknown) => void,
    reject: (error: Error) => void,
  ): void {
    const id = this.#requests.add(subject, resolve, reject);
    client.flush().then(
      () => {
        if (client === this.#current?.client) this.#quiet = 0;
        // The client tells of a denial some steps later than of the answer that has followed it.
        this.clock.soon(() => this.#requests.take(id) && resolve(undefined));
      },
      (error: unknown) => this.#requests.take(id)?.reject(failureOf(error)),
    );
  }

  async #follow(client: Transport.NatsConnection): Promise<void> {
    let said = '';
    for await (const status of client.status()) {
      if (status.type === 'update' && client === this.#current?.client) this.#info = client.info ?? this.#info;
      if (status.type === 'disconnect') break;
      if (status.type !== 'error') continue;
      const error = failureOf(status.error);
      const { subject, operation } = status.error as Partial<Transport.PermissionViolationError>;
      if (error.code === 'refused' && client === this.#current?.client) this.#current.refusal = error;
      if (subject === undefined) said = `: ${error.detail}`;
      if (subject !== undefined || error.code === 'refused') this.#requests.fail(error, subject);
      if (subject === undefined) continue;
      for (const observer of [...this.#observers]) observer.denied?.(error, subject, operation === 'subscription');
      // No answer can come any more.
      if (subject === `${this.#current?.inbox}*`) break;
    }
    if (client !== this.#current?.client) return;
    void this.#drop(`the connection to NATS is broken${said}`);
    this.#reconnect(0);
  }

  async #drop(why: string): Promise<void> {
    const line = this.#current;
    if (line === undefined && !this.#isClosed) return;
    this.#current = undefined;
    this.#down = new BackendError('unreachable', why);
    this.#requests.fail(this.#down);
    for (const observer of [...this.#observers]) observer.lost?.();
    await line?.client.close();
  }

  #reconnect(attempt: number): void {
    this.#retry?.cancel();
    if (this.#isClosed || this.#current) return;
    this.#retry = this.clock.after(backoffDelay(reconnecting, attempt), () => {
      this.#replace().catch((cause: BackendError) => {
        if (this.#isClosed || this.#current) return;
        // Also a refused login may pass: a server that starts refuses everyone.
        this.#down = new BackendError('unreachable', cause.detail, { cause });
        for (const observer of [...this.#observers]) observer.failed?.(this.#down);
        this.#reconnect(attempt + 1);
      });
    });
  }

  #tick(): void {
    this.#ticker = this.clock.after(this.timeout / this.#ticksOfTimeout, () => this.#tick());
    this.#requests.tick();
    const client = this.#current?.client;
    if (client === undefined) return;
    const heard = client.stats().inMsgs;
    [this.#quiet, this.#heard] = [heard === this.#heard ? this.#quiet + 1 : 0, heard];
    // The first request for a sign of life must have a whole timeout.
    const asking = this.#ticksOfTimeout >> 2;
    if (this.#quiet === asking) this.flush().catch(() => {});
    if (this.#quiet <= asking + this.#ticksOfTimeout || this.#replacing) return;
    this.#replace().catch((error: BackendError) => {
      this.#quiet = Math.min(this.#quiet, this.#ticksOfTimeout);
      for (const observer of [...this.#observers]) observer.failed?.(error);
    });
  }
}

/** Denials reach the observers. */
function subscribe(client: Transport.NatsConnection, listener: Listener): void {
  const callback = (error: Error | null, message: Msg): void => void (error ?? listener.hear(message));
  listener.subscription = client.subscribe(listener.subject, { callback });
}

/** @throws BackendError */
function acknowledgementIn(answer: Msg, subject: string): { readonly seq: number; readonly duplicate: boolean } {
  const { seq, duplicate = false, error } = contentOf(answer);
  if (error) throw refusalOf(error);
  if (seq === undefined) throw new BackendError('refused', `something else than JetStream answers on ${subject}`);
  return { seq, duplicate };
}

function contentOf(answer: Msg): { readonly seq?: number; readonly duplicate?: boolean; readonly error?: ApiError } {
  try {
    return answer.json() ?? {};
  } catch {
    const { code = 0, description = '' } = answer.headers ?? {};
    return code === 0 ? {} : { error: { code, description } };
  }
}

/** @throws like `importPeer` */
export async function loadClient(
  user: string,
  needsJetStream: boolean = true,
): Promise<{ transport: typeof Transport; library: typeof JetStream | undefined }> {
  const transport = await importPeer(user, '@nats-io/transport-node', () => import('@nats-io/transport-node'));
  const library = needsJetStream
    ? await importPeer(user, '@nats-io/jetstream', () => import('@nats-io/jetstream'))
    : undefined;
  return { transport, library };
}
