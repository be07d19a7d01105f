import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { firstBuild, ownBuild } from '../capabilities.ts';
import { peerOf, tooOld } from '../peer.ts';
import { constants } from '../constants.ts';
import { Codec, layoutOf, maySkip, type Layouts } from '../message/codec.ts';
import { layouts, type Layout } from '../message/layouts.ts';
import type { Message } from '../message/message.ts';
import { anyMessage } from '../../test/spoken.ts';
import { virtualClock } from '@muster/base/testing';
import { Channel } from './channel.ts';
import { Inbox } from './inbox.ts';
import { ScriptedLink } from '../../test/scripted-link.ts';

/** The messages of the first release, with their fields. */
const first: Layouts = Object.fromEntries(
  Object.entries<Layout>(layouts).flatMap(([type, layout]) => {
    if (layout.needs !== undefined) return [];
    const fields = Object.fromEntries(Object.entries<object>(layout.fields).filter(([, field]) => !('needs' in field)));
    return [[type, { ...layout, fields }]];
  }),
);
const reader = new Codec(first);

function conversation(link: ScriptedLink) {
  const clock = virtualClock();
  const handler = { message: () => undefined, ended: () => undefined, broken: () => true };
  return { clock, channel: new Channel(link, { clock, constants: constants(), handler }) };
}

/** Reads all messages of a link like the first release, which must know each message and field. */
function readBy(codec: Codec, { sent }: ScriptedLink): Message[] {
  const inbox = new Inbox(constants());
  return sent.flatMap((frame) =>
    inbox.take(frame).map(({ unread: bytes }) => {
      expect(bytes[0], 'there are no added fields').not.toBe(0);
      return codec.decode(bytes) as Message;
    }),
  );
}

const isReleased = (type: Message['type']): boolean => layoutOf(type).needs === undefined;

describe('A peer of the first release', () => {
  it('gets nothing that it does not know', () => {
    fc.assert(
      fc.property(fc.array(anyMessage, { maxLength: 20 }), (messages) => {
        const link = new ScriptedLink('worker', firstBuild);
        const { clock, channel } = conversation(link);
        const known = messages.filter(({ type }) => isReleased(type) || maySkip(type));
        for (const message of known) channel.send(message);
        clock.runSoon();
        const said = readBy(reader, link).filter(({ type }) => type !== 'heartbeat');
        const expected = known.filter(({ type }) => isReleased(type) && type !== 'heartbeat');
        expect(said.map(({ type }) => type).sort()).toEqual(expected.map(({ type }) => type).sort());
      }),
      { numRuns: 300, interruptAfterTimeLimit: 4_000 },
    );
  });

  it('gets nothing more if its session continues over a link with more capabilities', () => {
    const link = new ScriptedLink('worker', firstBuild);
    const { clock, channel } = conversation(link);
    clock.runSoon();
    link.end({ by: 'silent', code: 1006, reason: '' });
    const next = new ScriptedLink('worker', ownBuild);
    channel.send({ type: 'go-away', reason: 'before', left: 7 });
    channel.move(next, 0);
    channel.send({ type: 'go-away', reason: 'after', left: 7 });
    clock.runSoon();
    const told = readBy(reader, next).filter(({ type }) => type === 'go-away');
    expect(told).toEqual(['before', 'after'].map((reason) => ({ type: 'go-away', reason })));
  });
});

it('causes an error with both versions if it would need an unknown message', () => {
  const peer = peerOf({ role: 'worker', id: 'w', incarnation: '0'.repeat(16) }, firstBuild);
  expect(tooOld(peer, 'does not know "x"').message).toBe(
    `The worker "w" runs version 0.1.0, which does not know "x"; this side runs ${ownBuild.version}. Upgrade the older one.`,
  );
  const strict = Object.entries<Layout>(layouts).filter(([, { needs, tag }]) => needs !== undefined && tag < 128);
  for (const [type] of strict) {
    const link = new ScriptedLink('worker', firstBuild);
    const { channel } = conversation(link);
    expect(() => channel.send({ type } as Message)).toThrow(
      expect.objectContaining({ code: 'version_mismatch', message: expect.stringContaining('0.1.0') }),
    );
  }
});
