import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { holdPort } from '../../../rexi/src/testing/held-port.ts';
import { addressOf, command, RedisLab, untilSays, userFor } from '../../../backends/src/testing/redis-servers.ts';
import { lacks, openSockets, startRedis, type TestServer } from '../../../store/src/testing/servers.ts';
import { FaultyProxy } from '../../../store/src/testing/faulty-proxy.ts';
import { bundledSuite, sharesSlowLink } from '../testing/bundled-suite.ts';
import { logSuite } from '../testing/index.ts';
import { survivesCuts } from '../testing/survives-cuts.ts';
import type { LogStore } from '../log.ts';
import { redisLogs, type RedisLogsOptions } from './redis.ts';

async function opened(options: RedisLogsOptions): Promise<LogStore> {
  const store = await redisLogs({ report: () => {}, ...options });
  onTestFinished(() => store.close());
  return store;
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

  it('warns when it opens on a server that may evict or does not persist, if it may ask', async () => {
    const own = await lab.server('appendonly no', 'maxmemory 1gb', 'maxmemory-policy allkeys-lru');
    const reports: string[] = [];
    const report = (text: string): void => void reports.push(text);
    await opened({ url: server.url, report });
    await opened({ url: await userFor(own, ['redisLogs']), report });
    expect(reports).toEqual([]);
    await opened({ url: own.url, report });
    expect(reports).toEqual([expect.stringMatching(/allkeys-lru.*appendonly yes/)]);
  });

  it('keeps apart names that are the same in UTF-8, and gives the first what an earlier build stored', async () => {
    const [one, other] = await Promise.all([opened({ url }), opened({ url })]);
    await one.open('earlier').append([Buffer.from('x')]);
    await command(server, 'RENAME', 'muster:log:earlier', 'muster:log:\ufffd');
    const names = ['\ud83c', '\udf4e', '\ufffd'];
    for (const name of names) await one.open(name).append([Buffer.from('y')]);
    expect(await Promise.all(names.map((name) => other.open(name).end()))).toEqual([2, 1, 1]);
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
