import { closing } from '@muster/rigs/cleanup';
import { createServer, connect, type AddressInfo } from 'node:net';
import { systemClock } from '@muster/base';
import { connect as connectTo } from '@nats-io/transport-node';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { manage, natsCluster, natsServer } from '@muster/rigs/nats-servers';
import { lacks, poll } from '@muster/rigs/servers';
import { bytesOf, messages, take } from '../testing/messages.ts';
import { jetStream } from './index.ts';
import { TopicLayout } from './topic-layout.ts';
import { Redelivery } from './redelivery.ts';

describe.skipIf(lacks('nats-server'))('Events come before later ones', { timeout: 60_000 }, () => {
  it.each(['has closed', 'goes on'])(
    'if their leader has stepped down since they were handed back by a reader that %s',
    async (fate) => {
      const servers = await natsCluster();
      const options = { servers: servers.map(({ url }) => url), replicas: 3, report() {} };
      const events = await closing(poll(() => jetStream(options).catch(() => undefined)));
      const first = await poll(() => events.subscribe('t', { group: 'a' }).catch(() => undefined));
      await events.publish('t', messages(1, 2), { producer: 'one' });
      const held = await take(first, 2);
      await (fate === 'goes on' ? first.handBack?.(held) : first.close());
      await events.publish('t', messages(3, 4), { producer: 'one' });

      const leader = async (): Promise<string | undefined> =>
        (await manage(servers, ({ consumers }) => consumers.info('muster-events-t', 'a'))).cluster?.leader;
      const [before, operator] = [await leader(), await connectTo({ servers: options.servers })];
      onTestFinished(() => operator.close());
      await operator.request('$JS.API.CONSUMER.LEADER.STEPDOWN.muster-events-t.a', '', { timeout: 20_000 });
      await poll(async () => ![before, undefined, ''].includes(await leader().catch(() => undefined)) || undefined);

      const all = await take(fate === 'goes on' ? first : await events.subscribe('t', { group: 'a' }), 4);
      expect([bytesOf(all), all.map(({ attempt }) => attempt)]).toEqual([
        [1, 2, 3, 4],
        [1, 1, 1, 1],
      ]);
    },
  );

  it('if they were on their way to a reader when it stopped hearing', async () => {
    const server = await natsServer();
    const link = { swallows: false };
    const proxy = createServer((near) => {
      const far = connect(server.port, '127.0.0.1');
      for (const socket of [near, far]) socket.on('error', () => {});
      near.pipe(far).on('data', (bytes: Buffer) => link.swallows || near.write(bytes));
    });
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void proxy.close());
    const direct = await jetStream({ servers: [server.url] });
    // Without timers, its close waits for this test.
    const clock = { ...systemClock, after: () => ({ cancel() {} }) };
    const far = await jetStream({ clock, servers: [`nats://127.0.0.1:${(proxy.address() as AddressInfo).port}`] });
    onTestFinished(() => Promise.all([direct.close(), far.close()]).then(() => {}));
    const info = () => manage([server], ({ consumers }) => consumers.info('muster-events-t', 'a'));
    const reader = await far.subscribe('t', { group: 'a' });
    const reading = reader.read(10);
    await poll(async () => (await info()).num_waiting > 0 || undefined);

    // Two events leave the server at the last moment, and never arrive.
    const late = vi.spyOn(Redelivery.prototype, 'hearOut').mockImplementationOnce(async function (
      this: Redelivery,
      asked,
    ) {
      const isAlone = await this.hearOut(asked);
      link.swallows = true;
      await direct.publish('t', messages(1, 2), { producer: 'one' });
      await poll(async () => (await info()).num_ack_pending === 2 || undefined);
      link.swallows = false;
      return isAlone;
    });
    onTestFinished(() => late.mockRestore());
    await Promise.all([reader.close(), reading]);
    await direct.publish('t', messages(3, 4), { producer: 'one' });
    expect(bytesOf(await take(await direct.subscribe('t', { group: 'a' }), 4))).toEqual([1, 2, 3, 4]);
  });
});

it.skipIf(lacks('nats-server'))(
  'A topic does not end while the replica that serves its group lags',
  { timeout: 60_000 },
  async () => {
    const events = await closing(jetStream({ servers: [(await natsServer()).url] }));
    await events.open('t', { groups: ['a'], producer: 'one' });
    const reader = await events.subscribe('t', { group: 'a' });
    // The state of the group from before the events.
    const real = vi.spyOn(TopicLayout.prototype, 'consumer');
    onTestFinished(() => real.mockRestore());
    expect(await reader.behind?.()).toBe(0);
    real.mockReturnValue(real.mock.results[0]?.value as ReturnType<TopicLayout['consumer']>);
    await events.publish('t', messages(1, 2), { producer: 'one' });
    await events.end('t', 'one');
    expect(await reader.read(1)).toHaveLength(1);
    expect(await reader.behind?.()).toBe(2);
  },
);
