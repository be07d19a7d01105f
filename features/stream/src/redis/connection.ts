/**
 * The connection that both Redis event systems use, and their options. It turns backend failures into `ClusterError`s.
 */
import { BackendError, type BackendErrorCode } from '@muster/backends';
import {
  RedisConnection,
  redisRules,
  WriteGuard,
  type Argument,
  type RedisOptions,
  type Script,
} from '@muster/backends/redis';
import { aFunction, anything, aSwitch, aText, checkOptions, ClusterError, systemClock } from '@muster/base';
import type { Clock, ErrorCode, Rules } from '@muster/base';
import { warn } from '../warning.ts';
import * as scripts from './scripts.ts';

/** Options of `redisStreams` and `redisPubSub`. */
export interface RedisEventsOptions extends RedisOptions {
  /** Named in errors. Default `redis`. */
  readonly name?: string | undefined;
  /** Begins each key and channel. Default `muster:`. */
  readonly prefix?: string | undefined;
  readonly clock?: Clock | undefined;
  /** `redisStreams` writes although the server's settings could lose data, or are hidden. Default false: such writes fail. */
  readonly trustServer?: boolean | undefined;
  /** Called once per outage, and if a crash of the server can lose the last events. Default: a warning of the process. */
  readonly report?: ((text: string) => void) | undefined;
}

const rules: Rules<RedisEventsOptions> = {
  ...redisRules,
  name: aText,
  prefix: aText,
  clock: anything,
  trustServer: aSwitch,
  report: aFunction,
};

const codes: Readonly<Record<BackendErrorCode, ErrorCode>> = {
  unreachable: 'unavailable',
  timeout: 'unavailable',
  unconfirmed: 'unavailable',
  full: 'overloaded',
  denied: 'unauthorized',
  refused: 'bad_options',
};

interface Listener {
  readonly hear: (message: Buffer) => void;
  readonly listening: () => void;
  readonly failed: (error: ClusterError) => void;
}

/** A connection to Redis that fails with the errors of event systems. */
export class EventsConnection {
  readonly name: string;
  readonly prefix: string;
  readonly clock: Clock;
  readonly isCluster: boolean;
  readonly #options: RedisEventsOptions;
  readonly #redis: RedisConnection;
  #isClosed = false;

  private constructor(options: RedisEventsOptions, redis: RedisConnection) {
    this.name = options.name ?? 'redis';
    this.prefix = options.prefix ?? 'muster:';
    this.clock = options.clock ?? systemClock;
    this.isCluster = options.cluster !== undefined;
    this.#options = options;
    this.#redis = redis;
  }

  /**
   * `objection` says why the event system cannot use the options.
   * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; `unavailable` if no server answers; `unauthorized`
   */
  static async open(
    options: RedisEventsOptions,
    objection?: (options: RedisEventsOptions) => string | undefined,
  ): Promise<EventsConnection> {
    checkOptions(options, rules, { of: 'a Redis event system' });
    const text = objection?.(options);
    if (text !== undefined) throw new ClusterError('bad_options', text);
    const { name = 'redis', clock, report } = options;
    const opening = RedisConnection.open(options, { kind: `event system "${name}"`, clock, report });
    return new EventsConnection(options, await opening.catch((error: unknown) => Promise.reject(errorOf(error, name))));
  }

  /** Returns a check of the settings of the server that has a key, to be called before each publication. */
  async guard(): Promise<(key: string) => Promise<void>> {
    const { report, trustServer } = this.#options;
    const guard = await WriteGuard.of(this.#redis, {
      kind: `event system "${this.name}"`,
      report,
      expires: true,
      trustServer,
    });
    return (key) => guard.check(key).catch(this.#fail);
  }

  /** Opens a further connection, for calls that block or for listening. */
  another(blocks?: number): EventsConnection {
    return new EventsConnection(this.#options, this.#redis.another(blocks));
  }

  send<T>(key: string, args: readonly Argument[]): Promise<T> {
    return this.#redis.send<T>(key, args).catch(this.#fail);
  }

  run<T>(script: Script, keys: readonly Argument[], ...args: readonly Argument[]): Promise<T> {
    return this.#redis.run<T>(script, keys, ...args).catch(this.#fail);
  }

  /** Like `run`, and waits for the replicas. */
  write<T>(script: Script, keys: readonly Argument[], ...args: readonly Argument[]): Promise<T> {
    return this.#redis.confirmed.run<T>(script, keys, ...args).catch(this.#fail);
  }

  /** Waits until the replicas have all of this topic. */
  async confirm(keys: readonly Argument[]): Promise<void> {
    if (this.#options.replicas) await this.write(scripts.touch, keys);
  }

  /** The keys that begin with `front` and end with `back`. */
  async keys(front: string, back: string): Promise<string[]> {
    const found = new Set<string>();
    try {
      for await (const keys of this.#redis.scan(front)) for (const key of keys) found.add(String(key));
    } catch (error) {
      this.#fail(error);
    }
    return [...found].filter((key) => key.endsWith(back));
  }

  warn(text: string): void {
    if (this.#options.report === undefined) warn(text);
    else this.#options.report(text);
  }

  listen(channel: string, listener: Listener): () => void {
    const failed = (error: BackendError): void => listener.failed(errorOf(error, this.name) as ClusterError);
    return this.#redis.listen(channel, { ...listener, failed });
  }

  /** Ends the calls of this connection only, and leaves the others open. */
  leave(): void {
    this.#isClosed = true;
    this.#redis.leave();
  }

  close(): void {
    this.#isClosed = true;
    this.#redis.close();
  }

  readonly #fail = (cause: unknown): never => {
    if (this.#isClosed) throw new ClusterError('closed', `The event system "${this.name}" was closed.`, { cause });
    throw errorOf(cause, this.name);
  };
}

function errorOf(cause: unknown, name: string): unknown {
  if (!(cause instanceof BackendError)) return cause;
  const text = `The event system "${name}" cannot use Redis: ${cause.detail}.`;
  return new ClusterError(codes[cause.code], text, { detail: name, cause });
}
