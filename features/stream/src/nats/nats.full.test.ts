import { afterAll, beforeAll, describe, it } from 'vitest';
import { lacks, startNats, type TestServer } from '@muster/rigs/servers';
import { eventsSuite } from '../testing/index.ts';
import { jetStream, natsCore } from './index.ts';

describe.skipIf(lacks('nats-server'))('With a real NATS server,', () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await startNats();
  });
  afterAll(() => server.stop());

  eventsSuite({ describe, it }, 'jetStream', {
    isDurable: true,
    async open() {
      const events = await jetStream({ servers: [server.url] });
      return { publisher: events, subscriber: events };
    },
  });

  eventsSuite({ describe, it }, 'natsCore', {
    isDurable: false,
    async open() {
      const events = await natsCore({ servers: [server.url] });
      return { publisher: events, subscriber: events };
    },
  });
});
