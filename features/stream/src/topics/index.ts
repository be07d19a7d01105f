// The entry point for the command `muster topics`, which lists and repairs topics. Users cannot import it.
export type { TopicReport, Topics } from '../brokers.ts';
export { jetStreamTopics } from '../nats/jetstream.ts';
export { redisTopics } from '../redis/redis-streams.ts';
export { resend } from './resend.ts';
export type { Resent } from './resend.ts';
