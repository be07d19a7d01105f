/** The part of `eventsSuite` that tests when an event system lets the stored objects of its messages be removed. */
import assert from 'node:assert/strict';
import { MemoryConnector, Store } from '@muster/store';
import { StreamConsumer } from '../consumer/stream-consumer.ts';
import { StreamProducer } from '../producer/stream-producer.ts';
import type { Check } from './messages.ts';
import type { Delivery } from '../events.ts';
import { encodeFrame, keysIn } from '../frame.ts';
import { acknowledge, bytesOf, durable, messages, take } from './messages.ts';

const producer = 'one';

/** A message that names an object. */
const frameOf = (key: string): Uint8Array => {
  const event = { body: Buffer.from(key), isKey: true, metadata: undefined, id: undefined };
  return encodeFrame({ producer, first: 1, isEnd: false, events: [event] });
};

/** Tests how long the objects behind messages live. */
export function lifetimeChecks(check: Check): void {
  check(
    'tells the last reader, and no other, that an object is to be removed',
    async ({ publisher, subscriber }, topic) => {
      const [one, two] = await Promise.all(['a', 'b'].map((group) => subscriber.subscribe(topic, { group })));
      assert.ok(one && two);
      assert.deepEqual(await publisher.publish(topic, messages(1, 2, true), { producer }), []);
      const late = await subscriber.subscribe(topic, { group: 'late', from: 'oldest' });
      const [mine, theirs, old] = await Promise.all([one, two, late].map((reader) => take(reader, 2)));
      assert.ok(mine && theirs && old);
      assert.deepEqual(await acknowledge(one, mine), []);
      assert.deepEqual(await acknowledge(late, old), []);
      assert.deepEqual(await acknowledge(two, theirs.slice(1)), [2]);
      assert.deepEqual(await acknowledge(two, theirs), [1]);
    },
  );
  check('keeps the objects of messages that wait for the first group', async ({ publisher, subscriber }, topic) => {
    assert.deepEqual(await publisher.publish(topic, messages(1, 2, true), { producer }), []);
    const first = await subscriber.subscribe(topic, { group: 'a' });
    assert.deepEqual(await acknowledge(first, await take(first, 2)), [1, 2]);
  });
  check(
    'tells a reader without a group that leaves what nobody else will read',
    async ({ publisher, subscriber }, topic) => {
      const reader = await subscriber.subscribe(topic);
      await publisher.publish(topic, messages(1, 3, true), { producer });
      const [first] = await take(reader, 1);
      assert.ok(first);
      await acknowledge(reader, [first]);
      const left = await reader.close();
      assert.deepEqual(bytesOf(left), [2, 3]);
    },
  );
  check('removes a group with what only it would have read', async ({ publisher, subscriber }, topic) => {
    const [one, two] = await Promise.all(['a', 'b'].map((group) => subscriber.subscribe(topic, { group })));
    assert.ok(one && two);
    await publisher.publish(topic, messages(1, 3, true), { producer });
    const [first] = await take(one, 1);
    assert.ok(first);
    await acknowledge(one, [first]);
    const left = await two.close({ removeGroup: true });
    assert.deepEqual(bytesOf(left), [1]);
    assert.deepEqual(await acknowledge(one, await take(one, 2)), [2, 3]);
  });
  check('has a reader remove the object of a draft whose event never came, and no other', async (system, topic) => {
    const publisher = durable(system);
    if (publisher.draft === undefined) return;
    const left = async (producer: string, keys: readonly string[], published: number): Promise<string[]> => {
      const drafts = keys.map((key, at) => ({ number: at + 1, bytes: frameOf(key) }));
      const event = { bytes: frameOf(keys[published - 1] ?? ''), number: 1, hasObject: true, draft: published };
      await publisher.open(topic, { groups: ['a'], producer });
      await publisher.draft?.(topic, drafts, { producer });
      await publisher.publish(topic, [event], { producer });
      await publisher.end(topic, producer);
      const reader = await system.subscriber.subscribe(topic, { group: 'a' });
      const found = await new Promise<readonly Delivery[]>((resolve) => reader.onAbandoned?.(resolve));
      await reader.removed?.(found);
      await reader.close();
      return found.flatMap(({ bytes }) => keysIn(bytes)).toSorted();
    };
    assert.deepEqual(await left('one', ['a', 'b', 'c'], 2), ['a', 'c']);
    assert.deepEqual(await left('two', ['d', 'e'], 1), ['e']);
  });
  check('leaves no object when all values of a stream were read', async ({ publisher, subscriber }, topic) => {
    const connector = new MemoryConnector();
    const store = new Store({ name: 'values', connector });
    const readers = await Promise.all(
      ['a', 'a', 'b', undefined].map((group) =>
        StreamConsumer.open<Buffer>({ subscriber, topic, store, group, window: 4 }),
      ),
    );
    const sender = new StreamProducer({ publisher, store, behind: 20, inlineUpTo: 100 });
    const sending = (async () => {
      for (let n = 0; n < 100; n += 1) await sender.send(topic, Buffer.alloc(n % 2 === 0 ? 1_000 : 10, n));
      await sender.close();
    })();
    const read = readers.map(async (reader, at) => {
      const found: number[] = [];
      for await (const value of reader.values()) found.push(value[0] ?? -1);
      await readers[at]?.close();
      return found;
    });
    const [one = [], two = [], ...others] = await Promise.all(read);
    await sending;
    const expected = Array.from({ length: 100 }, (_, n) => n);
    assert.deepEqual(
      [...one, ...two].toSorted((a, b) => a - b),
      expected,
    );
    assert.deepEqual(others, [expected, expected]);
    assert.equal(connector.count, 0);
  });
}
