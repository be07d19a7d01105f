import { expect, it, onTestFinished, vi } from 'vitest';
import { lacks, startBroker } from '@muster/rigs/servers';
import { messages, take } from '../testing/messages.ts';
import { Attempts } from './attempts.ts';
import { jetStream } from './index.ts';

it.skipIf(lacks('nats-server'))('A reader that closes keeps the order if its notes take too long', async () => {
  const server = await startBroker['nats-server']();
  const events = await jetStream({ servers: [server.url], report: () => {} });
  onTestFinished(() => events.close().finally(() => server.stop()));
  const reader = await events.subscribe('t', { group: 'a' });
  await events.publish('t', messages(1, 2), { producer: 'one' });
  await take(reader, 2);
  await events.publish('t', messages(3, 3), { producer: 'one' });
  const write = vi.spyOn(Attempts.prototype, 'write').mockReturnValue(new Promise(() => {}));
  await reader.close().finally(() => write.mockRestore());
  const found = await take(await events.subscribe('t', { group: 'a' }), 3);
  expect(found.map(({ bytes, attempt }) => `${bytes[0]}/${attempt}`)).toEqual(['1/1', '2/1', '3/1']);
});
