import { StreamConsumer, StreamProducer } from 'muster/stream';
import { connect } from './connect.js';

const events = await connect();

// With a store, add `lease: Infinity`, and give the store a `ttl` that is as long as the retention of the topic.
const producer = new StreamProducer({ publisher: events });
for (const item of ['tea', 'milk', 'bread']) await producer.send('orders', { item });
await producer.close();

const consumer = await StreamConsumer.open({ subscriber: events, topic: 'orders', group: 'shop', deadLetters: events });
for await (const { item } of consumer.values()) console.log(item);
await consumer.close();
await events.close();
