import { createServer, connect, type AddressInfo, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { manage, natsServer } from '@muster/rigs/nats-servers';
import { lacks, poll } from '@muster/rigs/servers';
import { bytesOf, messages, take } from '../testing/messages.ts';
import { Gaps } from './gaps.ts';
import { jetStream } from './index.ts';

/** A reader that has asked for 5 messages and got those with these counts, before its connection broke. */
function broken(counts: readonly number[]): Gaps {
  const gaps = new Gaps();
  gaps.close({ consumer_seq: 0, stream_seq: 10 });
  gaps.expect(5);
  for (const count of counts) gaps.hear(count, 10 + count);
  gaps.broke();
  return gaps;
}

it('A reader takes no messages for lost that another member of its group may have', () => {
  expect(broken([1, 2]).close({ consumer_seq: 4, stream_seq: 14 })).toEqual([13, 14]);
  expect(broken([1, 3]).close({ consumer_seq: 4, stream_seq: 14 })).toEqual([]);
  expect(broken([1, 2]).close({ consumer_seq: 6, stream_seq: 16 })).toEqual([]);
  expect(broken([1, 2]).close({ consumer_seq: 1, stream_seq: 11 })).toEqual([]);
});

it.skipIf(lacks('nats-server'))(
  'Events that were lost with a connection come before later ones, and count no attempt',
  { timeout: 60_000 },
  async () => {
    const server = await natsServer();
    const [sockets, link] = [new Set<Socket>(), { swallows: false }];
    const proxy = createServer((near) => {
      const far = connect(server.port, '127.0.0.1');
      for (const socket of [near, far]) sockets.add(socket.on('error', () => {}));
      near.pipe(far).on('data', (bytes: Buffer) => link.swallows || near.write(bytes));
    });
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    const cut = (): void => sockets.forEach((socket) => socket.destroy());
    onTestFinished(() => void (cut(), proxy.close()));
    const urls = [server.url, `nats://127.0.0.1:${(proxy.address() as AddressInfo).port}`] as const;
    const [sending, reading] = [
      await jetStream({ servers: [urls[0]] }),
      await jetStream({ servers: [urls[1]], report() {} }),
    ];
    onTestFinished(() => Promise.all([sending.close(), reading.close()]).then(() => {}));
    const until = (holds: (waiting: number, pending: number) => boolean): Promise<unknown> =>
      poll(async () => {
        const info = await manage([server], ({ consumers }) => consumers.info('muster-events-t', 'a'));
        return holds(info.num_waiting, info.num_ack_pending) || undefined;
      });

    const all = take(await reading.subscribe('t', { group: 'a' }), 80);
    await until((waiting) => waiting > 0);
    link.swallows = true;
    await sending.publish('t', messages(1, 50), { producer: 'one' });
    await until((_, pending) => pending === 50);
    cut();
    link.swallows = false;
    await sending.publish('t', messages(51, 80), { producer: 'one' });
    expect(bytesOf(await all)).toEqual(Array.from({ length: 80 }, (_, at) => at + 1));
    expect(new Set((await all).map(({ attempt }) => attempt))).toEqual(new Set([1]));
  },
);
