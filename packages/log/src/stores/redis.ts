import { BackendError } from '@muster/backends';
import { RedisConnection, redisRules, redisScript } from '@muster/backends/redis';
import type { Argument, RedisOptions } from '@muster/backends/redis';
import { aFunction, encodeName, type Rules } from '@muster/base';
import type { LogBackend, Span } from '../backend/backend.ts';
import { BackedLogs, logErrorOf, type LogSeams } from '../backend/backed-logs.ts';
import { LogError } from '../errors.ts';
import type { LogStore } from '../log.ts';
import { checkStore } from './options.ts';

export interface RedisLogsOptions extends RedisOptions, LogSeams {
  /** Named in errors. Default `redis`. */
  readonly name?: string;
  /** Begins the key and the channel of each log. Default `muster:log:`. */
  readonly prefix?: string;
  /** Called once per outage, and if the server's settings can lose entries. Default: a warning of the process. */
  readonly report?: ((text: string) => void) | undefined;
}

const rules: Rules<Omit<RedisLogsOptions, 'name' | keyof LogSeams>> = {
  ...redisRules,
  prefix: { holds: (value) => typeof value === 'string', is: 'a text' },
  report: aFunction,
};

type Entry = readonly [id: Buffer, fields: readonly [name: Buffer, record: Buffer]];

/**
 * Records are entries of a stream whose id is their last position. Takes the position before the record, its last one, the record, the
 * channel, and the number of replicas. An earlier attempt may have written the record, and WAIT covers only what this connection has
 * written: XSETID is a write that changes nothing. PUBLISH comes first, so that nothing is stored if it is refused.
 */
const append = redisScript(`
local newest = call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
local last = newest and string.match(newest[1], '^%d+') or '0'
if last ~= ARGV[1] then
  if newest and ARGV[5] ~= '0' then call('XSETID', KEYS[1], newest[1]) end
  return 0
end
call('PUBLISH', ARGV[4], ARGV[2])
call('XADD', KEYS[1], ARGV[2] .. '-0', 'r', ARGV[3])
return 1`);

/** Bytes of the first page of a reading, which appends may have to wait for, and of the later ones, which have their own socket. */
const [firstPageBytes, pageBytes] = [64 * 1024, 2 * 1024 * 1024];

/** Bytes at the start of a record that include its id. */
const headBytes = 16;

/**
 * Reads behind a position, up to 256 records or so many bytes: XRANGE knows no bytes. Answers with them, and with where to go on, if at all.
 * Given the head of the record that ended at the position, it answers with nothing if that was lost or replaced, rather than trimmed.
 */
const page = redisScript(`
if ARGV[2] ~= '' then
  local id = ARGV[1] .. '-0'
  local seen = call('XREVRANGE', KEYS[1], id, '-', 'COUNT', 1)[1]
  if seen and (seen[1] ~= id or seen[2][2]:sub(1, #ARGV[2]) ~= ARGV[2]) then return {} end
  if not seen and not call('XRANGE', KEYS[1], id, '+', 'COUNT', 1)[1] then return {} end
end
local records, bytes, from = {}, 0, '(' .. ARGV[1] .. '-0'
while #records < 256 and bytes < tonumber(ARGV[3]) do
  local entry = call('XRANGE', KEYS[1], from, '+', 'COUNT', 1)[1]
  if not entry then return { records } end
  records[#records + 1] = entry[2][2]
  bytes, from = bytes + #entry[2][2], '(' .. entry[1]
end
return { records, from:match('%d+') }`);

/** Takes the channel, and tells followers the position 0. It always writes, for WAIT. A full Redis allows that after UNLINK. */
const remove = redisScript(`
call('PUBLISH', ARGV[1], '0')
call('UNLINK', KEYS[1])
call('SET', KEYS[1], '')
call('UNLINK', KEYS[1])`);

/** Stores a name as the owner of a key unless it has one, and answers with the owner. It always writes, for WAIT. */
const claim = redisScript(`
local owner = call('GET', KEYS[1]) or ARGV[1]
call('SET', KEYS[1], owner)
return owner`);

/**
 * Logs as streams of a Redis or Valkey: alone, with Sentinel or a cluster. Needs the package `@redis/client`. What an acknowledged append
 * survives is up to the server: `appendonly yes` with `appendfsync always` for a crash, `replicas` for the loss of its machine.
 * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; LogError `unavailable` if nobody answers
 */
export async function redisLogs(options: RedisLogsOptions = {}): Promise<LogStore> {
  checkStore('redis', options, rules);
  const { name = 'redis', prefix = 'muster:log:', timeout = 10_000, replicas = 0, clock, report } = options;
  const kind = `log store "${name}"`;
  const connection = await RedisConnection.open(options, { kind, clock, report }).catch((error: unknown) => {
    throw error instanceof BackendError ? logErrorOf(error, name) : error;
  });
  await connection.warnIfUnsafe(false);
  connection.hold(false);
  const backend = new RedisBackend(connection, prefix, replicas);
  return new BackedLogs({ ...options, name, reach: 'network', timeout, backend });
}

class RedisBackend implements LogBackend {
  readonly #connection: RedisConnection;
  readonly #listener: RedisConnection;
  readonly #bulk: RedisConnection;
  readonly #prefix: string;
  readonly #replicas: number;

  constructor(connection: RedisConnection, prefix: string, replicas: number) {
    this.#connection = connection;
    this.#listener = connection.another();
    this.#bulk = connection.another();
    this.#prefix = prefix;
    this.#replicas = replicas;
  }

  async append(log: string, record: Uint8Array, { first, last }: Span): Promise<boolean> {
    const value = Buffer.from(record.buffer, record.byteOffset, record.length);
    const args = [`${first - 1}`, `${last}`, value, this.#prefix + log, `${this.#replicas}`];
    return (await this.#connection.confirmed.run(append, [await this.#key(log)], ...args)) === 1;
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    return (await this.#newest(await this.#key(log)))?.[1][1];
  }

  async *read(log: string, after: number, seen?: Uint8Array): AsyncGenerator<readonly Uint8Array[]> {
    const keys = [await this.#key(log)];
    let [lane, bytes] = [this.#connection, firstPageBytes];
    for (let from: Argument | undefined = `${after}`, last = seen; from !== undefined;) {
      const head = Buffer.from(last?.subarray(0, headBytes) ?? []);
      const [records, next]: [Buffer[]?, Buffer?] = await lane.run(page, keys, from, head, `${bytes}`);
      [lane, bytes] = [this.#bulk, pageBytes];
      if (records === undefined)
        throw new LogError('conflict', { log, detail: `the entries up to ${String(from)} were lost or removed` });
      last = records.at(-1);
      if (records.length > 0) yield records;
      from = next;
    }
  }

  async trim(log: string, upTo: number): Promise<void> {
    const key = await this.#key(log);
    const [id] = (await this.#newest(key)) ?? [];
    if (id === undefined) return;
    await this.#connection.call('XTRIM', key, 'MINID', `${Math.min(upTo + 1, Number.parseInt(id.toString(), 10))}`);
  }

  async remove(log: string): Promise<void> {
    await this.#connection.confirmed.run(remove, [await this.#key(log)], this.#prefix + log);
  }

  watch(log: string, wake: (isAnew?: boolean) => void, refused: (error: unknown) => void): () => void {
    const failed = (error: BackendError): void => (error.retryable ? undefined : refused(error));
    const hear = (position: Buffer): void => wake(position.toString() === '0');
    return this.#listener.listen(this.#prefix + log, { hear, listening: () => wake(), failed });
  }

  busy(is: boolean): void {
    this.#connection.hold(is);
  }

  async close(): Promise<void> {
    this.#connection.close();
  }

  async #newest(key: Argument): Promise<Entry | undefined> {
    return (await this.#connection.call<Entry[]>('XREVRANGE', key, '+', '-', 'COUNT', '1'))[0];
  }

  /**
   * In UTF-8, half of a surrogate pair is U+FFFD. Of the names that meet so, the first that is used keeps the key. The other keys have a
   * byte that no text has.
   */
  async #key(log: string): Promise<Argument> {
    if (!/[\p{Cs}\ufffd]/u.test(log)) return this.#prefix + log;
    const marked = (mark: number, text: string): Buffer =>
      Buffer.concat([Buffer.from(this.#prefix), Buffer.of(mark), Buffer.from(text)]);
    const [name, key] = [encodeName(log), marked(0xff, log)];
    const owner =
      (await this.#connection.call<Buffer | null>('GET', key)) ??
      (await this.#connection.confirmed.run<Buffer>(claim, [key], name));
    return owner.toString() === name ? this.#prefix + log : marked(0xfe, name);
  }
}
