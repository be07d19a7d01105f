// For `muster topics`. Users cannot import it.
export type { TopicReport, Topics } from '../brokers.ts';
export { jetStreamTopics } from '../nats/jetstream.ts';
export { redisTopics } from '../redis/redis-streams.ts';
export { resend } from './resend.ts';
export type { Resent } from './resend.ts';
