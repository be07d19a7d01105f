import { importPeer, reasonOf } from '@muster/backends';
import { anything, aText, checkOptions, ClusterError, systemClock, type Clock, type Rules } from '@muster/base';
import { openRedis, redisAddress } from '@muster/store/clients';
import type { Script } from './scripts.ts';

export interface RedisEventsOptions {
  /** `redis://user:password@host:port/database`, `rediss:` for TLS. Default `redis://127.0.0.1:6379`. */
  readonly url?: string | undefined;
  /** Named in errors. Default `redis`. */
  readonly name?: string | undefined;
  /** Begins each key and channel. Default `muster:`. */
  readonly prefix?: string | undefined;
  readonly clock?: Clock | undefined;
}

const rules: Rules<RedisEventsOptions> = { url: redisAddress.url, name: aText, prefix: aText, clock: anything };

type Argument = string | Buffer;

/** What we use of the client. */
interface Client {
  destroy(): void;
  sendCommand(args: readonly Argument[], options?: object): Promise<unknown>;
  subscribe(channel: string, hear: (message: Buffer) => void, asBuffer: true): Promise<void>;
  unsubscribe(channel: string): Promise<void>;
}

/** Milliseconds for connecting the first time. */
const patience = 10_000;

/** How a server answers that starts, or is about to be replaced. */
const passing = /^(LOADING|READONLY|MASTERDOWN|CLUSTERDOWN|TRYAGAIN)/;

/** One connection, which comes back by itself. Calls fail with `unavailable` while it is away. */
export class RedisConnection {
  readonly name: string;
  readonly prefix: string;
  readonly clock: Clock;
  readonly #client: Client;
  readonly #options: RedisEventsOptions;
  readonly #asBuffers: object;
  /** Whether the server has said it, and not the client. */
  readonly #isReply: (error: unknown) => boolean;

  #isClosed = false;

  private constructor(
    options: RedisEventsOptions,
    client: Client,
    asBuffers: object,
    isReply: (error: unknown) => boolean,
  ) {
    const { name = 'redis', prefix = 'muster:', clock = systemClock } = options;
    this.name = name;
    this.prefix = prefix;
    this.clock = clock;
    this.#options = options;
    this.#client = client;
    this.#asBuffers = asBuffers;
    this.#isReply = isReply;
  }

  /** @throws ClusterError `bad_options`, also if `@redis/client` is not installed; `unavailable` if no server answers */
  static async open(options: RedisEventsOptions): Promise<RedisConnection> {
    checkOptions(options, rules, { of: 'a Redis event system' });
    const { url = 'redis://127.0.0.1:6379', name = 'redis' } = options;
    const library = await importPeer('redis event system', '@redis/client', () => import('@redis/client'));
    const client = await openRedis(library, { name, url, timeout: patience }).catch((cause: unknown) => {
      const text = `No Redis answers at ${new URL(url).host}: see that it runs (${reasonOf((cause as Error).cause)}).`;
      throw new ClusterError('unavailable', text, { detail: name, cause });
    });
    // Maps come as lists of names and values.
    const asBuffers = { typeMapping: { [library.RESP_TYPES.BLOB_STRING]: Buffer, [library.RESP_TYPES.MAP]: Array } };
    return new RedisConnection(
      options,
      client as unknown as Client,
      asBuffers,
      (error) => error instanceof library.ErrorReply,
    );
  }

  /** Another connection to the same server, for calls that block. */
  another(): Promise<RedisConnection> {
    return RedisConnection.open(this.#options);
  }

  /** Texts in the answer are buffers. @throws ClusterError `unavailable` while the server is away */
  async call<T>(...args: readonly Argument[]): Promise<T> {
    try {
      return (await this.#client.sendCommand(args, this.#asBuffers)) as T;
    } catch (cause) {
      throw this.#told(cause);
    }
  }

  async run<T>({ sha, text }: Script, key: string, ...args: readonly Argument[]): Promise<T> {
    try {
      return await this.call<T>('EVALSHA', sha, '1', key, ...args);
    } catch (error) {
      if (!(error instanceof Error && error.message.includes('NOSCRIPT'))) throw error;
      return this.call<T>('EVAL', text, '1', key, ...args);
    }
  }

  /** Hears a channel, also after the server was away. */
  async listen(channel: string, hear: (message: Buffer) => void): Promise<void> {
    await this.#client.subscribe(channel, hear, true).catch((cause: unknown) => Promise.reject(this.#told(cause)));
  }

  async silence(channel: string): Promise<void> {
    await this.#client.unsubscribe(channel).catch(() => {}); // It may be away, and then there is nothing to end.
  }

  close(): void {
    this.#isClosed = true;
    try {
      this.#client.destroy();
    } catch {
      // It has ended by itself.
    }
  }

  #told(cause: unknown): unknown {
    if (this.#isClosed) return new ClusterError('closed', `The event system "${this.name}" was closed.`, { cause });
    const { message } = cause as Error;
    if (/\bOOM\b/.test(message)) {
      const text = `The Redis server "${this.name}" has no memory left: raise its maxmemory, or let producers wait sooner ("behind").`;
      return new ClusterError('overloaded', text, { cause });
    }
    if (this.#isReply(cause) && !passing.test(message)) return cause;
    return new ClusterError('unavailable', `The Redis server "${this.name}" is away: ${message}`, { cause });
  }
}
