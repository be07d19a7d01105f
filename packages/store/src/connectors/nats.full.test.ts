import { closing } from '@muster/rigs/cleanup';
import { once } from 'node:events';
import { connect as connectTo, createServer, type AddressInfo, type Socket } from 'node:net';
import { jetstreamManager, type JetStreamManager } from '@nats-io/jetstream';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Messages } from '@muster/backends/nats';
import { mirror } from '@muster/rigs/nats-servers';
import { holdPort } from '@muster/rigs/held-port';
import { connectorSuite, FaultyProxy } from '../testing/index.ts';
import { setAfterLateEviction } from '../../test/late-eviction.ts';
import { pattern, same } from '../testing/pattern.ts';
import { quickClock } from '../../test/quick-clock.ts';
import { lacks, openSockets, poll, startNats, type TestServer } from '@muster/rigs/servers';
import { natsConnector } from './nats.ts';

describe.skipIf(lacks('nats-server'))('On a real NATS server', () => {
  let server: TestServer;
  let connection: NatsConnection;
  let manager: JetStreamManager;
  let streams = 0;
  const proxy = new FaultyProxy(() => server.port);
  const options = (): { servers: string[]; stream: string } => ({
    servers: [server.url],
    stream: `T${(streams += 1)}`,
  });

  beforeAll(async () => {
    server = await startNats();
    connection = await connect({ servers: server.url, maxReconnectAttempts: -1, reconnectTimeWait: 50 });
    manager = await jetstreamManager(connection);
  });
  afterAll(async () => {
    await connection.close();
    await Promise.all([server.stop(), proxy.stop()]);
  });

  /** The test's own client loses what it is asked while it reconnects. */
  async function revive(): Promise<void> {
    await server.revive();
    await poll(() => connection.request('$JS.API.INFO', '', { timeout: 500 }).catch(() => undefined));
  }

  connectorSuite({ describe, it }, 'natsConnector', {
    open: () => natsConnector(options()),
    openSmall: () => natsConnector({ ...options(), budget: 200_000 }),
    patience: 20_000,
    async count(connector) {
      const stream = connector.config()['stream'] as string;
      const { state } = await manager.streams.info(stream, { subjects_filter: `${stream}.*.0` });
      const objects = Object.keys(state.subjects ?? {}).length;
      const chunks = await manager.streams.info(stream, { subjects_filter: `${stream}.*.*` });
      // Chunks of an object that is not there count as well.
      const ids = new Set(Object.keys(chunks.state.subjects ?? {}).map((subject) => subject.split('.')[1]));
      return ids.size === objects ? objects : Number.NaN;
    },
    faults: {
      async open(report) {
        const servers = [`nats://127.0.0.1:${await proxy.start()}`];
        return natsConnector({ ...options(), servers, timeout: 1_000, report, clock: quickClock });
      },
      faults: { ...proxy.faults, 'is killed': { begin: () => server.kill(), end: revive } },
    },
  });

  it.each(['file', 'memory'] as const)('keeps every acknowledged object at its budget (%s)', async (storage) => {
    const [{ stream, servers }, report] = [options(), vi.fn<(text: string) => void>()];
    const limits = { max_bytes: 3_000, max_msgs_per_subject: 1, max_msg_size: 1_324, discard: 'new' } as const;
    await manager.streams.add({ name: stream, subjects: [`${stream}.*.*`], storage, ...limits });
    const open = () => closing(natsConnector({ servers, stream, report }));
    const connector = await open();
    const kept = new Map<string, number>();
    const isFull = (error: unknown): void => expect(error).toMatchObject({ code: 'full' });
    for (let round = 0; round < 6; round += 1) {
      // Those above 300 bytes are several messages.
      const sizes = Array.from({ length: 12 }, (_, n) => (round * 31 + n * 47) % 400);
      await Promise.all(sizes.map((size) => connector.put(pattern(size)).then((key) => kept.set(key, size), isFull)));
      const found = await Promise.all([...kept.keys()].map((key) => connector.get(key)));
      expect(found.map((bytes) => bytes?.length)).toEqual([...kept.values()]);
      for (const key of [...kept.keys()].slice(1, 4)) await connector.evict(key).then(() => kept.delete(key));
    }
    await open();
    expect(report).not.toHaveBeenCalled();
    await manager.streams.purge(stream);
    await connection.request(`${stream}.a.0`, 'unpadded');
    await open();
    expect(report).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('from an earlier release'));
  });

  it('splits an object that is larger than a message, and removes all parts when it is evicted', async () => {
    const { stream, ...rest } = options();
    const connector = await natsConnector({ ...rest, stream });
    const key = await connector.put(pattern(3_000_000));
    expect((await manager.streams.info(stream)).state.messages).toBe(4);
    expect(same(await connector.get(key), pattern(3_000_000))).toBe(true);
    await connector.evict(key);
    expect((await manager.streams.info(stream)).state).toMatchObject({ messages: 0, bytes: 0 });
    await connector.close();
  });

  it('distinguishes an object with a missing part from an evicted one', async () => {
    const { stream, ...rest } = options();
    const connector = await natsConnector({ ...rest, stream });
    const key = await connector.put(pattern(3_000_000));
    await manager.streams.purge(stream, { filter: `${stream}.*.2` });
    await expect(connector.get(key)).rejects.toMatchObject({ code: 'corrupt', detail: '1 of its 3 parts are missing' });
    await connector.evict(key);
    expect(await connector.get(key)).toBeUndefined();
    await connector.close();
  });

  it.each([4_000_000, 1_500_000])(
    'does not mix the parts of two objects if %i bytes replace the one that is read',
    async (size) => {
      const connector = await natsConnector(options());
      const key = connector.keyFor?.('model') ?? '';
      await connector.set?.(key, Buffer.alloc(3_500_000, 1));
      const spy = vi.spyOn(Messages.prototype, 'get').mockImplementationOnce(async function (this: Messages, query) {
        spy.mockRestore();
        const first = await this.get(query);
        await connector.evict(key);
        await connector.set?.(key, Buffer.alloc(size, 2));
        return first;
      });
      expect(same(await connector.get(key), Buffer.alloc(size, 2))).toBe(true);
      await connector.close();
    },
  );

  it('goes on reading after direct requests to its stream were turned off', async () => {
    const { stream, ...rest } = options();
    const connector = await natsConnector({ ...rest, stream });
    const key = await connector.put(pattern(10));
    await manager.streams.update(stream, { allow_direct: false });
    expect(await connector.stat(key)).toEqual({ size: 10 });
    await connector.close();
  });

  it('does not get an evicted object from a mirror of its stream', async () => {
    const { stream, ...rest } = options();
    const connector = await natsConnector({ ...rest, stream });
    const key = await connector.put(pattern(10));
    await mirror(server, stream);
    await connector.evict(key);
    for (let n = 0; n < 30; n += 1) expect(await connector.get(key)).toBeUndefined();
    await connector.close();
  });

  it('keeps an object although a silent connection delivers an earlier eviction late', async () => {
    const open = (port: number): ReturnType<typeof natsConnector> =>
      natsConnector({ ...options(), servers: [`127.0.0.1:${port}`], timeout: 3_000, report: () => {} });
    expect(await setAfterLateEviction(server.port, open)).toBe('new');
  }, 60_000);

  it('uses the timeout of a call, even if that of the connector is shorter', async () => {
    const own = await startNats();
    const connector = await natsConnector({ servers: [own.url], timeout: 2_000 });
    const key = await connector.put(pattern(10), { timeout: 10_000 });
    await own.freeze();
    const getting = connector.get(key, { timeout: 10_000 });
    await expect(connector.get(key, { timeout: 2_100 })).rejects.toMatchObject({ code: 'timeout' });
    own.thaw();
    expect(same(await getting, pattern(10))).toBe(true);
    await connector.close();
    await own.stop();
  });

  it('does not touch the stream of another program', async () => {
    await manager.streams.add({ name: 'THEIRS', subjects: ['theirs.>'] });
    const failure = natsConnector({ servers: [server.url], stream: 'THEIRS' });
    await expect(failure).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('fails in time if the server does not answer', async () => {
    const own = await startNats();
    const connector = await natsConnector({ servers: [own.url], timeout: 2_000 });
    const key = await connector.put(pattern(10));
    await own.freeze();
    await expect(connector.get(key)).rejects.toMatchObject({ code: 'timeout' });
    own.thaw();
    expect(same(await connector.get(key, { timeout: 5_000 }), pattern(10))).toBe(true);
    await connector.close();
    await own.stop();
  });

  it('creates its stream again if the server has lost it, and reports until then that it is missing', async () => {
    const { stream, ...rest } = options();
    const connector = await natsConnector({ ...rest, stream, report: () => {} });
    const lost = await connector.put(pattern(10));
    await manager.streams.delete(stream);
    const missing = { code: 'lost', detail: 'stream not found' };
    await expect(connector.get(lost)).rejects.toMatchObject(missing);
    await connector.evict(lost);
    const keys = await Promise.all([10, 3_000_000].map((size) => connector.put(pattern(size))));
    expect((await connector.getBatch([lost, ...keys])).map((reply) => reply.ok && reply.value?.length)).toEqual([
      undefined,
      10,
      3_000_000,
    ]);
    await connector.close();
  });

  it('does not keep the process alive', async () => {
    const before = openSockets(server);
    const connector = await natsConnector(options());
    await connector.put(pattern(10));
    expect(openSockets(server)).toBeLessThanOrEqual(before);
    await connector.close();
  });

  it('recovers after the server has refused several logins', async () => {
    let refused = 0;
    let isRefusing = false;
    const sockets = new Set<Socket>();
    const proxy = createServer((near) => {
      sockets.add(near.on('error', () => {}));
      if (!isRefusing) {
        const far = connectTo(server.port, '127.0.0.1').on('error', () => {});
        near.pipe(far).pipe(near);
        return;
      }
      near.write('INFO {"server_id":"a","version":"2.10.0","proto":1,"headers":true,"max_payload":1048576}\r\n');
      near.once('data', () => near.end("-ERR 'Authorization Violation'\r\n", () => (refused += 1)));
    }).listen(0, '127.0.0.1');
    await once(proxy, 'listening');
    const url = `nats://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const connector = await natsConnector({ ...options(), servers: [url], timeout: 2_000 });
    const key = await connector.put(pattern(10));
    isRefusing = true;
    for (const socket of sockets) socket.destroy();
    await poll(() => refused >= 3 || undefined);
    // Who opens a store is told at once.
    await expect(natsConnector({ servers: [url] })).rejects.toMatchObject({ code: 'lost' });
    isRefusing = false;
    const found = await poll(() => connector.get(key).catch(() => undefined));
    expect(same(found, pattern(10))).toBe(true);
    await connector.close();
    proxy.close();
  }, 30_000);

  it('reports at once that there is no server', async () => {
    using held = await holdPort();
    const failure = natsConnector({ servers: [`nats://127.0.0.1:${held.port}`] });
    await expect(failure).rejects.toMatchObject({ code: 'lost', store: 'nats' });
  });
});
