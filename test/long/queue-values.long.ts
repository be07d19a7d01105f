import { lacks, startBroker } from '@muster/rigs/servers';
import { afterAll, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { expectKeptIn } from '../harness/queue-values.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

it.for(['redis', 'nats'] as const)(
  'On %s, values go with their job, and the others outlast that and a kill',
  async (kind, { skip }) => {
    skip(lacks(`${kind}-server`));
    const server = await startBroker[`${kind}-server`]();
    onTestFinished(() => server.stop());
    await expectKeptIn(lab, {
      kind,
      ...(kind === 'redis' ? { url: server.url } : { servers: [server.url] }),
      trustServer: true,
    });
  },
);
