import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lacks, poll, startBroker, type TestServer } from '@muster/rigs/servers';
import type { DurablePublisher, Subscriber } from './events.ts';
import { MemoryEvents, StreamConsumer, StreamProducer } from './index.ts';
import { jetStream } from './nats/index.ts';
import { redisStreams } from './redis/index.ts';
import { acknowledge, bytesOf, messages, take } from './testing/messages.ts';

const producer = 'one';

for (const kind of ['memory', 'redis-server', 'nats-server'] as const)
  describe.skipIf(kind !== 'memory' && lacks(kind))(`On ${kind},`, { timeout: 60_000 }, () => {
    let server: TestServer | undefined;
    let events: DurablePublisher & Subscriber = new MemoryEvents();
    beforeAll(async () => {
      if (kind === 'memory') return;
      server = await startBroker[kind]();
      const { url } = server;
      events = await (kind === 'redis-server' ? redisStreams({ url }) : jetStream({ servers: [url] }));
    });
    afterAll(async () => {
      await events.close();
      await server?.stop();
    });

    it('a reader that begins at a time gets exactly the later events, also between deleted ones', async () => {
      const group = await events.subscribe('gaps', { group: 'a' });
      const times: Date[] = [];
      for (const n of [1, 2, 3, 4, 5, 6]) {
        const time = new Date(Date.now() + 2);
        await poll(async () => Date.now() > time.getTime() || undefined);
        times.push(time);
        await events.publish('gaps', messages(n, n, true), { producer });
      }
      const some = (await take(group, 6)).filter((_, at) => [1, 2, 5].includes(at));
      expect(await acknowledge(group, some)).toEqual([2, 3, 6]);
      const readers = await Promise.all(times.map((time) => events.subscribe('gaps', { from: { time } })));
      await events.publish('gaps', messages(7, 7), { producer });
      const first = await Promise.all(readers.map((reader) => take(reader, 1)));
      expect(bytesOf(first.flat())).toEqual([1, 4, 4, 4, 5, 7]);
    });

    it('a dead letter is kept although the earlier ones were removed with their group', async () => {
      const consumer = await StreamConsumer.open({ subscriber: events, topic: 'cleared', group: 'a' });
      const sender = new StreamProducer({ publisher: events });
      for (const n of [1, 2]) {
        await sender.send('cleared', n);
        await (await consumer.receive())?.reject('bad');
        await poll(async () => (await consumer.behind()) === 0 || undefined);
        const letters = await events.subscribe('cleared.dead', { group: 'dead-letters' });
        expect(await letters.behind?.()).toBe(1);
        await letters.close({ removeGroup: true });
      }
      await Promise.all([sender.close(), consumer.close()]);
    });
  });
