import { closing } from '@muster/rigs/cleanup';
import { objectServer } from '@muster/store/server';
import { jetstreamManager } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { lacks, startNats, startRedis, type TestServer } from '@muster/rigs/servers';
import type { DurablePublisher, Publisher, Subscriber } from './events.ts';
import { jetStream, natsCore } from './nats/index.ts';
import { EventsConnection } from './redis/connection.ts';
import { redisPubSub, redisStreams } from './redis/index.ts';
import { serverEvents } from './server/index.ts';
import { acknowledge, bytesOf, messages, take } from './testing/messages.ts';

const similar = [
  '🍎',
  '🍌',
  '\ufffd\ufffd',
  '\ud83c',
  '\udf4e',
  '\ufffd',
  '~ann',
  `~${'a'.repeat(22)}`,
  '~~ann',
  'ann',
];
const producer = 'one';

async function expectTopicsApart(open: () => Promise<Publisher & Subscriber>): Promise<void> {
  const [one, other] = await Promise.all([closing(open()), closing(open())]);
  const readers = await Promise.all(similar.map((topic) => one.subscribe(topic)));
  // In another order than the readers came. Each topic's last message ends what its reader must have got.
  for (const round of [0, 100])
    for (const [at, topic] of [...similar.entries()].toReversed())
      await other.publish(topic, messages(round + at + 1, round + at + 1), { producer: `p${at}` });
  for (const [at, reader] of readers.entries()) expect(bytesOf(await take(reader, 2))).toEqual([at + 1, at + 101]);
}

async function expectGroupsApart(open: () => Promise<DurablePublisher & Subscriber>): Promise<void> {
  const [one, other] = await Promise.all([closing(open()), closing(open())]);
  await Promise.all([one.open('groups', { groups: similar }), other.open('groups', { groups: similar.toReversed() })]);
  await one.publish('groups', messages(1, 1), { producer });
  for (const group of similar) {
    const reader = await other.subscribe('groups', { group });
    expect(await reader.behind?.(), group).toBe(1);
    await acknowledge(reader, await take(reader, 1));
    await reader.close();
  }
  await one.publish('groups', messages(2, 2), { producer });
  for (const group of similar) {
    const reader = await one.subscribe('groups', { group });
    expect(await reader.behind?.(), group).toBe(1);
    expect(bytesOf(await take(reader, 1))).toEqual([2]);
  }
}

describe.skipIf(lacks('nats-server'))('On NATS,', () => {
  let server: TestServer;
  beforeAll(async () => void (server = await startNats()));
  afterAll(() => server.stop());
  const durable = () => jetStream({ servers: [server.url] });

  it('stored topics with similar names have their own events', () => expectTopicsApart(durable));
  it('broadcast topics with similar names have their own events', () =>
    expectTopicsApart(() => natsCore({ servers: [server.url] })));
  it('groups with similar names each get every event', () => expectGroupsApart(durable));

  it('similar names stay apart if the server loses its data, and the other one is used first then', async () => {
    const own = await startNats();
    onTestFinished(() => own.stop());
    const open = () => closing(jetStream({ servers: [own.url], storage: 'memory', report: () => undefined }));
    const sender = await open();
    for (const topic of ['x📦', 'x🚚']) await sender.open(topic, { groups: ['all'] });
    await own.kill();
    await own.revive();
    const receiver = await open();
    const trucks = await receiver.subscribe('x🚚', { group: 'all' });
    const parcels = await receiver.subscribe('x📦', { group: 'all' });
    await vi.waitFor(() => sender.open('other', {}), { timeout: 30_000 });
    await sender.publish('x📦', messages(1, 1), { producer });
    await sender.publish('x🚚', messages(2, 2), { producer });
    expect([bytesOf(await take(parcels, 1)), bytesOf(await take(trucks, 1))]).toEqual([[1], [2]]);
  });

  it('a topic and a group with an emoji find what an earlier build stored', async () => {
    const connection = await closing(connect({ servers: [server.url] }));
    const manager = await jetstreamManager(connection);
    const token = 'old-=efbfbd=efbfbd';
    await manager.streams.add({ name: `muster-events-${token}`, subjects: [`muster.events.${token}.*`] });
    await manager.consumers.add(`muster-events-${token}`, { durable_name: token, ack_policy: 'explicit' });
    await connection.request(`muster.events.${token}.value`, Uint8Array.of(7));
    const reader = await (await closing(durable())).subscribe('old-🍎', { group: 'old-🍌' });
    expect(await reader.behind?.()).toBe(1);
    expect(bytesOf(await take(reader, 1))).toEqual([7]);
  });

  it('a broadcast topic with an emoji hears an earlier build', async () => {
    const reader = await (await closing(natsCore({ servers: [server.url] }))).subscribe('old-🍎');
    const connection = await closing(connect({ servers: [server.url] }));
    connection.publish('muster.broadcast.old-=efbfbd=efbfbd', Uint8Array.of(7));
    expect(bytesOf(await take(reader, 1))).toEqual([7]);
  });
});

describe.skipIf(lacks('redis-server'))('On Redis,', () => {
  let server: TestServer;
  beforeAll(async () => void (server = await startRedis()));
  afterAll(() => server.stop());
  const durable = () => redisStreams({ url: server.url });

  it('stored topics with similar names have their own events', () => expectTopicsApart(durable));
  it('broadcast topics with similar names have their own events', () =>
    expectTopicsApart(() => redisPubSub({ url: server.url })));
  it('groups with similar names each get every event', () => expectGroupsApart(durable));

  it.each([
    ['old-🍎', '~ann'],
    ['old-\ud83c', 'old-\udf4e'],
  ])('the topic %j and its group %j find what an earlier build stored', async (topic, group) => {
    const redis = await closing(EventsConnection.open({ url: server.url }));
    await redis.send('', ['XGROUP', 'CREATE', `muster:{${topic}}`, group, '$', 'MKSTREAM']);
    await redis.send('', ['XADD', `muster:{${topic}}`, '*', 'm', Buffer.of(7)]);
    const reader = await (await closing(durable())).subscribe(topic, { group });
    expect(await reader.behind?.()).toBe(1);
    expect(bytesOf(await take(reader, 1))).toEqual([7]);
  });
});

it('On an object server, topics with similar names have their own events', async () => {
  const settings = { server: `names-${process.pid}`, secret: 'the secret of these tests' };
  await closing(objectServer(settings));
  await expectTopicsApart(() => serverEvents(settings));
});
