import { closing } from '@muster/rigs/cleanup';
import { describe, expect, it } from 'vitest';
import type { NatsOptions } from '../../libs/backends/src/index.ts';
import { FaultSuite } from '../../libs/backends/test/fault-suite.ts';
import { manage, natsServer } from '@muster/rigs/nats-servers';
import { natsLogs } from '../../libs/log/src/stores/nats.ts';
import { natsConnector } from '../../packages/store/src/connectors/nats.ts';
import { lacks } from '@muster/rigs/servers';
import { jetStream, natsCore } from '../../features/stream/src/nats/index.ts';
import { natsSubjects } from '../harness/nats-subjects.ts';

describe.skipIf(lacks('nats-server'))('On a NATS with limits, connector, log and events', { timeout: 60_000 }, () => {
  it('keep to the limits of requests', async () => {
    const { url } = await natsServer('', 'limits { max_request_batch: 5, max_ack_pending: 50 }');
    const suite = await FaultSuite.open(natsSubjects({ servers: [url] }));
    await suite.expectWrites(40);
    await suite.expectNothingLost();
  });

  it.for(['max_payload', 'max_msg_size'])('keep to %s, and name it when it is too small', async (limit) => {
    const limited = async (bytes: number): Promise<NatsOptions> => {
      const server = await natsServer(limit === 'max_payload' ? `max_payload: ${bytes}` : '');
      const options = { servers: [server.url] };
      if (limit === 'max_payload') return options;
      await Promise.all([closing(natsLogs(options)), closing(natsConnector(options))]);
      for (const name of ['MUSTER', 'MUSTER_LOG'])
        await manage([server], ({ streams }) => streams.update(name, { max_msg_size: bytes }));
      return options;
    };
    const [small, tiny] = [await limited(20_000), await limited(1_024)];
    const [connector, store] = [await closing(natsConnector(small)), await closing(natsLogs(small))];
    expect(await connector.get(await connector.put(Buffer.alloc(100_000)))).toHaveLength(100_000);
    const [log, message] = [store.open('a'), expect.stringContaining(limit) as string];
    await Promise.all(Array.from({ length: 50 }, () => log.append([Buffer.alloc(1_000)])));
    await expect(log.append([Buffer.alloc(20_000)])).rejects.toMatchObject({ code: 'too_large', message });
    for (const open of [natsConnector, natsLogs])
      await expect(open(tiny)).rejects.toMatchObject({ code: 'bad_options', message });
  });

  it('name a max_msg_size that was set after they have opened', async () => {
    const server = await natsServer();
    const log = (await closing(natsLogs({ servers: [server.url] }))).open('a');
    await manage([server], ({ streams }) => streams.update('MUSTER_LOG', { max_msg_size: 1_000 }));
    await expect(log.append([Buffer.alloc(2_000)])).rejects.toThrow('max_msg_size');
  });

  it('get the last connection that a server allows, and then name max_connections', async () => {
    const servers = [(await natsServer('max_connections: 30')).url];
    for (let n = 0; n < 30; n += 1) await closing(natsCore({ servers, report: () => {} }));
    for (const open of Object.values(natsSubjects({ servers })))
      await expect(open()).rejects.toThrow('max_connections');
  });

  it('name a limit of subscriptions that leaves no room for answers', async () => {
    const servers = [(await natsServer('max_subscriptions: 1')).url];
    await expect(jetStream({ servers, timeout: 3_000 })).rejects.toThrow('maximum subscriptions');
  });

  it('fail a subscription for which a new connection has no room', async () => {
    const server = await natsServer();
    const events = await closing(natsCore({ servers: [server.url], report: () => {} }));
    await events.subscribe('a');
    const second = await events.subscribe('b');
    await server.restartWith('max_subscriptions: 1');
    await expect(second.read(1)).rejects.toThrow('maximum subscriptions');
  });

  it('read a long log in an account that has no room for another consumer', async () => {
    const server = await natsServer(
      'no_auth_user: a\naccounts { A { jetstream { max_consumers: 1 }, users: [{ user: a }] } }',
    );
    const suite = (await FaultSuite.open(natsSubjects({ servers: [server.url] }))).only('log');
    await manage([server], ({ consumers }) =>
      consumers.add('MUSTER_LOG', { durable_name: 'other', ack_policy: 'explicit' }),
    );
    await suite.expectWrites(40);
    await suite.expectNothingLost();
  });
});
