import assert from 'node:assert/strict';
import { StreamConsumer } from '../consumer/stream-consumer.ts';
import { StreamProducer } from '../producer/stream-producer.ts';
import type { Check } from './messages.ts';
import { bytesOf, messages, take } from './messages.ts';

const producer = 'one';

/** The tests that every event system must pass. */
export function broadcastChecks(check: Check): void {
  check('delivers in order what is published after the subscription', async ({ publisher, subscriber }, topic) => {
    const subscription = await subscriber.subscribe(topic);
    await publisher.publish(topic, messages(1, 100), { producer });
    await publisher.publish(topic, messages(101, 102), { producer });
    assert.deepEqual(bytesOf(await take(subscription, 102)), bytesOf(messages(1, 102)));
  });
  check('delivers every byte as it was', async ({ publisher, subscriber }, topic) => {
    const subscription = await subscriber.subscribe(topic);
    const bytes = Uint8Array.from({ length: 100_000 }, (_, at) => (at * 7) % 256);
    await publisher.publish(topic, [{ bytes: bytes.subarray(5), number: 1, hasObject: false }], { producer });
    const [found] = await take(subscription, 1);
    assert.equal(Buffer.compare(found?.bytes ?? Buffer.alloc(0), bytes.subarray(5)), 0);
  });
  check('gives each reader without a group every message', async ({ publisher, subscriber }, topic) => {
    const readers = await Promise.all([subscriber.subscribe(topic), subscriber.subscribe(topic)]);
    await publisher.publish(topic, messages(1, 3), { producer });
    for (const reader of readers) assert.deepEqual(bytesOf(await take(reader, 3)), [1, 2, 3]);
  });
  check('keeps topics apart', async ({ publisher, subscriber }, topic) => {
    const subscription = await subscriber.subscribe(topic);
    await subscriber.subscribe(`${topic}.other`);
    await publisher.publish(`${topic}.other`, messages(1, 1), { producer });
    await publisher.publish(topic, messages(2, 2), { producer });
    assert.deepEqual(bytesOf(await take(subscription, 1)), [2]);
  });
  check('returns from a read that waits when the subscription is closed', async ({ subscriber }, topic) => {
    const subscription = await subscriber.subscribe(topic);
    const read = subscription.read(1);
    await subscription.close();
    assert.equal(await read, undefined);
    await subscription.close();
  });
  check('fails a consumer that waits when the event system is closed', async ({ subscriber }, topic) => {
    const consumer = await StreamConsumer.open({ subscriber, topic });
    const failing = assert.rejects(consumer.receive(), { code: 'closed' });
    await subscriber.close();
    await failing;
    await consumer.close();
  });
  check('ends a stream for every consumer when its producer has ended it', async ({ publisher, subscriber }, topic) => {
    const readers = await Promise.all([1, 2].map(() => StreamConsumer.open<number>({ subscriber, topic })));
    const sender = new StreamProducer({ publisher });
    const sent = Array.from({ length: 10 }, (_, n) => sender.send(topic, n));
    await sender.close();
    await Promise.all(sent);
    for (const reader of readers) {
      const values: number[] = [];
      for await (const value of reader.values()) values.push(value);
      assert.deepEqual(values, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
      await reader.close();
    }
  });
}
