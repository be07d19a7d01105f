import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { kafkaEvents } from './kafka-events.js';

/** Connects to the brokers in BROKERS. */
export function connect() {
  const brokers = (process.env.BROKERS ?? '127.0.0.1:9092').split(',');
  return kafkaEvents(new Kafka({ brokers, logLevel: logLevel.ERROR }), {
    producer: { createPartitioner: Partitioners.DefaultPartitioner },
    // A consumer leaves only after its fetch, and `close` must end within 5 s.
    consumer: { maxWaitTimeInMs: 250, sessionTimeout: 10_000 },
  });
}
