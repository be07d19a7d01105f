import { ClusterError } from 'muster';
import { KafkaSubscription } from './kafka-subscription.js';

/**
 * A `Publisher` and `Subscriber` over a `Kafka` client of kafkajs.
 * @param {import('kafkajs').Kafka} kafka
 * @param {{ producer?: object, consumer?: object }} [options] for `kafka.producer()` and `kafka.consumer()`
 */
export async function kafkaEvents(kafka, options = {}) {
  const [sender, admin] = [kafka.producer(options.producer), kafka.admin()];
  await Promise.all([sender.connect(), admin.connect()]);
  const subscriptions = new Set();
  return {
    name: 'kafka',
    largest: 1_000_000, // a little less than `message.max.bytes` of the broker

    async publish(topic, messages, { producer }) {
      // One key is one partition, which keeps the producer's order.
      const records = messages.map(({ bytes }) => ({ key: producer, value: Buffer.from(bytes) }));
      await sender.send({ topic, acks: -1, messages: records }).catch((cause) => {
        // The producer retries `unavailable` until its patience is over.
        if (!(cause.retriable || cause.cause?.retriable)) throw cause;
        throw new ClusterError('unavailable', `Kafka did not take an event: ${cause.message}`, { cause });
      });
      return []; // Kafka does not say whether anybody will read them.
    },

    async subscribe(topic, { group, from = 'new' } = {}) {
      if (from !== 'new' && from !== 'oldest')
        throw new ClusterError('bad_options', `from must be 'new' or 'oldest'; got ${JSON.stringify(from)}.`);
      // Joining takes seconds, so the start is fixed before.
      const ends = group === undefined && from === 'new' ? await admin.fetchTopicOffsets(topic) : [];
      const closed = () => subscriptions.delete(subscription);
      const subscription = new KafkaSubscription(kafka, { topic, group, ends, closed, settings: options.consumer });
      subscriptions.add(subscription);
      await subscription.start();
      return subscription;
    },

    async close() {
      await Promise.all([...subscriptions].map((subscription) => subscription.interrupt()));
      await Promise.all([sender.disconnect(), admin.disconnect()]);
    },
  };
}
