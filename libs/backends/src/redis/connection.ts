/**
 * The connection to Redis or Valkey that the store connector, the logs and the event systems use.
 *
 * `send` and `run` (for scripts) route a request by its key, and follow a cluster's redirections. `listen` keeps a
 * subscription through failures. `RedisServers` knows the topology and opens the sockets. `confirmed`, `another` and
 * `bounded` are further handles on the same servers: they wait for replicas, use their own sockets, or limit the
 * requests in flight.
 */
import { backoffDelay, pause, Semaphore, systemClock, systemEntropy, warn, type Clock, type Timer } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import { Outage } from '../outage.ts';
import { timeoutOf } from '../timeout.ts';
import { loadClient } from './client.ts';
import { checkCombination, type RedisOptions } from './options.ts';
import { isRefusal } from './refusals.ts';
import type { Script } from './script.ts';
import { closed, SocketSet, notCluster, RedisServers } from './servers.ts';
import type { Argument, RedisSocket } from './socket.ts';

/** The feature that uses a connection. */
export interface RedisUser {
  /** In messages: `redis log`. */
  readonly kind: string;
  readonly clock?: Clock | undefined;
  /** Gets warnings and outages. Default: a warning of the process. */
  readonly report?: ((text: string) => void) | undefined;
  /** The feature reports outages itself. */
  readonly reportsOutages?: boolean;
  /** Milliseconds for which requests wait on after their server has fallen silent, for callers with timeouts of their own. */
  readonly linger?: number | undefined;
}

export interface Listener {
  hear(message: Buffer): void;
  /** Called each time that it begins to listen. Messages that were published before are lost. */
  listening(): void;
  /** An attempt to listen has failed. Another one follows if the error is retryable. */
  failed(error: BackendError): void;
}

/** The state that the socket sets of a connection share. */
interface Shared {
  readonly servers: RedisServers;
  readonly clock: Clock;
  readonly timeout: number;
  readonly outage: Outage | undefined;
  readonly user: RedisUser;
}

/** How many requests may be in flight on each socket. Those that wait end with their socket, and hold up no other server's. */
interface Bound {
  readonly count: number;
  readonly slots: WeakMap<RedisSocket, Semaphore>;
}

const never = new AbortController().signal;

/** How often one request follows a cluster's members to another. */
const maxRedirections = 5;
/** Maximum time between two requests of a connection that only listens, in ms. */
const beatMs = 2_000;
const backoff = { first: 50, max: 1_000 };
const questions = ['INFO memory', 'INFO persistence', 'CONFIG GET appendfsync', 'CONFIG GET no-appendfsync-on-rewrite'];

/**
 * The connection to Redis or Valkey: one server, a primary that sentinels watch, or a cluster. Every request ends, with its answer or a
 * `BackendError`. None is repeated after it may have had its effect. The next one goes to whichever server is right then.
 */
export class RedisConnection {
  /** For writes: its requests resolve when as many replicas have them as the options say. They block no others. */
  readonly confirmed: RedisConnection;
  readonly #shared: Shared;
  readonly #socketSet: SocketSet;
  readonly #replicas: number;
  readonly #listeners = new Set<Listener>();
  #bound: Bound | undefined;
  #signal: AbortSignal | undefined;
  #beat: Timer | undefined;
  #isClosed = false;

  private constructor(shared: Shared, socketSet: SocketSet, replicas: number, confirmed?: RedisConnection) {
    this.#shared = shared;
    this.#socketSet = socketSet;
    this.#replicas = replicas;
    this.confirmed = confirmed ?? this;
  }

  /**
   * Takes options that `redisRules` has checked. It keeps the process alive until `hold(false)`.
   * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; BackendError
   */
  static async open(options: RedisOptions, user: RedisUser): Promise<RedisConnection> {
    checkCombination(options);
    const [timeout, replicas] = [timeoutOf(options), options.replicas ?? 0];
    const { kind, report = warn, clock = systemClock, linger = 0 } = user;
    const library = await loadClient(kind);
    const blind = (why: string): void => report(`The ${kind} can miss a failover, because ${why}.`);
    const [servers, socketSet] = [
      new RedisServers({ ...options, library, clock, timeout, linger, blind }),
      new SocketSet(),
    ];
    await servers.open(socketSet).catch((error: unknown) => {
      servers.close();
      throw error;
    });
    const outage = user.reportsOutages ? undefined : new Outage({ subject: `The ${kind}`, clock, report });
    const shared = { servers, clock, timeout, outage, user };
    if (replicas === 0) return new RedisConnection(shared, socketSet, 0);
    socketSet.twin = Object.assign(new SocketSet(), { twin: socketSet });
    return new RedisConnection(shared, socketSet, 0, new RedisConnection(shared, socketSet.twin, replicas));
  }

  /**
   * The process that a request for this key would reach. Its `id` changes with each new socket. `settings` returns its answers to
   * questions about them, without those that this user may not ask. @throws BackendError
   */
  async serverOf(key: Argument): Promise<{ readonly id: object; settings(): Promise<string> }> {
    const { topology } = this.#shared.servers;
    await topology.catchingUp?.();
    const address = topology.addressOf(key);
    const socket = this.#socket(address);
    const noted = (error: unknown): Promise<never> => Promise.reject(this.#onFailure(error, address));
    return { id: socket, settings: () => settingsOf(socket).catch(noted) };
  }

  /** The same servers over other sockets, for requests that block for up to this many milliseconds, or for listening. */
  another(blocks: number = 0): RedisConnection {
    return new RedisConnection(this.#shared, new SocketSet(blocks), 0);
  }

  /** The same sockets, with only this many requests under way on each: Redis keeps all answers in its memory until they have left. */
  bounded(count: number): RedisConnection {
    const connection = new RedisConnection(this.#shared, this.#socketSet, 0);
    connection.#bound = { count, slots: new WeakMap() };
    return connection;
  }

  /**
   * Shares the queue of this bounded connection. A request whose turn comes after the signal was aborted fails with its
   * reason, unsent.
   */
  until(signal: AbortSignal | undefined): RedisConnection {
    if (signal === undefined) return this;
    const connection = new RedisConnection(this.#shared, this.#socketSet, 0);
    connection.#bound = this.#bound;
    connection.#signal = signal;
    return connection;
  }

  /** A command whose first argument is its key. Texts in the answer are buffers, and maps are lists of names and values. */
  call<T>(command: string, key: Argument, ...args: readonly Argument[]): Promise<T> {
    return this.send(key, [command, key, ...args]);
  }

  /** A command for the server that has this key. */
  send<T>(key: Argument, args: readonly Argument[]): Promise<T> {
    const { topology } = this.#shared.servers;
    const attempt = (): Promise<T> => this.#attempt(key, args, topology.addressOf(key), 0);
    return topology.catchingUp?.()?.then(attempt) ?? attempt();
  }

  async run<T>({ sha, text }: Script, keys: readonly Argument[], ...args: readonly Argument[]): Promise<T> {
    const [key = ''] = keys;
    const rest = [`${keys.length}`, ...keys, ...args];
    try {
      return await this.send<T>(key, ['EVALSHA', sha, ...rest]);
    } catch (error) {
      if (!isRefusal(error, 'NOSCRIPT')) throw error;
      return this.send<T>(key, ['EVAL', text, ...rest]);
    }
  }

  /** The keys that begin with `prefix`, perhaps of one type, of all servers, some at a time. It fails if keys may have changed their server meanwhile. */
  async *scan(prefix: string, type?: 'stream'): AsyncGenerator<readonly Buffer[]> {
    const { topology } = this.#shared.servers;
    const owners = async (): Promise<readonly (string | undefined)[]> => {
      await topology.catchingUp?.();
      return (await topology.owners?.()) ?? [topology.addressOf('')];
    };
    const [before, pattern] = [await owners(), `${prefix.replaceAll(/[\\*?[\]]/g, '\\$&')}*`];
    for (const address of new Set(before)) {
      if (address === undefined) throw new BackendError('unreachable', 'some slots of the cluster have no server');
      const socket = this.#socket(address);
      let cursor = '0';
      do {
        const args = ['SCAN', cursor, 'MATCH', pattern, 'COUNT', '1000', ...(type ? ['TYPE', type] : [])];
        const [next, keys] = await this.#attempt<[Buffer, Buffer[]]>('', args, address, 0);
        // A cursor means something else to another process.
        if (this.#socketSet.sockets.get(address) !== socket)
          throw new BackendError('unreachable', 'the connection to Redis was replaced while keys were listed');
        cursor = String(next);
        yield keys;
      } while (cursor !== '0');
    }
    if ((await owners()).some((address, slot) => address !== before[slot]))
      throw new BackendError('unreachable', 'keys have moved to another server while they were listed');
  }

  /** Listens to a channel through all failures, until the returned function is called. */
  listen(channel: string, listener: Listener): () => void {
    const leaving = new AbortController();
    this.#listeners.add(listener);
    this.#beat ??= this.#nextBeat();
    void this.#follow(channel, listener, leaving.signal);
    return () => {
      this.#listeners.delete(listener);
      leaving.abort();
    };
  }

  /** Sets whether the sockets of all handles keep the process alive. */
  hold(is: boolean): void {
    this.#shared.servers.hold(is);
  }

  /** Ends the requests on the sockets of this handle. */
  leave(): void {
    this.#isClosed = true;
    this.#beat?.cancel();
    for (const socket of this.#socketSet.sockets.values()) socket.end(closed);
  }

  /** Ends the requests of all handles. */
  close(): void {
    this.#shared.servers.close();
  }

  #socket(address: string): RedisSocket {
    if (this.#isClosed) throw closed;
    return this.#shared.servers.socket(this.#socketSet, address);
  }

  async #attempt<T>(key: Argument, args: readonly Argument[], address: string, hops: number, asks = false): Promise<T> {
    const { servers, timeout, outage } = this.#shared;
    let slots: Semaphore | undefined;
    try {
      const socket = this.#socket(address);
      slots = this.#slotsOf(socket);
      if (slots?.tryTake() === false) {
        await slots.take(never);
        this.#signal?.throwIfAborted();
        const reason = socket.inspect();
        if (reason) throw reason;
      }
      if (asks) socket.send(['ASKING']).catch(() => {}); // Without it, the command is refused.
      // A write may wait behind one WAIT, and then for its own.
      const reply = await (this.#replicas > 0
        ? socket.confirm<T>(args, this.#replicas, Math.ceil(timeout * 0.4), () => servers.topology.vouch?.(address))
        : socket.send<T>(args));
      outage?.worked();
      return reply;
    } catch (error) {
      if (this.#signal?.aborted && error === this.#signal.reason) throw error;
      if (!isRefusal(error, 'MOVED', 'ASK') || hops >= maxRedirections) throw this.#onFailure(error, address);
      const isForGood = error.word === 'MOVED';
      const next = servers.topology.moved?.(key, error.detail.split(' ')[2] ?? '', address, isForGood);
      if (next === undefined) throw notCluster(error);
      if (isForGood) servers.topology.doubt(address);
      return this.#attempt(key, args, next, hops + 1, !isForGood);
    } finally {
      slots?.give();
    }
  }

  #slotsOf(socket: RedisSocket): Semaphore | undefined {
    const bound = this.#bound;
    if (bound?.slots.has(socket) === false) bound.slots.set(socket, new Semaphore(bound.count));
    return bound?.slots.get(socket);
  }

  /**
   * Handles a failure: leaves a server that is no longer the primary, rechecks the topology, and reports the outage.
   */
  #onFailure(failure: unknown, address: string): BackendError {
    const { servers, outage } = this.#shared;
    const error = failure as BackendError;
    // A primary that has become a replica keeps its connections. Only new ones reach its successor.
    if (isRefusal(error, 'READONLY', 'UNBLOCKED', 'MASTERDOWN')) servers.leave(address, error);
    // A primary without replicas may have been replaced by one of them.
    if (error.code === 'unconfirmed') this.#socketSet.sockets.get(address)?.retire(error);
    if (error.retryable && error.code !== 'full') servers.topology.doubt(address);
    const blindness = error.retryable && error.code !== 'full' ? servers.blindness : undefined;
    const told = blindness
      ? new BackendError(error.code, `${error.detail}; ${blindness}`, { cause: error.cause })
      : error;
    if (error.code !== 'refused') outage?.failed(told);
    return told;
  }

  async #follow(channel: string, listener: Listener, signal: AbortSignal): Promise<void> {
    const { servers, clock } = this.#shared;
    const hear = (message: Buffer): void => listener.hear(message);
    for (let failures = 0; !signal.aborted; failures += 1) {
      const address = servers.topology.addressOf(channel);
      try {
        const socket = this.#socket(address);
        await socket.subscribe(channel, hear);
        listener.listening();
        failures = 0;
        await socket.untilRetired(signal);
        socket.unsubscribe(channel, hear).catch(() => {}); // It has ended, and then there is nothing to stop.
      } catch (failure) {
        const error = this.#onFailure(failure, address);
        listener.failed(error);
        if (!error.retryable) return;
        await pause(backoffDelay(backoff, failures, systemEntropy), { clock, signal, holdsProcess: servers.isHeld });
      }
    }
  }

  /** Schedules the next probe. A socket that only listens would never notice that its server is gone. */
  #nextBeat(): Timer {
    const { servers, clock, timeout } = this.#shared;
    return clock.after(Math.min(beatMs, timeout), () => {
      this.#beat = this.#listeners.size > 0 ? this.#nextBeat() : undefined;
      servers.topology.addressOf('');
      for (const socket of this.#socketSet.sockets.values()) socket.probe();
    });
  }
}

async function settingsOf(socket: RedisSocket): Promise<string> {
  const ask = (words: string): Promise<unknown> =>
    socket.send(words.split(' ')).catch((error: BackendError) => (error.retryable ? Promise.reject(error) : ''));
  const answers = (await Promise.all(questions.map(ask))).join('\n');
  // While it reads its append-only file, it says that it has none.
  if (answers.includes('loading:1')) throw new BackendError('unreachable', 'Redis is LOADING its data');
  return answers;
}
