import { describe, expect, it } from 'vitest';
import { HeardProducers, idWithName } from './heard-producers.ts';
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
    const values = [];
    for await (const value of consumer.values()) values.push(value);
    await consumer.close();
    expect(values).toEqual([false, true]);
  });

  // Each word is a frame: the id of its producer, its name after a colon, and a full stop if it ends the topic.
  it.each([
    ['waits for a successor although its forerunner ends', 1, 'a:x b:x a:x a:x. b:x.'],
    ['waits for producers with other names, or without one', 1, 'a:x b:y c d:x. b:y. c.'],
    ['counts a producer and its successor as one', 2, 'a:x. b:x. c:y.'],
  ])('%s', (_what, count, frames) => {
    const producers = new HeardProducers(count);
    const ends = frames.split(' ').map((frame) => {
      const [id = '', name] = frame.replace('.', '').split(':');
      return producers.hear({ producer: idWithName(id, name), isEnd: frame.endsWith('.') });
    });
    expect(ends.indexOf(true)).toBe(ends.length - 1);
  });
});
