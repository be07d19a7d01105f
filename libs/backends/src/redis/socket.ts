// A socket to one Redis server. It adds these to the library's client:
// - Timeouts: after `timeout` ms of silence the socket retires, which means that it takes no more requests. It ends
//   once the pending ones are answered, or `linger` ms later.
// - Role checks: `probe` repeats HELLO while the socket is in use, to notice a primary that has become a replica.
// - Replication: `confirm` follows a write with WAIT.
import { isIP } from 'node:net';
import { onAbort, untraced, withoutSecrets, type Clock, type Timer } from '@muster/base';
import type * as Redis from '@redis/client';
import { BackendError } from '../backend-error.ts';
import { reasonOf } from '../reason.ts';
import { tlsMistakeIn } from '../tls.ts';
import { createClient } from './client.ts';
import type { RedisOptions } from './options.ts';
import { Refusal } from './refusals.ts';

export type Argument = string | Buffer;

/** The methods of the Redis client that Muster uses. */
interface Client {
  on(event: 'error', heard: (error: unknown) => void): void;
  connect(): Promise<unknown>;
  sendCommand(args: readonly Argument[], options?: object): Promise<unknown>;
  subscribe(channel: string, hear: (message: Buffer) => void, asBuffer: true): Promise<void>;
  unsubscribe(channel: string, hear: (message: Buffer) => void, asBuffer: true): Promise<void>;
  ref(): void;
  unref(): void;
  destroy(): void;
}

export interface SocketOptions {
  readonly library: typeof Redis;
  readonly clock: Clock;
  readonly url: string;
  /** Options of the client: user, password, database. */
  readonly login: object;
  readonly tls: RedisOptions['tls'];
  /** Milliseconds for connecting, and of silence after which it takes no more requests. */
  readonly timeout: number;
  /** Milliseconds for which requests then still wait for their answers. */
  readonly linger: number;
  /** The timeout error of the previous socket. If set, requests wait only briefly for this socket to open. */
  readonly follows: BackendError | undefined;
  /** Checks the server's reply to HELLO, on opening and at each probe. @throws if the server is unsuitable */
  readonly check: (facts: ReadonlyMap<string, string>) => void;
  /** Called when the server is no longer the right one, so that the other sockets to it retire too. */
  readonly leave: (reason: BackendError) => void;
}

/** Milliseconds after which the next request also asks for the server's role: only writes would notice a change. */
const roleMs = 1_000;
/** A request of this many bytes leaves the client's queue on timeout, so that a silent server holds no memory. */
const minTimedBytes = 16 * 1024;
/** The minimum `client-query-buffer-limit`. At that limit, Redis closes the connection without an error message. */
const minBuffer = 2 ** 20;

/** One network connection to one server. It never reconnects, so that all of its commands reach the same process. */
export class RedisSocket {
  readonly #options: SocketOptions;
  readonly #client: Client;
  readonly #ending = new AbortController();
  /** Callbacks for when it stops taking requests. */
  readonly #watchers = new Set<() => void>();
  /** The last change of each subscription that is under way. */
  readonly #changes = new Map<string, Promise<unknown>>();
  #reason: BackendError | undefined;
  /** The promise that requests wait for until the socket is open. */
  #opening: Promise<void> | undefined;
  #timer: Timer | undefined;
  /** The timer has fired. Before that, a long silence may only mean that this process is busy. */
  #isDue = false;
  #sent = 0;
  /** The last request that may be too large for the server. */
  #large: { readonly number: number; readonly bytes: number } | undefined;
  #unanswered = 0;
  /** Writes that still need this socket for their WAIT. */
  #unconfirmed = 0;
  /** When the server last answered, or the first unanswered request left. */
  #heard = 0;
  #checked = 0;
  /** The pending probe of the server's role. Later answers count only if the role is right. */
  #probing: Promise<void> | undefined;
  #waiting: { readonly after: number; readonly reply: Promise<number> } | undefined;

  constructor(options: SocketOptions) {
    const { library, url, login, tls, timeout } = options;
    const { BLOB_STRING, MAP } = library.RESP_TYPES;
    this.#options = options;
    const settings: object = {
      url,
      ...login,
      socket: { ...withSni(url, tls), connectTimeout: timeout, reconnectStrategy: false, signal: this.#ending.signal },
      disableOfflineQueue: true,
      // With these, the client would move to another server by itself.
      maintNotifications: 'disabled',
      // The client's timeout would create a signal per command, which takes as long as a small command.
      commandOptions: { timeout: undefined, typeMapping: { [BLOB_STRING]: Buffer, [MAP]: Array } },
    };
    this.#client = createClient(library, settings);
    this.#client.on('error', (error) => this.end(this.#translated(error)));
    this.#opening = this.#open();
    this.#opening.catch(() => {}); // Each request gets this error.
  }

  /** Returns why the socket takes no more requests, or undefined if it still does. */
  inspect(): BackendError | undefined {
    if (this.#isDue && this.#reason === undefined && this.#silence() >= this.#options.timeout)
      this.retire(this.#silent());
    return this.#reason;
  }

  /** Texts in the answer are buffers, and maps are lists of names and values. @throws BackendError */
  send<T>(args: readonly Argument[]): Promise<T> {
    if (this.#opening) return this.#opening.then(() => this.send(args));
    const { clock, timeout, linger } = this.#options;
    if (clock.now() - this.#checked >= roleMs) this.probe();
    const bytes = args.reduce((sum, { length }) => sum + length, 0);
    if (bytes >= minBuffer) this.#large = { number: this.#sent + 1, bytes };
    const isTimed = linger > 0 && bytes >= minTimedBytes;
    const reply = this.#request(() => this.#client.sendCommand(args, isTimed ? { timeout } : undefined)) as Promise<T>;
    return this.#probing ? Promise.all([reply, this.#probing]).then(([answer]) => answer) : reply;
  }

  /**
   * Sends a write, and then waits up to `ms` until this many replicas have it. `WAIT` blocks later commands, so all writes
   * that have left before one share it, and the call of `vouch` that follows. @throws BackendError
   */
  async confirm<T>(
    args: readonly Argument[],
    replicas: number,
    ms: number,
    vouch: () => Promise<void> | undefined,
  ): Promise<T> {
    if (this.#opening) await this.#opening;
    const [writing, number] = [this.send<T>(args), this.#sent];
    this.#unconfirmed += 1;
    try {
      const reply = await writing;
      if (this.#waiting === undefined || this.#waiting.after < number) {
        const vouched = async (count: number): Promise<number> => (count >= replicas && (await vouch()), count);
        const after = this.#sent;
        this.#waiting = { after, reply: this.send<number>(['WAIT', `${replicas}`, `${ms}`]).then(vouched) };
      }
      const have = await this.#waiting.reply;
      if (have >= replicas) return reply;
      throw new BackendError('unconfirmed', `${have} of ${replicas} replicas have confirmed the write within ${ms} ms`);
    } finally {
      this.#unconfirmed -= 1;
      this.#endIfDone();
    }
  }

  async subscribe(channel: string, hear: (message: Buffer) => void): Promise<void> {
    await this.#opening;
    await this.#serialized(channel, () => this.#client.subscribe(channel, hear, true));
  }

  async unsubscribe(channel: string, hear: (message: Buffer) => void): Promise<void> {
    await this.#serialized(channel, () => this.#client.unsubscribe(channel, hear, true));
  }

  /** Resolves when it takes no more requests, or the signal is aborted. */
  async untilRetired(signal: AbortSignal): Promise<void> {
    if (this.#reason || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const wake = (): void => (this.#watchers.delete(wake), forget(), resolve());
      const forget = onAbort(signal, wake);
      this.#watchers.add(wake);
    });
  }

  /** Asks whether the server is still there, and still the right one. */
  probe(): void {
    if (this.#opening) return;
    const probing = (this.#probing = this.#greet());
    probing.then(
      () => this.#probing === probing && (this.#probing = undefined),
      (error: BackendError) => {
        if (this.#reason === undefined) this.#options.leave(error);
      },
    );
  }

  /** Sets whether it keeps the process alive. */
  hold(is: boolean): void {
    if (is) this.#client.ref();
    else this.#client.unref();
  }

  /** Takes no more requests, and ends after the last answer. */
  retire(reason: BackendError): void {
    this.#reason ??= reason;
    for (const wake of this.#watchers) wake();
    this.#endIfDone();
  }

  /** Fails all requests. May be called twice. */
  end(reason: BackendError): void {
    if (this.hasEnded) return;
    this.#reason ??= reason;
    for (const wake of this.#watchers) wake();
    this.#timer?.cancel();
    // Unlike `destroy`, the signal also ends a socket that is still connecting.
    this.#ending.abort();
    this.#client.destroy();
  }

  get isOpening(): boolean {
    return this.#opening !== undefined;
  }

  get hasEnded(): boolean {
    return this.#ending.signal.aborted;
  }

  #open(): Promise<void> {
    const { clock, timeout, follows } = this.#options;
    return new Promise((resolve, reject) => {
      const brief = follows && clock.after(timeout / 10, () => reject(this.#unreachable(follows)));
      this.#request(() => this.#client.connect().then(() => this.#greet()))
        .finally(() => brief?.cancel())
        .then(
          () => resolve((this.#opening = undefined)),
          (error: BackendError) => (this.end(error), reject(error)),
        );
    });
  }

  /** `HELLO` needs no permission. */
  async #greet(): Promise<void> {
    this.#checked = this.#options.clock.now();
    const list = (await this.#request(() => this.#client.sendCommand(['HELLO', '3']))) as unknown[];
    this.#options.check(new Map(list.flatMap((name, at) => (at % 2 ? [] : [[String(name), String(list[at + 1])]]))));
  }

  /**
   * Serializes a channel's changes. The client counts only confirmed listeners, so it could leave during a subscribe.
   */
  #serialized(channel: string, change: () => Promise<void>): Promise<unknown> {
    const start = (): Promise<unknown> => this.#request(change);
    const turn = this.#changes.get(channel)?.then(start, start) ?? start();
    this.#changes.set(channel, turn);
    return turn.finally(() => this.#changes.get(channel) === turn && this.#changes.delete(channel));
  }

  #request(start: () => Promise<unknown>): Promise<unknown> {
    if (this.hasEnded) return Promise.reject(this.#reason);
    if (this.#unanswered === 0) this.#heard = this.#options.clock.now();
    this.#sent += 1;
    this.#unanswered += 1;
    this.#timer ??= this.#watch(this.#options.timeout);
    return untraced(start).then(
      (reply) => (this.#settled(true), reply),
      (cause: unknown) => {
        const error = this.#translated(cause);
        this.#settled(error instanceof Refusal);
        throw error;
      },
    );
  }

  #settled(isAnswer: boolean): void {
    this.#unanswered -= 1;
    if (isAnswer) this.#heard = this.#options.clock.now();
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.#reason && this.#unanswered + this.#unconfirmed === 0) this.end(this.#reason);
  }

  /** One timer for all requests. It checks after pending input is read, which may have waited for a busy process. */
  #watch(ms: number): Timer {
    const { clock, timeout, linger } = this.#options;
    const checkSilence = (): void => {
      const reason = this.inspect();
      this.#isDue = false;
      const left = timeout + (reason && !this.#opening ? linger : 0) - this.#silence();
      if (reason && left <= 0) this.end(reason);
      this.#timer = this.hasEnded || this.#unanswered === 0 ? undefined : this.#watch(left);
    };
    return clock.after(ms, () => {
      this.#isDue = true;
      clock.soon(checkSilence);
    });
  }

  #silence(): number {
    return this.#unanswered === 0 ? 0 : Math.ceil(this.#options.clock.now() - this.#heard);
  }

  #silent(): BackendError {
    const { url, timeout } = this.#options;
    const hint =
      this.#opening && url.startsWith('rediss:') ? ' (if this port has no TLS, use redis: and leave out tls)' : '';
    return new BackendError('timeout', `no Redis answers at ${withoutSecrets(url)} within ${timeout} ms${hint}`);
  }

  #unreachable(cause: unknown): BackendError {
    const detail = cause instanceof BackendError ? cause.detail : this.#explained(cause);
    return new BackendError('unreachable', detail, { cause });
  }

  #explained(cause: unknown): string {
    const { url, library } = this.#options;
    const [at, mistake] = [withoutSecrets(url), tlsMistakeIn(cause)];
    if (mistake) return `TLS with Redis at ${at} has failed: ${mistake}`;
    const text = `no Redis answers at ${at}: ${reasonOf(cause)}`;
    const { code } = cause as NodeJS.ErrnoException;
    if (!(cause instanceof library.SocketClosedUnexpectedlyError) && code !== 'ECONNRESET' && code !== 'EPIPE')
      return text;
    if (this.#opening && url.startsWith('redis:')) return `${text} (if this port demands TLS, use rediss:)`;
    if (this.#large === undefined || this.#large.number <= this.#sent - this.#unanswered) return text;
    return `${text} (a request of ${this.#large.bytes} bytes was under way: check that client-query-buffer-limit is above that)`;
  }

  #translated(cause: unknown): BackendError {
    const { ErrorReply, TimeoutError, ConnectionTimeoutError } = this.#options.library;
    if (cause instanceof BackendError) return cause;
    if (cause instanceof ErrorReply) return new Refusal(cause);
    if (cause instanceof TimeoutError || cause instanceof ConnectionTimeoutError) return this.#silent();
    return this.#reason ?? this.#unreachable(cause);
  }
}

/** Adds the TLS server name (SNI). Node sends none by default, and proxies choose server and certificate by it. */
function withSni(url: string, tls: RedisOptions['tls']): RedisOptions['tls'] {
  if (tls?.servername !== undefined || !/^rediss:/i.test(url)) return tls;
  const { hostname } = new URL(url);
  return hostname.startsWith('[') || isIP(hostname) ? tls : { ...tls, servername: hostname };
}
