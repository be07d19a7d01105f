import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { holdPort } from '../../../rexi/src/testing/held-port.ts';
import { lacks, openSockets, startRedis, type TestServer } from '../../../backends/src/testing/servers.ts';
import { FaultyProxy } from '../../../store/src/testing/faulty-proxy.ts';
import { logSuite } from '../testing/index.ts';
import { survivesCuts } from '../testing/survives-cuts.ts';
import { redisLogs } from './redis.ts';

describe.skipIf(lacks('redis-server'))('On a real Redis', () => {
  let server: TestServer;
  let places = 0;
  beforeAll(async () => void (server = await startRedis()));
  afterAll(() => server.stop());

  logSuite({ describe, it }, 'redisLogs', {
    open: () => redisLogs({ url: server.url, prefix: `${(places += 1)}:` }),
    again: () => redisLogs({ url: server.url, prefix: `${places}:` }),
  });

  it('appends once and in order while connections are cut', async () => {
    const proxy = new FaultyProxy(() => server.port);
    const port = await proxy.start();
    const store = await redisLogs({ url: `redis://127.0.0.1:${port}`, prefix: 'cut:' });
    await survivesCuts(store, proxy);
    await store.close();
    await proxy.stop();
  });

  it('acknowledges an append only when so many replicas have it', async () => {
    const alone = await redisLogs({ url: server.url, prefix: 'replicas:', replicas: 1, timeout: 200 });
    const failure = alone.open('a').append([Buffer.from('x')]);
    await expect(failure).rejects.toMatchObject({ code: 'unavailable', store: 'redis' });
    await alone.close();
    const replica = await startRedis(['--replicaof', '127.0.0.1', `${server.port}`]);
    const both = await redisLogs({ url: server.url, prefix: 'replicas:', replicas: 1 });
    expect(await both.open('b').append([Buffer.from('x')])).toBe(1);
    await both.close();
    await replica.stop();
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
