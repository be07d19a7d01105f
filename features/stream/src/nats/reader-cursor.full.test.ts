import { closing } from '@muster/rigs/cleanup';
import { describe, expect, it } from 'vitest';
import { manage, natsServer } from '@muster/rigs/nats-servers';
import { lacks } from '@muster/rigs/servers';
import { acknowledge, bytesOf, messages, take } from '../testing/messages.ts';
import { jetStream } from './index.ts';

const [producer, stream] = ['one', 'muster-events-t'];

/** A reader that has got the events 1 and 2, and has acknowledged the first. */
async function begin() {
  const server = await natsServer();
  const events = await closing(jetStream({ servers: [server.url] }));
  await events.open('t', { keep: { ms: Infinity } });
  const reader = await events.subscribe('t');
  await events.publish('t', messages(1, 2), { producer });
  const both = await take(reader, 2);
  await acknowledge(reader, both.slice(0, 1));
  const forget = (): Promise<void> =>
    manage([server], async ({ consumers }) => {
      for (const { name } of await consumers.list(stream).next()) await consumers.delete(stream, name);
    });
  return { server, events, reader, open: both.slice(1), forget };
}

describe.skipIf(lacks('nats-server'))('A reader without a group that NATS has forgotten', { timeout: 60_000 }, () => {
  it('gets the event that it had retried', async () => {
    const { events, reader, open, forget } = await begin();
    for (const delivery of open) await reader.retry?.(delivery, 3_600_000);
    await forget();
    await events.publish('t', messages(3, 3), { producer });
    expect(bytesOf(await take(reader, 1))).toEqual([2]);
  });

  it('fails if an event was deleted behind an older one', async () => {
    const { server, events, reader, open, forget } = await begin();
    await acknowledge(reader, open);
    await forget();
    await events.publish('t', messages(3, 4), { producer });
    await manage([server], ({ streams }) => streams.deleteMessage(stream, 3));
    await expect(reader.read(1)).rejects.toMatchObject({ code: 'fenced' });
  });
});
