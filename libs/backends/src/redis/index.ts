// The Redis connection that connectors, logs and event systems share, with its options, scripts and errors.

export { loadClient } from './client.ts';
export { RedisConnection } from './connection.ts';
export { redisRules } from './options.ts';
export type { RedisOptions } from './options.ts';
export { isRefusal } from './refusals.ts';
export { redisScript } from './script.ts';
export type { Script } from './script.ts';
export type { Argument } from './socket.ts';
export { WriteGuard } from './write-guard.ts';
