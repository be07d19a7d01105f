import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createClient } from '@redis/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { holdPort } from '@muster/rigs/held-port';
import { connectorSuite, FaultyProxy } from '../testing/index.ts';
import { setAfterLateEviction } from '../../test/late-eviction.ts';
import { pattern, same } from '../testing/pattern.ts';
import { quickClock } from '../../test/quick-clock.ts';
import { lacks, openSockets, poll, startRedis, type TestServer } from '@muster/rigs/servers';
import type { Connector } from '../connector.ts';
import { redisConnector } from './redis.ts';

describe.skipIf(lacks('redis-server'))('On a real Redis', () => {
  let server: TestServer;
  let small: TestServer;
  let admin: ReturnType<typeof createClient>;
  let prefixes = 0;
  const proxy = new FaultyProxy(() => server.port);
  const prefix = (): string => `test-${(prefixes += 1)}:`;
  const keysOf = async (connector: Connector): Promise<number> =>
    (await admin.keys(`${connector.config()['prefix'] as string}*`)).length;

  beforeAll(async () => {
    // Each write is in its log before it is acknowledged: a server that is killed has it when it comes back.
    const logged = ['--appendonly', 'yes', '--appendfsync', 'no'];
    [server, small] = await Promise.all([startRedis(logged), startRedis()]);
    admin = createClient({ url: server.url });
    admin.on('error', () => {});
    await admin.connect();
    const bound = createClient({ url: small.url });
    await bound.connect();
    const used = Number(/used_memory:(\d+)/.exec(await bound.info('memory'))?.[1]);
    await bound.configSet('maxmemory', `${used + 900_000}`);
    bound.destroy();
  });
  afterAll(async () => {
    admin.destroy();
    await Promise.all([server.stop(), small.stop(), proxy.stop()]);
  });

  connectorSuite({ describe, it }, 'redisConnector', {
    open: () => redisConnector({ url: server.url, prefix: prefix() }),
    openSmall: () => redisConnector({ url: small.url, prefix: prefix() }),
    count: (connector) => (connector.config()['url'] === small.url ? 1 : keysOf(connector)),
    faults: {
      async open(report) {
        const url = `redis://127.0.0.1:${await proxy.start()}`;
        return redisConnector({ url, prefix: prefix(), timeout: 1_000, report, clock: quickClock });
      },
      faults: { ...proxy.faults, 'is killed': { begin: () => server.kill(), end: () => server.revive() } },
    },
  });

  it('lets the server remove objects after their time limit', async () => {
    const connector = await redisConnector({ url: server.url, prefix: prefix(), ttl: 60_000 });
    const key = await connector.put(pattern(10));
    const [name = ''] = await admin.keys(`${connector.config()['prefix'] as string}*`);
    expect(name.endsWith(key.slice('redis.'.length))).toBe(true);
    expect(await admin.pTTL(name)).toBeGreaterThan(50_000);
    await connector.close();
  });

  it('does not take an object for empty that is set while its size is asked for', async () => {
    const connector = await redisConnector({ url: server.url, prefix: prefix() });
    const key = connector.keyFor?.('result') ?? '';
    const [stat] = await Promise.all([connector.stat(key), connector.set?.(key, pattern(5))]);
    expect([undefined, { size: 5 }]).toContainEqual(stat);
    await connector.close();
  });

  it('does not let an eviction overtake a cancelled set that waits behind the confirmation of another write', async () => {
    const connector = await redisConnector({ url: server.url, prefix: prefix(), replicas: 1, report: () => {} });
    const key = connector.keyFor?.('result') ?? '';
    const waiting = connector.put(pattern(1)).catch(() => {});
    await poll(async () => (await admin.info('clients')).includes('blocked_clients:1') || undefined);
    await expect(connector.set?.(key, pattern(5), { timeout: 1 })).rejects.toMatchObject({ code: 'timeout' });
    const eviction = connector.evict(key).catch(() => {});
    await Promise.all([waiting, eviction]);
    await poll(async () => (await admin.info('clients')).includes('blocked_clients:0') || undefined);
    expect(await connector.get(key)).toBeUndefined();
    await connector.close();
  }, 30_000);

  it('keeps an object although a silent connection delivers an earlier eviction late', async () => {
    const open = (port: number): Promise<Connector> =>
      redisConnector({ url: `redis://127.0.0.1:${port}`, prefix: prefix(), timeout: 3_000, report: () => {} });
    expect(await setAfterLateEviction(server.port, open)).toBe('new');
  }, 60_000);

  it('only needs a user with its four commands under its prefix', async () => {
    await admin.aclSetUser('narrow', ['on', '>secret', '~narrow:*', '-@all', '+get', '+set', '+strlen', '+unlink']);
    const url = server.url.replace('//', '//narrow:secret@');
    const connector = await redisConnector({ url, prefix: 'narrow:' });
    const replies = await connector.putBatch([pattern(10), pattern(20)]);
    const keys = replies.map((reply) => (reply.ok ? reply.value : reply.error.message));
    expect((await connector.getBatch(keys)).map((reply) => reply.ok && reply.value?.length)).toEqual([10, 20]);
    await connector.evict(keys[0] ?? '');
    expect(await connector.exists(keys[0] ?? '')).toBe(false);
    await connector.close();
    const beside = await redisConnector({ url, prefix: 'beside:' });
    await expect(beside.put(pattern(1))).rejects.toMatchObject({
      code: 'lost',
      detail: expect.stringContaining('NOPERM'),
    });
    await beside.close();
  });

  it('fails in time if the server does not answer, then at once, and continues over another connection', async () => {
    const own = await startRedis();
    const reports: string[] = [];
    const connector = await redisConnector({ url: own.url, timeout: 2_000, report: (text) => reports.push(text) });
    const key = await connector.put(pattern(10));
    await own.freeze();
    // What nobody waits for any more does not stay in memory, to be sent when the server speaks again.
    const puts = Array.from({ length: 30 }, () => connector.put(pattern(2 ** 20)));
    const codes = (await Promise.allSettled(puts)).map((put) => put.status === 'rejected' && (put.reason as Error));
    expect(codes).toMatchObject(puts.map(() => ({ code: 'timeout' })));
    await expect(connector.get(key)).rejects.toMatchObject({ code: 'lost' });
    own.thaw();
    expect(same(await poll(() => connector.get(key).catch(() => undefined)), pattern(10))).toBe(true);
    expect(reports).toHaveLength(1);
    const beside = await createClient({ url: own.url }).connect();
    expect(Number(/cmdstat_set:calls=(\d+)/.exec(await beside.info('commandstats'))?.[1])).toBeLessThan(30);
    beside.destroy();
    await connector.close();
    await own.stop();
  });

  it('survives a restart of the server, and reports why it cannot be reached', async () => {
    const own = await startRedis();
    const connector = await redisConnector({ url: own.url, report: () => {} });
    const key = await connector.put(pattern(10));
    await own.stop();
    const why = { code: 'timeout', detail: expect.stringContaining('ECONNREFUSED') as string };
    await expect(connector.get(key, { timeout: 300 })).rejects.toMatchObject(why);
    const put = connector.put(pattern(20));
    const next = await startRedis([], own.port);
    expect(same(await connector.get(await put), pattern(20))).toBe(true);
    await connector.close();
    await next.stop();
  });

  it('can use a unix socket', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'redis-socket-'));
    const socket = join(directory, 'socket');
    const own = await startRedis(['--unixsocket', socket]);
    // Redis opens its port before its socket, and answers only when it has both.
    const overPort = await createClient({ url: own.url }).connect();
    await overPort.ping();
    overPort.destroy();
    const connector = await redisConnector({ url: `unix://${socket}` });
    expect(same(await connector.get(await connector.put(pattern(10))), pattern(10))).toBe(true);
    await connector.close();
    await own.stop();
    rmSync(directory, { recursive: true });
  });

  it('fails with `full` while the server cannot save to its disk', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'redis-disk-'));
    const own = await startRedis(['--dir', directory, '--save', '3600 1']);
    const connector = await redisConnector({ url: own.url });
    await connector.put(pattern(1));
    rmSync(directory, { recursive: true });
    const beside = await createClient({ url: own.url }).connect();
    await beside.sendCommand(['BGSAVE']);
    await poll(async () => (await beside.info('persistence')).includes('last_bgsave_status:err') || undefined);
    beside.destroy();
    await expect(connector.put(pattern(1))).rejects.toMatchObject({ code: 'full' });
    await connector.close();
    await own.stop();
  });

  it('fails after `timeout` if the server accepts connections but never answers', async () => {
    const silent = createServer().listen(0, '127.0.0.1');
    const sockets: Socket[] = [];
    silent.on('connection', (socket) => sockets.push(socket.on('error', () => {}).resume()));
    await once(silent, 'listening');
    const url = `redis://127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const failure = { code: 'lost', detail: expect.stringContaining('no Redis answers') as string };
    await expect(redisConnector({ url, timeout: 200 })).rejects.toMatchObject(failure);
    await expect(redisConnector({ cluster: [url], timeout: 200 })).rejects.toMatchObject(failure);
    // Nothing stays open.
    await poll(() => (sockets.length >= 2 && sockets.every(({ closed }) => closed)) || undefined);
    silent.close();
  });

  it('reports at once that there is no server', async () => {
    using held = await holdPort();
    await expect(redisConnector({ url: `redis://127.0.0.1:${held.port}` })).rejects.toMatchObject({
      code: 'lost',
      store: 'redis',
    });
  });
});

describe.skipIf(lacks('redis-server'))('On a cluster of two', () => {
  let servers: TestServer[] = [];

  beforeAll(async () => {
    servers = await Promise.all([1, 2].map(() => startRedis(['--cluster-enabled', 'yes'])));
    const clients = servers.map(({ url }) => createClient({ url }));
    const [a, b] = await Promise.all(clients.map((client) => client.connect()));
    await a?.clusterAddSlotsRange({ start: 0, end: 8191 });
    await b?.clusterAddSlotsRange({ start: 8192, end: 16383 });
    await a?.clusterMeet('127.0.0.1', servers[1]?.port ?? 0);
    for (const client of clients) {
      await poll(async () => (await client.clusterInfo()).includes('cluster_state:ok') || undefined);
      client.destroy();
    }
  }, 30_000);
  afterAll(() => Promise.all(servers.map((server) => server.stop())));

  connectorSuite({ describe, it }, 'redisConnector', {
    open: () => redisConnector({ cluster: servers.map(({ url }) => url) }),
    seeds: [1],
  });

  it('does not keep the process alive', async () => {
    const before = openSockets(...servers);
    const connector = await redisConnector({ cluster: servers.map(({ url }) => url) });
    for (let n = 0; n < 8; n += 1) await connector.put(pattern(n));
    expect(openSockets(...servers)).toBeLessThanOrEqual(before);
    await connector.close();
  });

  // The last one: nobody else can log in behind it.
  it('uses the user and password of an address for all nodes', async () => {
    for (const { url } of servers) {
      const admin = await createClient({ url }).connect();
      await admin.aclSetUser('service', ['on', '>pass/word', '~*', '+@all']);
      await admin.aclSetUser('default', ['off']);
      admin.destroy();
    }
    const [first = ''] = servers.map(({ url }) => url.replace('//', '//service:pass%2Fword@'));
    const connector = await redisConnector({ cluster: [first] });
    const keys = await Promise.all(Array.from({ length: 8 }, (_, n) => connector.put(pattern(n))));
    expect((await connector.getBatch(keys)).map((reply) => reply.ok && reply.value?.length)).toEqual([
      0, 1, 2, 3, 4, 5, 6, 7,
    ]);
    await connector.close();
  });
});
