import { importPeer } from '@muster/backends';
import { anInteger, type Rules } from '@muster/base';
import { createHash } from 'node:crypto';
import { holdRedis, openRedis, redisAddress, someTime, type RedisClient } from '@muster/store/clients';
import type { LogBackend, Span } from '../backend/backend.ts';
import type { LogSeams } from '../backend/backed-logs.ts';
import { BackedLogs } from '../backend/backed-logs.ts';
import { Watchers } from '../backend/watchers.ts';
import { LogError, type LogErrorCode } from '../errors.ts';
import type { LogStore } from '../log.ts';
import { checkStore } from './options.ts';

export interface RedisLogsOptions extends LogSeams {
  /** `redis://user:password@host:port/database`, `rediss:` for TLS. Default `redis://127.0.0.1:6379`. */
  readonly url?: string;
  /** Instead: addresses of some nodes of a cluster. */
  readonly cluster?: readonly string[];
  /** Named in errors. Default `redis`. */
  readonly name?: string;
  /** Begins the key and the channel of each log. Default `muster:log:`. */
  readonly prefix?: string;
  /** Replicas that must have an append before it is acknowledged. Default 0: the server alone. */
  readonly replicas?: number;
  /** Milliseconds for connecting, and for a call. Default 10 s. */
  readonly timeout?: number;
}

const rules: Rules<Omit<RedisLogsOptions, 'name' | keyof LogSeams>> = {
  ...redisAddress,
  prefix: { holds: (value) => typeof value === 'string', is: 'a text' },
  replicas: anInteger(0),
  timeout: someTime,
};

interface Message {
  readonly id: Buffer;
  readonly message: { readonly r: Buffer };
}

interface Commands {
  eval(script: string, options: object): Promise<number>;
  evalSha(sha: string, options: object): Promise<number>;
  xRange(key: string, start: string, end: string, options: object): Promise<Message[]>;
  xRevRange(key: string, end: string, start: string, options: object): Promise<Message[]>;
  xTrim(key: string, strategy: 'MINID', threshold: string, options: object): Promise<number>;
  unlink(key: string): Promise<number>;
}

interface Client extends Commands, RedisClient {
  withTypeMapping(mapping: object): Commands;
  duplicate(options: object): Client;
  subscribe(channel: string, heard: () => void): Promise<unknown>;
  unsubscribe(channel: string, heard: () => void): Promise<unknown>;
  sendCommand(...given: readonly unknown[]): Promise<unknown>;
}

/** Records are entries of a stream whose id is their last position. Redis runs a script as one step. */
const append = `
local newest = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
local last = newest and string.match(newest[1], '^%d+') or '0'
if last ~= ARGV[1] then return 0 end
redis.call('XADD', KEYS[1], ARGV[2] .. '-0', 'r', ARGV[3])
redis.call('PUBLISH', KEYS[1], ARGV[2])
return 1`;
const appendSha = createHash('sha1').update(append).digest('hex');

/** Records that are read at a time. */
const pageRecords = 64;
/** Milliseconds between two pings of the connection that waits for appends: a dead one is noticed by them. */
const pingMs = 5_000;
const fullError = /^(OOM|MISCONF)/;

/**
 * Logs as streams of a Redis or Valkey, alone or a cluster. Needs the package `@redis/client`. What an acknowledged append survives is up to
 * the server: `appendonly yes` with `appendfsync always` for a crash, `replicas` for the loss of its machine.
 * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; LogError `unavailable` if nobody answers
 */
export async function redisLogs(options: RedisLogsOptions = {}): Promise<LogStore> {
  checkStore('redis', options, rules);
  const { name = 'redis', url = 'redis://127.0.0.1:6379', cluster, prefix = 'muster:log:' } = options;
  const { timeout = 10_000, replicas = 0, clock } = options;
  const library = await importPeer('redis log', '@redis/client', () => import('@redis/client'));
  const client = (await openRedis(library, { name, url, cluster, timeout, clock }).catch((cause: unknown) => {
    const { detail } = cause as { detail?: string };
    throw new LogError('unavailable', { store: name, detail, cause });
  })) as Client;
  holdRedis(client, false);
  const commands = client.withTypeMapping({ [library.RESP_TYPES.BLOB_STRING]: Buffer });
  const backend = new RedisBackend({ client, commands, prefix, replicas, timeout, isCluster: cluster !== undefined });
  return new BackedLogs({ ...options, name, reach: 'network', timeout, backend });
}

interface RedisParts {
  readonly client: Client;
  /** The same; texts in its answers are bytes. */
  readonly commands: Commands;
  readonly prefix: string;
  readonly replicas: number;
  readonly timeout: number;
  readonly isCluster: boolean;
}

class RedisBackend implements LogBackend {
  readonly #parts: RedisParts;
  readonly #watchers: Watchers = new Watchers();
  /** Hears of appends. Opened for the first follower. */
  #listener: Promise<Client> | undefined;
  #isBusy = false;

  constructor(parts: RedisParts) {
    this.#parts = parts;
  }

  async append(log: string, record: Uint8Array, { first, last }: Span): Promise<boolean> {
    const { commands, replicas } = this.#parts;
    const key = this.#key(log);
    const value = Buffer.from(record.buffer, record.byteOffset, record.length);
    const given = { keys: [key], arguments: [String(first - 1), String(last), value] };
    const isWritten = await commands.evalSha(appendSha, given).catch((error: unknown) => {
      if (!String(error).includes('NOSCRIPT')) throw error;
      return commands.eval(append, given);
    });
    // Also if it was there already: an earlier attempt may have written it, and not have waited long enough.
    if (replicas > 0) await this.#replicated(key);
    return isWritten === 1;
  }

  /** Waits until enough replicas have all that the server had when it ran the last command of this connection. */
  async #replicated(key: string): Promise<void> {
    const { client, replicas, timeout, isCluster } = this.#parts;
    const command = ['WAIT', String(replicas), String(timeout)];
    const have = Number(await (isCluster ? client.sendCommand(key, false, command) : client.sendCommand(command)));
    if (have >= replicas) return;
    throw new LogError('unavailable', { detail: `${have} of ${replicas} replicas have the entries` });
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    const [newest] = await this.#parts.commands.xRevRange(this.#key(log), '+', '-', { COUNT: 1 });
    return newest?.message.r;
  }

  async *read(log: string, after: number): AsyncGenerator<readonly Uint8Array[]> {
    for (let at = after; ;) {
      const options = { COUNT: pageRecords };
      const page = await this.#parts.commands.xRange(this.#key(log), `${at + 1}`, '+', options);
      if (page.length > 0) yield page.map(({ message }) => message.r);
      if (page.length < pageRecords) return;
      at = positionOf(page.at(-1) as Message);
    }
  }

  async trim(log: string, upTo: number): Promise<void> {
    const { commands } = this.#parts;
    const [newest] = await commands.xRevRange(this.#key(log), '+', '-', { COUNT: 1 });
    if (newest === undefined) return;
    const oldest = Math.min(upTo + 1, positionOf(newest));
    await commands.xTrim(this.#key(log), 'MINID', String(oldest), { strategyModifier: '=' });
  }

  async remove(log: string): Promise<void> {
    await this.#parts.commands.unlink(this.#key(log));
  }

  watch(log: string, wake: () => void): () => void {
    const channel = this.#key(log);
    const stop = this.#watchers.add(log, wake);
    const heard = (): void => wake();
    // A follower whose subscription fails tries again with its next call, so it has to wake up.
    const listening = this.#listen().then((listener) => listener.subscribe(channel, heard).then(() => listener));
    listening.then(wake, wake);
    return () => {
      stop();
      listening.then((listener) => listener.unsubscribe(channel, heard)).catch(() => undefined);
    };
  }

  busy(is: boolean): void {
    this.#isBusy = is;
    holdRedis(this.#parts.client, is);
    void this.#listener?.then((listener) => holdRedis(listener, is)).catch(() => undefined);
  }

  async close(): Promise<void> {
    const listener = await this.#listener?.catch(() => undefined);
    if (listener !== this.#parts.client) listener?.destroy();
    this.#parts.client.destroy();
  }

  codeOf(error: unknown): LogErrorCode | undefined {
    return error instanceof Error && fullError.test(error.message) ? 'full' : undefined;
  }

  /** A connection that listens can do nothing else; the client of a cluster has one of its own for that. */
  #listen(): Promise<Client> {
    this.#listener ??= this.#openListener();
    return this.#listener;
  }

  async #openListener(): Promise<Client> {
    const { client, isCluster } = this.#parts;
    const listener = isCluster ? client : client.duplicate({ pingInterval: pingMs, disableOfflineQueue: false });
    listener.on('error', () => {});
    // What was published meanwhile is lost, so all followers read again.
    for (const event of ['ready', 'node-ready'] as const) listener.on(event, () => this.#watchers.wakeAll());
    if (!isCluster) await listener.connect();
    holdRedis(listener, this.#isBusy);
    return listener;
  }

  #key(log: string): string {
    return this.#parts.prefix + log;
  }
}

function positionOf({ id }: Message): number {
  return Number.parseInt(id.toString(), 10);
}
