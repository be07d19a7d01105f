import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { MemoryEvents, StreamConsumer, StreamProducer } from '../index.ts';

it('A consumer closes although its acknowledgement never arrives', async () => {
  const [events, clock] = [new MemoryEvents(), virtualClock()];
  const subscription = await events.subscribe('a', { group: 'g' });
  subscription.acknowledge = () => new Promise(() => {});
  const subscriber = { name: 'away', subscribe: async () => subscription, close: async () => {} };
  const consumer = await StreamConsumer.open({ subscriber, topic: 'a', group: 'g', clock });
  const producer = new StreamProducer({ publisher: events });
  await producer.send('a', 1);
  await producer.close();
  void (await consumer.receive())?.acknowledge();
  const closing = consumer.close();
  await clock.pass(10_000);
  await expect(closing).resolves.toBeUndefined();
});
