import { closing } from '@muster/rigs/cleanup';
import { connect } from '@nats-io/transport-node';
import { describe, expect, it, onTestFinished } from 'vitest';
import { natsServer } from '@muster/rigs/nats-servers';
import { natsLogs } from '../../libs/log/src/stores/nats.ts';
import { natsConnector } from '../../packages/store/src/connectors/nats.ts';
import { lacks } from '@muster/rigs/servers';
import { jetStream } from '../../features/stream/src/nats/index.ts';

describe.skipIf(lacks('nats-server'))('While another client subscribes to all of NATS,', { timeout: 60_000 }, () => {
  it('connector, log and event system make a lost stream again', async () => {
    const options = { servers: [(await natsServer()).url] };
    const all = await Promise.all([natsConnector(options), natsLogs(options), jetStream(options), connect(options)]);
    onTestFinished(async () => void (await Promise.all(all.map((one) => one.close()))));
    const [connector, logs, events, watcher] = all;
    const [log, value] = [logs.open('a'), Buffer.from('x')];
    await log.append([value]);
    watcher.subscribe('>', { callback: () => {} });
    for (const stream of ['MUSTER', 'MUSTER_LOG', 'muster-producers'])
      await watcher.request(`$JS.API.STREAM.DELETE.${stream}`, '', { timeout: 10_000 });
    const opening = events.open('topic', { producer: 'one' });
    const [key, position] = await Promise.all([connector.put(value), log.append([value]), opening]);
    expect([await connector.exists(key), position]).toEqual([true, 1]);
  });
});

it.skipIf(lacks('nats-server'))(
  'An event system refuses a stream for its producers that would keep nothing',
  async () => {
    const options = { servers: [(await natsServer()).url] };
    const operator = await closing(connect(options));
    const config = { name: 'muster-producers', subjects: ['muster.producers.>'], retention: 'interest' };
    await operator.request('$JS.API.STREAM.CREATE.muster-producers', JSON.stringify(config), { timeout: 10_000 });
    await expect(jetStream(options)).rejects.toThrow('the retention "interest"');
  },
  60_000,
);
