import { describe, expect, it } from 'vitest';
import { lacks, startBroker } from '@muster/rigs/servers';
import { jetStream } from './nats/index.ts';
import { redisStreams } from './redis/index.ts';
import { throughRestarts } from '../test/restarts.ts';

describe('While its broker is killed, stopped and frozen, a stream loses no accepted event and keeps the order of each producer:', () => {
  const brokers = {
    'redis-server': (port: number) => redisStreams({ url: `redis://127.0.0.1:${port}` }),
    'nats-server': (port: number) => jetStream({ servers: [`nats://127.0.0.1:${port}`] }),
  } as const;
  it.for(['redis-server', 'nats-server'] as const)('%s', async (program, { skip }) => {
    skip(lacks(program));
    const broker = await startBroker[program]();
    try {
      const options = { broker, open: () => brokers[program](broker.port), count: 10_000, faults: 3, every: 300 };
      const report = await throughRestarts(options);
      expect(report).toMatchObject({ accepted: 20_000, lost: 0, early: 0 });
      expect(report.restarts).toBeGreaterThan(1);
    } finally {
      await broker.stop();
    }
  });
});
