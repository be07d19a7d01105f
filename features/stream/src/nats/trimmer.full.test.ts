import { closing } from '@muster/rigs/cleanup';
import { jetstream, jetstreamManager, type JetStreamManager } from '@nats-io/jetstream';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import { ClusterError } from '@muster/base';
import { MemoryConnector, Store } from '@muster/store';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { lacks, poll, startNats, type TestServer } from '@muster/rigs/servers';
import type { Topics } from '../brokers.ts';
import { StreamConsumer } from '../consumer/stream-consumer.ts';
import { StreamProducer } from '../producer/stream-producer.ts';
import { acknowledge, bytesOf, messages, take } from '../testing/messages.ts';
import { Nats } from './connection.ts';
import type { Held } from './held.ts';
import { jetStream } from './index.ts';
import { TopicLayout } from './topic-layout.ts';
import { Trimmer } from './trimmer.ts';

const producer = 'one';

describe.skipIf(lacks('nats-server'))('A topic in JetStream', { timeout: 60_000 }, () => {
  let server: TestServer;
  let connection: NatsConnection;
  let manager: JetStreamManager;
  beforeAll(async () => {
    server = await startNats();
    connection = await connect({ servers: server.url });
    manager = await jetstreamManager(connection);
  });
  afterAll(async () => {
    await connection.close();
    await server.stop();
  });

  async function open(url = server.url): ReturnType<typeof jetStream> {
    return closing(jetStream({ servers: [url] }));
  }
  const stored = async (topic: string): Promise<number> =>
    (await manager.streams.info(`muster-events-${topic}`)).state.messages;
  const keeps = (topic: string, count: number): Promise<unknown> =>
    poll(async () => (await stored(topic)) === count || undefined);
  function values(): { readonly store: Store; readonly connector: MemoryConnector } {
    const connector = new MemoryConnector();
    return { connector, store: new Store({ name: 'values', connector }) };
  }

  it.each(['file', 'memory'] as const)(
    'refuses an event that is a few bytes above its budget (%s)',
    async (storage) => {
      const options = { servers: [server.url], prefix: `budget-${storage}`, budget: 2_000, storage };
      const events = await closing(jetStream(options));
      // In steps below the bytes that the server adds to a message, so that the second event of some topic just does not fit.
      for (let size = 780; size < 1_000; size += 20) {
        const topic = `t${size}`;
        await events.open(topic, { groups: ['a'] });
        const three = [1, 2, 3].map((number) => ({ bytes: new Uint8Array(size), number, hasObject: false }));
        await expect(events.publish(topic, three, { producer })).rejects.toMatchObject({ code: 'overloaded' });
        expect((await manager.streams.info(`${options.prefix}-events-${topic}`)).state.first_seq).toBe(1);
      }
    },
  );

  it('loses no event of two groups in orderly restarts of its server', async () => {
    const own = await startNats();
    onTestFinished(() => own.stop());
    const events = await open(own.url);
    const groups = ['a', 'b'];
    const sender = new StreamProducer({ publisher: events, groups });
    await sender.open('restarts');
    const reading = groups.map(async (group) => {
      const seen = new Set<number>();
      const consumer = await StreamConsumer.open<number>({ subscriber: events, topic: 'restarts', group });
      for await (const n of consumer.values()) seen.add(n);
      return seen.size;
    });
    const state = { sent: 0, isOver: false };
    const sending = (async () => {
      for (; !state.isOver; state.sent += 1) await sender.send('restarts', state.sent);
    })();
    for (let round = 0; round < 4; round += 1) {
      const goal = state.sent + 40;
      await poll(() => state.sent >= goal || undefined);
      await own.kill('SIGTERM');
      await own.revive();
    }
    state.isOver = true;
    await sending;
    await sender.close();
    expect(await Promise.all(reading)).toEqual([state.sent, state.sent]);
  });

  it('deletes what its slowest group has passed, and delivers again what that still holds', async () => {
    const events = await open();
    const [fast, slow] = [
      await events.subscribe('slow', { group: 'a' }),
      await events.subscribe('slow', { group: 'b' }),
    ];
    await events.publish('slow', messages(1, 6), { producer });
    await acknowledge(fast, await take(fast, 6));
    await acknowledge(slow, (await take(slow, 6)).slice(0, 2));
    await keeps('slow', 4);
    await slow.close();
    const next = await events.subscribe('slow', { group: 'b' });
    const rest = await take(next, 4);
    expect(bytesOf(rest).toSorted((a, b) => a - b)).toEqual([3, 4, 5, 6]);
    await acknowledge(next, rest);
    await keeps('slow', 0);
  });

  it('lets producers go on while all its groups hold one old event', async () => {
    const events = await open();
    await events.open('held', { groups: ['a', 'b'], behind: 10 });
    const publishing = events.publish('held', messages(1, 40), { producer });
    const readers = await Promise.all(['a', 'b'].map((group) => events.subscribe('held', { group })));
    const firsts = await Promise.all(
      readers.map(async (reader) => {
        const first = await take(reader, 1);
        for (let n = 2; n <= 40; n += 1) await acknowledge(reader, await take(reader, 1));
        return first;
      }),
    );
    expect(await publishing).toEqual([]);
    await Promise.all(readers.map((reader, at) => acknowledge(reader, firsts[at] ?? [])));
    await keeps('held', 0);
  });

  it('keeps no earlier event for a group that has begun later', async () => {
    const events = await open();
    const early = await events.subscribe('late', { group: 'early' });
    await events.publish('late', messages(1, 3), { producer });
    await events.open('late', { groups: ['late'] });
    await events.publish('late', messages(4, 5), { producer });
    await acknowledge(early, await take(early, 5));
    await keeps('late', 2);
    expect(bytesOf(await take(await events.subscribe('late', { group: 'late' }), 2))).toEqual([4, 5]);
  });

  it('fixes the start of a group on a single server, whose backup may be restored in a cluster', async () => {
    const events = await open();
    await events.open('backup', { groups: ['early'] });
    await events.publish('backup', messages(1, 2), { producer });
    await events.open('backup', { groups: ['late'] });
    const { config } = await manager.consumers.info('muster-events-backup', 'late');
    const isAffected = connection.info?.version.startsWith('2.9.');
    expect(config.opt_start_seq).toBe(isAffected ? 3 : undefined);
  });

  it('fixes the start of a group in a cluster, also for a member that makes it at the same time', async () => {
    const events = await open();
    await events.open('start', { groups: ['early'] });
    const nats = await closing(Nats.open({ servers: [server.url] }, true));
    vi.spyOn(nats.connection, 'isInCluster', 'get').mockReturnValue(true);
    const layout = new TopicLayout(nats, {});
    for (const n of [1, 2]) {
      await events.publish('start', messages(n, n), { producer });
      vi.spyOn(layout, 'consumer').mockResolvedValueOnce(undefined);
      const { config } = await layout.haveGroup('start', 'a', 'new');
      expect(config).toMatchObject({ deliver_policy: 'by_start_sequence', opt_start_seq: 2 });
    }
  });

  it('deletes nothing while the list of its groups lacks one', async () => {
    const events = await open();
    await events.open('unlisted', { groups: ['a'] });
    await events.publish('unlisted', messages(1, 3), { producer });
    const nats = await closing(Nats.open({ servers: [server.url] }, true));
    const { consumers } = await nats.connection.ask(async (own) => own);
    vi.spyOn(consumers, 'list').mockReturnValue([] as never);
    const trimmer = new Trimmer({ nats, layout: new TopicLayout(nats, {}), topic: 'unlisted' });
    await trimmer.leave();
    await trimmer.stop();
    expect(await stored('unlisted')).toBe(3);
  });

  it('counts the events that the replica of a group does not have yet', async () => {
    const events = await open();
    await events.open('lagging', { groups: ['a'] });
    const before = await manager.consumers.info('muster-events-lagging', 'a');
    const consumers = vi.spyOn(TopicLayout.prototype, 'consumers').mockResolvedValue([before]);
    onTestFinished(() => consumers.mockRestore());
    await events.publish('lagging', messages(1, 3), { producer });
    const nats = await closing(Nats.open({ servers: [server.url] }, true));
    const trimmer = new Trimmer({ nats, layout: new TopicLayout(nats, {}), topic: 'lagging' });
    expect(await trimmer.leave()).toBe(3);
    await trimmer.stop();
    expect((await (events as Topics).describe('lagging'))?.groups).toEqual([{ group: 'a', behind: 3 }]);
  });

  it('counts them also if events were deleted behind an old one', async () => {
    const events = await open();
    await events.open('holes', { groups: ['a'] });
    await events.publish('holes', messages(1, 6), { producer });
    const reader = await events.subscribe('holes', { group: 'a' });
    await reader.acknowledge?.((await take(reader, 6)).slice(1));
    await keeps('holes', 1);
    const before = await manager.consumers.info('muster-events-holes', 'a');
    const consumers = vi.spyOn(TopicLayout.prototype, 'consumers').mockResolvedValue([before]);
    onTestFinished(() => consumers.mockRestore());
    await events.publish('holes', messages(7, 9), { producer });
    expect((await (events as Topics).describe('holes'))?.groups).toEqual([{ group: 'a', behind: 4 }]);
  });

  it('warns if a new leader has stored only the end of a batch, and risks that no second time', async () => {
    const report = vi.fn<(text: string) => void>();
    const events = await closing(jetStream({ servers: [server.url], report }));
    await events.open('overtaken', { groups: ['a'] });
    const batch = messages(1, 4);
    await events.publish('overtaken', batch.slice(2), { producer });
    const away = new ClusterError('unavailable', 'No leader.');
    const publish = vi.spyOn(TopicLayout.prototype, 'publish').mockRejectedValueOnce(away);
    onTestFinished(() => publish.mockRestore());
    await expect(events.publish('overtaken', batch, { producer })).rejects.toBe(away);
    expect(report).not.toHaveBeenCalled();
    await events.publish('overtaken', batch, { producer });
    expect(publish.mock.calls.map(([, some]) => some.length)).toEqual([4, 1, 3]);
    expect(report).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('out of order'));
  });

  it.each([
    ['continues a batch behind the part that was accepted before a failure', false, [1, 2, 3, 3, 4]],
    ['sends all of a batch again if the stream was lost in that failure', true, [1, 2, 3, 1, 2, 3, 4]],
  ])('%s', async (_, isLost, numbers) => {
    const [events, topic] = [await open(), `resumed-${isLost}`];
    await events.open(topic, { groups: ['a'], behind: 4 });
    const batch = messages(1, 4);
    const away = new ClusterError('unavailable', 'No server.');
    const publish = vi.spyOn(TopicLayout.prototype, 'publish');
    onTestFinished(() => publish.mockRestore());
    const failing = events.publish(topic, batch, { producer, onProgress: () => publish.mockRejectedValueOnce(away) });
    await expect(failing).rejects.toBe(away);
    if (isLost) await manager.streams.delete(`muster-events-${topic}`);
    await events.publish(topic, batch, { producer });
    expect(publish.mock.calls.flatMap(([, some]) => some.map(({ number }) => number))).toEqual(numbers);
  });

  it('deletes many events that have expired together without reading each', async () => {
    const events = await open();
    await events.open('burst', { groups: ['a'], keep: { ms: 1e9 } });
    await events.publish('burst', messages(1, 520), { producer });
    await events.close();
    const nats = await closing(Nats.open({ servers: [server.url] }, true));
    const layout = new TopicLayout(nats, {});
    await layout.removeGroup('burst', 'a');
    await layout.setKeep('burst', await manager.streams.info('muster-events-burst'), { ms: 1, bytes: 1e9 });
    const message = vi.spyOn(layout, 'message');
    const trimmer = new Trimmer({ nats, layout, topic: 'burst' });
    await trimmer.take();
    await keeps('burst', 0);
    await trimmer.stop();
    expect(message.mock.calls.length).toBeLessThan(100);
  });

  it('keeps an event that is acknowledged while older ones expire', async () => {
    const events = await open();
    await events.open('kept', { groups: ['a'], keep: { bytes: 1e6 } });
    await events.publish('kept', messages(1, 6), { producer });
    await events.close();
    const nats = await closing(Nats.open({ servers: [server.url] }, true));
    const layout = new TopicLayout(nats, {});
    const stream = await manager.streams.info('muster-events-kept');
    await layout.setKeep('kept', stream, { ms: 3_600_000, bytes: stream.state.bytes - 1 });
    const bare = await jetstream(connection).consumers.get('muster-events-kept', 'a');
    await (await bare.next())?.ackAck();
    const trimmer = new Trimmer({ nats, layout, topic: 'kept', group: 'a' });
    const message = layout.message.bind(layout);
    vi.spyOn(layout, 'message').mockImplementationOnce(async (...args) => {
      await (await bare.next())?.ackAck();
      await trimmer.takeAfter([{ place: 2, hasObject: false, losses: 0 } as Held], 0);
      return message(...args);
    });
    await trimmer.take();
    await trimmer.stop();
    expect((await manager.streams.info('muster-events-kept')).state).toMatchObject({ first_seq: 2, messages: 5 });
  });

  it('is trimmed by its producer for readers that only acknowledge, and the next consumer removes the values', async () => {
    const [events, { store, connector }] = [await open(), values()];
    const sender = new StreamProducer({ publisher: events, store, groups: ['a'], behind: 4, inlineUpTo: 10 });
    await sender.open('bare');
    const sending = (async () => {
      for (let n = 0; n < 12; n += 1) await sender.send('bare', Buffer.alloc(100, n));
    })();
    const bare = await jetstream(connection).consumers.get('muster-events-bare', 'a');
    for (let n = 0; n < 12; n += 1) await (await bare.next())?.ackAck();
    await sending;
    await keeps('bare', 0);
    await (await StreamConsumer.open({ subscriber: events, topic: 'bare', group: 'a', store })).close();
    expect(connector.count).toBe(0);
  });

  it('goes on with one warning if an earlier release has made it, and its values still go', async () => {
    const config = { name: 'muster-events-old', subjects: ['muster.events.old.*'], allow_direct: true };
    await manager.streams.add({ ...config, retention: 'interest' });
    const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => warned.mockRestore());
    const [events, { store, connector }] = [await open(), values()];
    const sender = new StreamProducer({ publisher: events, store, groups: ['a'], inlineUpTo: 10 });
    for (const n of [1, 2, 3]) await sender.send('old', Buffer.alloc(100, n));
    await sender.close();
    const consumer = await StreamConsumer.open<Buffer>({ subscriber: events, topic: 'old', group: 'a', store });
    const seen: unknown[] = [];
    for await (const value of consumer.values()) seen.push(value[0]);
    await consumer.close();
    expect([seen, connector.count, await stored('old')]).toEqual([[1, 2, 3], 0, 0]);
    expect(warned.mock.calls.filter(([, type]) => (type as unknown) === 'MusterStreamWarning')).toEqual([
      [expect.stringMatching(/"old".*can lose events.*muster topics move/), 'MusterStreamWarning'],
    ]);
  });
});
