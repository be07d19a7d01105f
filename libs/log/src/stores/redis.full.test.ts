import { closing } from '@muster/rigs/cleanup';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { RedisConnection } from '@muster/backends/redis';
import { systemClock } from '@muster/base';
import { holdPort } from '@muster/rigs/held-port';
import { addressOf, command, RedisLab, untilSays, userFor } from '@muster/rigs/redis-servers';
import { lacks, openSockets, startRedis, type TestServer } from '@muster/rigs/servers';
import { FaultyProxy } from '@muster/base/testing';
import { bundledSuite, sharesSlowLink } from '../../test/bundled-suite.ts';
import { logSuite } from '../testing/index.ts';
import { survivesCuts } from '../../test/survives-cuts.ts';
import type { Log, LogStore } from '../log.ts';
import { redisLogs, type RedisLogsOptions } from './redis.ts';

async function opened(options: RedisLogsOptions): Promise<LogStore> {
  return closing(redisLogs({ report: () => {}, ...options }));
}

async function countOf(log: Log): Promise<number> {
  let count = 0;
  for await (const _ of log.read()) count += 1;
  return count;
}

async function fill(log: Log, records: number, bytes: number): Promise<void> {
  for (let n = 0; n < records; n += 1) await log.append([Buffer.alloc(bytes)]);
}

describe.skipIf(lacks('redis-server'))('On a real Redis', () => {
  let server: TestServer;
  let places = 0;
  /** With exactly the documented permissions. */
  let url: string;
  const lab = new RedisLab('redis-server');
  beforeAll(async () => {
    server = await startRedis(['--appendonly', 'yes', '--repl-diskless-sync-delay', '0']);
    url = await userFor(server, ['redisLogs', 'list']);
  });
  afterAll(() => server.stop());

  logSuite({ describe, it }, 'redisLogs', {
    open: () => redisLogs({ url, prefix: `muster:${(places += 1)}:` }),
    again: () => redisLogs({ url, prefix: `muster:${places}:` }),
  });

  it('lists neither the objects nor the topics that share its prefix', async () => {
    const store = await opened({ url, prefix: 'muster:shop:' });
    await command(server, 'SET', 'muster:shop:object', 'a');
    for (const topic of ['{orders}', '={orders}']) await command(server, 'XADD', `muster:shop:${topic}`, '*', 'v', 'a');
    for (const name of ['orders', '{mine}']) await store.open(name).append([Buffer.from('a')]);
    expect([...((await store.list?.('')) ?? [])].sort()).toEqual(['orders', '{mine}']);
  });

  it('lists no logs of another prefix, although its own looks like a pattern', async () => {
    const [own, other] = await Promise.all(['muster:[x]*', 'muster:x-'].map((prefix) => redisLogs({ url, prefix })));
    await own?.open('mine').append([Buffer.from('a')]);
    await other?.open('theirs').append([Buffer.from('a')]);
    expect(await own?.list?.('')).toEqual(['mine']);
    await Promise.all([own?.close(), other?.close()]);
  });

  bundledSuite({ describe, it }, 'redisLogs', { open: () => redisLogs({ url, prefix: `muster:${(places += 1)}:` }) });

  it('lets followers catch up over a slow link, and appends meanwhile', async () => {
    expect(
      await sharesSlowLink(server.port, (port) =>
        redisLogs({ url: `redis://127.0.0.1:${port}`, prefix: 'slow:', timeout: 3_000 }),
      ),
    ).toBe('xxxx');
  }, 60_000);

  it('appends once and in order while connections are cut', async () => {
    const proxy = new FaultyProxy(() => server.port);
    const port = await proxy.start();
    const store = await redisLogs({ url: `redis://127.0.0.1:${port}`, prefix: 'cut:' });
    await survivesCuts(store, proxy);
    await store.close();
    await proxy.stop();
  });

  it('keeps the entry of a log that is written anew while the old one is trimmed', async () => {
    const store = await opened({ url });
    const log = store.open('anew');
    await fill(log, 4, 1);
    const spy = vi.spyOn(RedisConnection.prototype, 'send');
    spy.mockImplementationOnce(function (this: RedisConnection, key, args) {
      spy.mockRestore();
      return this.send(key, args).finally(() => store.remove('anew').then(() => fill(store.open('anew'), 1, 1)));
    });
    await log.trim(3);
    expect(await countOf(log)).toBe(1);
  });

  it('acknowledges an append only when so many replicas have it', async () => {
    const alone = await redisLogs({ url: server.url, prefix: 'replicas:', replicas: 1, timeout: 2_000 });
    const failure = alone.open('a').append([Buffer.from('x')]);
    await expect(failure).rejects.toMatchObject({ code: 'unavailable', store: 'redis' });
    await alone.close();
    const replica = await startRedis(['--replicaof', '127.0.0.1', `${server.port}`]);
    const both = await redisLogs({ url: server.url, prefix: 'replicas:', replicas: 1 });
    expect(await both.open('b').append([Buffer.from('x')])).toBe(1);
    await both.close();
    await replica.stop();
  });

  it('lets a follower go on after its connections have fallen silent', async () => {
    const address = await addressOf(server);
    const writer = (await opened({ url })).open('silent');
    const reader = (await opened({ url: address.url, timeout: 2_000 })).open('silent');
    const entries = reader.follow()[Symbol.asyncIterator]();
    await writer.append([Buffer.from('x')]);
    await entries.next();
    const next = entries.next();
    await untilSays(server, /\b1\b/, 'PUBSUB', 'NUMSUB', 'muster:log:silent');
    address.silence();
    await writer.append([Buffer.from('y')]);
    expect(await next).toMatchObject({ value: { position: 2 } });
  });

  it('fails appends and followers of a user without channels, and stores nothing', async () => {
    const store = await opened({ url: await userFor(server, ['+@all', '~*']) });
    const log = store.open('no channels');
    const named = { code: 'unavailable', detail: expect.stringContaining('permissions') as string };
    await expect(log.append([Buffer.from('x')])).rejects.toMatchObject(named);
    await expect(log.follow()[Symbol.asyncIterator]().next()).rejects.toMatchObject(named);
    expect(await log.end()).toBe(0);
  });

  it.each([
    [['appendonly', 'no'], /appendonly yes.*trustServer: true/],
    [['maxmemory-policy', 'allkeys-lru'], /allkeys-lru; set noeviction/],
  ])('only reads from a server with %s, until that is mended or the user trusts it', async (setting, remedy) => {
    const own = await lab.server('maxmemory 1gb', setting.join(' '));
    const entry = [Buffer.from('x')];
    expect(await (await opened({ url: own.url, trustServer: true })).open('a').append(entry)).toBe(1);
    const store = await opened({ url: own.url });
    await expect(store.open('a').append(entry)).rejects.toThrow(remedy);
    expect(await store.open('a').end()).toBe(1);
    await command(own, 'CONFIG', 'SET', 'appendonly', 'yes');
    await command(own, 'CONFIG', 'SET', 'maxmemory-policy', 'noeviction');
    expect(await store.open('a').append(entry)).toBe(2);
  });

  it('stops writing when the server has restarted without its append-only file', async () => {
    const own = await lab.server('appendonly no');
    await command(own, 'CONFIG', 'SET', 'appendonly', 'yes');
    const store = await opened({ url: own.url });
    await store.open('a').append([Buffer.from('x')]);
    await own.kill();
    await own.revive();
    await expect(store.open('b').append([Buffer.from('x')])).rejects.toThrow(/appendonly yes/);
  });

  it('does not write to a server that hides its settings', async () => {
    const store = await opened({ url: await userFor(server, ['+@all', '-info', '~*', '&*']) });
    await expect(store.open('hidden').append([Buffer.from('x')])).rejects.toThrow(/allow INFO/);
  });

  it('warns when it opens on a server whose crash can take the last writes', async () => {
    const reports: string[] = [];
    const report = (text: string): void => void reports.push(text);
    const safe = await lab.server();
    await opened({ url: safe.url, report });
    expect(reports).toEqual([]);
    await command(safe, 'CONFIG', 'SET', 'appendfsync', 'everysec');
    await opened({ url: safe.url, report });
    expect(reports).toEqual([expect.stringMatching(/appendfsync is everysec; set always/)]);
    await command(safe, 'CONFIG', 'SET', 'appendfsync', 'always');
    await command(safe, 'CONFIG', 'SET', 'no-appendfsync-on-rewrite', 'yes');
    await opened({ url: safe.url, report });
    expect(reports.slice(1)).toEqual([expect.stringContaining('no-appendfsync-on-rewrite')]);
  });

  it('keeps apart names that are the same in UTF-8, and gives the first what an earlier build stored', async () => {
    const [one, other] = await Promise.all([opened({ url }), opened({ url })]);
    await one.open('earlier').append([Buffer.from('x')]);
    await command(server, 'RENAME', 'muster:log:earlier', 'muster:log:\ufffd');
    const names = ['\ud83c', '\udf4e', '\ufffd'];
    for (const name of names) await one.open(name).append([Buffer.from('y')]);
    expect(await Promise.all(names.map((name) => other.open(name).end()))).toEqual([2, 1, 1]);
  });

  it('wakes the follower of a name with half of a surrogate pair', async () => {
    const log = (await opened({ url, prefix: 'muster:half:', timeout: 600_000 })).open('\ud83c');
    const follower = log.follow()[Symbol.asyncIterator]();
    for (let position = 1; position <= 20; position += 1) {
      const next = follower.next();
      await log.end();
      await log.append([Buffer.from('x')]);
      expect(await next).toMatchObject({ value: { position } });
    }
  });

  it.each([0, 1, 3])('fails a follower when its entries were lost, and %i others have come', async (count) => {
    const log = (await opened({ url, prefix: `muster:lost${count}:` })).open('a');
    for (const text of ['a', 'b']) await log.append([Buffer.from(text)]);
    const follower = log.follow()[Symbol.asyncIterator]();
    for (const position of [1, 2]) expect(await follower.next()).toMatchObject({ value: { position } });
    await command(server, 'DEL', `muster:lost${count}:a`);
    const anew = (await opened({ url, prefix: `muster:lost${count}:` })).open('a');
    for (let n = 0; n < count; n += 1) await anew.append([Buffer.from('x')]);
    await expect(follower.next()).rejects.toMatchObject({ code: 'conflict' });
  });

  it('reads all entries from the new primary while the old one waits for its copy', async () => {
    const [old, next] = await Promise.all([lab.server(), lab.server('repl-diskless-sync-delay 600')]);
    await fill((await opened({ url: old.url })).open('a'), 3, 100_000);
    await fill((await opened({ url: next.url })).open('a'), 6, 100_000);
    const address = await addressOf(old);
    let skipped = 0;
    const clock = { ...systemClock, now: () => systemClock.now() + skipped };
    const log = (await opened({ url: address.url, clock })).open('a');
    expect(await countOf(log)).toBe(3);
    address.leadTo(next);
    await command(old, 'REPLICAOF', '127.0.0.1', next.port);
    skipped = 1_000;
    expect(await countOf(log)).toBe(6);
  });

  it('takes little of the memory of Redis for many readers, and no further socket that could fall silent', async () => {
    const own = await lab.server('appendfsync no');
    const log = (await opened({ url: own.url })).open('a');
    await fill(log, 100, 20_000);
    expect(new Set(await Promise.all(Array.from({ length: 60 }, () => countOf(log))))).toEqual(new Set([100]));
    const [, peak] = /used_memory_peak:(\d+)/.exec(await command(own, 'INFO', 'memory')) ?? [];
    expect(Number(peak)).toBeLessThan(16_000_000);
    // The other one asks.
    await untilSays(own, /connected_clients:2\b/, 'INFO', 'clients');
  });

  it('does not send the reads that were cancelled while they waited in line, and reports no outage', async () => {
    const own = await lab.server();
    const reports: string[] = [];
    const log = (await opened({ url: own.url, report: (text) => void reports.push(text) })).open('a');
    const leaving = new AbortController();
    const reads = Array.from({ length: 200 }, () =>
      log.read({ signal: leaving.signal })[Symbol.asyncIterator]().next(),
    );
    leaving.abort();
    await Promise.allSettled(reads);
    expect(await log.end()).toBe(0);
    const [, calls] = /xrevrange:calls=(\d+)/.exec(await command(own, 'INFO', 'commandstats')) ?? [];
    expect(Number(calls)).toBeLessThanOrEqual(33);
    expect(reports).toEqual([]);
  });

  it('fails a follower that waits when an operator deletes its log', async () => {
    const log = (await opened({ url, timeout: 1_000 })).open('deleted');
    await fill(log, 1, 1);
    const follower = log.follow()[Symbol.asyncIterator]();
    await follower.next();
    const waits = follower.next().catch((error: unknown) => error);
    await untilSays(server, /\b1\b/, 'PUBSUB', 'NUMSUB', 'muster:log:deleted');
    for (let n = 0; n < 10; n += 1) await log.end();
    await command(server, 'DEL', 'muster:log:deleted');
    expect(await waits).toMatchObject({ code: 'conflict' });
  });

  it('lets a follower go on when a log of the same name is removed in another database', async () => {
    const log = (await opened({ url })).open('jobs');
    await fill(log, 1, 1);
    const follower = log.follow()[Symbol.asyncIterator]();
    await follower.next();
    await untilSays(server, /\b1\b/, 'PUBSUB', 'NUMSUB', 'muster:log:jobs');
    await (await opened({ url: server.url, database: 1 })).remove('jobs');
    await fill(log, 1, 1);
    await log.trim(1);
    expect(await follower.next()).toMatchObject({ value: { position: 2 } });
  });

  it('lets a follower go on behind a trim with a record of an earlier build', async () => {
    const log = (await opened({ url })).open('mixed');
    await fill(log, 1, 1);
    const follower = log.follow()[Symbol.asyncIterator]();
    await follower.next();
    await fill(log, 1, 1);
    const withoutField = `local record = redis.call('XRANGE', KEYS[1], '2', '2')[1][2][2]
      redis.call('DEL', KEYS[1])
      redis.call('XADD', KEYS[1], '2-0', 'r', record)`;
    await command(server, 'EVAL', withoutField, 1, 'muster:log:mixed');
    expect(await follower.next()).toMatchObject({ value: { position: 2 } });
  });

  it('keeps no process alive while nothing is under way', async () => {
    const before = openSockets(server);
    const store = await redisLogs({ url: server.url, prefix: 'idle:' });
    const log = store.open('a');
    await log.append([Buffer.from('x')]);
    for await (const { position } of log.follow()) if (position === 1) break;
    await expect.poll(() => openSockets(server)).toBeLessThanOrEqual(before);
    await store.close();
  });

  it('says at once that there is no server', async () => {
    using held = await holdPort();
    const opened = redisLogs({ url: `redis://127.0.0.1:${held.port}` });
    await expect(opened).rejects.toMatchObject({ code: 'unavailable' });
  });
});
