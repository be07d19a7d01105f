import { systemClock } from '@muster/base';
import { closing } from '@muster/rigs/cleanup';
import { MemoryConnector, Store } from '@muster/store';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { addressOf, command, RedisLab, untilSays, userFor } from '@muster/rigs/redis-servers';
import { lacks, poll, startRedis, type TestServer } from '@muster/rigs/servers';
import { StreamConsumer, StreamProducer } from '../index.ts';
import { eventsSuite } from '../testing/index.ts';
import { acknowledge, bytesOf, messages, take } from '../testing/messages.ts';
import { EventsConnection } from './connection.ts';
import { redisPubSub, redisStreams } from './index.ts';
import { redisTopics } from './redis-streams.ts';

describe.skipIf(lacks('redis-server'))('With a real Redis,', () => {
  let server: TestServer;
  /** Of users with exactly the documented permissions. */
  let url: string;
  let pubSubUrl: string;
  const lab = new RedisLab('redis-server');
  const report = (): void => {};
  beforeAll(async () => {
    server = await startRedis(['--appendonly', 'yes']);
    [url, pubSubUrl] = await Promise.all([userFor(server, ['redisStreams']), userFor(server, ['redisPubSub'])]);
  });
  afterAll(() => server.stop());

  eventsSuite({ describe, it }, 'redisStreams', {
    isDurable: true,
    async open() {
      const events = await redisStreams({ url });
      return { publisher: events, subscriber: events };
    },
  });

  /** As if a reader had not been heard for 30 s. */
  async function forget(topic: string): Promise<EventsConnection> {
    const redis = await EventsConnection.open({ url: server.url });
    const alive = await redis.send<Buffer[]>('', ['KEYS', `muster:{${topic}}:alive:*`]);
    await redis.send('', ['DEL', ...alive]);
    return redis;
  }

  it('keeps the order of thousands of events of one millisecond, of which one is retried and the rest handed back', async () => {
    const events = await closing(redisStreams({ url }));
    const redis = await closing(
      EventsConnection.open({ url: server.url }).then((one) => ({ one, close: async () => one.close() })),
    );
    const reader = await events.subscribe('many', { group: 'a' });
    const fill = "for n = 1, 6000 do redis.call('XADD', KEYS[1], '1-' .. n, 'm', 'x') end";
    await redis.one.send('', ['EVAL', fill, '1', 'muster:{many}']);
    const [first, ...rest] = await take(reader, 6_000);
    await Promise.all([first && reader.retry?.(first, 0), reader.handBack?.(rest)]);
    expect((await take(reader, 9)).map(({ position }) => position)).toEqual(
      [1, 2, 3, 4, 5, 6, 7, 8, 9].map((n) => `1-${n}`),
    );
  });

  it('gives the events of a dead consumer to another one of its group, as suspects', async () => {
    const events = await redisStreams({ url });
    const dead = await events.subscribe('dead', { group: 'a' });
    await events.publish('dead', messages(1, 2), { producer: 'one' });
    await take(dead, 2);
    const redis = await forget('dead');
    const other = await events.subscribe('dead', { group: 'a' });
    const found = await take(other, 2);
    expect(found.map(({ bytes, attempt, isSuspect }) => [bytes[0], attempt, isSuspect])).toEqual([
      [1, 1, true],
      [2, 1, true],
    ]);
    redis.close();
    await events.close();
  });

  it('leaves its events to a consumer that goes on sending signs of life', async () => {
    const after: typeof systemClock.after = (ms, fire) => systemClock.after(ms === 8_000 ? 50 : ms, fire);
    const events = await closing(redisStreams({ url, clock: { ...systemClock, after } }));
    const slow = await events.subscribe('slow', { group: 'a' });
    await events.publish('slow', messages(1, 2), { producer: 'one' });
    await take(slow, 1);
    // Without its key, the reader would be dead for a moment. Only a sign of life lets the key expire again.
    const [alive = ''] = await command<string[]>(server, 'KEYS', 'muster:{slow}:alive:*');
    expect(await command(server, 'PERSIST', alive)).toBe(1);
    await expect.poll(() => command<number>(server, 'PTTL', alive), { timeout: 30_000 }).toBeGreaterThan(0);
    expect(bytesOf(await take(await events.subscribe('slow', { group: 'a' }), 1))).toEqual([2]);
  });

  it('keeps expired events for a group that has begun with them', async () => {
    const events = await closing(redisStreams({ url }));
    await events.open('expiring', { keep: { ms: 3_600_000 } });
    await events.publish('expiring', messages(1, 3, true), { producer: 'one' });
    const reader = await events.subscribe('expiring', { group: 'late', from: 'oldest' });
    await events.open('expiring', { keep: { bytes: 1 } });
    await events.publish('expiring', messages(4, 4), { producer: 'one' });
    expect(bytesOf((await reader.read(4)) ?? [])).toEqual([1, 2, 3, 4]);
  });

  it('has another reader remove the objects of one that has died, with and without a group', async () => {
    const events = await redisStreams({ url });
    const [alone, member] = [await events.subscribe('left'), await events.subscribe('left', { group: 'a' })];
    await events.publish('left', messages(1, 2, true), { producer: 'one' });
    const mine = await take(member, 2);
    expect(await member.acknowledge?.(mine)).toEqual([]); // The other one needs them, and dies.
    const redis = await forget('left');
    const next = await events.subscribe('left', { group: 'a' });
    const over = (await next.acknowledge?.([])) ?? [];
    expect(over.map(({ bytes }) => bytes[0])).toEqual([1, 2]);
    await next.removed?.(over);
    expect(await redis.send('', ['HLEN', 'muster:{left}:over'])).toBe(0);
    await alone.close();
    redis.close();
    await events.close();
  });

  it('delivers an event whose delivery was lost with the connection', async () => {
    const events = await redisStreams({ url });
    const reader = await events.subscribe('lost', { group: 'a' });
    await events.publish('lost', messages(1, 1), { producer: 'one' });
    await take(reader, 1);
    const redis = await EventsConnection.open({ url: server.url });
    const [consumer = []] = await redis.send<Buffer[][]>('', ['XINFO', 'CONSUMERS', 'muster:{lost}', 'a']);
    await events.publish('lost', messages(2, 2), { producer: 'one' });
    // The server answers, and the reader never hears it.
    await redis.send('', ['XREADGROUP', 'GROUP', 'a', consumer[1] ?? '', 'STREAMS', 'muster:{lost}', '>']);
    const read = take(reader, 1);
    await redis.send('', ['CLIENT', 'KILL', 'TYPE', 'normal']);
    expect((await read).map(({ bytes }) => bytes[0])).toEqual([2]);
    redis.close();
    await events.close();
  });

  it('delivers an event that a read of a connection long given up has taken', async () => {
    const events = await closing(redisStreams({ url }));
    const reader = await events.subscribe('late', { group: 'a' });
    await events.publish('late', messages(1, 1), { producer: 'one' });
    await take(reader, 1);
    await events.publish('late', messages(2, 2), { producer: 'one' });
    const [consumer] = await command<{ name: string }[]>(server, 'XINFO', 'CONSUMERS', 'muster:{late}', 'a');
    await command(server, 'XREADGROUP', 'GROUP', 'a', consumer?.name ?? '', 'STREAMS', 'muster:{late}', '>');
    expect(bytesOf(await take(reader, 1))).toEqual([2]);
  });

  it.each([0, 1])('ends a topic that the server has lost, after %i more events', async (count) => {
    const [events, topic] = [await closing(redisStreams({ url })), `ending${count}`];
    await events.open(topic, { groups: ['a'], producer: 'one', behind: 5 });
    await command(server, 'DEL', `muster:{${topic}}`, `muster:{${topic}}:topic`);
    const reader = await events.subscribe(topic, { group: 'a' });
    if (count > 0) {
      await events.publish(topic, messages(1, 1), { producer: 'one' });
      expect(await command(server, 'HGET', `muster:{${topic}}:topic`, 'behind')).toBe('5');
      await acknowledge(reader, await take(reader, 1));
    }
    await events.end(topic, 'one');
    expect(await reader.read(1)).toBeUndefined();
  });

  it.each(['group', 'topic'])('keeps a topic apart from a group with the same key, %s first', async (first) => {
    const events = await closing(redisStreams({ url }));
    const both = [
      [first, 'x}'],
      [`${first}}:again:x`, 'a'],
    ] as const;
    for (const [topic, group] of first === 'group' ? both : both.toReversed()) {
      const reader = await events.subscribe(topic, { group });
      await events.publish(topic, messages(1, 1), { producer: 'one' });
      for (const event of await take(reader, 1)) await reader.retry?.(event, 60_000);
      expect(await reader.behind?.()).toBe(1);
    }
  });

  it('keeps the events of a consumer without a group when nobody was heard, as after an outage', async () => {
    const events = await closing(redisStreams({ url }));
    const reader = await events.subscribe('outage');
    await events.publish('outage', messages(1, 1), { producer: 'one' });
    await command(server, 'HSET', 'muster:{outage}:topic', 'heard', 1);
    (await forget('outage')).close();
    await events.subscribe('outage');
    expect(bytesOf(await take(reader, 1))).toEqual([1]);
  });

  it('fails a consumer without a group that was taken for dead, since it has missed events', async () => {
    const events = await closing(redisStreams({ url }));
    const reader = await events.subscribe('missed');
    (await forget('missed')).close();
    await events.subscribe('missed');
    await expect(reader.read(1)).rejects.toMatchObject({ code: 'fenced' });
  });

  it('fails such a consumer also when it comes back after days', async () => {
    const events = await closing(redisStreams({ url }));
    const reader = await events.subscribe('days');
    (await forget('days')).close();
    const other = await events.subscribe('days');
    await events.publish('days', messages(1, 1), { producer: 'one' });
    (await forget('days')).close();
    await expect(reader.read(1)).rejects.toMatchObject({ code: 'fenced' });
    expect(bytesOf(await take(other, 1))).toEqual([1]);
  });

  it('remembers the accepted part of a batch for as long as the rest waits', async () => {
    const events = await closing(redisStreams({ url }));
    const redis = await closing(EventsConnection.open({ url: server.url }));
    await events.open('waiting', { groups: ['a'], behind: 1 });
    const stop = new AbortController();
    const publishing = events.publish('waiting', messages(1, 2), { producer: 'one', signal: stop.signal });
    const key = 'muster:{waiting}:last:one';
    await poll(async () => (await redis.send(key, ['PEXPIRE', key, '600000'])) === 1 || undefined);
    await poll(async () => (await redis.send<number>(key, ['PTTL', key])) > 600_000 || undefined);
    stop.abort();
    await expect(publishing).rejects.toMatchObject({ code: 'cancelled' });
  });

  it('refuses an event whose draft it has lost, also if the producer has not heard the first refusal', async () => {
    const events = await closing(redisStreams({ url }));
    const reader = await events.subscribe('drafted', { group: 'a' });
    const batch = messages(1, 3, true).map((one) => ({ ...one, draft: one.number }));
    await events.draft?.('drafted', batch, { producer: 'one' });
    await command(server, 'HDEL', 'muster:{drafted}:drafts:one', 2);
    for (const _ of [1, 2])
      await expect(events.publish('drafted', batch, { producer: 'one' })).rejects.toMatchObject({ code: 'fenced' });
    await events.publish('drafted', messages(4, 4), { producer: 'one' });
    expect(bytesOf(await take(reader, 2))).toEqual([1, 4]);
  });

  it('lets a producer go on when the only consumer, which has no group, has died', async () => {
    const events = await closing(redisStreams({ url }));
    await events.open('watched', { behind: 2 });
    await (
      await closing(redisStreams({ url, clock: { ...systemClock, after: () => ({ cancel() {} }) } }))
    ).subscribe('watched');
    await events.publish('watched', messages(1, 2, true), { producer: 'one' });
    // As after an outage, the consumer gets time to come back.
    await command(server, 'HSET', 'muster:{watched}:topic', 'heard', 1);
    (await forget('watched')).close();
    const publishing = events.publish('watched', messages(3, 3), { producer: 'one' });
    await poll(async () => (await command(server, 'HGET', 'muster:{watched}:topic', 'grace')) ?? undefined);
    expect(await command(server, 'XLEN', 'muster:{watched}')).toBe(2);
    await command(server, 'HSET', 'muster:{watched}:topic', 'grace', 1);
    expect(await publishing).toEqual([]);
    const next = await events.subscribe('watched');
    expect(new Set(bytesOf(await next.close()))).toEqual(new Set([1, 2]));
  });

  it('says that a group could not be removed, and keeps its events', async () => {
    const events = await closing(redisStreams({ url: await userFor(server, ['~muster:*', 'redisStreams']), report }));
    const reader = await events.subscribe('stays', { group: 'a' });
    await events.publish('stays', messages(1, 1), { producer: 'one' });
    await command(server, 'ACL', 'SETUSER', 'muster', '-xgroup');
    await expect(reader.close({ removeGroup: true })).rejects.toMatchObject({ code: 'unauthorized' });
    expect(await command(server, 'XLEN', 'muster:{stays}')).toBe(1);
  });

  it('counts no attempt for an event that a closed reader has handed back', async () => {
    const events = await redisStreams({ url });
    const one = await events.subscribe('handed-back', { group: 'a' });
    await events.publish('handed-back', messages(1, 1), { producer: 'one' });
    await take(one, 1);
    await one.close();
    const [again] = await take(await events.subscribe('handed-back', { group: 'a' }), 1);
    expect(again?.attempt).toBe(1);
    await events.close();
  });

  it('creates the groups of a producer again when the server has lost them, but none that was removed', async () => {
    const events = await closing(redisStreams({ url }));
    await events.open('forgotten', { groups: ['a', 'b'], producer: 'one' });
    await command(server, 'DEL', 'muster:{forgotten}', 'muster:{forgotten}:topic');
    const early = await events.subscribe('forgotten', { group: 'a' });
    expect(await events.publish('forgotten', messages(1, 1), { producer: 'one' })).toEqual([]);
    const late = await events.subscribe('forgotten', { group: 'b' });
    expect(bytesOf(await take(late, 1))).toEqual([1]);
    for (const reader of [early, late]) await reader.close({ removeGroup: true });
    await events.publish('forgotten', messages(2, 2), { producer: 'one' });
    expect(await command(server, 'XINFO', 'GROUPS', 'muster:{forgotten}')).toEqual([]);
  });

  it('lets a reader hand back an event that the server has lost', async () => {
    const events = await closing(redisStreams({ url }));
    const reader = await events.subscribe('gone', { group: 'a' });
    await events.publish('gone', messages(1, 1), { producer: 'one' });
    const held = await take(reader, 1);
    await command(server, 'DEL', 'muster:{gone}');
    await expect(Promise.all(held.map(async (event) => reader.retry?.(event, 0)))).resolves.toHaveLength(1);
  });

  it('counts what a group is behind where Redis does not know it', async () => {
    const events = await closing(redisStreams({ url }));
    const reader = await events.subscribe('lag', { group: 'a' });
    await events.publish('lag', messages(1, 5), { producer: 'one' });
    await acknowledge(reader, await take(reader, 1));
    const [, [position] = []] = await command<string[][]>(server, 'XRANGE', 'muster:{lag}', '-', '+');
    await command(server, 'XDEL', 'muster:{lag}', position ?? '');
    expect(await reader.behind?.()).toBe(3);
  });

  it('counts what a group is behind where Redis has missed some of its reads', async () => {
    const events = await closing(redisStreams({ url }));
    const reader = await events.subscribe('missed', { group: 'a' });
    await events.open('missed', { groups: ['slow'] });
    await events.publish('missed', messages(1, 300), { producer: 'one' });
    await acknowledge(reader, await take(reader, 100));
    // What a replica of Redis 7.0 has after a failover.
    const [[position] = []] = (await command<string[][]>(server, 'XRANGE', 'muster:{missed}', '-', '+')).slice(99);
    await command(server, 'XGROUP', 'SETID', 'muster:{missed}', 'a', `${position}`, 'ENTRIESREAD', '1');
    expect(await reader.behind?.()).toBe(200);
    await acknowledge(reader, await take(reader, 200));
    expect(await reader.behind?.()).toBe(0);
  });

  it('publishes nothing under a policy that evicts keys with a time limit, unless the user trusts the server', async () => {
    const own = await lab.server('maxmemory 1gb', 'maxmemory-policy volatile-lru');
    const send = async (options: object): Promise<void> => {
      const publisher = await closing(redisStreams({ url: own.url, ...options }));
      const sender = new StreamProducer({ publisher, groups: ['g'] });
      await sender.send('t', 1).finally(() => sender.close());
    };
    await expect(send({})).rejects.toThrow(/volatile-lru.*trustServer: true/);
    await expect(send({ trustServer: true })).resolves.toBeUndefined();
  });

  it('refuses sends again when the server has restarted with unsafe settings, and leaves no value of them', async () => {
    const [own, connector] = [await lab.server('appendonly no'), new MemoryConnector()];
    const publisher = await closing(redisStreams({ url: own.url, report }));
    const store = new Store({ name: 'refused', connector });
    const sender = new StreamProducer({ publisher, store, inlineUpTo: 0, groups: ['g'] });
    await expect(sender.send('t', 1)).rejects.toThrow('appendonly yes');
    await expect.poll(() => connector.count).toBe(0);
    await command(own, 'CONFIG', 'SET', 'appendonly', 'yes');
    await sender.send('t', 2);
    await own.kill();
    await own.revive();
    await expect(sender.send('t', 3)).rejects.toThrow('appendonly yes');
    await sender.close();
  });

  it('ends a loop with the refusal of its dead letter by an unsafe server, and keeps the event', async () => {
    const own = await lab.server('appendonly no');
    const trusting = await closing(redisStreams({ url: own.url, trustServer: true }));
    const sender = new StreamProducer({ publisher: trusting, groups: ['g'] });
    await Promise.all([sender.send('t', 1), sender.close()]);
    const subscriber = await closing(redisStreams({ url: own.url }));
    const consumer = await closing(StreamConsumer.open({ subscriber, topic: 't', group: 'g' }));
    const loop = async (): Promise<void> => {
      for await (const event of consumer) void event.reject('bad');
    };
    await expect(loop()).rejects.toThrow('trustServer: true');
    await consumer.close();
    expect(await take(await trusting.subscribe('t', { group: 'g' }), 1)).toMatchObject([{ attempt: 1 }]);
  });

  it('confirms no new group that the replicas lack', async () => {
    const events = await closing(redisStreams({ url: server.url, replicas: 1, timeout: 2_000, report }));
    await expect(events.subscribe('unconfirmed', { group: 'a' })).rejects.toThrow(/0 of 1 replicas/);
  });

  it('refuses replicas for pub/sub, and a prefix that would spread a topic over a cluster', async () => {
    await expect(redisPubSub({ url, replicas: 1 })).rejects.toThrow(/no replicas/);
    await expect(redisStreams({ cluster: [url], prefix: '{}' })).rejects.toThrow(/Redis Cluster/);
  });

  it.each(['zadd', 'zrem', 'xclaim', 'hincrby', 'hset', 'hgetall'])(
    'keeps the events and the producers of a topic when a script is refused %s midway',
    async (topic) => {
      const lacking = await userFor(server, [`~${topic}`, 'redisStreams']);
      const [events, refused] = [
        await closing(redisTopics({ url: server.url })),
        await closing(redisStreams({ url: lacking, report })),
      ];
      await events.open(topic, { groups: ['a'], producer: 'one', name: 'same' });
      await events.publish(topic, messages(1, 2), { producer: 'one' });
      const first = await refused.subscribe(topic, { group: 'a' });
      const held = await take(first, 2);
      await first.handBack?.(held.slice(0, 1));
      await command(server, 'ACL', 'SETUSER', topic, `-${topic}`);
      await first.read(1).catch(report);
      await first.handBack?.(held.slice(1)).catch(report);
      await refused.open(topic, { producer: 'two', name: 'same' }).catch(report);
      expect(await events.describe(topic)).toMatchObject({ producers: 1 });
      await refused.open(topic, { producer: 'three' }).catch(report);
      for (const system of [refused, events])
        for (const producer of ['one', 'two', 'three']) await system.end(topic, producer).catch(report);
      expect(await events.describe(topic)).toMatchObject({ producers: 0 });
      await command(server, 'ACL', 'SETUSER', topic, `+${topic}`);
      await refused.open(topic, { producer: 'four' });
      await events.publish(topic, messages(3, 4), { producer: 'four' });
      await first.close();
      expect(bytesOf(await take(await events.subscribe(topic, { group: 'a' }), 2))).toEqual([1, 2]);
    },
  );

  it.each(['hincrby', 'xdel', 'xrange', 'zadd'])('keeps just what `keep` says after %s was refused', async (lacked) => {
    const topic = `keep_${lacked}`;
    const lacking = await userFor(server, [`~${topic}`, 'redisStreams', '+type']);
    const events = await closing(redisTopics({ url: lacking, report }));
    await events.open(topic, { groups: ['a'], producer: 'one', keep: { bytes: 2 } });
    await events.publish(topic, messages(1, 6), { producer: 'one' });
    const reader = await events.subscribe(topic, { group: 'a' });
    const held = await take(reader, 6);
    await acknowledge(reader, held.slice(0, 2));
    await command(server, 'ACL', 'SETUSER', topic, `-${lacked}`);
    await expect(acknowledge(reader, held.slice(2, 3))).rejects.toMatchObject({ code: 'unauthorized' });
    await command(server, 'ACL', 'SETUSER', topic, `+${lacked}`);
    await acknowledge(reader, held.slice(2));
    expect(await events.describe(topic)).toMatchObject({ events: 2 });
  });

  it('fails a subscriber whose permission is taken away', async () => {
    const own = await userFor(server, ['+@all', '&*']);
    const reader = await (await closing(redisPubSub({ url: own, report }))).subscribe('taken');
    await command(server, 'ACL', 'SETUSER', 'all', 'resetchannels');
    await expect(reader.read(1)).rejects.toMatchObject({ code: 'unauthorized' });
  });

  it('takes the positions of a log for no events of a topic with the same channel', async () => {
    const events = await closing(redisPubSub({ url: pubSubUrl }));
    const reader = await events.subscribe('log:a');
    await command(server, 'PUBLISH', 'muster:log:a', 12);
    await events.publish('log:a', messages(1, 1), { producer: 'one' });
    expect(bytesOf(await take(reader, 1))).toEqual([1]);
  });

  it('moves a subscriber to the new primary when its own becomes a replica', async () => {
    const old = await lab.server();
    const address = await addressOf(old);
    const reader = await (await closing(redisPubSub({ url: address.url, timeout: 2_000, report }))).subscribe('moved');
    address.leadTo(server);
    await command(old, 'REPLICAOF', '127.0.0.1', server.port);
    await untilSays(server, /\b1\b/, 'PUBSUB', 'NUMSUB', 'muster:moved');
    await command(server, 'PUBLISH', 'muster:moved', 'a');
    expect(bytesOf(await take(reader, 1))).toEqual([97]);
  });

  eventsSuite({ describe, it }, 'redisPubSub', {
    isDurable: false,
    async open() {
      const events = await redisPubSub({ url: pubSubUrl });
      return { publisher: events, subscriber: events };
    },
  });
});
