// The API that users import as `muster/stream`. The workspace imports `index.ts`, which has more.
export { StreamProducer } from './producer/stream-producer.ts';
export type { SendOptions } from './producer/stream-producer.ts';
export type { StreamProducerOptions } from './producer/options.ts';
export type { Batch } from './producer/outbox.ts';
export { StreamConsumer } from './consumer/stream-consumer.ts';
export type { StreamConsumerOptions } from './consumer/stream-consumer.ts';
export { StreamEvent } from './consumer/stream-event.ts';
export type { RetryOptions } from './consumer/stream-event.ts';
export { deadLetterGroup, deadLetterTopic } from './consumer/dead-letters.ts';
export { dispatch } from './dispatch/dispatch.ts';
export type { DispatchedJob, DispatchOptions, DispatchProgress } from './dispatch/dispatch.ts';

// For event systems.
export type {
  CloseOptions,
  Delivery,
  DurablePublisher,
  From,
  Message,
  Publisher,
  PublishOptions,
  Subscriber,
  SubscribeOptions,
  Subscription,
  TopicSettings,
} from './events.ts';
export { MemoryEvents } from './memory/memory-events.ts';
export type { MemoryEventsOptions } from './memory/memory-events.ts';
