// Why the backends do some things themselves. If a new version of a client fails a test here, use its function instead.
// Speeds are only printed, since they depend on the machine.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { createCluster, createSentinel } from '@redis/client';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Messages, NatsConnection } from '../../libs/backends/src/nats/index.ts';
import { RedisConnection } from '../../libs/backends/src/redis/index.ts';
import { natsServer } from '@muster/rigs/nats-servers';
import { addressOf, command, RedisLab } from '@muster/rigs/redis-servers';
import { lacks, newFolder } from '@muster/rigs/servers';
import { root } from '../harness/root.ts';
import { skipsFor } from '../harness/skips.ts';

const bytes = Buffer.alloc(100);

function times(count: number, call: (n: number) => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, n) => call(n)));
}

/** Prints the median processor time of this process for each of `count` items, in rounds that alternate. */
async function compare(
  what: string,
  count: number,
  sides: Readonly<Record<'muster' | 'client', () => Promise<unknown>>>,
  prepare?: () => Promise<unknown>,
): Promise<void> {
  const spent = { muster: [] as number[], client: [] as number[] };
  for (let round = 0; round < 21; round += 1)
    for (const side of ['muster', 'client'] as const) {
      await prepare?.();
      const before = process.cpuUsage();
      await sides[side]();
      const { user, system } = process.cpuUsage(before);
      spent[side].push((user + system) / count);
    }
  const median = (all: readonly number[]): string => all.toSorted((a, b) => a - b)[10]?.toFixed(1) ?? '';
  console.log(`${what}: ${median(spent.muster)} µs, and ${median(spent.client)} µs with the client's function`);
}

async function natsWithStream() {
  const server = await natsServer();
  const client = await connect({ servers: server.url, noAsyncTraces: true });
  const muster = await NatsConnection.open('test', { servers: [server.url], timeout: 60_000 });
  onTestFinished(async () => void (await Promise.all([client.close(), muster.close()])));
  const [manager, streams] = [
    await jetstreamManager(client, { timeout: 60_000 }),
    jetstream(client, { timeout: 60_000 }),
  ];
  const info = await manager.streams.add({ name: 'S', subjects: ['S.*'], allow_direct: true });
  return { client, muster, manager, streams, info };
}

describe.skipIf(lacks('nats-server'))('The client of NATS', { timeout: 180_000 }, () => {
  it('is measured beside the requests by which Muster stores and reads', async () => {
    const { muster, manager, streams, info } = await natsWithStream();
    const repeated = (call: () => Promise<unknown>) => () =>
      times(32, async () => {
        for (let n = 0; n < 50; n += 1) await call();
      });
    await compare('store', 1_600, {
      muster: repeated(() => muster.store('S.a', bytes)),
      client: repeated(() => streams.publish('S.a', bytes)),
    });
    const [messages, query] = [new Messages(muster, info), { last_by_subj: 'S.a' }];
    await compare('direct get', 1_600, {
      muster: repeated(() => messages.get(query)),
      client: repeated(() => manager.direct.getMessage('S', query)),
    });
    expect((await messages.get(query))?.sequence).toBe((await manager.direct.getMessage('S', query))?.seq);
  });

  it('is measured beside deletions and acknowledgements of which only the last gets an answer', async () => {
    const { client, muster, manager, streams } = await natsWithStream();
    const count = 500;
    let last = 0;
    const fill = (): Promise<unknown> => ((last += count), times(count, () => muster.store('S.a', bytes)));
    const remove = (n: number): Promise<boolean> => manager.streams.deleteMessage('S', last - n, false);
    const removeUnanswered = (): Promise<boolean> => {
      for (let n = 1; n < count; n += 1)
        client.publish('$JS.API.STREAM.MSG.DELETE.S', `{"seq":${last - n},"no_erase":true}`);
      return remove(0);
    };
    await compare('delete', count, { muster: removeUnanswered, client: () => times(count, remove) }, fill);
    await manager.consumers.add('S', { durable_name: 'c', ack_policy: 'explicit' });
    const consumer = await streams.consumers.get('S', 'c');
    const pullAndAcknowledge = (): Promise<unknown> =>
      new Promise((resolve) => {
        let left = count;
        const inbox = muster.newInbox();
        const stop = muster.listen(inbox, ({ reply = '' }) => {
          if ((left -= 1) > 0) return muster.send(reply, '+ACK');
          stop();
          resolve(muster.request(reply, '+ACK'));
        });
        muster.send('$JS.API.CONSUMER.MSG.NEXT.S.c', `{"batch":${count}}`, { reply: inbox });
      });
    const fetchAndAcknowledge = async (): Promise<void> => {
      let left = count;
      for await (const message of await consumer.fetch({ max_messages: count }))
        if ((left -= 1) > 0) message.ack();
        else await message.ackAck();
    };
    await compare('pull and acknowledge', count, { muster: pullAndAcknowledge, client: fetchAndAcknowledge }, fill);
    expect((await consumer.info()).num_pending).toBe(0);
  });

  it('waits for one silent server after the other', async () => {
    const sockets: Socket[] = [];
    const mutes = [0, 1].map(() => createServer((socket) => sockets.push(socket.resume())).listen(0, '127.0.0.1'));
    onTestFinished(() => (mutes.forEach((mute) => mute.close()), sockets.forEach((socket) => socket.destroy())));
    await Promise.all(mutes.map((mute) => once(mute, 'listening')));
    const silent = mutes.map((mute) => `127.0.0.1:${(mute.address() as AddressInfo).port}`);
    const [servers, began] = [[...silent, (await natsServer()).url], performance.now()];
    await (await connect({ servers, noRandomize: true, timeout: 2_000 })).close();
    expect(performance.now() - began).toBeGreaterThan(3_900);
  });

  it('cannot bound a pull by both messages and bytes, which a server may demand', async () => {
    const { manager, streams } = await natsWithStream();
    await manager.consumers.add('S', { durable_name: 'c', ack_policy: 'explicit' });
    const consumer = await streams.consumers.get('S', 'c');
    const both = { max_messages: 10, max_bytes: 2 ** 20 };
    await expect(async () => consumer.fetch(both)).rejects.toThrow(/mutually exclusive/);
    await expect(async () => consumer.consume(both)).rejects.toThrow(/mutually exclusive/);
  });

  it('skips an item of a list when an earlier one is removed between two pages', async () => {
    const { manager } = await natsWithStream();
    const names = Array.from({ length: 260 }, (_, n) => `c${1_000 + n}`);
    for (const name of names)
      await manager.consumers.add('S', { durable_name: name, ack_policy: 'explicit', mem_storage: true });
    const listed: string[] = [];
    for await (const { name } of manager.consumers.list('S'))
      if (listed.push(name) === 1) await manager.consumers.delete('S', name);
    expect(names.filter((name) => !listed.includes(name))).toHaveLength(1);
  });
});

describe.skipIf(lacks('redis-server'))('The client of Redis', { timeout: 180_000 }, () => {
  const lab = new RedisLab('redis-server');
  const timeout = 1_000;
  // Each call puts off the timeout of the socket, also one without an answer.
  const watchful = { pingInterval: timeout, socket: { socketTimeout: 4 * timeout, reconnectStrategy: 50 } };

  /** Whether one of the calls, which follow each other, gets its answer within ten times `timeout`. */
  async function recovers(call: () => Promise<unknown>): Promise<boolean> {
    for (const end = Date.now() + 10 * timeout; Date.now() < end;) {
      const late = new Promise<false>((resolve) => setTimeout(resolve, timeout, false));
      if (
        await Promise.race([
          call().then(
            () => true,
            () => late,
          ),
          late,
        ])
      )
        return true;
    }
    return false;
  }

  it('for Cluster keeps a connection that has fallen silent, which Muster replaces', async () => {
    const server = await lab.server('cluster-enabled yes');
    const way = await addressOf(server);
    await command(server, 'CONFIG', 'SET', 'cluster-announce-ip', '127.0.0.1', 'cluster-announce-port', way.port);
    await command(server, 'CLUSTER', 'ADDSLOTSRANGE', 0, 16_383);
    await expect.poll(() => command(server, 'CLUSTER', 'INFO'), { timeout: 30_000 }).toContain('cluster_state:ok');
    const client = createCluster({ rootNodes: [{ url: way.url }], defaults: watchful, commandOptions: { timeout } });
    await client.on('error', () => {}).connect();
    const muster = await RedisConnection.open({ cluster: [way.url], timeout }, { kind: 'test', report: () => {} });
    onTestFinished(() => (client.destroy(), muster.close()));
    const calls = [() => client.get('a'), () => muster.call('GET', 'a')];
    for (const call of calls) expect(await recovers(call)).toBe(true);
    way.silence();
    expect(await Promise.all(calls.map(recovers))).toEqual([false, true]);
  });

  it('for Sentinel does the same', async () => {
    const way = await addressOf(await lab.server());
    const sentinel = await lab.sentinel({ port: way.port } as never, 0);
    await command(sentinel, 'SENTINEL', 'SET', 'main', 'down-after-milliseconds', 60_000);
    const client = createSentinel({
      name: 'main',
      sentinelRootNodes: [{ host: '127.0.0.1', port: sentinel.port }],
      nodeClientOptions: watchful,
      commandOptions: { timeout },
    });
    await client.on('error', () => {}).connect();
    const options = { sentinel: { name: 'main', addresses: [sentinel.url] }, timeout };
    const muster = await RedisConnection.open(options, { kind: 'test', report: () => {} });
    onTestFinished(() => (muster.close(), client.destroy()));
    const calls = [() => client.get('a'), () => muster.call('GET', 'a')];
    for (const call of calls) expect(await recovers(call)).toBe(true);
    way.silence();
    expect(await Promise.all(calls.map(recovers))).toEqual([false, true]);
  });
});

const container = ['--pid', '--fork', '--kill-child', '--mount-proc'];
const lacksNamespaces = skipsFor(
  spawnSync('unshare', [...container, 'true']).status !== 0 && 'No PID namespace can be made: run as root.',
);

it.skipIf(lacksNamespaces)(
  'The client of LMDB blocks for seconds and then fails if another container reads with the same process id',
  { timeout: 120_000 },
  async () => {
    const folder = newFolder('lmdb');
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const reading = `require('lmdb').open(process.argv[1]).get('a'); console.log('read'); process.stdin.resume()`;
    const args = [...container, process.execPath, '-e', reading, `${folder}/a.mdb`];
    const first = spawn('unshare', args, { cwd: root });
    onTestFinished(() => void first.kill('SIGKILL'));
    await once(first.stdout, 'data');
    const began = performance.now();
    const second = spawnSync('unshare', args, { cwd: root, input: '', timeout: 100_000, killSignal: 'SIGKILL' });
    console.log(`lmdb: ${second.signal ?? second.status} after ${Math.round(performance.now() - began)} ms`);
    expect([String(second.stdout), performance.now() - began > 9_000]).toEqual(['', true]);
  },
);
