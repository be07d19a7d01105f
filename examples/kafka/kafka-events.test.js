import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deadLetterTopic, StreamConsumer, StreamProducer } from 'muster/stream';
import { eventsSuite } from 'muster/stream/testing';
import { connect } from './connect.js';

// Side by side, since each consumer waits for seconds to join its group.
const together = (name, body) => void describe(name, { concurrency: true }, body);

eventsSuite({ describe: together, it }, 'Kafka', {
  isDurable: false,
  async open() {
    const events = await connect();
    return { publisher: events, subscriber: events };
  },
});

/** A new topic with these values, each in a message of its own. */
async function filled(test, values) {
  const [events, topic] = [await connect(), `test-${crypto.randomUUID()}`];
  test.after(() => events.close());
  const producer = new StreamProducer({ publisher: events });
  for (const value of values) await producer.send(topic, value);
  await producer.close();
  const open = (options) => StreamConsumer.open({ subscriber: events, topic, group: topic, ...options });
  return { events, topic, open };
}

async function rest(consumer) {
  const values = [];
  for await (const value of consumer.values()) values.push(value);
  await consumer.close();
  return values;
}

together('On Kafka,', () => {
  void it('a group continues at its first event that was not acknowledged', async (test) => {
    const { open } = await filled(test, [1, 2, 3, 4]);
    const consumer = await open();
    for (const isDone of [true, false, true]) {
      const event = await consumer.receive();
      if (isDone) await event.acknowledge();
    }
    await consumer.close();
    assert.deepEqual(await rest(await open()), [2, 3, 4]);
  });

  void it('a group that has reached the end goes on with the next producer', async (test) => {
    const { events, topic, open } = await filled(test, [1]);
    assert.deepEqual(await rest(await open()), [1]);
    const producer = new StreamProducer({ publisher: events });
    await Promise.all([producer.send(topic, 2), producer.close()]);
    assert.deepEqual(await rest(await open()), [2]);
  });

  void it('a reader without a group skips old events, unless it asks for them', async (test) => {
    const { events, topic, open } = await filled(test, [1]);
    const [fresh, all] = await Promise.all(['new', 'oldest'].map((from) => open({ group: undefined, from })));
    assert.deepEqual(await rest(all), [1]);
    const producer = new StreamProducer({ publisher: events });
    await Promise.all([producer.send(topic, 2), producer.close()]);
    assert.deepEqual(await rest(fresh), [2]);
  });

  void it('an event goes to the dead letters after its attempts', async (test) => {
    const { events, topic, open } = await filled(test, ['bad']);
    const consumer = await open({ attempts: 2, deadLetters: events });
    for await (const event of consumer) await event.retry({ error: 'no', after: 0 });
    await consumer.close();
    const letter = await (await open({ topic: deadLetterTopic(topic), group: undefined, from: 'oldest' })).receive();
    assert.deepEqual([await letter.get(), letter.metadata.attempts], ['bad', 2]);
  });
});
