export { redisPubSub } from './redis-pub-sub.ts';
export { redisStreams } from './redis-streams.ts';
export type { RedisEventsOptions } from './connection.ts';
