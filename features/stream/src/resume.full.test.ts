import { collect } from '@muster/rigs/collect';
import { objectServer } from '@muster/store/server';
import { describe, expect, it, vi } from 'vitest';
import { lacks, startBroker } from '@muster/rigs/servers';
import { StreamConsumer, StreamProducer } from './index.ts';
import { natsCore } from './nats/index.ts';
import { redisPubSub, redisStreams } from './redis/index.ts';
import { serverEvents } from './server/index.ts';

describe('A producer', () => {
  it.skipIf(lacks('redis-server'))('that starts while its broker is away waits for it', async () => {
    const broker = await startBroker['redis-server']();
    const events = await redisStreams({ url: `redis://127.0.0.1:${broker.port}` });
    await broker.kill();
    const producer = new StreamProducer({ publisher: events, groups: ['a'] });
    const sent = producer.send('news', 'early');
    await broker.revive();
    await sent;
    const consumer = await StreamConsumer.open<string>({ subscriber: events, topic: 'news', group: 'a' });
    expect(await (await consumer.receive())?.get()).toBe('early');
    await producer.close();
    await consumer.close();
    await events.close();
    await broker.stop();
  });
});

/** Event systems that only broadcast, each with a server that can be killed. */
const broadcasting = {
  async redisPubSub() {
    const broker = await startBroker['redis-server']();
    return { ...broker, open: () => redisPubSub({ url: `redis://127.0.0.1:${broker.port}` }) };
  },
  async natsCore() {
    const broker = await startBroker['nats-server']();
    return { ...broker, open: () => natsCore({ servers: [`nats://127.0.0.1:${broker.port}`] }) };
  },
  async serverEvents() {
    const settings = { server: `resume-${process.pid}`, secret: 'the secret of these tests' };
    let server = await objectServer(settings);
    return {
      open: () => serverEvents(settings),
      kill: () => server.close(),
      revive: async () => void (server = await objectServer(settings)),
      stop: () => server.close(),
    };
  },
};
const programs = { redisPubSub: 'redis-server', natsCore: 'nats-server', serverEvents: 'node' };

describe('Where events are only broadcast, a consumer continues by itself when its broker is back:', () => {
  it.for(['redisPubSub', 'natsCore', 'serverEvents'] as const)('%s', async (system, { skip }) => {
    skip(lacks(programs[system]), `${programs[system]} is missing`);
    const broker = await broadcasting[system]();
    const events = await broker.open();
    const consumer = await StreamConsumer.open<string>({ subscriber: events, topic: 'news' });
    const producer = new StreamProducer({ publisher: events });
    for (const text of ['before', 'again']) {
      await producer.send('news', text);
      expect(await (await consumer.receive())?.get()).toBe(text);
    }
    await broker.kill();
    const sent = producer.send('news', 'meanwhile'); // waits for the broker, and nobody may hear it then
    await broker.revive();
    await sent;
    // The subscription comes back a moment after the connection.
    const state = { isHeard: false };
    const heard = consumer.receive().then((event) => {
      state.isHeard = true;
      return event?.get();
    });
    const sendUntilHeard = async (): Promise<void> => {
      await producer.send('news', 'after');
      expect(state.isHeard).toBe(true);
    };
    await vi.waitFor(sendUntilHeard, { interval: 20, timeout: 15_000 });
    expect(['meanwhile', 'after']).toContain(await heard);
    await producer.close();
    await consumer.close();
    await events.close();
    await broker.stop();
  });
});

describe('Where events are only broadcast, a subscription knows while its broker is frozen or away:', () => {
  it.for(['redisPubSub', 'natsCore'] as const)('%s', async (system, { skip, onTestFinished }) => {
    skip(lacks(programs[system]), `${programs[system]} is missing`);
    const broker = await broadcasting[system]();
    const events = await broker.open();
    onTestFinished(() => events.close().finally(() => broker.stop()));
    const subscription = await events.subscribe('news');
    const looks = (length: number): unknown[] => Array.from({ length }, () => subscription.wasCutOff?.());
    await broker.kill();
    await expect.poll(() => looks(2)).toEqual([true, true]);
    await broker.revive();
    await expect.poll(() => looks(1)).toEqual([false]);
    await broker.freeze();
    const frozen = looks(10);
    broker.thaw();
    expect(frozen).toContain(true);
  });
});

describe('Where events are only broadcast, a topic ends after a producer without a name has come back:', () => {
  it.for(['redisPubSub', 'natsCore', 'serverEvents'] as const)('%s', async (system, { skip, onTestFinished }) => {
    skip(lacks(programs[system]), `${programs[system]} is missing`);
    const broker = await broadcasting[system]();
    const events = await broker.open();
    onTestFinished(() => events.close().finally(() => broker.stop()));
    await using consumer = await StreamConsumer.open<boolean>({ subscriber: events, topic: 'news' });
    for (const end of [false, true]) {
      const producer = new StreamProducer({ publisher: events });
      await producer.send('news', end);
      await producer.close({ end });
    }
    const values = await collect(consumer.values());
    expect(values).toEqual([false, true]);
  });
});
