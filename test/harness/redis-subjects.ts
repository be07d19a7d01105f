import { redisLogs } from '@muster/log/redis';
import { redisConnector } from '@muster/store/redis';
import { redisPubSub, redisStreams, type RedisEventsOptions } from '@muster/stream/redis';
import { expect, onTestFinished } from 'vitest';
import type { RedisSubjects } from '../../libs/backends/test/redis-faults.ts';
import { connectorSubject, eventsSubject, logSubject } from '../../libs/backends/test/subjects.ts';

export const redisSubjects: RedisSubjects = (given, size) => {
  const options = { ...given, report: () => {} };
  return {
    redisConnector: async () => connectorSubject(await redisConnector(options), size),
    redisLogs: async () => logSubject(await redisLogs(options), size),
    redisStreams: async () => eventsSubject(await redisStreams(options), size),
  };
};

/** A publisher and a subscriber of `redisPubSub`. The returned function waits until a new event gets through on each topic. */
export async function broadcasting(given: RedisEventsOptions): Promise<() => Promise<void>> {
  const options = { ...given, report: () => {} };
  const [publisher, subscriber] = [await redisPubSub(options), await redisPubSub(options)];
  onTestFinished(async () => void (await Promise.all([publisher.close(), subscriber.close()])));
  // In a cluster, their channels are in both halves of the slots.
  const topics = ['a', 'b', 'c', 'd'];
  const heard = new Map<string, unknown>();
  for (const topic of topics) {
    const reader = await subscriber.subscribe(topic);
    const listen = async (): Promise<void> => {
      for (let found; (found = await reader.read(100));) heard.set(topic, found.at(-1)?.bytes[0]);
    };
    listen().catch((error: unknown) => heard.set(topic, error));
  }
  let round = 0;
  return async () => {
    const message = { number: (round += 1), bytes: Uint8Array.of(round), hasObject: false };
    const sendAndLook = async (): Promise<unknown[]> => {
      await Promise.allSettled(topics.map((topic) => publisher.publish(topic, [message], { producer: 'one' })));
      return topics.map((topic) => heard.get(topic));
    };
    await expect.poll(sendAndLook, { timeout: 30_000 }).toEqual(topics.map(() => round));
  };
}
