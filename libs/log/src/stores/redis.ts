// The log store on Redis. Each log is a Redis stream, and each record an entry. The Lua scripts below append, read,
// trim and remove atomically, and `RedisBackend` calls them. Followers are woken through a channel for each log, and
// also poll.
import { BackendError } from '@muster/backends';
import { RedisConnection, redisRules, redisScript, WriteGuard } from '@muster/backends/redis';
import type { Argument, RedisOptions } from '@muster/backends/redis';
import { aFunction, aSwitch, encodeName, systemClock, type Clock, type Rules, type Timer } from '@muster/base';
import type { LogBackend, Span } from '../backend/backend.ts';
import { BackedLogs, logErrorOf, type LogSeams } from '../backend/backed-logs.ts';
import { idOf } from '../backend/record.ts';
import { LogError } from '../errors.ts';
import type { LogStore } from '../log.ts';
import { checkStore } from './options.ts';

/** Options of `redisLogs`. */
export interface RedisLogsOptions extends RedisOptions, LogSeams {
  /** Named in errors. Default `redis`. */
  readonly name?: string;
  /** Begins the key and the channel of each log. Default `muster:log:`. */
  readonly prefix?: string;
  /** Writes although the server's settings could lose data, or are hidden. Default false: such writes fail. */
  readonly trustServer?: boolean | undefined;
  /** Called once per outage, and if a crash of the server can lose the last entries. Default: a warning of the process. */
  readonly report?: ((text: string) => void) | undefined;
}

const rules: Rules<Omit<RedisLogsOptions, 'name' | keyof LogSeams>> = {
  ...redisRules,
  prefix: { holds: (value) => typeof value === 'string', is: 'a text' },
  trustServer: aSwitch,
  report: aFunction,
};

type Entry = readonly [id: Buffer, fields: readonly [name: Buffer, record: Buffer, ...others: Buffer[]]];

/**
 * Appends a record as a stream entry whose id is its last position. Arguments: the position before the record, its last
 * one, the record, the channel, the number of replicas, and the id of the record before, if that matters.
 *
 * An earlier attempt may have written the record, and WAIT covers only what this connection has written: XSETID is a
 * write that changes nothing. PUBLISH comes first, so that nothing is stored if it is refused. The field `b` has the
 * position and the id of the record before; earlier builds neither write nor read it.
 */
const append = redisScript(`
local newest = call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
local last = newest and string.match(newest[1], '^%d+') or '0'
if last ~= ARGV[1] or (ARGV[6] ~= '' and not (newest and newest[2][2]:sub(2, 13) == ARGV[6])) then
  if newest and ARGV[5] ~= '0' then call('XSETID', KEYS[1], newest[1]) end
  return 0
end
call('PUBLISH', ARGV[4], ARGV[2])
call('XADD', KEYS[1], ARGV[2] .. '-0', 'r', ARGV[3], 'b', last .. ':' .. (newest and newest[2][2]:sub(2, 13) or ''))
return 1`);

/**
 * Bytes at which a page ends, and how many such answers may be under way: they take the memory of Redis, and appends wait behind them.
 * A page is large if the one before has filled a small one.
 */
const small = { bytes: 64 * 1024, underWay: 32 };
const large = { bytes: 512 * 1024, underWay: 4 };

/**
 * Reads up to 256 records after a position, or up to a number of bytes, which XRANGE cannot limit. Returns them, and
 * where to continue, if at all. Given the id of the record that ended at the position, it returns nothing if that was
 * lost or replaced, rather than trimmed.
 */
const page = redisScript(`
if ARGV[2] ~= '' then
  local id, at = ARGV[1] .. '-0', ARGV[1] .. ':'
  local seen = call('XREVRANGE', KEYS[1], id, '-', 'COUNT', 1)[1]
  if seen and (seen[1] ~= id or seen[2][2]:sub(2, 13) ~= ARGV[2]) then return {} end
  if not seen then
    local oldest = call('XRANGE', KEYS[1], id, '+', 'COUNT', 1)[1]
    if not oldest then return {} end
    local before = oldest[2][4] or ''
    if before:sub(1, #at) == at and before ~= at .. ARGV[2] then return {} end
  end
end
local records, bytes, from = {}, 0, '(' .. ARGV[1] .. '-0'
while #records < 256 and bytes < tonumber(ARGV[3]) do
  local entry = call('XRANGE', KEYS[1], from, '+', 'COUNT', 1)[1]
  if not entry then return { records } end
  records[#records + 1] = entry[2][2]
  bytes, from = bytes + #entry[2][2], '(' .. entry[1]
end
return { records, from:match('%d+') }`);

/**
 * Removes a log, and wakes its followers. Arguments: the channel, and optionally the position and the id that the
 * newest record must have. It writes also if there is no log, for WAIT. A full Redis allows that after UNLINK.
 */
const remove = redisScript(`
local newest = ARGV[2] and call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
if newest and (newest[1] ~= ARGV[2] .. '-0' or (ARGV[3] ~= '' and newest[2][2]:sub(2, 13) ~= ARGV[3])) then return end
call('PUBLISH', ARGV[1], '0')
call('UNLINK', KEYS[1])
call('SET', KEYS[1], '')
call('UNLINK', KEYS[1])`);

/**
 * Trims a log. Arguments: the first position that stays, and the prefix that the newest record's id must have. The
 * newest record always stays, also of a log that was just recreated.
 */
const trim = redisScript(`
local newest = call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
if not newest or newest[2][2]:sub(2, 1 + #ARGV[2]) ~= ARGV[2] then return end
local last = string.match(newest[1], '^%d+')
call('XTRIM', KEYS[1], 'MINID', tonumber(ARGV[1]) < tonumber(last) and ARGV[1] or last)`);

/** Whether a stream holds records. */
const isLog = redisScript(`
local newest = call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
return newest and newest[2][1] == 'r' and 1 or 0`);

/** Stores a name as the owner of a key unless it has one, and answers with the owner. It always writes, for WAIT. */
const claim = redisScript(`
local owner = call('GET', KEYS[1]) or ARGV[1]
call('SET', KEYS[1], owner)
return owner`);

/**
 * Stores logs as streams of Redis or Valkey: one server, Sentinel or a cluster. Needs the package `@redis/client`. The durability
 * of an acknowledged append depends on the server: `appendonly yes` with `appendfsync always` for a crash, `replicas` for the
 * loss of its machine.
 * @throws ClusterError `bad_options`, also if `@redis/client` is not installed; LogError `unavailable` if nobody answers
 */
export async function redisLogs(options: RedisLogsOptions = {}): Promise<LogStore> {
  checkStore('redis', options, rules);
  const {
    name = 'redis',
    prefix = 'muster:log:',
    timeout = 10_000,
    replicas = 0,
    clock = systemClock,
    report,
  } = options;
  const kind = `log store "${name}"`;
  const connection = await RedisConnection.open(options, { kind, clock, report }).catch((error: unknown) => {
    throw error instanceof BackendError ? logErrorOf(error, name) : error;
  });
  const guard = await WriteGuard.of(connection, { kind, report, expires: false, trustServer: options.trustServer });
  connection.hold(false);
  const backend = new RedisBackend(connection, { guard, prefix, replicas, clock, timeout });
  return new BackedLogs({ ...options, name, reach: 'network', timeout, backend });
}

interface Settings {
  readonly guard: WriteGuard;
  readonly prefix: string;
  readonly replicas: number;
  readonly clock: Clock;
  readonly timeout: number;
}

class RedisBackend implements LogBackend {
  readonly #connection: RedisConnection;
  readonly #listener: RedisConnection;
  readonly #small: RedisConnection;
  readonly #large: RedisConnection;
  readonly #guard: WriteGuard;
  readonly #prefix: string;
  readonly #replicas: number;
  readonly #clock: Clock;
  readonly #timeout: number;
  /** The timer of each follower. */
  readonly #pollTimers: Map<object, Timer> = new Map();

  constructor(connection: RedisConnection, { guard, prefix, replicas, clock, timeout }: Settings) {
    this.#connection = connection;
    this.#listener = connection.another();
    this.#small = connection.bounded(small.underWay);
    this.#large = connection.bounded(large.underWay);
    this.#guard = guard;
    this.#prefix = prefix;
    this.#replicas = replicas;
    this.#clock = clock;
    this.#timeout = timeout;
  }

  get refusal(): string | undefined {
    return this.#guard.refusal;
  }

  async append(log: string, record: Uint8Array, { first, last, behind }: Span): Promise<boolean> {
    const key = await this.#key(log);
    await this.#guard.check(key);
    const value = Buffer.from(record.buffer, record.byteOffset, record.length);
    const args = [`${first - 1}`, `${last}`, value, this.#prefix + log, `${this.#replicas}`, Buffer.from(behind ?? [])];
    return (await this.#connection.confirmed.run(append, [key], ...args)) === 1;
  }

  async newest(log: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const key = await this.#key(log);
    const [entry] = await this.#small.until(signal).call<Entry[]>('XREVRANGE', key, '+', '-', 'COUNT', '1');
    return entry?.[1][1];
  }

  async *read(
    log: string,
    after: number,
    seen?: Uint8Array,
    signal?: AbortSignal,
  ): AsyncGenerator<readonly Uint8Array[]> {
    const keys = [await this.#key(log)];
    let isLarge = false;
    for (let from: Argument | undefined = `${after}`, last = seen; from !== undefined;) {
      const id = Buffer.from(last ? idOf(last) : []);
      const lane: RedisConnection = (isLarge ? this.#large : this.#small).until(signal);
      const bytes: number = isLarge ? large.bytes : small.bytes;
      const [records, next]: [Buffer[]?, Buffer?] = await lane.run(page, keys, from, id, `${bytes}`);
      if (records === undefined)
        throw new LogError('conflict', { log, detail: `the entries up to ${String(from)} were lost or removed` });
      last = records.at(-1);
      isLarge = records.reduce((sum, { length }) => sum + length, 0) >= small.bytes;
      if (records.length > 0) yield records;
      from = next;
    }
  }

  async trim(log: string, upTo: number, writer?: Uint8Array): Promise<void> {
    await this.#connection.run(trim, [await this.#key(log)], `${upTo + 1}`, Buffer.from(writer ?? []));
  }

  async remove(log: string): Promise<void> {
    await this.#connection.confirmed.run(remove, [await this.#key(log)], this.#prefix + log);
  }

  async removeAt(log: string, last: number, id?: Uint8Array): Promise<void> {
    const args = [this.#prefix + log, `${last}`, Buffer.from(id ?? [])];
    await this.#connection.confirmed.run(remove, [await this.#key(log)], ...args);
  }

  async *list(): AsyncGenerator<readonly string[]> {
    const skipped = Buffer.byteLength(this.#prefix);
    for await (const keys of this.#connection.scan(this.#prefix, 'stream')) {
      // An event system with the same prefix has streams too, whose names are in braces.
      const areLogs = await Promise.all(
        keys.map(async (key) => !key.includes('{', skipped) || (await this.#connection.run(isLog, [key])) === 1),
      );
      const rests = keys.filter((_, at) => areLogs[at]).map((key) => key.subarray(skipped));
      yield await Promise.all(rests.map((rest) => this.#nameOf(rest)));
    }
  }

  /** Undoes `#key`. */
  async #nameOf(rest: Buffer): Promise<string> {
    if (rest[0] === 0xfe) return decodeName(rest.toString('utf8', 1));
    if (!rest.includes('\ufffd')) return rest.toString();
    const key = Buffer.concat([Buffer.from(this.#prefix), Buffer.of(0xff), rest]);
    const owner = await this.#connection.call<Buffer | null>('GET', key);
    if (owner === null || owner.toString() === encodeName(rest.toString())) return rest.toString();
    return decodeName(owner.toString());
  }

  /** A flushed or evicted key sends no notification, so each follower also polls once per timeout. */
  watch(log: string, wake: () => void, refused: (error: unknown) => void): () => void {
    const failed = (error: BackendError): void => (error.retryable ? undefined : refused(error));
    const listener = { hear: wake, listening: wake, failed };
    // The client finds a listener by the name that comes back, in which half of a surrogate pair is U+FFFD.
    const stop = this.#listener.listen(Buffer.from(this.#prefix + log).toString(), listener);
    const pollIn = (ms: number): void => {
      const poll = (): void => (pollIn(this.#timeout), wake());
      this.#pollTimers.set(listener, this.#clock.after(ms, poll));
    };
    // Staggers the polls of followers that begin together.
    pollIn(Math.ceil(this.#timeout * (1 - (this.#pollTimers.size % 100) / 100)));
    return () => {
      this.#pollTimers.get(listener)?.cancel();
      this.#pollTimers.delete(listener);
      stop();
    };
  }

  busy(is: boolean): void {
    this.#connection.hold(is);
  }

  async close(): Promise<void> {
    for (const timer of this.#pollTimers.values()) timer.cancel();
    this.#connection.close();
  }

  /**
   * Returns a log's key. UTF-8 turns half of a surrogate pair into U+FFFD, so names can collide. The first one that is
   * used keeps the key. The other keys have a byte that no text has.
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

/** @throws LogError `corrupt` for a name that `encodeName` has shortened */
function decodeName(encoded: string): string {
  if (encoded.includes('__'))
    throw new LogError('corrupt', { detail: `a long name with half of a surrogate pair cannot be listed: ${encoded}` });
  return encoded.replaceAll(/_([0-9a-f]{4})/g, (_, unit: string) => String.fromCharCode(Number.parseInt(unit, 16)));
}
