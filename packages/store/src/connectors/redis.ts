import { importPeer, innermost, isBrokenConnection } from '@muster/backends';
import type * as Library from '@redis/client';
import { systemClock, type Rules } from '@muster/base';
import type { Backend } from '../backend/backend.ts';
import { BackendConnector, type ConnectorSeams } from '../backend/backend-connector.ts';
import type { Connector } from '../connector.ts';
import { anyText, checkConnector, someTime } from '../backend/connector-rules.ts';
import type { StoreErrorCode } from '../errors.ts';
import { redisAddress } from './redis-client.ts';
import { RedisLink } from './redis-link.ts';

export interface RedisConnectorOptions extends ConnectorSeams {
  /** `redis://user:password@host:port/database`, `rediss:` for TLS. Default `redis://127.0.0.1:6379`. */
  readonly url?: string;
  /** Instead: addresses of some nodes of a cluster. Their user, password and `rediss:` hold for all of its nodes. */
  readonly cluster?: readonly string[];
  /** Named in keys and errors. Default `redis`. */
  readonly name?: string;
  /** Begins each key in Redis: all that the connector's user need be allowed. Default `muster:`. */
  readonly prefix?: string;
  /** Milliseconds after which an object is gone by itself. Default: never. */
  readonly ttl?: number;
  /** Milliseconds for connecting, and for a call that says none itself. Default 10 s. */
  readonly timeout?: number;
}

const rules: Rules<Omit<RedisConnectorOptions, 'name' | keyof ConnectorSeams>> = {
  ...redisAddress,
  prefix: anyText,
  ttl: someTime,
  timeout: someTime,
};

/** Bytes of the largest string that Redis takes, unless it is told otherwise. */
const largest = 512 * 2 ** 20;

/** How errors begin that mean that there is no room: in memory, and on the disk to which the server saves. */
const fullError = /^(OOM|MISCONF)/;
/** How errors begin that end by themselves: while a server loads its data, or another one becomes the leader. */
const temporaryError = /^(CLUSTERDOWN|LOADING|MASTERDOWN|READONLY|TRYAGAIN)/;

/** Bytes from which on a value is taken out of the client's queue when its time is up: a server that is silent would have all of them kept there. */
const heavy = 16 * 1024;

/**
 * Bytes in a Redis or Valkey, alone or a cluster. Needs the package `@redis/client`. Commands of one turn leave together,
 * each with its own reply; keys are neither listed nor flushed. A server at its `maxmemory` without a policy that evicts
 * refuses with `full`; with one that does, objects may go `missing`.
 * @throws ClusterError `bad_options`, also where `@redis/client` is not installed, StoreError `lost` where nobody answers.
 */
export async function redisConnector(options: RedisConnectorOptions = {}): Promise<Connector> {
  checkConnector('redis', options, rules);
  const { name = 'redis', prefix = 'muster:', timeout = 10_000, ttl, clock = systemClock, entropy, report } = options;
  const { url = 'redis://127.0.0.1:6379', cluster } = options;
  const library = await importPeer('redis connector', '@redis/client', () => import('@redis/client'));
  const open = (): Promise<RedisLink> => RedisLink.open(library, { name, url, cluster, timeout, clock });
  const link = await open();
  const own = cluster === undefined ? { url } : { cluster };
  return new BackendConnector({
    clock,
    entropy,
    report,
    timeout,
    backend: new RedisBackend({ link, open, library, prefix, ttl }),
    config: { kind: 'redis', name, ...own, prefix, timeout, ...(ttl === undefined ? {} : { ttl }) },
    capabilities: { reach: 'network', durable: true, largest },
  });
}

interface RedisBackendOptions {
  readonly link: RedisLink;
  readonly open: () => Promise<RedisLink>;
  readonly library: typeof Library;
  readonly prefix: string;
  readonly ttl: number | undefined;
}

class RedisBackend implements Backend {
  readonly isUnstoppable = true;
  readonly #open: () => Promise<RedisLink>;
  readonly #library: RedisBackendOptions['library'];
  readonly #prefix: string;
  readonly #expiry: object | undefined;
  #link: RedisLink;
  #isBusy = false;
  #isClosed = false;

  constructor({ link, open, library, prefix, ttl }: RedisBackendOptions) {
    this.#link = link;
    this.#open = open;
    this.#library = library;
    this.#prefix = prefix;
    this.#expiry = ttl === undefined ? undefined : { expiration: { type: 'PX', value: ttl } };
    link.hold(false);
  }

  async read(id: string): Promise<Uint8Array | undefined> {
    return (await this.#explained(this.#link.commands.get(this.#prefix + id))) ?? undefined;
  }

  async write(id: string, bytes: Uint8Array): Promise<void> {
    const value = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const { commands, timed } = this.#link;
    await this.#explained((bytes.length < heavy ? commands : timed).set(this.#prefix + id, value, this.#expiry));
  }

  async size(id: string): Promise<number | undefined> {
    const { commands } = this.#link;
    const key = this.#prefix + id;
    const size = await this.#explained(commands.strLen(key));
    // 0 is what is said of an empty object and of none.
    return size > 0 || (await commands.exists(key)) === 1 ? size : undefined;
  }

  async remove(id: string): Promise<void> {
    await this.#explained(this.#link.commands.unlink(this.#prefix + id));
  }

  async reconnect(): Promise<void> {
    const next = await this.#open();
    if (this.#isClosed) return next.end();
    this.#link.leave();
    this.#link = next;
    next.hold(this.#isBusy);
  }

  busy(is: boolean): void {
    this.#isBusy = is;
    this.#link.hold(is);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#link.end();
  }

  isTemporary(error: unknown): boolean {
    const { ClientOfflineError, ErrorReply, SocketClosedUnexpectedlyError } = this.#library;
    const cause = innermost(error);
    if (cause instanceof ErrorReply) return temporaryError.test(cause.message);
    const isCut = cause instanceof ClientOfflineError || cause instanceof SocketClosedUnexpectedlyError;
    return isCut || isBrokenConnection(cause);
  }

  codeOf(error: unknown): StoreErrorCode | undefined {
    // The client's clock may be the first to say so.
    if (error instanceof this.#library.TimeoutError || error instanceof this.#library.AbortError) return 'timeout';
    return error instanceof Error && fullError.test(error.message) ? 'full' : undefined;
  }

  /** While it connects again, the client says only that it is offline. */
  async #explained<T>(reply: Promise<T>): Promise<T> {
    try {
      return await reply;
    } catch (error) {
      const isOffline = error instanceof this.#library.ClientOfflineError;
      throw isOffline ? (this.#link.failure ?? error) : error;
    }
  }
}
