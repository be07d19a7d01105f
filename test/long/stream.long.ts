import { rounds } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { jetStream } from '../../features/stream/src/nats/index.ts';
import { redisStreams } from '../../features/stream/src/redis/index.ts';
import { lacks, startBroker } from '@muster/rigs/servers';
import { throughRestarts } from '../../features/stream/test/restarts.ts';

const events = rounds(200_000);

describe(`${events} events, while their broker is killed, stopped and frozen,`, () => {
  const brokers = {
    'redis-server': (port: number) => redisStreams({ url: `redis://127.0.0.1:${port}` }),
    'nats-server': (port: number) => jetStream({ servers: [`nats://127.0.0.1:${port}`] }),
  } as const;
  it.for(['redis-server', 'nats-server'] as const)(
    'all arrive, in the order of their producer: %s',
    async (program, { skip }) => {
      skip(lacks(program));
      const broker = await startBroker[program]();
      try {
        const options = {
          broker,
          open: () => brokers[program](broker.port),
          count: events / 2,
          faults: rounds(6),
          every: 1_000,
        };
        const report = await throughRestarts(options);
        console.log(program, report);
        expect(report).toMatchObject({ accepted: events, lost: 0, early: 0 });
        expect(report.restarts).toBeGreaterThan(1);
      } finally {
        await broker.stop();
      }
    },
  );
});
