import { describe, expect, it } from 'vitest';
import { CloseCode } from '../close-code.ts';
import { constants } from '../constants.ts';
import type { Reader } from '../message/layout.ts';
import { Inbox } from './inbox.ts';
import { frameOf, rawFrame } from '../../test/scripted-link.ts';

const KiB = 1024;
const [whole, first, middle, last] = [3, 1, 0, 2];
const bytes = (text: string): Buffer => Buffer.from(text);
const texts = (messages: readonly Reader[]): string[] => messages.map(({ unread }) => unread.toString());
const refused = (closeCode: number): unknown => expect.objectContaining({ code: 'protocol_error', closeCode });

describe('rule 13: an invalid frame is rejected with badFrame', () => {
  it.each([
    ['no byte', Buffer.of()],
    ['a header without a piece', rawFrame(0, 1)],
    ['an incomplete header', rawFrame(0, 1, [whole, bytes('x')]).subarray(0, 11)],
    ['an unknown kind of traffic', rawFrame(2, 1, [whole, bytes('x')])],
    ['unknown flags', rawFrame(0, 1, [4, bytes('x')])],
    [
      'an incomplete header of a second piece',
      Buffer.concat([rawFrame(0, 1, [whole, bytes('x')]), Buffer.of(3, 0, 0, 0)]),
    ],
    ['a piece that exceeds the frame', rawFrame(0, 1, [whole, bytes('xy')]).subarray(0, -1)],
    ['an empty piece', rawFrame(0, 1, [whole, bytes('')])],
    ['an empty piece of a longer message', rawFrame(0, 1, [first, bytes('')])],
    ['a piece after an unfinished message', rawFrame(0, 1, [first, bytes('a')], [last, bytes('b')])],
    ['a message without a start', rawFrame(0, 1, [last, bytes('x')])],
    ['the number 0', frameOf('control', 0, bytes('x'))],
    ['a number that is too high', frameOf('control', 2, bytes('x'))],
  ])('%s', (_what, frame) => {
    expect(() => new Inbox(constants()).take(frame)).toThrow(refused(CloseCode.badFrame));
  });

  it('a repeated frame, and one after a gap', () => {
    for (const number of [1, 2, 4, 2 ** 47]) {
      const inbox = new Inbox(constants());
      inbox.take(frameOf('body', 1, bytes('a')));
      inbox.take(frameOf('control', 2, bytes('b')));
      expect(() => inbox.take(frameOf('body', number, bytes('c')))).toThrow(refused(CloseCode.badFrame));
    }
  });

  it('a message within another one', () => {
    const inbox = new Inbox(constants());
    inbox.take(rawFrame(1, 1, [first, bytes('a')]));
    expect(() => inbox.take(frameOf('body', 2, bytes('b')))).toThrow(refused(CloseCode.badFrame));
  });
});

describe('rule 13: anything too large is rejected with tooLarge', () => {
  it('a frame of more than 64 KiB, whatever frames this side sends', () => {
    const frame = (size: number): Buffer => frameOf('body', 1, Buffer.alloc(size - 12));
    expect(() => new Inbox(constants()).take(frame(64 * KiB + 1))).toThrow(refused(CloseCode.tooLarge));
    expect(new Inbox(constants({ frame: 100 })).take(frame(64 * KiB))).toHaveLength(1);
  });

  it('a frame above the size of this conversation, if that is larger', () => {
    const larger = { ...constants(), frame: 80 * KiB };
    const frame = (size: number): Buffer => frameOf('body', 1, Buffer.alloc(size - 12));
    expect(new Inbox(larger).take(frame(80 * KiB))).toHaveLength(1);
    expect(() => new Inbox(larger).take(frame(80 * KiB + 1))).toThrow(refused(CloseCode.tooLarge));
  });

  it('a message of more than 16 MiB, at the piece that exceeds it, before memory is allocated', () => {
    const inbox = new Inbox(constants());
    const piece = Buffer.alloc(64 * KiB - 12);
    const fits = Math.floor((16 * 2 ** 20) / piece.length);
    for (let number = 1; number <= fits; number++)
      inbox.take(rawFrame(1, number, [number === 1 ? first : middle, piece]));
    const before = process.memoryUsage().arrayBuffers;
    expect(() => inbox.take(rawFrame(1, fits + 1, [middle, piece]))).toThrow(refused(CloseCode.tooLarge));
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(2 ** 20);
  });

  it('but not a message of exactly that size', () => {
    const inbox = new Inbox(constants({ message: 10 }));
    inbox.take(rawFrame(1, 1, [first, bytes('12345')]));
    expect(texts(inbox.take(rawFrame(1, 2, [last, bytes('67890')])))).toEqual(['1234567890']);
    inbox.take(rawFrame(1, 3, [first, bytes('12345')]));
    expect(() => inbox.take(rawFrame(1, 4, [last, bytes('678901')]))).toThrow(refused(CloseCode.tooLarge));
  });
});

describe('messages', () => {
  it('are assembled by kind of traffic, with control messages in between', () => {
    const inbox = new Inbox(constants());
    expect(inbox.take(rawFrame(1, 1, [whole, bytes('a')], [first, bytes('b1')]))).toHaveLength(1);
    expect(texts(inbox.take(frameOf('control', 2, bytes('kill'), bytes('ack'))))).toEqual(['kill', 'ack']);
    expect(inbox.take(rawFrame(1, 3, [middle, bytes('b2')]))).toEqual([]);
    expect(texts(inbox.take(rawFrame(1, 4, [last, bytes('b3')], [whole, bytes('c')])))).toEqual(['b1b2b3', 'c']);
  });

  it("do not keep the socket's buffer in memory while they are incomplete", () => {
    const inbox = new Inbox(constants());
    const frame = rawFrame(1, 1, [first, bytes('a')]);
    inbox.take(frame);
    frame.fill(0xff);
    expect(texts(inbox.take(rawFrame(1, 2, [last, bytes('b')])))).toEqual(['ab']);
  });
});

describe('An ack is due', () => {
  it('on request, not after some bytes', () => {
    const inbox = new Inbox(constants({ inFlight: 8_000 }));
    inbox.take(frameOf('body', 1, Buffer.alloc(5_000)));
    expect(inbox.due).toBeUndefined();
    inbox.take(rawFrame(129, 2, [whole, bytes('a')]));
    expect(inbox.due).toBe(2);
    inbox.acked();
    expect([inbox.due, inbox.unacked]).toEqual([undefined, undefined]);
  });
});
