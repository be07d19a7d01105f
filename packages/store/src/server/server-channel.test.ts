import type { Link, LinkEnd, LinkHandler, Message } from '@muster/rexi';
import { CloseCode, constants, ownBuild, peerOf, ProtocolError } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { pattern } from '../testing/pattern.ts';
import { Batch } from './channel-codec.ts';
import { ServerChannel } from './server-channel.ts';
import { ringsOf, type SharedMemory } from './ring.ts';

/** A line over a link that only writes down what is done with it. */
function setup(hear: (message: Message) => void = () => {}) {
  const clock = virtualClock();
  const done: string[] = [];
  const sent: Uint8Array[] = [];
  let handler: LinkHandler | undefined;
  const link = {
    peer: peerOf({ role: 'peer', id: 'p', incarnation: '0'.repeat(16) }, ownBuild),
    queued: 0,
    handle: (given: LinkHandler) => void (handler = given),
    send: (parts: readonly Uint8Array[]) => void sent.push(Buffer.concat(parts)),
    pause: () => void done.push('pause'),
    resume: () => void done.push('resume'),
    close: (code: number) => void done.push(`close ${code}`),
    abort: () => void done.push('abort'),
  } satisfies Link;
  const ends: LinkEnd[] = [];
  const ended = (end: LinkEnd): void => void ends.push(end);
  const line = new ServerChannel(link, { clock, constants: constants(), message: hear, ended, maxQueued: 2 ** 24 });
  const says = (message: Message): void => {
    const batch = new Batch();
    batch.add(message);
    for (const parts of batch.take()) handler?.frame(Buffer.concat(parts));
  };
  return { clock, line, link, done, sent, ends, says, drained: () => handler?.drained() };
}

const request = { type: 'request', id: 1, name: 'get', value: pattern(22) } as const;

describe('a connection to an object server', () => {
  it('sends everything of one turn in one frame', async () => {
    const { clock, line, sent } = setup();
    await clock.settle();
    sent.length = 0;
    for (let i = 0; i < 64; i += 1) line.send(request);
    expect(sent).toHaveLength(0);
    await clock.settle();
    expect(sent).toHaveLength(1);
  });

  it('does not overwrite data that the kernel has not accepted', async () => {
    const { clock, line, link } = setup();
    const kept: Uint8Array[] = [];
    link.send = (parts) => void kept.push(...parts);
    link.queued = 1;
    line.send(request);
    await clock.settle();
    const before = kept.map((part) => Buffer.from(part));
    line.send({ ...request, id: 2, value: pattern(100) });
    await clock.settle();
    expect(kept.slice(0, before.length)).toEqual(before);
  });

  it('stops reading from a peer that does not read', async () => {
    const { clock, line, link, done, drained } = setup();
    link.queued = 17 * 2 ** 20;
    line.send(request);
    await clock.settle();
    expect(done).toEqual(['pause']);
    link.queued = 0;
    drained();
    expect(done).toEqual(['pause', 'resume']);
  });

  it('does not consider a peer silent while it is not reading from it', async () => {
    const { clock, line, link, done, drained } = setup();
    link.queued = 17 * 2 ** 20;
    line.send(request);
    for (let second = 0; second < 15; second += 1) {
      await clock.pass(1_000);
      link.queued -= 2 ** 20;
    }
    link.queued = 0;
    drained();
    await clock.pass(1_500);
    expect(done).toEqual(['pause', 'resume']);
  });

  it('ends after the write timeout without an answer, unless the peer still sends', async () => {
    const { clock, done, says } = setup();
    for (let second = 0; second < 30; second += 1) {
      says({ type: 'heartbeat', stamp: second });
      await clock.pass(1_000);
    }
    expect(done).toEqual([]);
    await clock.pass(11_000);
    expect(done).toEqual([`close ${CloseCode.stalled}`, 'abort']);
  });

  it('lets chunks wait for room in shared memory, while other messages overtake them', async () => {
    const { clock, line, sent, says } = setup();
    const memory: SharedMemory = { size: 60_000, write: () => true, read: () => true, close: () => {} };
    line.share(ringsOf(memory).client);
    await clock.settle();
    sent.length = 0;
    for (const offset of [0, 18_000, 36_000])
      line.send({ type: 'object-chunk', id: 1, offset, bytes: pattern(18_000) });
    line.send(request);
    await clock.settle();
    expect(sent.map(({ length }) => length)).toEqual([4 + 7 + 3 + 22, 8 + 11]);
    says({ type: 'object-ack', id: 0, bytes: 18_000 });
    await clock.settle();
    expect(sent).toHaveLength(3);
  });

  it('is closed if the peer violates the protocol, and ignores later messages', () => {
    const heard: Message[] = [];
    const { done, says } = setup((message) => {
      heard.push(message);
      throw new ProtocolError(CloseCode.badState, 'That was wrong.');
    });
    says(request);
    says(request);
    expect([heard.length, done]).toEqual([1, [`close ${CloseCode.badState}`]]);
  });
});
