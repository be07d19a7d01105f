import { virtualClock } from '@muster/rexi/testing';
import { collect } from '@muster/rigs/collect';
import { describe, expect, it } from 'vitest';
import { EndOfTopicTracker, idWithName } from './end-of-topic-tracker.ts';
import { Inbox } from './inbox.ts';
import { StreamConsumer, StreamProducer, type Publisher, type Subscriber } from './index.ts';

describe('A topic that is only broadcast', () => {
  it('ends when a producer has come back with its name and ended it', async () => {
    const inbox = new Inbox(async () => {});
    const events: Publisher & Subscriber = {
      name: 'own',
      largest: 1e6,
      publish: async (_topic, messages) => (messages.forEach(({ bytes }) => inbox.add(bytes)), []),
      subscribe: async () => inbox,
      close: async () => {},
    };
    const consumer = await StreamConsumer.open({ subscriber: events, topic: 't' });
    for (const end of [false, true]) {
      const producer = new StreamProducer({ publisher: events, name: 'camera 📷' });
      await producer.send('t', end);
      await producer.close({ end });
    }
    const values = await collect(consumer.values());
    await consumer.close();
    expect(values).toEqual([false, true]);
  });

  // Each word is a frame: the id of its producer, its name after a colon, and a full stop if it ends the topic.
  it.each([
    ['waits for a successor although its forerunner ends', 1, 'a:x b:x a:x a:x. b:x.'],
    ['waits for producers with other names, or without one', 1, 'a:x b:y c d:x. b:y. c.'],
    ['counts a producer and its successor as one', 2, 'a:x. b:x. c:y.'],
  ])('%s', (_what, count, frames) => {
    const producers = new EndOfTopicTracker(count);
    const ends = frames.split(' ').map((frame) => {
      const [id = '', name] = frame.replace('.', '').split(':');
      return producers.hear({ producer: idWithName(id, name), isEnd: frame.endsWith('.') });
    });
    expect(ends.indexOf(true)).toBe(ends.length - 1);
  });
});

describe('Where events are only broadcast, a producer without a name', () => {
  async function broadcast(window?: number) {
    const [clock, inbox, numbers] = [virtualClock(), new Inbox(async () => {}), [] as number[]];
    const subscriber: Subscriber = { name: 'own', subscribe: async () => inbox, close: async () => {} };
    const consumer = await StreamConsumer.open({ subscriber, topic: 't', clock, window });
    const seen: unknown[] = [];
    const read = async (): Promise<void> => {
      for await (const value of consumer.values()) seen.push(value);
      seen.push('end');
    };
    /** Sends one value. */
    const start = async (value: number) => {
      const life = { isDead: false };
      const publish: Publisher['publish'] = async (_topic, messages) => {
        for (const { bytes, number } of life.isDead ? [] : messages) {
          inbox.add(bytes);
          numbers.push(number);
        }
        return [];
      };
      const publisher = { name: 'own', largest: 1e6, publish, close: async () => {} };
      const producer = new StreamProducer({ publisher, clock });
      await Promise.all([producer.send('t', value), producer.flush()]);
      return Object.assign(producer, { die: () => void (life.isDead = true) });
    };
    const after = async (ms: number): Promise<unknown[]> => (await clock.pass(ms), seen);
    return { consumer, inbox, numbers, read, start, after };
  }

  it('succeeds one that has left', async () => {
    const { read, start, after } = await broadcast();
    void read();
    await (await start(1)).close({ end: false });
    await (await start(2)).close();
    expect(await after(0)).toEqual([1, 2, 'end']);
  });

  it.each([
    [0, 29_000],
    [60_000, 9_000],
  ])('succeeds one that has died %i ms before, but not within %i ms', async (before, ms) => {
    const { read, start, after } = await broadcast();
    void read();
    (await start(1)).die();
    await after(before);
    await (await start(2)).close();
    expect(await after(ms)).toEqual([1, 2]);
    expect(await after(3_000)).toEqual([1, 2, 'end']);
  });

  it('succeeds a silent one only 30 s after an outage of the broker', async () => {
    const { inbox, read, start, after } = await broadcast();
    void read();
    (await start(1)).die();
    await (await start(2)).close();
    inbox.cutOff(true);
    expect(await after(300_000)).toEqual([1, 2]);
    inbox.cutOff(false);
    expect(await after(29_000)).toEqual([1, 2]);
    expect(await after(3_000)).toEqual([1, 2, 'end']);
  });

  it('does not succeed one that is only quiet, whose messages all have numbers of their own', async () => {
    const { read, start, after, numbers } = await broadcast();
    void read();
    const quiet = await start(1);
    await (await start(2)).close();
    numbers.length = 0;
    expect(await after(300_000)).toEqual([1, 2]);
    await Promise.all([quiet.send('t', 3), quiet.close()]);
    expect(await after(300_000)).toEqual([1, 2, 3, 'end']);
    expect(numbers).toEqual(numbers.map((_, at) => at + 2));
  });

  it('does not succeed one whose signs of life a slow consumer has not read yet', async () => {
    const { consumer, read, start, after } = await broadcast(2);
    const quiet = await start(1);
    await (await start(2)).close();
    const held = [await consumer.receive(), await consumer.receive()];
    await after(300_000);
    for (const event of held) await event?.acknowledge();
    void read();
    await Promise.all([quiet.send('t', 3), quiet.close()]);
    expect(await after(0)).toEqual([3, 'end']);
  });

  it('succeeds neither one with a name nor one of the earlier release, which send no signs of life', () => {
    for (const producer of ['a', idWithName('a', 'x')]) {
      const producers = new EndOfTopicTracker(1);
      producers.hear({ producer, isEnd: false });
      expect(producers.hear({ producer: 'b', isEnd: true })).toBe(false);
      expect(Array.from({ length: 100 }, () => producers.tick())).not.toContain(true);
    }
  });
});
