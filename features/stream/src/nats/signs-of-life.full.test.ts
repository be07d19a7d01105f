import { systemClock, type Clock } from '@muster/base';
import { closing } from '@muster/rigs/cleanup';
import { describe, expect, it } from 'vitest';
import { manage, natsServer } from '@muster/rigs/nats-servers';
import { lacks } from '@muster/rigs/servers';
import { bytesOf, messages, take } from '../testing/messages.ts';
import { jetStream } from './index.ts';
import { ackWait } from './topic-layout.ts';

const producer = 'one';
/** A process with this clock sends no signs of life. */
const silent: Clock = { ...systemClock, after: () => ({ cancel() {} }) };

async function open({ url }: { readonly url: string }, clock?: Clock): ReturnType<typeof jetStream> {
  return closing(jetStream({ servers: [url], clock, report: () => {} }));
}

describe.skipIf(lacks('nats-server'))('On NATS,', () => {
  it('a reader that lives keeps its event for longer than one that has died', async () => {
    const server = await natsServer();
    const after: Clock['after'] = (ms, fire) => systemClock.after(ms === ackWait / 3 ? 50 : ms, fire);
    const [events, dead] = [await open(server, { ...systemClock, after }), await open(server, silent)];
    await events.open('t', { groups: ['a'] });
    await events.publish('t', messages(1, 2), { producer });
    for (const system of [events, dead]) await take(await system.subscribe('t', { group: 'a' }), 1);
    await manage([server], ({ consumers }) => consumers.update('muster-events-t', 'a', { ack_wait: 3e9 }));
    expect(bytesOf(await take(await events.subscribe('t', { group: 'a' }), 1))).toEqual([2]);
  });
});
