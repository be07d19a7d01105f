import { reasonOf } from '@muster/backends';
import { backoffDelay, systemClock, systemEntropy, type Clock, type Rule } from '@muster/base';
import type * as Redis from '@redis/client';
import { isAddressOf, isListOf } from '../backend/connector-rules.ts';
import { StoreError } from '../errors.ts';
import { waitFor } from '../single-flight.ts';

const isRedis = (value: unknown): boolean => isAddressOf(value, 'redis:', 'rediss:');

/** The address of a Redis server or cluster. */
export const redisAddress: { readonly url: Rule; readonly cluster: Rule } = {
  url: {
    holds: (value) => isRedis(value) || (typeof value === 'string' && value.startsWith('unix://')),
    is: 'an address such as redis://127.0.0.1:6379 or unix:///run/redis.sock',
  },
  cluster: { holds: (value) => isListOf(value, isRedis), is: 'a list of addresses such as redis://127.0.0.1:6379' },
};

/** The connection to one server. */
interface Link {
  /** Sets whether it keeps the process alive. */
  ref(): void;
  unref(): void;
}

/** The common interface of the clients for a server and a cluster. */
export interface RedisClient extends Partial<Link> {
  on(event: 'error' | 'ready' | 'node-ready', heard: (error: Error) => void): void;
  connect(): Promise<unknown>;
  /** The current nodes of a cluster with their connections. */
  readonly masters?: readonly { readonly client?: Link }[];
  readonly replicas?: readonly { readonly client?: Link }[];
  destroy(): void;
}

export interface RedisPlace {
  /** Its name in errors. */
  readonly name: string;
  readonly url: string;
  /** Alternatively: addresses of some nodes of a cluster. */
  readonly cluster?: readonly string[] | undefined;
  readonly timeout: number;
  readonly clock?: Clock | undefined;
}

/**
 * Opens a client that reconnects automatically.
 * @throws StoreError `lost` if no server answers in time
 */
export async function openRedis(
  library: typeof Redis,
  { name, url, cluster, timeout, clock }: RedisPlace,
): Promise<RedisClient> {
  const state = { reached: false };
  // The first connection fails if there is no server. Later ones wait, because it may be restarting.
  const reconnectStrategy = (tries: number, cause: Error): number | Error =>
    state.reached ? backoffDelay({ first: 50, max: 2_000 }, tries, systemEntropy) : cause;
  const common = { disableOfflineQueue: true, socket: { connectTimeout: timeout, reconnectStrategy } };
  // Calls have their own timeout. The client's would create a signal per command, which takes as long as a small
  // command.
  const commandOptions: object = { timeout: undefined };
  const client = (cluster === undefined
    ? library.createClient({ ...common, commandOptions, url })
    : library.createCluster({
        // The nodes are tried one after the other, so each gets only a part of the time.
        rootNodes: cluster.map((url) => ({ url, socket: limits(timeout / (cluster.length + 1)) })),
        defaults: { ...common, ...credentialsIn(cluster), socket: { ...common.socket, ...tlsOf(cluster) } },
        commandOptions,
      })) as unknown as RedisClient;
  // Each call reports its own error.
  client.on('error', () => {});
  try {
    // The client limits only the time until the connection is open, not until the server answers.
    await waitFor(client.connect(), { timeout }, { clock: clock ?? systemClock, about: {} });
  } catch (cause) {
    end(client);
    const why = cause instanceof StoreError ? cause.detail : reasonOf(cause);
    throw new StoreError('lost', { store: name, detail: `no Redis answers: ${why}`, cause });
  }
  state.reached = true;
  return client;
}

/** For connections that are used once and are never idle. */
function limits(ms: number): object {
  return { connectTimeout: Math.ceil(ms), socketTimeout: Math.ceil(ms) };
}

/** The client would use the credentials in an address only to ask that node for the others. */
function credentialsIn(cluster: readonly string[]): object {
  const [found] = cluster.map((url) => new URL(url)).filter(({ username, password }) => username || password);
  if (found === undefined) return {};
  const [username, password] = [found.username, found.password].map(decodeURIComponent);
  return { ...(username && { username }), ...(password && { password }) };
}

function tlsOf(cluster: readonly string[]): object {
  return cluster.some((url) => new URL(url).protocol === 'rediss:') ? { tls: true } : {};
}

/** Also ends a client that is still connecting. */
function end(client: RedisClient): void {
  try {
    client.destroy();
  } catch {
    // It has already ended.
  }
}

/** Sets whether the client keeps the process alive. The client of a cluster has one connection per node. */
export function holdRedis(client: RedisClient, is: boolean): void {
  const { masters = [], replicas = [] } = client;
  for (const link of [client, ...[...masters, ...replicas].map((node) => node.client)]) {
    if (is) link?.ref?.();
    else link?.unref?.();
  }
}
