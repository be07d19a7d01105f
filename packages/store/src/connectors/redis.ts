// The `redis` connector: stores objects as strings in Redis or Valkey.

import { BackendError } from '@muster/backends';
import { RedisConnection, redisRules, type RedisOptions } from '@muster/backends/redis';
import { systemClock, type Clock, type Rules } from '@muster/base';
import type { Backend } from '../backend/backend.ts';
import { BackendConnector, type ConnectorSeams } from '../backend/backend-connector.ts';
import type { Connector } from '../connector.ts';
import { anyText, checkConnector, someTime } from '../backend/connector-rules.ts';
import { WriteOrder } from '../backend/write-order.ts';
import { StoreError, type StoreErrorCode } from '../errors.ts';

/** Options of `redisConnector`. */
export interface RedisConnectorOptions extends RedisOptions, ConnectorSeams {
  /** Named in keys and errors. Default `redis`. */
  readonly name?: string;
  /** The prefix of each key in Redis. The connector's user needs access only to these keys. Default `muster:`. */
  readonly prefix?: string;
  /** Milliseconds after which an object is gone by itself. Default: never. */
  readonly ttl?: number;
}

const rules: Rules<Omit<RedisConnectorOptions, 'name' | keyof ConnectorSeams>> = {
  ...redisRules,
  prefix: anyText,
  ttl: someTime,
};

/** Redis's default limit for a string, in bytes. */
const largest = 512 * 2 ** 20;
/** Milliseconds for which a request may wait on a silent connection: a call for a large object can have a long timeout of its own. */
const linger = 600_000;

/**
 * Stores objects in Redis or Valkey: one server, Sentinel or a cluster. Needs the package `@redis/client`. Commands of one tick
 * are pipelined; keys are neither listed nor flushed. A server at its `maxmemory` fails with `full` if it has no eviction policy.
 * With one, objects may go `missing`.
 * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; StoreError `lost` if no server answers.
 */
export async function redisConnector(options: RedisConnectorOptions = {}): Promise<Connector> {
  checkConnector('redis', options, rules);
  const { clock, entropy, report, name = 'redis', prefix = 'muster:', timeout = 10_000, ...rest } = options;
  const connection = await RedisConnection.open(options, {
    kind: 'redis connector',
    clock,
    report,
    linger,
    reportsOutages: true,
  }).catch((cause: unknown) => {
    throw cause instanceof BackendError ? new StoreError('lost', { store: name, detail: cause.detail, cause }) : cause;
  });
  const url = (options.cluster ?? options.sentinel) ? undefined : (options.url ?? 'redis://127.0.0.1:6379');
  // Omit undefined options, since earlier releases reject options that they do not know.
  const given = Object.entries({ ...rest, url }).filter(([, value]) => value !== undefined);
  return new BackendConnector({
    clock,
    entropy,
    report,
    timeout,
    backend: new RedisBackend(connection, { prefix, ttl: options.ttl, clock: clock ?? systemClock, timeout }),
    config: { kind: 'redis', name, ...Object.fromEntries(given), prefix, timeout },
    capabilities: { reach: 'network', durable: true, largest },
  });
}

interface Settings {
  readonly prefix: string;
  readonly ttl: number | undefined;
  readonly clock: Clock;
  readonly timeout: number;
}

class RedisBackend implements Backend {
  readonly #connection: RedisConnection;
  readonly #prefix: string;
  readonly #expiry: readonly string[];
  readonly #order: WriteOrder;

  constructor(connection: RedisConnection, { prefix, ttl, clock, timeout }: Settings) {
    this.#connection = connection;
    this.#prefix = prefix;
    this.#expiry = ttl === undefined ? [] : ['PX', `${ttl}`];
    this.#order = new WriteOrder({ clock, timeout, reach: (id) => connection.call('STRLEN', prefix + id) });
    connection.hold(false);
  }

  async read(id: string): Promise<Uint8Array | undefined> {
    return (await this.#connection.call<Buffer | null>('GET', this.#prefix + id)) ?? undefined;
  }

  write(id: string, bytes: Uint8Array, signal: AbortSignal, isNew = false): Promise<unknown> {
    const value = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const send = (): Promise<unknown> =>
      this.#connection.confirmed.call('SET', this.#prefix + id, value, ...this.#expiry);
    return isNew ? send() : this.#order.run('set', id, signal, send);
  }

  async size(id: string): Promise<number | undefined> {
    const size = await this.#connection.call<number>('STRLEN', this.#prefix + id);
    // Redis answers 0 for both an empty and a missing object, and one of any size may have been stored since.
    return size > 0 ? size : (await this.read(id))?.length;
  }

  remove(id: string, signal: AbortSignal): Promise<unknown> {
    return this.#order.run('evict', id, signal, () => this.#connection.call('UNLINK', this.#prefix + id));
  }

  busy(is: boolean): void {
    this.#connection.hold(is);
  }

  async close(): Promise<void> {
    this.#connection.close();
  }

  /** A silent server is not retried: callers have waited for it once, and now get the error immediately. */
  isTemporary(error: unknown): boolean {
    return error instanceof BackendError && error.code === 'unreachable' && this.codeOf(error.cause) !== 'timeout';
  }

  codeOf(error: unknown): StoreErrorCode | undefined {
    return error instanceof BackendError && (error.code === 'timeout' || error.code === 'full')
      ? error.code
      : undefined;
  }
}
