import assert from 'node:assert/strict';
import type { Check } from './messages.ts';
import { acknowledge, bytesOf, durable, messages, take } from './messages.ts';

const producer = 'one';

/** The tests for event systems that store messages. */
export function durableChecks(check: Check): void {
  sharesAmongGroups(check);
  retries(check);
  replays(check);
  ends(check);
  check('accepts a message once that is published again', async ({ publisher, subscriber }, topic) => {
    const subscription = await subscriber.subscribe(topic, { group: 'a' });
    await publisher.publish(topic, messages(1, 3), { producer });
    await publisher.publish(topic, messages(2, 5), { producer });
    await publisher.publish(topic, messages(1, 1), { producer: 'two' });
    assert.deepEqual(bytesOf(await take(subscription, 6)), [1, 2, 3, 4, 5, 1]);
  });
  check('makes publishers wait while a group is too far behind', async (system, topic) => {
    const publisher = durable(system);
    await publisher.open(topic, { groups: ['a'], behind: 10 });
    const subscription = await system.subscriber.subscribe(topic, { group: 'a' });
    let isPublished = false;
    const publishing = publisher.publish(topic, messages(1, 15), { producer }).then(() => (isPublished = true));
    const first = await take(subscription, 10);
    assert.equal(isPublished, false);
    assert.equal(await subscription.behind?.(), 10);
    await acknowledge(subscription, first);
    const rest = await take(subscription, 5);
    await publishing;
    assert.deepEqual(bytesOf([...first, ...rest]), bytesOf(messages(1, 15)));
    await acknowledge(subscription, rest);
    assert.equal(await subscription.behind?.(), 0);
  });
}

function sharesAmongGroups(check: Check): void {
  check('stores messages for a group whose consumers come later', async (system, topic) => {
    await durable(system).open(topic, { groups: ['a'] });
    await system.publisher.publish(topic, messages(1, 3), { producer });
    const subscription = await system.subscriber.subscribe(topic, { group: 'a' });
    assert.deepEqual(bytesOf(await take(subscription, 3)), [1, 2, 3]);
  });
  check('gives each message to one member of each group', async ({ publisher, subscriber }, topic) => {
    const [one, two, other] = await Promise.all(['a', 'a', 'b'].map((group) => subscriber.subscribe(topic, { group })));
    assert.ok(one && two && other);
    await publisher.publish(topic, messages(1, 4), { producer });
    const shared = [...(await take(one, 2)), ...(await take(two, 2))];
    assert.deepEqual(
      bytesOf(shared).toSorted((a, b) => a - b),
      [1, 2, 3, 4],
    );
    assert.deepEqual(bytesOf(await take(other, 4)), [1, 2, 3, 4]);
  });
  check('gives what a closed member had to the others', async ({ publisher, subscriber }, topic) => {
    const one = await subscriber.subscribe(topic, { group: 'a' });
    await publisher.publish(topic, messages(1, 3), { producer });
    const [first] = await take(one, 3);
    assert.ok(first);
    await acknowledge(one, [first]);
    const two = await subscriber.subscribe(topic, { group: 'a' });
    await one.close();
    assert.deepEqual(bytesOf(await take(two, 2)), [2, 3]);
  });
}

function retries(check: Check): void {
  check(
    'delivers a message again that was handed back, and counts its attempts',
    async ({ publisher, subscriber }, topic) => {
      const subscription = await subscriber.subscribe(topic, { group: 'a' });
      await publisher.publish(topic, messages(1, 2), { producer });
      for (const attempt of [1, 2, 3]) {
        const found = await take(subscription, attempt === 1 ? 2 : 1);
        const again = found.find(({ bytes }) => bytes[0] === 1);
        assert.equal(again?.attempt, attempt);
        await subscription.retry?.(again, 10);
      }
    },
  );
}

function replays(check: Check): void {
  check('reads again from the oldest message, a position and a time', async ({ publisher, subscriber }, topic) => {
    const first = await subscriber.subscribe(topic, { group: 'a' });
    await publisher.publish(topic, messages(1, 2), { producer });
    await new Promise((resolve) => setTimeout(resolve, 20));
    const time = new Date();
    await new Promise((resolve) => setTimeout(resolve, 20));
    await publisher.publish(topic, messages(3, 4), { producer });
    const positions = (await take(first, 4)).map(({ position }) => position);
    const from = async (start: 'oldest' | { position: string } | { time: Date }, count: number): Promise<number[]> =>
      bytesOf(await take(await subscriber.subscribe(topic, { from: start }), count));
    assert.deepEqual(await from('oldest', 4), [1, 2, 3, 4]);
    assert.deepEqual(await from({ position: positions[1] ?? '' }, 3), [2, 3, 4]);
    assert.deepEqual(await from({ time }, 2), [3, 4]);
  });
}

function ends(check: Check): void {
  check(
    'ends a topic when all registered producers have, and its group has acknowledged everything',
    async (system, topic) => {
      const publisher = durable(system);
      const readers = await Promise.all([1, 2].map(() => system.subscriber.subscribe(topic, { group: 'a' })));
      const [one, two] = readers;
      assert.ok(one && two);
      await publisher.open(topic, { producer });
      await publisher.open(topic, { producer: 'two' });
      await publisher.publish(topic, messages(1, 1), { producer });
      await publisher.end(topic, producer);
      const last = await take(one, 1);
      let isOver = false;
      const over = two.read(1).then((found) => {
        isOver = true;
        return found;
      });
      await publisher.end(topic, 'two');
      await new Promise((resolve) => setTimeout(resolve, 50));
      assert.equal(isOver, false);
      await acknowledge(one, last);
      assert.deepEqual([await over, await one.read(1)], [undefined, undefined]);
      const late = await system.subscriber.subscribe(topic, { group: 'late' });
      assert.equal(await late.read(1), undefined);
    },
  );
}
