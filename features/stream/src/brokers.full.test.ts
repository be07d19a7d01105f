import { collect } from '@muster/rigs/collect';
import { once } from 'node:events';
import { ClusterError, encodeName, systemClock, type Clock } from '@muster/base';
import { virtualClock } from '@muster/rexi/testing';
import { MemoryConnector, Store } from '@muster/store';
import type { JetStreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { manage, natsServer } from '@muster/rigs/nats-servers';
import { command, userFor } from '@muster/rigs/redis-servers';
import { lacks, poll, startBroker, type TestServer } from '@muster/rigs/servers';
import { decodeName, producerTimes, signsOfLife } from './brokers.ts';
import type { Delivery, DurablePublisher, Subscriber, Subscription } from './events.ts';
import { dispatch, StreamConsumer, StreamProducer, type StreamEvent } from './index.ts';
import { MemoryEvents } from './memory/memory-events.ts';
import { Attempts } from './nats/attempts.ts';
import { jetStream } from './nats/index.ts';
import { ackWait, TopicLayout } from './nats/topic-layout.ts';
import { redisStreams } from './redis/index.ts';
import { acknowledge, bytesOf, messages, take } from './testing/messages.ts';

type Events = DurablePublisher & Subscriber;
type Program = keyof typeof startBroker;

const producer = 'one';
const report = (): void => {};
/** A process with this clock sends no signs of life. */
const silent: Clock = { ...systemClock, after: () => ({ cancel() {} }) };

const servers = new Map<Program, TestServer>();
const urls = new Map<Program, string>();
beforeAll(async () => {
  for (const program of ['redis-server', 'nats-server'] as const) {
    if (lacks(program)) continue;
    const server = await startBroker[program]();
    servers.set(program, server);
    urls.set(program, program === 'redis-server' ? await userFor(server, ['redisStreams']) : server.url);
  }
});
afterAll(() => Promise.all([...servers.values()].map((server) => server.stop())));

async function open(kind: Program | 'memory', options: { url?: string; clock?: Clock } = {}): Promise<Events> {
  const { url = urls.get(kind as Program) ?? '', clock } = options;
  const events = await {
    memory: async () => new MemoryEvents(),
    'redis-server': () => redisStreams({ url, clock, report }),
    'nats-server': () => jetStream({ servers: [url], clock, report }),
  }[kind]();
  onTestFinished(() => events.close());
  return events;
}

const factsOf = (all: readonly Delivery[]): string[] =>
  all.map(({ bytes, attempt, isSuspect }) => `${bytes[0]}: attempt ${attempt}${isSuspect ? ', suspect' : ''}`);
const upTo = (last: number, first = 1): number[] => Array.from({ length: last - first + 1 }, (_, at) => first + at);

/** Whether the topic is over for a new reader. An event that still reaches the reader shows that it is not. */
async function isOver(events: Events, topic: string): Promise<boolean> {
  const reader = await events.subscribe(topic);
  const reading = reader.read(1);
  await reader.behind?.();
  const timer = setTimeout(() => void events.publish(topic, messages(1, 1), { producer: `${Math.random()}` }), 200);
  const found = await reading.finally(() => clearTimeout(timer));
  await reader.close();
  return found === undefined;
}

/** Resolves with undefined when the topic has ended. */
async function rest(events: Events, topic: string): Promise<unknown> {
  return (await events.subscribe(topic)).read(1);
}

/** Acknowledges, and collects the objects that the reader is told to remove, also later. */
function remover(
  reader: Subscription,
  removed = new Set<number>(),
): { readonly removed: Set<number>; done(all: Delivery[]): Promise<void> } {
  reader.onAbandoned?.((over) => bytesOf(over).forEach((n) => removed.add(n)));
  return { removed, done: async (all) => (await acknowledge(reader, all)).forEach((n) => removed.add(n)) };
}

for (const kind of ['memory', 'redis-server', 'nats-server'] as const)
  describe.skipIf(kind !== 'memory' && lacks(kind))(`On ${kind},`, { timeout: 60_000 }, () => {
    it('a reader without a group takes nothing from a group by looking at its events', async () => {
      const events = await open(kind);
      await events.open('look', { groups: ['a'] });
      await events.publish('look', messages(1, 20, true), { producer });
      const looking = await events.subscribe('look', { from: 'oldest' });
      expect(await acknowledge(looking, await take(looking, 12))).toEqual([]);
      expect(await looking.close()).toEqual([]);
      const reader = await events.subscribe('look', { group: 'a' });
      expect(await acknowledge(reader, await take(reader, 20))).toEqual(upTo(20));
    });

    it('events wait for the first group, whatever readers without a group do, and a second group gets new ones', async () => {
      const events = await open(kind);
      await events.publish('early', messages(1, 2, true), { producer });
      const [live, looking] = [await events.subscribe('early'), await events.subscribe('early', { from: 'oldest' })];
      await events.publish('early', messages(3, 3, true), { producer });
      expect(await acknowledge(looking, await take(looking, 3))).toEqual([]);
      expect(await acknowledge(live, await take(live, 1))).toEqual([3]);
      const left = bytesOf([...(await live.close()), ...(await looking.close())]);
      expect(left.filter((n) => n !== 3)).toEqual([]);
      await events.publish('early', messages(4, 4, true), { producer });
      const first = await events.subscribe('early', { group: 'a' });
      const second = await events.subscribe('early', { group: 'b' });
      await events.publish('early', messages(5, 5), { producer });
      expect([bytesOf(await take(first, 4)), bytesOf(await take(second, 1))]).toEqual([[1, 2, 4, 5], [5]]);
    });

    it('all groups that a producer names first get the events that have waited', async () => {
      const events = await open(kind);
      await events.publish('named', messages(1, 2), { producer });
      await events.open('named', { groups: ['a', 'b'] });
      for (const group of ['a', 'b'])
        expect(bytesOf(await take(await events.subscribe('named', { group }), 2))).toEqual([1, 2]);
    });

    it('a first group that asks for new events frees those that have waited', async () => {
      const events = await open(kind);
      await events.publish('skipped', messages(1, 2, true), { producer });
      const reader = await events.subscribe('skipped', { group: 'a', from: 'new' });
      const { removed } = remover(reader);
      await poll(() => removed.size === 2 || undefined);
      await events.publish('skipped', messages(3, 3), { producer });
      expect(bytesOf(await take(reader, 1))).toEqual([3]);
    });

    it.each([
      ['a', upTo(6)],
      [undefined, [5, 6]],
    ])(
      'a producer waits while a topic without readers is full, until one of the group %s comes',
      async (group, all) => {
        const [events, topic] = [await open(kind), `full-${group}`];
        await events.open(topic, { behind: 4 });
        const onFull = vi.fn();
        const publishing = events.publish(topic, messages(1, 6), { producer, onFull });
        await poll(() => onFull.mock.calls[0]);
        const reader = await events.subscribe(topic, { group });
        const found = await take(reader, all.length - 2);
        await acknowledge(reader, found);
        await publishing;
        expect(bytesOf([...found, ...(await take(reader, 2))])).toEqual(all);
      },
    );

    it('a send to a full topic that nobody reads fails, and a later keep makes room', async () => {
      const publisher = await open(kind);
      const ours = new StreamProducer({ publisher, behind: 2, patience: 50 });
      for (const n of [1, 2]) await ours.send('unheard', n);
      const message = expect.stringMatching(/"unheard".*keep.*patience/);
      await expect(ours.send('unheard', 3)).rejects.toMatchObject({ code: 'timeout', message });
      await publisher.open('unheard', { keep: { ms: 600_000 } });
      await Promise.all([ours.send('unheard', 4), ours.close()]);
      await using consumer = await StreamConsumer.open({ subscriber: publisher, topic: 'unheard', group: 'a' });
      expect(await collect(consumer.values())).toEqual([1, 2, 4]);
    });

    it.each([0, 1])('a send fails with the name of a group that is gone and has taken %i events', async (taken) => {
      const [events, topic] = [await open(kind), `renamed${taken}`];
      const old = await events.subscribe(topic, { group: 'mail' });
      const ours = new StreamProducer({ publisher: events, behind: 2, patience: 100 });
      await events.open(topic, { groups: ['mailer'], behind: 2 });
      for (const n of [1, 2]) await ours.send(topic, n);
      await take(old, taken);
      await old.close();
      const renamed = await events.subscribe(topic, { group: 'mailer' });
      await acknowledge(renamed, await take(renamed, 2));
      const message = expect.stringMatching(/no consumer: "mail"\..*remove-group/);
      await expect(ours.send(topic, 3)).rejects.toMatchObject({ code: 'timeout', message });
      await (await events.subscribe(topic, { group: 'mail' })).close({ removeGroup: true });
      await Promise.all([ours.send(topic, 4), ours.close()]);
    });

    it('a send waits beyond its patience for a consumer that is only slow', async () => {
      const events = await open(kind);
      const slow = await events.subscribe('slow', { group: 'a' });
      const ours = new StreamProducer({ publisher: events, behind: 2, patience: 20 });
      for (const n of [1, 2]) await ours.send('slow', n);
      const [held, checks] = [await take(slow, 2), vi.spyOn(events, 'absentGroups')];
      const sent = ours.send('slow', 3);
      await poll(() => checks.mock.calls[2]);
      await acknowledge(slow, held);
      await Promise.all([sent, ours.close()]);
    });

    it('a producer removes the expired values of a topic that nobody reads, and no others', async () => {
      const [publisher, connector] = [await open(kind), new MemoryConnector()];
      const options = { publisher, store: new Store({ name: 'feed', connector }), inlineUpTo: 0 };
      const [brief, lasting] = [1, 600_000].map((ms) => new StreamProducer({ ...options, keep: { ms } }));
      await lasting?.send('lasting-feed', 0);
      for (const n of upTo(5)) await brief?.send('brief-feed', n);
      await expect.poll(() => connector.count).toBe(1);
      await Promise.all([brief?.close(), lasting?.close()]);
      expect([connector.count, await publisher.expired?.('brief-feed')]).toEqual([1, []]);
    });

    it('a producer without keep is refused while an earlier keep would let its events expire unread', async () => {
      const publisher = await open(kind);
      const send = async (n: number, options: object = {}): Promise<void> => {
        const ours = new StreamProducer({ publisher, ...options });
        await ours.send('outlived', n).finally(() => ours.close({ end: false }));
      };
      await send(1, { keep: { ms: 600_000 } });
      const message = expect.stringMatching(/"outlived".*keep: \{ ms: 0 \}/);
      await expect(send(2)).rejects.toMatchObject({ code: 'bad_options', message });
      await send(3, { keep: { ms: 0 } });
      await send(4);
      await send(5, { keep: { ms: 600_000 }, groups: ['a'] });
      await send(6);
    });

    it('events that have waited for the first group expire with a later keep', async () => {
      const events = await open(kind);
      await events.open('stale', { behind: 2 });
      await events.publish('stale', messages(1, 2), { producer });
      await events.open('stale', { keep: { bytes: 1 } });
      await events.publish('stale', messages(3, 3), { producer });
      const reader = await events.subscribe('stale', { group: 'a' });
      await events.open('stale', { behind: 10 });
      await events.publish('stale', messages(4, 4), { producer });
      expect(bytesOf(await take(reader, 1))[0]).toBeGreaterThan(2);
    });

    it('a first group gets the kept events that no earlier group has had', async () => {
      const events = await open(kind);
      await events.open('vacant', { keep: { ms: 60_000 } });
      for (const n of [1, 2]) {
        await events.publish('vacant', messages(n, n), { producer });
        const reader = await events.subscribe('vacant', { group: 'a' });
        expect(bytesOf(await take(reader, 1))).toEqual([n]);
        await reader.close({ removeGroup: true });
      }
    });

    it('a loop gets its events in order through retries', async () => {
      const events = await open(kind);
      const ours = new StreamProducer({ publisher: events });
      await Promise.all([...upTo(8).map((n) => ours.send('changes', n)), ours.close()]);
      const options = { subscriber: events, topic: 'changes', group: 'a', backoff: 5 };
      await using consumer = await StreamConsumer.open<number>(options);
      const seen: number[] = [];
      for await (const event of consumer) {
        seen.push(await event.get());
        if (seen.at(-1) === 5 && event.attempt < 3) await event.retry();
      }
      expect(seen).toEqual([1, 2, 3, 4, 5, 5, 5, 6, 7, 8]);
    });

    it('a loop throws if the broker is closed before the topic has ended', async () => {
      const events = await open(kind);
      const ours = new StreamProducer({ publisher: events });
      await Promise.all([...upTo(8).map((n) => ours.send('cut', n)), ours.close({ end: false })]);
      await using consumer = await StreamConsumer.open<number>({ subscriber: events, topic: 'cut', group: 'a' });
      const loop = async (): Promise<void> => {
        for await (const n of consumer.values()) if (n === 4) await events.close();
      };
      await expect(loop()).rejects.toMatchObject({ code: 'closed' });
    });

    it('messages of another program become dead letters at any size, and the group goes on', async () => {
      const events = await open(kind);
      await events.open('foreign', { groups: ['a'] });
      const large = Buffer.alloc(Math.min(events.largest + 800, 2 ** 21), 'other');
      const foreign = [Buffer.alloc(0), Buffer.from('c14d450100', 'hex'), large];
      const sent = foreign.map((bytes, at) => ({ bytes, number: at + 1, hasObject: false }));
      await events.publish('foreign', sent, { producer });
      const ours = new StreamProducer({ publisher: events });
      await Promise.all([ours.send('foreign', 1), ours.close()]);
      const consumer = await StreamConsumer.open({ subscriber: events, topic: 'foreign', group: 'a' });
      const values = await collect(consumer.values());
      await consumer.close();
      expect(values).toEqual([1]);
      const dead = await StreamConsumer.open<Buffer>({
        subscriber: events,
        topic: 'foreign.dead',
        group: 'dead-letters',
      });
      const parts: Buffer[] = [];
      for (let left = await dead.behind(); left > 0; left -= 1)
        parts.push((await (await dead.receive())?.get()) as Buffer);
      await dead.close();
      expect(Buffer.concat(parts).equals(Buffer.concat(foreign))).toBe(true);
    });

    it('dispatch reaches another key behind thousands of events of a busy one, and hands those back in order', async () => {
      const events = await open(kind);
      const ours = new StreamProducer({ publisher: events, groups: ['a'] });
      await Promise.all([...upTo(2_000).map((n) => ours.send('busy', n, { metadata: n === 2_000 })), ours.close()]);
      const consumer = await StreamConsumer.open<number>({ subscriber: events, topic: 'busy', group: 'a' });
      const stop = new AbortController();
      const job = async (n: number): Promise<unknown> =>
        n === 2_000 || once(stop.signal, 'abort').then(() => Promise.reject(new Error('killed')));
      const onResult = (_: unknown, event: StreamEvent<number>) => event.acknowledge().then(() => stop.abort());
      await dispatch(consumer, job, { key: ({ metadata }) => String(metadata), onResult, signal: stop.signal });
      const values = await collect(consumer.values());
      await consumer.close();
      expect(values).toEqual(upTo(1_999));
    });

    it('a late group keeps the values that it has not acknowledged', async () => {
      const events = await open(kind);
      const early = await events.subscribe('late', { group: 'early' });
      await events.publish('late', messages(1, 3, true), { producer });
      const late = await events.subscribe('late', { group: 'late', from: 'oldest' });
      expect(await acknowledge(early, await take(early, 3))).toEqual([]);
      expect(await acknowledge(late, await take(late, 3))).toEqual([1, 2, 3]);
    });

    it('closing counts no attempt and keeps the order, however many events each reader has taken', async () => {
      const events = await open(kind);
      await events.open('order', { groups: ['a'] });
      await events.publish('order', messages(1, 120), { producer });
      for (const count of [100, 3, 40, 1, 120]) {
        const reader = await events.subscribe('order', { group: 'a' });
        expect(factsOf(await take(reader, count))).toEqual(upTo(count).map((n) => `${n}: attempt 1`));
        await reader.close();
      }
    });

    it('a reader that closes while it waits for more leaves order, attempts and lag as they were', async () => {
      const events = await open(kind);
      await events.open('waiting', { groups: ['a'] });
      await events.publish('waiting', messages(1, 4), { producer });
      for (const attempt of [1, 2, 3]) {
        const reader = await events.subscribe('waiting', { group: 'a' });
        expect(await reader.behind?.()).toBe(4);
        const all: Delivery[] = [];
        while (all.length < 4) all.push(...((await reader.read(16)) ?? []));
        expect(factsOf(all)).toEqual(['1: attempt 1', '2: attempt 1', '3: attempt 1', `4: attempt ${attempt}`]);
        await reader.retry?.(all[3] as Delivery, 0);
        await reader.read(16);
        await Promise.all([reader.read(16), reader.behind?.().then(() => reader.close())]);
      }
    });

    it('closing keeps the order of more bytes than a reader fetches at once', async () => {
      const events = await open(kind);
      await events.open('heavy', { groups: ['a'] });
      const large = messages(1, 12).map((one) => ({ ...one, bytes: Buffer.alloc(500_000, one.number) }));
      await events.publish('heavy', large, { producer });
      for (let round = 0; round < 2; round += 1) {
        const reader = await events.subscribe('heavy', { group: 'a' });
        expect(factsOf(await take(reader, 12))).toEqual(upTo(12).map((n) => `${n}: attempt 1`));
        await reader.close();
      }
    });

    it('a retry counts, and a hand-back or close afterwards keeps that count', async () => {
      const events = await open(kind);
      const reader = await events.subscribe('counts', { group: 'a' });
      await events.publish('counts', messages(1, 3), { producer });
      const [first, ...others] = await take(reader, 3);
      await reader.retry?.(first as Delivery, 0);
      await reader.handBack?.([...(await take(reader, 1)), ...others]);
      const expected = ['1: attempt 2', '2: attempt 1', '3: attempt 1'];
      expect(factsOf(await take(reader, 3))).toEqual(expected);
      await reader.close();
      expect(factsOf(await take(await events.subscribe('counts', { group: 'a' }), 3))).toEqual(expected);
    });

    it('messages that are retried without a delay come again in their order', async () => {
      const events = await open(kind);
      const reader = await events.subscribe('retries', { group: 'a' });
      await events.publish('retries', messages(1, 3), { producer });
      for (const one of (await take(reader, 3)).toReversed()) await reader.retry?.(one, 0);
      expect(bytesOf([...(await take(reader, 1)), ...(await take(reader, 2))])).toEqual([1, 2, 3]);
    });

    it('a group is behind by one event while it holds the first and has acknowledged the rest', async () => {
      const events = await open(kind);
      const reader = await events.subscribe('lag', { group: 'a' });
      await events.publish('lag', messages(1, 30), { producer });
      await acknowledge(reader, (await take(reader, 20)).slice(1));
      expect(await reader.behind?.()).toBe(11);
      await acknowledge(reader, await take(reader, 10));
      expect(await reader.behind?.()).toBe(1);
    });

    it('kept events can be read again with their values, and do not make producers wait', async () => {
      const events = await open(kind);
      await events.open('kept', { groups: ['a'], behind: 5, keep: { ms: Infinity } });
      const reader = await events.subscribe('kept', { group: 'a' });
      const publishing = events.publish('kept', messages(1, 12, true), { producer });
      for (let n = 1; n <= 12; n += 1) expect(await acknowledge(reader, await take(reader, 1))).toEqual([]);
      expect(await publishing).toEqual([]);
      const again = await events.subscribe('kept', { from: { time: new Date(0) } });
      const all = await take(again, 12);
      expect([bytesOf(all), await acknowledge(again, all), await again.close()]).toEqual([upTo(12), [], []]);
    });

    it('a group that begins at a time which the broker has not reached gets the next events', async () => {
      const events = await open(kind);
      const reader = await events.subscribe('ahead', { group: 'a', from: { time: new Date(Date.now() + 3_600_000) } });
      await events.publish('ahead', messages(1, 2), { producer });
      expect(await reader.behind?.()).toBe(2);
      expect(bytesOf(await take(reader, 2))).toEqual([1, 2]);
    });

    it('a topic without groups keeps events too', async () => {
      const events = await open(kind);
      await events.open('unread', { keep: { bytes: 1e6 } });
      expect(await events.publish('unread', messages(1, 2, true), { producer })).toEqual([]);
      expect(bytesOf(await take(await events.subscribe('unread', { from: 'oldest' }), 2))).toEqual([1, 2]);
    });

    it('the oldest kept events go when there are too many bytes, and no event that a group needs', async () => {
      const events = await open(kind);
      await events.open('bytes', { groups: ['a'], keep: { bytes: 35_000 } });
      const large = messages(1, 10, true).map((one) => ({ ...one, bytes: Buffer.alloc(10_000, one.number) }));
      await events.publish('bytes', large, { producer });
      const reader = await events.subscribe('bytes', { group: 'a' });
      const [{ removed, done }, all] = [remover(reader), await take(reader, 10)];
      expect(bytesOf(all)).toEqual(upTo(10));
      await done(all);
      await poll(() => removed.size >= 7 || undefined);
      expect(removed).toEqual(new Set(upTo(7)));
      expect(bytesOf(await take(await events.subscribe('bytes', { from: 'oldest' }), 3))).toEqual([8, 9, 10]);
    });

    it.for([0, 1])('kept events and their values go when `keep` is cut to %i ms', async (ms) => {
      const [events, topic] = [await open(kind), `cut${ms}`];
      await events.open(topic, { groups: ['a'], keep: { ms: 3_600_000 } });
      await events.publish(topic, messages(1, 3, true), { producer });
      const reader = await events.subscribe(topic, { group: 'a' });
      const { removed, done } = remover(reader);
      await done(await take(reader, 3));
      await events.open(topic, {});
      expect(removed.size).toBe(0);
      await events.open(topic, { keep: { ms } });
      let number = 3;
      await poll(async () => {
        await events.publish(topic, messages((number += 1), number), { producer });
        await done(await take(reader, 1));
        // A reader that comes looks for what a producer has deleted.
        remover(await events.subscribe(topic, { group: 'a' }), removed);
        return removed.size === 3 || undefined;
      });
    });

    it('a later producer succeeds one that has left, and only one', async () => {
      const events = await open(kind);
      for (const id of ['a', 'b']) await events.open('left', { producer: id });
      for (const id of ['a', 'b']) await events.leave?.('left', id);
      await events.open('left', { producer: 'c' });
      await events.end('left', 'c');
      expect(await isOver(events, 'left')).toBe(false);
      await events.open('left', { producer: 'd' });
      await events.end('left', 'd');
      expect(await rest(events, 'left')).toBeUndefined();
    });

    it('a producer with a name succeeds the last one with that name, and no other', async () => {
      const events = await open(kind);
      await events.open('named', { producer: 'a', name: 'camera.1' });
      await events.open('named', { producer: 'b', name: 'camera.2' });
      await events.leave?.('named', 'b');
      await events.open('named', { producer: 'c', name: 'camera.1' });
      await events.open('named', { producer: 'd' });
      for (const id of ['c', 'd']) await events.end('named', id);
      expect(await isOver(events, 'named')).toBe(false);
      await events.open('named', { producer: 'e', name: 'camera.2' });
      await events.end('named', 'e');
      expect(await rest(events, 'named')).toBeUndefined();
    });

    it('a producer that leaves while it still opens the topic is succeeded', async () => {
      const events = await open(kind);
      await Promise.all([events.open('hasty', { producer: 'a' }), events.leave?.('hasty', 'a')]);
      await events.open('hasty', { producer: 'b' });
      await events.end('hasty', 'b');
      expect(await rest(events, 'hasty')).toBeUndefined();
    });

    it.each(['onProgress', 'onFull'])('a publish that waits for room calls %s', async (word) => {
      const [events, stop] = [await open(kind), new AbortController()];
      await events.open(word, { groups: ['a'], behind: 2 });
      const options = { producer, signal: stop.signal, [word]: () => stop.abort() };
      await expect(events.publish(word, messages(1, 5), options)).rejects.toMatchObject({ code: 'cancelled' });
    });

    it('a publish that is cancelled while it waits for room names the messages that were not accepted', async () => {
      const [events, stop, unsent] = [await open(kind), new AbortController(), [] as number[]];
      await events.open('unsent', { groups: ['a'], behind: 2 });
      const publishing = events.publish('unsent', messages(1, 5), {
        producer,
        signal: stop.signal,
        onProgress: () => stop.abort(),
        onUnsent: (left) => unsent.push(...left.map(({ number }) => number)),
      });
      await expect(publishing).rejects.toMatchObject({ code: 'cancelled' });
      const reader = await events.subscribe('unsent', { group: 'a' });
      expect([unsent, await reader.behind?.()]).toEqual([[3, 4, 5], 2]);
    });

    it('a position of another event system is refused', async () => {
      const subscribing = (await open(kind)).subscribe('position', { from: { position: 'first' } });
      await expect(subscribing).rejects.toMatchObject({ code: 'bad_options' });
    });
  });

for (const program of ['redis-server', 'nats-server'] as const)
  describe.skipIf(lacks(program))(`On ${program},`, { timeout: 60_000 }, () => {
    const server = (): TestServer => servers.get(program) as TestServer;

    /** A reader takes events, does `work`, and is not heard of again. The broker is made to notice that at once. */
    async function die(
      topic: string,
      count: number,
      work?: (reader: Subscription, all: Delivery[]) => Promise<unknown>,
    ): Promise<string[]> {
      const wait = (ms: number): Promise<unknown> =>
        manage([server()], ({ consumers }) => consumers.update(`muster-events-${topic}`, 'a', { ack_wait: ms * 1e6 }));
      const reader = await (await open(program, { clock: silent })).subscribe(topic, { group: 'a' });
      const all = await take(reader, count);
      await work?.(reader, all);
      if (program === 'nats-server') await wait(500);
      else await command(server(), 'DEL', ...(await command<string[]>(server(), 'KEYS', `muster:{${topic}}:alive:*`)));
      return factsOf(all);
    }

    it('a death counts only for the event that its reader had begun', async () => {
      const events = await open(program);
      await events.open('deaths', { groups: ['a'] });
      await events.publish('deaths', messages(1, 2), { producer });
      const begin = async (reader: Subscription, [first]: Delivery[]): Promise<void> =>
        reader.begin?.(first as Delivery);
      expect(await die('deaths', 2)).toEqual(['1: attempt 1', '2: attempt 1']);
      expect((await die('deaths', 2, begin)).toSorted()).toEqual(['1: attempt 1, suspect', '2: attempt 1, suspect']);
      const reader = await events.subscribe('deaths', { group: 'a' });
      const found = factsOf(await take(reader, 2));
      expect(found.filter((one) => one.endsWith('attempt 2, suspect'))).toHaveLength(1);
      expect(found.filter((one) => one.endsWith('attempt 1, suspect'))).toHaveLength(1);
    });

    it('a later producer succeeds one that has been silent for 30 s, but not at once after outages', async () => {
      const [dead, events] = [await open(program, { clock: silent }), await open(program)];
      await dead.open('silent', { producer: 'a' });
      await events.open('silent', { producer: 'b' });
      await events.end('silent', 'b');
      let now = Date.now();
      const [reader, time] = [await events.subscribe('silent'), vi.spyOn(TopicLayout.prototype, 'serverTime')];
      onTestFinished(() => time.mockRestore());
      for (const ms of [0, 90_000, 12_000, producerTimes.grace + 1]) {
        time.mockResolvedValue((now += ms));
        for (const field of program === 'redis-server' ? ['h:a', 'opened', 'heard', 'listened'] : [])
          await command(server(), 'HINCRBY', 'muster:{silent}:topic', field, 0 - ms);
        // On Redis, each consumer that comes looks for the dead.
        expect(await events.subscribe('silent').then(() => reader.hasEnded?.())).toBe(ms === producerTimes.grace + 1);
      }
    });

    it('a consumer gets its events while a full broker cannot say whether a producer is dead', async () => {
      const [dead, events] = [await open(program, { clock: silent }), await open(program)];
      await dead.open('no room', { producer: 'a' });
      await events.open('no room', { producer: 'b', groups: ['g'] });
      await events.publish('no room', messages(1, 2), { producer: 'b' });
      await events.end('no room', 'b');
      const time = vi
        .spyOn(TopicLayout.prototype, 'serverTime')
        .mockRejectedValue(new ClusterError('overloaded', 'Full.'));
      onTestFinished(() => time.mockRestore());
      expect(await take(await events.subscribe('no room', { group: 'g' }), 2)).toHaveLength(2);
    });

    it('closing ends while the broker is silent, and says that a group was not removed', async () => {
      const own = await startBroker[program]();
      onTestFinished(() => own.stop());
      // Waits are twenty times shorter once the broker is frozen.
      const speed = { factor: 1 };
      const clock: Clock = { ...systemClock, after: (ms, fire) => systemClock.after(ms / speed.factor, fire) };
      const events = await open(program, { url: own.url, clock });
      const [one, two] = [await events.subscribe('t', { group: 'a' }), await events.subscribe('t', { group: 'b' })];
      await events.publish('t', messages(1, 2), { producer });
      await take(one, 2);
      const reading = one.read(1).catch((error: unknown) => error);
      await own.freeze();
      speed.factor = 20;
      await expect(two.close({ removeGroup: true })).rejects.toMatchObject({ code: 'unavailable' });
      await events.close();
      expect(await reading).toMatchObject({ code: 'closed' });
      own.thaw();
    });

    it('a producer makes the groups that it has seen again when the broker has lost the topic', async () => {
      const clock = { ...systemClock, ahead: 0, now: (): number => systemClock.now() + clock.ahead };
      const events = await open(program, { clock });
      await (await events.subscribe('empty', { group: 'away' })).close();
      await events.open('empty', { producer, keep: { ms: 3_600_000 } });
      if (program === 'redis-server') await command(server(), 'DEL', 'muster:{empty}', 'muster:{empty}:topic');
      else await manage([server()], ({ streams }) => streams.delete('muster-events-empty'));
      clock.ahead = 2_000;
      expect(await events.publish('empty', messages(1, 2, true), { producer })).toEqual([]);
      const reader = await events.subscribe('empty', { group: 'away' });
      const all = await take(reader, 2);
      expect([bytesOf(all), await acknowledge(reader, all)]).toEqual([[1, 2], []]);
    });
  });

describe.skipIf(lacks('nats-server'))(
  'On NATS, a reader without a group that has not read yet',
  { timeout: 60_000 },
  () => {
    const ask = <T>(question: (manager: JetStreamManager) => Promise<T>): Promise<T> =>
      manage([servers.get('nats-server') as TestServer], question);
    const consumerOf = async (stream: string): Promise<string | undefined> =>
      (await ask(({ consumers }) => consumers.list(stream).next()))[0]?.name;

    it('does not expire', async () => {
      const clock: Clock = {
        ...systemClock,
        after: (ms, fire) => systemClock.after(ms === ackWait / 3 ? 50 : ms, fire),
      };
      const events = await open('nats-server', { clock });
      await events.subscribe('idle');
      const [stream, limit] = ['muster-events-idle', { inactive_threshold: 2e9 }];
      const name = (await consumerOf(stream)) ?? '';
      await ask(async ({ consumers }) => {
        const { config } = await consumers.info(stream, name);
        await consumers.delete(stream, name);
        await consumers.add(stream, { ...config, ...limit });
        await consumers.add(stream, { ...config, name: 'unused', inactive_threshold: 3.2e9 });
      });
      const count = async (): Promise<number> =>
        (await ask(({ streams }) => streams.info(stream))).state.consumer_count;
      await poll(async () => (await count()) < 2 || undefined);
      expect([await count(), await consumerOf(stream)]).toEqual([1, name]);
    });

    it.for(['kept', 'deleted'])(
      'misses nothing in silence if the server has forgotten it, and events were %s',
      async (fate) => {
        const [events, topic] = [await open('nats-server'), `forgotten-${fate}`];
        const stream = `muster-events-${topic}`;
        await events.open(topic, { keep: { ms: Infinity } });
        await events.publish(topic, messages(1, 1), { producer });
        const reader = await events.subscribe(topic);
        const name = (await consumerOf(stream)) ?? '';
        await ask(({ consumers }) => consumers.delete(stream, name));
        await events.publish(topic, messages(2, 3), { producer });
        if (fate === 'deleted') await ask(({ streams }) => streams.purge(stream));
        const found = await take(reader, 2).then(bytesOf, (error: ClusterError) => error.code);
        expect(found).toEqual(fate === 'kept' ? [2, 3] : 'fenced');
      },
    );
  },
);

it.skipIf(lacks('nats-server'))(
  'Topics with emoji stay apart on NATS when a restart forgets who owns their token',
  async () => {
    const server = await natsServer();
    await (await jetStream({ servers: [server.url], storage: 'memory', report })).close();
    const before = await jetStream({ servers: [server.url], trustServer: true, report });
    for (const [at, topic] of ['x📦', 'x🚚'].entries()) {
      await before.open(topic, { groups: ['a'] });
      await before.publish(topic, messages(at + 1, at + 1), { producer });
    }
    await before.close();
    await server.kill('SIGTERM');
    await server.revive();
    const after = await open('nats-server', { url: server.url });
    expect(bytesOf(await take(await after.subscribe('x🚚', { group: 'a' }), 1))).toEqual([2]);
    expect(bytesOf(await take(await after.subscribe('x📦', { group: 'a' }), 1))).toEqual([1]);
  },
);

it.skipIf(lacks('nats-server')).for(['handBack', 'retry'] as const)(
  'On nats-server, a message that arrives during %s does not overtake the one that goes back',
  async (call) => {
    const events = await open('nats-server');
    const reader = await events.subscribe(call, { group: 'a' });
    await events.publish(call, messages(1, 1), { producer });
    // The server still owes this request a second message.
    const [first] = (await reader.read(2)) as [Delivery];
    const write = vi.spyOn(Attempts.prototype, 'write');
    onTestFinished(() => write.mockRestore());
    write.mockImplementationOnce(async function (this: Attempts, note) {
      await events.publish(call, messages(2, 2), { producer });
      await reader.behind?.();
      return this.write(note);
    });
    await (call === 'retry' ? reader.retry?.(first, 0) : reader.handBack?.([first]));
    expect(bytesOf(await take(reader, 2))).toEqual([1, 2]);
  },
);

it.skipIf(lacks('nats-server')).for(['another reader', 'the same reader', 'a reader without a group'])(
  'After a restart of NATS, %s gets what was handed back before later messages, and no retry before its time',
  { timeout: 60_000 },
  async (who) => {
    const server = await natsServer();
    const events = await open('nats-server', { url: server.url });
    const group = who.endsWith('group') ? undefined : 'a';
    let reader = await events.subscribe('t', { group });
    await events.publish('t', messages(1, 6), { producer });
    const [first, second, ...others] = (await take(reader, 4)) as [Delivery, Delivery];
    await reader.retry?.(first, 60_000);
    await reader.retry?.(second, 0);
    await (who === 'another reader' ? reader.close() : reader.handBack?.(others));
    await server.kill('SIGTERM');
    await server.revive();
    if (who === 'another reader')
      reader = await (await open('nats-server', { url: server.url })).subscribe('t', { group });
    expect(factsOf(await take(reader, 5))).toEqual(['2: attempt 2', ...upTo(6, 3).map((n) => `${n}: attempt 1`)]);
  },
);

it('A producer repeats a sign of life soon if the broker was away, and sends none after its end', async () => {
  const [clock, times] = [virtualClock(), [] as number[]];
  const { beat, hurry } = producerTimes;
  const signs = signsOfLife(clock, async () => {
    if (times.push(clock.now()) === 4) signs.cancel();
    if (times.length !== 2) throw new ClusterError('unavailable', 'The broker is away.');
  });
  await clock.pass(10 * beat);
  expect(times).toEqual([beat, beat + hurry, 2 * beat + hurry, 2 * beat + 2 * hurry]);
});

it('shows a name that was shortened for its key as its beginning', () => {
  expect(decodeName(encodeName(`Orders.${'x'.repeat(200)}`))).toMatch(/^Orders\.x+…[\da-f]{8}$/);
});

describe.for(['redis-server', 'nats-server'] as const)('An ordered consumer on %s', { timeout: 60_000 }, (kind) => {
  it.skipIf(lacks(kind)).each(['throws', 'retries'])('keeps the order while its loop %s', async (way) => {
    const events = await open(kind);
    const topic = `ordered-${way}`;
    const sent = Array.from({ length: 60 }, (_, n) => n);
    const sender = new StreamProducer({ publisher: events, groups: ['g'] });
    await Promise.all([...sent.map((n) => sender.send(topic, n)), sender.close()]);
    const consumer = await StreamConsumer.open<number>({
      subscriber: events,
      topic,
      group: 'g',
      ordered: true,
      backoff: 5,
    });
    const done: number[] = [];
    const loop = async (): Promise<void> => {
      for await (const event of consumer) {
        const n = await event.get();
        if (n % 7 !== 3 || event.attempt > 1 + (n % 4)) done.push(n);
        else if (way === 'throws') throw new Error('refused');
        else void event.retry();
      }
    };
    const loops = (): Promise<void> => loop().catch(loops);
    await loops();
    await consumer.close();
    expect(done).toEqual(sent);
  });
});

it.skipIf(lacks('nats-server')).for(['muster-events-t', 'muster-producers'])(
  'On nats-server, a limit of %s refuses sends only while it exists, and their values do not stay',
  async (stream) => {
    const [server, connector] = [await natsServer(), new MemoryConnector()];
    await (await open('nats-server', { url: server.url })).open('t', { groups: ['a'] });
    const limit = (age: number) => manage([server], ({ streams }) => streams.update(stream, { max_age: age }));
    await limit(3_600e9);
    const publisher = await open('nats-server', { url: server.url });
    const ours = new StreamProducer({ publisher, store: new Store({ name: 'refused', connector }), inlineUpTo: 0 });
    await expect(ours.send('t', 1)).rejects.toThrow('max_age');
    await limit(0);
    await Promise.all([ours.send('t', 2), ours.close()]);
    expect(connector.count).toBe(1);
  },
);
