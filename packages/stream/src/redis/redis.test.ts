import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lacks, startRedis, type TestServer } from '../../../backends/src/testing/servers.ts';
import { eventsSuite } from '../testing/index.ts';
import { messages, take } from '../testing/messages.ts';
import { RedisConnection } from './connection.ts';
import { redisPubSub, redisStreams } from './index.ts';

describe.skipIf(lacks('redis-server'))('With a real Redis,', () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await startRedis();
  });
  afterAll(() => server.stop());

  eventsSuite({ describe, it }, 'redisStreams', {
    isDurable: true,
    async open() {
      const events = await redisStreams({ url: server.url });
      return { publisher: events, subscriber: events };
    },
  });

  /** As if a reader had not been heard for 30 s. */
  async function forget(topic: string): Promise<RedisConnection> {
    const redis = await RedisConnection.open({ url: server.url });
    const alive = await redis.call<Buffer[]>('KEYS', `muster:{${topic}}:alive:*`);
    await redis.call('DEL', ...alive);
    return redis;
  }

  it('gives the events of a dead consumer to another one of its group, and counts the attempt', async () => {
    const events = await redisStreams({ url: server.url });
    const dead = await events.subscribe('dead', { group: 'a' });
    await events.publish('dead', messages(1, 2), { producer: 'one' });
    await take(dead, 2);
    const redis = await forget('dead');
    const other = await events.subscribe('dead', { group: 'a' });
    const found = await take(other, 2);
    expect(found.map(({ bytes, attempt }) => [bytes[0], attempt])).toEqual([
      [1, 2],
      [2, 2],
    ]);
    redis.close();
    await events.close();
  });

  it('has another reader remove the objects of one that has died, with and without a group', async () => {
    const events = await redisStreams({ url: server.url });
    const [alone, member] = [await events.subscribe('left'), await events.subscribe('left', { group: 'a' })];
    await events.publish('left', messages(1, 2, true), { producer: 'one' });
    const mine = await take(member, 2);
    expect(await member.acknowledge?.(mine)).toEqual([]); // The other one needs them, and dies.
    const redis = await forget('left');
    const next = await events.subscribe('left', { group: 'a' });
    const over = (await next.acknowledge?.([])) ?? [];
    expect(over.map(({ bytes }) => bytes[0])).toEqual([1, 2]);
    await next.removed?.(over);
    expect(await redis.call('HLEN', 'muster:{left}:over')).toBe(0);
    await alone.close();
    redis.close();
    await events.close();
  });

  it('delivers an event whose delivery was lost with the connection', async () => {
    const events = await redisStreams({ url: server.url });
    const reader = await events.subscribe('lost', { group: 'a' });
    await events.publish('lost', messages(1, 1), { producer: 'one' });
    await take(reader, 1);
    const redis = await RedisConnection.open({ url: server.url });
    const [consumer = []] = await redis.call<Buffer[][]>('XINFO', 'CONSUMERS', 'muster:{lost}', 'a');
    await events.publish('lost', messages(2, 2), { producer: 'one' });
    // The server answers, and the reader never hears it.
    await redis.call('XREADGROUP', 'GROUP', 'a', consumer[1] ?? '', 'STREAMS', 'muster:{lost}', '>');
    const read = take(reader, 1);
    await redis.call('CLIENT', 'KILL', 'TYPE', 'normal');
    expect((await read).map(({ bytes }) => bytes[0])).toEqual([2]);
    redis.close();
    await events.close();
  });

  it('counts no attempt for an event that a closed reader has handed back', async () => {
    const events = await redisStreams({ url: server.url });
    const one = await events.subscribe('handed-back', { group: 'a' });
    await events.publish('handed-back', messages(1, 1), { producer: 'one' });
    await take(one, 1);
    await one.close();
    const [again] = await take(await events.subscribe('handed-back', { group: 'a' }), 1);
    expect(again?.attempt).toBe(1);
    await events.close();
  });

  eventsSuite({ describe, it }, 'redisPubSub', {
    isDurable: false,
    async open() {
      const events = await redisPubSub({ url: server.url });
      return { publisher: events, subscriber: events };
    },
  });
});
