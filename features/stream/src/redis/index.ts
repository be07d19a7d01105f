/** The entry point of the Redis event systems: `redisStreams` stores events, and `redisPubSub` broadcasts them. */

export { redisPubSub } from './redis-pub-sub.ts';
export { redisStreams } from './redis-streams.ts';
export type { RedisEventsOptions } from './connection.ts';
