import { closing } from '@muster/rigs/cleanup';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '@muster/base';
import { addressOf, command, RedisLab, untilSays, userFor } from '@muster/rigs/redis-servers';
import { lacks } from '@muster/rigs/servers';
import { RedisConnection } from './connection.ts';

describe.skipIf(lacks('redis-server'))('A connection to Redis', () => {
  it('takes the half of a login that its address lacks from the options', async () => {
    const { url } = await new RedisLab('redis-server').server('user ann on >p%w +@all');
    const halves = [
      { url: url.replace('//', '//ann@'), password: 'p%w' },
      { url: url.replace('//', '//:p%25w@'), username: 'ann' },
    ];
    for (const options of halves) {
      const redis = await closing(RedisConnection.open(options, { kind: 'test' }));
      expect(String(await redis.send('', ['ACL', 'WHOAMI']))).toBe('ann');
    }
  });

  it('names its host when it begins TLS, by which a proxy finds the server', async () => {
    const names: string[] = [];
    const proxy = createServer({ SNICallback: (name, done) => (names.push(name), done(new Error('unknown'))) });
    onTestFinished(() => void proxy.close());
    await once(proxy.listen(0, 'localhost'), 'listening');
    const url = `rediss://localhost:${(proxy.address() as AddressInfo).port}`;
    for (const options of [{ url }, { url, tls: { servername: 'other.test' } }])
      await expect(RedisConnection.open(options, { kind: 'test' })).rejects.toMatchObject({ code: 'unreachable' });
    expect(names).toEqual(['localhost', 'other.test']);
  });

  it('says where the login of sentinels belongs when they refuse one', async () => {
    // It refuses before it says whether it is a sentinel.
    const { url } = await new RedisLab('redis-server').server();
    const options = { sentinel: { name: 'main', addresses: [url.replace('//', '//ann:wrong@')] } };
    await expect(RedisConnection.open(options, { kind: 'test' })).rejects.toThrow('sentinel.addresses');
  });

  it('warns once that its sentinel has begun to refuse it, and goes on at the primary', async () => {
    const lab = new RedisLab('redis-server');
    const sentinel = await lab.sentinel(await lab.server(), 0);
    const options = { sentinel: { name: 'main', addresses: [await userFor(sentinel, ['sentinel'])] } };
    const said: string[] = [];
    let skipped = 0;
    const clock = { ...systemClock, now: () => systemClock.now() + skipped };
    const redis = await RedisConnection.open(options, { kind: 'test', clock, report: (text) => said.push(text) });
    onTestFinished(() => redis.close());
    await command(sentinel, 'ACL', 'SETUSER', 'sentinel', '-@all');
    for (skipped = 1_000; skipped < 4_000; skipped += 1_000) expect(await redis.call('EXISTS', 'a')).toBe(0);
    await expect.poll(() => said, { timeout: 10_000 }).toEqual([expect.stringMatching(/miss a failover.*NOPERM/)]);
    expect(said[0]).not.toContain('s3cret');
  });

  it('warns of the refusal of a second sentinel after the first that refused is gone', async () => {
    const lab = new RedisLab('redis-server');
    const primary = await lab.server();
    const [first, second] = await Promise.all([lab.sentinel(primary, 0), lab.sentinel(primary, 0)]);
    const options = { sentinel: { name: 'main', addresses: [first.url, second.url] } };
    const said: string[] = [];
    let skipped = 0;
    const clock = { ...systemClock, now: () => systemClock.now() + skipped };
    const redis = await RedisConnection.open(options, { kind: 'test', clock, report: (text) => said.push(text) });
    onTestFinished(() => redis.close());
    const ask = (): Promise<string> => ((skipped += 1_000), redis.call('EXISTS', 'a').then(() => said.join()));
    await command(first, 'SENTINEL', 'REMOVE', 'main');
    await expect.poll(ask, { timeout: 10_000 }).toContain(`:${first.port} refuses`);
    await first.kill();
    for (let round = 0; round < 5; round += 1) await ask();
    await command(second, 'SENTINEL', 'REMOVE', 'main');
    await expect.poll(ask, { timeout: 10_000 }).toContain(`:${second.port} refuses`);
  });

  it('uses no answer of a primary that has become a replica, and leaves it on all lanes', async () => {
    const lab = new RedisLab('redis-server');
    const [old, next] = await Promise.all([lab.server(), lab.server('repl-diskless-sync-delay 600')]);
    const address = await addressOf(old);
    let skipped = 0;
    const clock = { ...systemClock, now: () => systemClock.now() + skipped };
    const redis = await closing(RedisConnection.open({ url: address.url }, { kind: 'test', clock, report: () => {} }));
    const other = redis.another();
    await other.call('GET', 'a');
    await command(next, 'SET', 'a', 'new');
    address.leadTo(next);
    await command(old, 'REPLICAOF', '127.0.0.1', next.port);
    skipped = 1_000;
    const answers = await Promise.allSettled([redis.call('GET', 'a'), redis.call('GET', 'a')]);
    expect(answers).toMatchObject([{ reason: { code: 'unreachable' } }, { reason: { code: 'unreachable' } }]);
    for (const lane of [other, redis]) expect(String(await lane.call('GET', 'a'))).toBe('new');
  });

  it('goes on reading from a replica that has been the primary for a while', async () => {
    const lab = new RedisLab('redis-server');
    const primary = await lab.server('repl-diskless-sync-delay 600');
    const replica = await lab.server(`replicaof 127.0.0.1 ${primary.port}`);
    let skipped = 0;
    const clock = { ...systemClock, now: () => systemClock.now() + skipped };
    const redis = await closing(RedisConnection.open({ url: replica.url }, { kind: 'test', clock, report: () => {} }));
    await command(replica, 'REPLICAOF', 'NO', 'ONE');
    skipped += 1_000;
    expect(await redis.call('EXISTS', 'a')).toBe(0);
    await command(replica, 'REPLICAOF', '127.0.0.1', primary.port);
    skipped += 1_000;
    expect(await redis.call('EXISTS', 'a')).toBe(0);
  });

  it('fails a scan whose cursor would go to another server', async () => {
    const lab = new RedisLab('redis-server');
    const [old, next] = await Promise.all([lab.server(), lab.server()]);
    await command(old, 'MSET', ...Array.from({ length: 3_000 }, (_, n) => [`k${n}`, '']).flat());
    const address = await addressOf(old);
    const redis = await closing(RedisConnection.open({ url: address.url }, { kind: 'test', report: () => {} }));
    const pages = redis.scan('k');
    await pages.next();
    address.leadTo(next);
    await old.kill();
    await expect.poll(() => redis.call('EXISTS', 'k1')).toBe(0);
    await expect(pages.next()).rejects.toMatchObject({ code: 'unreachable' });
  });

  it('fails the requests that wait for their turn together with their silent socket', async () => {
    const address = await addressOf(await new RedisLab('redis-server').server());
    const redis = await RedisConnection.open({ url: address.url, timeout: 1_000 }, { kind: 'test', report: () => {} });
    onTestFinished(() => redis.close());
    const bounded = redis.bounded(1);
    address.silence();
    const answers = await Promise.allSettled(Array.from({ length: 100 }, () => bounded.call('GET', 'a')));
    for (const answer of answers) expect(answer).toMatchObject({ reason: { code: 'timeout' } });
    await expect.poll(() => bounded.call('GET', 'a'), { timeout: 20_000 }).toBeNull();
  });

  it('keeps a channel for a listener that comes while another one leaves', async () => {
    const server = await new RedisLab('redis-server').server();
    const redis = await closing(RedisConnection.open({ url: (await addressOf(server, 200)).url }, { kind: 'test' }));
    const deaf = { hear: () => {}, listening: () => {}, failed: () => {} };
    redis.listen('news', deaf)();
    // So that the two answers come one by one: the first is on its way.
    await untilSays(server, /cmdstat_subscribe:/, 'INFO', 'commandstats');
    await new Promise<void>((listening) => void redis.listen('news', { ...deaf, listening }));
    await redis.send('', ['PING']);
    expect(await command(server, 'PUBLISH', 'news', '')).toBe(1);
  });
});
