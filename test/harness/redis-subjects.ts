import { redisLogs } from '@muster/log/redis';
import { redisConnector } from '@muster/store/redis';
import { redisStreams } from '@muster/stream/redis';
import type { RedisSubjects } from '../../packages/backends/src/testing/redis-faults.ts';
import { connectorSubject, eventsSubject, logSubject } from '../../packages/backends/src/testing/subjects.ts';

export const redisSubjects: RedisSubjects = (given, size) => {
  const options = { ...given, report: () => {} };
  return {
    redisConnector: async () => connectorSubject(await redisConnector(options), size),
    redisLogs: async () => logSubject(await redisLogs(options), size),
    redisStreams: async () => eventsSubject(await redisStreams(options), size),
  };
};
