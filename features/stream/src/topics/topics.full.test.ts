import { NatsConnection } from '@muster/backends/nats';
import { systemClock, type Clock } from '@muster/base';
import { closing } from '@muster/rigs/cleanup';
import { MemoryConnector, openStore } from '@muster/store';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { manage } from '@muster/rigs/nats-servers';
import { RedisLab, userFor } from '@muster/rigs/redis-servers';
import { lacks, poll, startBroker, type TestServer } from '@muster/rigs/servers';
import { deadLetterGroup, deadLetterTopic } from '../consumer/dead-letters.ts';
import { StreamConsumer } from '../consumer/stream-consumer.ts';
import { TopicLayout } from '../nats/topic-layout.ts';
import { StreamProducer } from '../producer/stream-producer.ts';
import { acknowledge, bytesOf, messages, take } from '../testing/messages.ts';
import { jetStreamTopics, redisTopics, resend, type Resent, type Topics } from './index.ts';
import type { ResendOptions } from './resend.ts';

const producer = 'one';
const report = (): void => {};
const oddNames = ['a.b c', 'ü*>', '📦', '🚚', '}x', '~~g', '__proto__'];

async function resent(events: Topics, topic: string, options?: ResendOptions): Promise<unknown> {
  const tally: Resent = { sent: 0, stayed: new Map() };
  await resend(events, topic, tally, options);
  return { sent: tally.sent, ...Object.fromEntries(tally.stayed) };
}

async function listsOddNames(events: Topics): Promise<unknown> {
  for (const name of oddNames) await events.open(name, { groups: [name] });
  const listed = (await events.list()).map(({ topic, groups }) => [topic, ...groups.map(({ group }) => group)]);
  return new Set(listed);
}

for (const program of ['redis-server', 'nats-server'] as const)
  describe.skipIf(lacks(program))(`On ${program},`, { timeout: 60_000 }, () => {
    let server: TestServer;
    let url: string;
    let tests = 0;
    beforeAll(async () => {
      server = await startBroker[program]();
      url = program === 'redis-server' ? await userFor(server, ['redisStreams', 'muster topics']) : server.url;
    });
    afterAll(() => server.stop());

    /** With a prefix of its own. */
    function open(): Promise<Topics> {
      tests += 1;
      if (program === 'redis-server') return closing(redisTopics({ url, prefix: `muster:[${tests}]*`, report }));
      return closing(jetStreamTopics({ servers: [url], prefix: `p${tests}`, report }));
    }

    it('the letters of a group with a very long name are sent again', async () => {
      const events = await open();
      await bury(events, [1], ['ö'.repeat(100)]);
      expect(await resent(events, 't')).toEqual({ sent: 1 });
    });

    /** Sends the values to `t`, where each of the groups rejects them. */
    async function bury(events: Topics, values: readonly unknown[], groups: readonly string[] = ['a']) {
      const store = await closing(openStore({ name: `values${tests}`, connector: new MemoryConnector() }));
      const sender = new StreamProducer({ publisher: events, store, groups });
      for (const [n, value] of values.entries()) await sender.send('t', value, { id: `e${n}`, metadata: { n } });
      await sender.close();
      for (const group of groups) {
        await using consumer = await StreamConsumer.open({ subscriber: events, topic: 't', group, store });
        for await (const event of consumer) await event.reject(new Error('no'));
      }
      return store;
    }

    const waiting = async (events: Topics): Promise<unknown> =>
      (await events.describe(deadLetterTopic('t')))?.groups[0]?.behind;

    it('the list has each topic with its producers, groups and lag', async () => {
      const events = await open();
      expect(await events.list()).toEqual([]);
      await events.open('t', { groups: ['a'], producer });
      await events.subscribe('t');
      await events.publish('t', messages(1, 5), { producer });
      const reader = await events.subscribe('t', { group: 'a' });
      await acknowledge(reader, (await take(reader, 3)).slice(1));
      const groups = [{ group: 'a', behind: 3 }];
      expect(await events.list()).toEqual([{ topic: 't', events: 5, producers: 1, groups, needsMove: false }]);
      expect(await events.describe('other')).toBeUndefined();
    });

    it('the list has the names as they were given', async () => {
      expect(await listsOddNames(await open())).toEqual(new Set(oddNames.map((name) => [name, name])));
    });

    it('a group is removed unless it has a consumer, and the next consumer removes its values', async () => {
      const events = await open();
      const [gone, stays] = [
        await events.subscribe('t', { group: 'gone' }),
        await events.subscribe('t', { group: 'a' }),
      ];
      await events.publish('t', messages(1, 2, true), { producer });
      await acknowledge(stays, (await take(stays, 2)).slice(0, 1));
      await take(gone, 2);
      const reading = gone.read(1);
      const waits = async (): Promise<unknown> =>
        program === 'redis-server' ||
        (await manage([server], ({ consumers }) => consumers.info(`p${tests}-events-t`, 'gone'))).num_waiting > 0 ||
        undefined;
      await poll(waits);
      expect(await events.removeGroup('t', 'gone')).toBe('in use');
      await Promise.all([gone.close(), reading]);
      expect([await events.removeGroup('t', 'gone'), await events.removeGroup('t', 'gone')]).toEqual([
        'removed',
        'unknown',
      ]);
      const next = await events.subscribe('t', { group: 'a' });
      const left = await new Promise<Parameters<typeof bytesOf>[0]>((resolve) => next.onAbandoned?.(resolve));
      expect(bytesOf(left)).toEqual([1]);
    });

    it('a resend that is cancelled while the topic is full leaves no copy of a value', async () => {
      const [events, stop] = [await open(), new AbortController()];
      const store = await bury(events, [Buffer.alloc(50_000)]);
      await events.open('t', { behind: 1 });
      await events.publish('t', messages(1, 1), { producer });
      const publish = events.publish.bind(events);
      vi.spyOn(events, 'publish').mockImplementation((topic, all, options) =>
        publish(topic, all, { ...options, onFull: () => stop.abort() }),
      );
      await expect(resent(events, 't', { signal: stop.signal })).rejects.toMatchObject({ code: 'cancelled' });
      expect(store.connector).toMatchObject({ count: 1 });
    });

    it('dead letters come again in order with their ids, metadata and values, and the topic still ends', async () => {
      const events = await open();
      const values = [1n, undefined, Buffer.alloc(50_000, 7), new Date(5)];
      const store = await bury(events, values);
      expect(await resent(events, 't', { limit: 1 })).toEqual({ sent: 1 });
      expect(await resent(events, 't')).toEqual({ sent: 3 });
      expect(await resent(events, 't')).toEqual({ sent: 0 });
      const seen: unknown[] = [];
      const consumer = await StreamConsumer.open({ subscriber: events, topic: 't', group: 'a', store });
      for await (const event of consumer) seen.push([event.id, event.metadata, event.attempt, await event.get()]);
      await consumer.close();
      expect(seen).toEqual(values.map((value, n) => [`e${n}`, { n }, 1, value]));
      expect(store.connector).toMatchObject({ count: 0 });
    });

    it('the letters of other groups stay, and so do those of a group that is gone', async () => {
      const events = await open();
      await bury(events, [1, 2], ['a', 'b', 'c']);
      expect(await resent(events, 't', { group: 'b' })).toEqual({ sent: 2 });
      await events.removeGroup('t', 'a');
      expect(await resent(events, 't')).toEqual({ sent: 2, 'the group "a" is gone': 2 });
      expect(await waiting(events)).toBe(2);
    });

    it('a letter waits for the first group if the last one of its topic is removed during the resend', async () => {
      const events = await open();
      await bury(events, [Buffer.alloc(50_000)]);
      const publish = events.publish.bind(events);
      vi.spyOn(events, 'publish').mockImplementationOnce(async (...all) => {
        await poll(async () => (await events.removeGroup('t', 'a')) === 'removed' || undefined);
        return publish(...all);
      });
      expect([await resent(events, 't'), await waiting(events)]).toEqual([{ sent: 1 }, 0]);
      expect(await events.describe('t')).toMatchObject({ events: 1, groups: [] });
    });

    it('a letter stays if its value is gone, or it holds no event', async () => {
      const events = await open();
      const store = await bury(events, [Buffer.alloc(50_000)]);
      const letters = await StreamConsumer.open({
        subscriber: events,
        topic: deadLetterTopic('t'),
        store,
        from: 'oldest',
      });
      await (await letters.receive())?.ref?.drop();
      await letters.close();
      const sender = new StreamProducer({ publisher: events, store });
      await sender.open('t');
      await events.publish('t', messages(1, 1), { producer });
      await sender.send('t', Buffer.alloc(50_000));
      await sender.close();
      const consumer = await StreamConsumer.open({ subscriber: events, topic: 't', group: 'a', store });
      for await (const event of consumer) await event.ref?.drop().then(() => event.reject('lost'));
      await consumer.close();
      expect(await resent(events, 't')).toEqual({ sent: 0, 'their values are gone': 2, 'they are no events': 1 });
      expect(await waiting(events)).toBe(3);
    });

    it('a letter stays if its event is not accepted, and one that another consumer has is reported', async () => {
      const events = await open();
      await bury(events, [1]);
      vi.spyOn(events, 'publish').mockRejectedValueOnce(new Error('away'));
      await expect(resent(events, 't')).rejects.toThrow('away');
      await take(await events.subscribe(deadLetterTopic('t'), { group: deadLetterGroup }), 1);
      const clock: Clock = { ...systemClock, after: (_, fire) => systemClock.after(50, fire) };
      expect(await resent(events, 't', { clock })).toEqual({ sent: 0, 'another consumer has them': 1 });
    });
  });

it.skipIf(lacks('redis-server'))(
  'The list has the topics of all members of a Redis Cluster',
  { timeout: 60_000 },
  async () => {
    const [first] = await new RedisLab('redis-server').cluster();
    const events = await closing(redisTopics({ cluster: [first.url], report }));
    expect(await listsOddNames(events)).toEqual(new Set(oddNames.map((name) => [name, name])));
  },
);

describe.skipIf(lacks('nats-server'))('On nats-server,', { timeout: 60_000 }, () => {
  let server: TestServer;
  let tests = 0;
  beforeAll(async () => {
    server = await startBroker['nats-server']();
  });
  afterAll(() => server.stop());
  const connect = (): Promise<Topics> =>
    closing(jetStreamTopics({ servers: [server.url], prefix: `p${tests}`, report }));

  /** As an earlier release has made it. Group `a` has acknowledged 1 to 3 and holds 4; `b` has acknowledged 1. */
  async function oldTopic(): Promise<Topics> {
    tests += 1;
    const events = await connect();
    const config = { name: `p${tests}-events-t`, subjects: [`p${tests}.events.t.*`], allow_direct: true };
    await manage([server], ({ streams }) => streams.add({ ...config, retention: 'interest' }));
    await events.open('t', { groups: ['a', 'b'] });
    await events.publish('t', [...messages(1, 4), ...messages(5, 5, true)], { producer });
    for (const [group, taken, done] of [
      ['a', 4, 3],
      ['b', 1, 1],
    ] as const) {
      const reader = await events.subscribe('t', { group });
      await acknowledge(reader, (await take(reader, taken)).slice(0, done));
      await reader.close();
    }
    await poll(async () => (await events.describe('t'))?.events === 4 || undefined);
    return events;
  }

  async function rests(events: Topics): Promise<unknown> {
    const [a, b] = [await events.subscribe('t', { group: 'a' }), await events.subscribe('t', { group: 'b' })];
    await events.publish('t', messages(6, 6), { producer });
    const [first, second] = [await take(a, 3), await take(b, 5)];
    return [bytesOf(first), bytesOf(second), await acknowledge(a, first), await acknowledge(b, second)];
  }
  const expected = [[4, 5, 6], [2, 3, 4, 5, 6], [], [5]];

  it('the list fails rather than show a group on a server that is away as one without lag', async () => {
    const events = await oldTopic();
    const placeholder = { name: '', config: { durable_name: 'a' }, num_pending: 0, num_ack_pending: 0 };
    const consumers = vi.spyOn(TopicLayout.prototype, 'consumers').mockResolvedValue([placeholder as never]);
    onTestFinished(() => consumers.mockRestore());
    await expect(events.list()).rejects.toThrow(/"t" or one of its groups is on a server that is away/);
  });

  it('an old topic is moved with the position of each group, and can keep events afterwards', async () => {
    const events = await oldTopic();
    expect(await events.list()).toMatchObject([{ needsMove: true }]);
    await expect(events.open('t', { keep: { ms: 1 } })).rejects.toThrow(/muster topics move/);
    expect([await events.move?.('t'), await events.move?.('t')]).toEqual([4, undefined]);
    expect(await events.list()).toMatchObject([{ topic: 't', needsMove: false }]);
    expect(await rests(await connect())).toEqual(expected);
    await events.open('t', { keep: { ms: 1 } });
  });

  it('a move is refused until the producers have left', async () => {
    const events = await oldTopic();
    await events.open('t', { producer });
    await expect(events.move?.('t')).rejects.toThrow(/A producer has the topic "t" open/);
    await events.leave?.('t', producer);
    expect(await events.move?.('t')).toBe(4);
  });

  it('a consumer that is busy during a move frees no value that another group needs', async () => {
    const events = await oldTopic();
    // However long the move takes, the acknowledgement follows at once.
    const clock = { ...systemClock, now: () => 0 };
    const busy = await closing(jetStreamTopics({ servers: [server.url], prefix: `p${tests}`, report, clock }));
    const reader = await busy.subscribe('t', { group: 'b' });
    const held = await take(reader, 4);
    expect(await events.move?.('t')).toBe(4);
    expect(await acknowledge(reader, held)).toEqual([]);
  });

  it.each(['new', 'old'] as const)(
    'a topic that is full by its own limit is moved whole (discard %s)',
    async (discard) => {
      const events = await oldTopic();
      const limit = (count: number): Promise<unknown> =>
        manage([server], ({ streams }) => streams.update(`p${tests}-events-t`, { max_msgs: count, discard }));
      await limit(4);
      expect(await events.move?.('t')).toBe(4);
      await limit(-1);
      expect(await rests(await connect())).toEqual(expected);
    },
  );

  it('an interrupted move keeps what it has copied, also if the server then drops it from the topic', async () => {
    const events = await oldTopic();
    const stop = new AbortController();
    // oxlint-disable-next-line typescript/unbound-method -- called with its own `this` below
    const { store } = NatsConnection.prototype;
    const spy = vi.spyOn(NatsConnection.prototype, 'store').mockImplementation(function (this: NatsConnection, ...all) {
      if (all[0].includes('.moving.')) stop.abort();
      return store.apply(this, all);
    });
    onTestFinished(() => spy.mockRestore());
    await expect(events.move?.('t', stop.signal)).rejects.toMatchObject({ code: 'cancelled' });
    await manage([server], ({ streams }) => streams.deleteMessage(`p${tests}-events-t`, 2));
    expect(await events.move?.('t')).toBe(4);
    const reader = await events.subscribe('t', { group: 'b' });
    expect(bytesOf(await take(reader, 4))).toEqual([2, 3, 4, 5]);
  });

  /** As a producer of the earlier release, just before the first event is copied back. */
  function sendDuringMove(): void {
    let hasSent = false;
    // oxlint-disable-next-line typescript/unbound-method -- called with its own `this` below
    const { store } = NatsConnection.prototype;
    const spy = vi.spyOn(NatsConnection.prototype, 'store');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(async function (this: NatsConnection, ...all) {
      if (all[0].includes('.events.') && !hasSent) {
        hasSent = true;
        const headers = this.newHeaders();
        headers.set('Nats-Msg-Id', 'old.1');
        await store.call(this, all[0], Uint8Array.of(9), { headers });
      }
      return store.apply(this, all);
    });
  }

  it('a move fails if a producer of the earlier release sends meanwhile, and the next one keeps that event', async () => {
    const events = await oldTopic();
    sendDuringMove();
    await expect(events.move?.('t')).rejects.toThrow(/has changed during its move/);
    expect(await events.move?.('t')).toBe(5);
    const reader = await events.subscribe('t', { group: 'b' });
    expect(bytesOf(await take(reader, 5))).toEqual([2, 3, 4, 5, 9]);
  });

  it('a move that no longer fits into its topic goes on when the limit has been raised', async () => {
    const events = await oldTopic();
    const limit = (count: number): Promise<unknown> =>
      manage([server], ({ streams }) => streams.update(`p${tests}-events-t`, { max_msgs: count, discard: 'new' }));
    await limit(4);
    sendDuringMove();
    await expect(events.move?.('t')).rejects.toThrow(/has changed during its move/);
    await expect(events.move?.('t')).rejects.toMatchObject({ code: 'overloaded' });
    await limit(5);
    expect(await events.move?.('t')).toBe(5);
    const reader = await events.subscribe('t', { group: 'b' });
    expect(bytesOf(await take(reader, 5))).toEqual([2, 3, 4, 5, 9]);
  });

  it('a move waits until the server has noticed that a subject is free', async () => {
    const events = await oldTopic();
    const late = { name: `p${tests}-late`, subjects: [`p${tests}.moving.t.closed.*`] };
    await manage([server], ({ streams }) => streams.add(late));
    // oxlint-disable-next-line typescript/unbound-method -- called with its own `this` below
    const { asked } = TopicLayout.prototype;
    const spy = vi.spyOn(TopicLayout.prototype, 'asked');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(function (this: TopicLayout, question) {
      return asked.call(this, question).catch(async (error: unknown) => {
        await manage([server], ({ streams }) => streams.delete(late.name));
        throw error;
      });
    });
    expect(await events.move?.('t')).toBe(4);
  });

  it('a move that is cut off at any step loses nothing when it is run again', async () => {
    // oxlint-disable-next-line typescript/unbound-method -- called with its own `this` below
    const { asked } = TopicLayout.prototype;
    const spy = vi.spyOn(TopicLayout.prototype, 'asked');
    onTestFinished(() => spy.mockRestore());
    for (let step = 1, isCut = true; isCut; step += 1) {
      await (await oldTopic()).close();
      const events = await connect();
      let calls = 0;
      spy.mockImplementation(function (this: TopicLayout, question) {
        return (calls += 1) === step ? Promise.reject(new Error('cut')) : asked.call(this, question);
      });
      await events.move?.('t').catch(() => {});
      isCut = calls >= step;
      calls = Infinity;
      expect([step, await events.list()]).toMatchObject([step, [{ topic: 't' }]]);
      // A consumer that starts too early is refused, or finds the waiting events.
      const early = await connect();
      const behind = await early.subscribe('t', { group: 'b' }).then(
        async (reader) => [await reader.behind?.(), await reader.close()][0],
        (error: Error) => (/muster topics move/.test(error.message) ? 4 : error),
      );
      expect([step, behind]).toEqual([step, 4]);
      await early.close();
      await events.move?.('t');
      expect([step, await rests(events)]).toEqual([step, expected]);
      await events.close();
    }
  }, 180_000);
});
