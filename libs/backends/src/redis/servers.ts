// Opens, checks and replaces the sockets of one Redis connection, whether to one server, to sentinels or to a cluster.
import { AsyncResource } from 'node:async_hooks';
import { withoutSecrets, type Clock } from '@muster/base';
import type * as Redis from '@redis/client';
import { BackendError } from '../backend-error.ts';
import type { RedisOptions } from './options.ts';
import { RedisSocket } from './socket.ts';
import { topologyOf, type SlotRange, type Topology } from './topology.ts';

/** One socket per server, shared by requests that may block each other. */
export class SocketSet {
  readonly sockets: Map<string, RedisSocket> = new Map();
  /** Milliseconds for which a request may block on purpose. */
  readonly blocks: number;
  /**
   * A set that must reach the same server. An address may lead to another one each time, so both reconnect together.
   */
  twin: SocketSet | undefined;

  constructor(blocks: number = 0) {
    this.blocks = blocks;
  }
}

interface ServersOptions extends RedisOptions {
  readonly library: typeof Redis;
  readonly clock: Clock;
  readonly timeout: number;
  readonly linger: number;
  /** Called with the reason when a server begins to refuse topology queries. */
  readonly blind: (why: string) => void;
}

export const closed: BackendError = new BackendError('refused', 'the connection to Redis was closed');

const twinned = new BackendError('unreachable', 'another connection to this Redis was lost');

/** The servers behind one set of options, and all sockets to them. */
export class RedisServers {
  readonly topology: Topology;
  readonly #options: ServersOptions;
  /** All live sockets with their addresses, including retired ones that wait for their last answers. */
  readonly #sockets = new Map<RedisSocket, string>();
  readonly #topologySockets = new SocketSet();
  /** Opens a socket in the async context of this object's creator, so that it does not belong to the calling job. */
  readonly #newSocket: (...given: ConstructorParameters<typeof RedisSocket>) => RedisSocket = AsyncResource.bind(
    (...given: ConstructorParameters<typeof RedisSocket>) => new RedisSocket(...given),
  );
  /** The refusals of the last topology queries, by server and query. */
  readonly #refusals = new Map<string, string>();
  #isOpen = false;
  #isHeld = true;
  #isClosed = false;
  /** An address that led to a replica at first may be meant for reading, whatever role its server has later. */
  #beganAtReplica: boolean | undefined;
  #isMember = false;

  constructor(options: ServersOptions) {
    this.#options = options;
    this.topology = topologyOf(options, {
      clock: options.clock,
      ask: (address, ...args) => this.#ask(address, args),
      send: async (address, ...args) => this.socket(this.#topologySockets, address).send(args),
      leave: (address, reason) => {
        for (const key of this.#refusals.keys()) if (key.startsWith(`${address} `)) this.#refusals.delete(key);
        this.leave(address, reason);
      },
    });
  }

  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** The refusal of a topology query, if any. It explains why a failed server's successor may stay unknown. */
  get blindness(): string | undefined {
    const [first] = this.#refusals.values();
    return first;
  }

  /** @throws BackendError */
  async open(socketSet: SocketSet): Promise<void> {
    const { cluster } = this.#options;
    await this.topology.open();
    this.#isOpen = true;
    if (cluster) return;
    const socket = this.socket(socketSet, this.topology.addressOf(''));
    await socket.send(['HELLO', '3']);
    if (!this.#isMember) return;
    // A cluster with one primary works like one server.
    const ranges = await socket.send<SlotRange[]>(['CLUSTER', 'SLOTS']).catch(() => []);
    if (new Set(ranges.map(([, , primary]) => primary?.slice(0, 2).join())).size > 1) throw notCluster();
  }

  /** Returns the set's socket to a server, or opens a replacement. @throws BackendError */
  socket(socketSet: SocketSet, address: string): RedisSocket {
    if (this.#isClosed) throw closed;
    const known = socketSet.sockets.get(address);
    const reason = known?.inspect();
    if (known && !reason) return known;
    const twin = socketSet.twin?.sockets.get(address);
    if (reason && reason !== twinned && twin?.isOpening === false) twin.retire(twinned);
    const socket = this.#dial(socketSet, address, reason?.code === 'timeout' ? reason : undefined);
    for (const each of this.#sockets.keys()) if (each.hasEnded) this.#sockets.delete(each);
    this.#sockets.set(socket, address);
    socketSet.sockets.set(address, socket);
    socket.hold(this.#isHeld);
    return socket;
  }

  /** Retires all sockets to a server. Later requests get new ones. */
  leave(address: string, reason: BackendError): void {
    for (const [socket, at] of this.#sockets) if (at === address) socket.retire(reason);
  }

  hold(is: boolean): void {
    this.#isHeld = is;
    for (const socket of this.#sockets.keys()) socket.hold(is);
  }

  close(): void {
    this.#isClosed = true;
    for (const socket of this.#sockets.keys()) socket.end(closed);
  }

  async #ask<T>(address: string, args: readonly string[]): Promise<T> {
    const key = `${address} ${args.join(' ')}`;
    try {
      const answer = await this.socket(this.#topologySockets, address).send<T>(args);
      this.#refusals.delete(key);
      return answer;
    } catch (error) {
      const { retryable, detail } = error as BackendError;
      // A server that is gone must not hide the refusal of the next one.
      if (retryable) this.#refusals.delete(key);
      if (retryable || !this.#isOpen || this.#isClosed) throw error;
      const why = `${withoutSecrets(address)} refuses to name the primary: ${detail}`;
      const isNew = this.#refusals.size === 0;
      this.#refusals.set(key, why);
      if (isNew) this.#options.blind(why);
      throw error;
    }
  }

  #dial(socketSet: SocketSet, address: string, follows: BackendError | undefined): RedisSocket {
    const {
      library,
      clock,
      timeout,
      linger,
      cluster = [],
      sentinel,
      username,
      password,
      database,
      tls,
    } = this.#options;
    const isSentinel = sentinel !== undefined && socketSet === this.#topologySockets;
    const isSecure = tls !== undefined || cluster.some((seed) => seed.startsWith('rediss:'));
    const login = isSentinel ? {} : { username, password, database, ...loginIn(cluster) };
    try {
      return this.#newSocket({
        library,
        clock,
        tls,
        follows,
        url: withFullLogin(isSecure ? address.replace(/^redis:/i, 'rediss:') : address, login),
        login,
        timeout: timeout + socketSet.blocks,
        linger: socketSet === this.#topologySockets ? 0 : linger,
        check: (facts) => this.#check(facts, address, isSentinel),
        leave: (reason) => this.leave(address, reason),
      });
    } catch (error) {
      // Not as a cause, which may hold the address.
      const why = withoutSecrets((error as Error).message);
      throw new BackendError('refused', `the address ${withoutSecrets(address)} cannot be used: ${why}`);
    }
  }

  #check(facts: ReadonlyMap<string, string>, address: string, isSentinel: boolean): void {
    const { cluster, sentinel } = this.#options;
    const server = `the server at ${withoutSecrets(address)}`;
    if (isSentinel !== (facts.get('mode') === 'sentinel')) {
      const is = isSentinel ? 'no sentinel: use the option url' : 'a sentinel: use the option sentinel';
      throw new BackendError('refused', `${server} is ${is}`);
    }
    if (isSentinel || cluster) return;
    this.#isMember = facts.get('mode') === 'cluster';
    const isReplica = facts.get('role') === 'replica';
    this.#beganAtReplica ??= isReplica;
    if (isReplica && (sentinel || !this.#beganAtReplica))
      throw new BackendError('unreachable', `${server} is a READONLY replica`);
  }
}

export function notCluster(cause?: unknown): BackendError {
  return new BackendError('refused', 'this server is a member of a Redis Cluster: use the option cluster', { cause });
}

/** Fills in the half of a login that the URL lacks. The client ignores both options once the URL has either half. */
function withFullLogin(address: string, { username = '', password = '' }: RedisOptions): string {
  if (address.startsWith('unix:')) return address;
  const url = new URL(address);
  if (!url.username === !url.password) return address;
  url.username ||= encodeURIComponent(username);
  url.password ||= encodeURIComponent(password);
  return url.href;
}

function loginIn(seeds: readonly string[]): object {
  const found = seeds.map((seed) => new URL(seed)).find(({ username, password }) => username || password);
  const [username, password] = [found?.username ?? '', found?.password ?? ''].map(decodeURIComponent);
  return { ...(username && { username }), ...(password && { password }) };
}
