import { ProtocolError } from '@muster/base';
import { describe, expect, it } from 'vitest';
import { CloseCode } from '../close-code.ts';
import type { Message } from '../message/message.ts';
import { readFrame } from './frame.ts';
import { alive, frameOf, rows, talk, type Talk, type TalkOptions } from '../../test/scripted-link.ts';

const KiB = 1024;
/** A link begins with an eighth of `inFlight`, here 256 KiB, in frames of an eighth of that. */
const wide = { inFlight: 2_048 * KiB };
const ack = (frame: number): Message => ({ type: 'session-ack', frame });
const hex = (bytes: Uint8Array = Buffer.of()): string => Buffer.from(bytes).toString('hex');
const kill = (...counters: number[]): Message => ({ type: 'kill', confirm: 0, grace: 0, counters });

describe('A channel', () => {
  it('sends nothing in the current turn, then one frame per kind of traffic', () => {
    const { clock, link, channel } = talk();
    clock.runSoon();
    const before = link.sent.length;
    for (let counter = 1; counter <= 100; counter++) channel.send(kill(counter));
    for (let first = 0; first < 10; first++) channel.send(rows(100, first));
    expect(link.sent).toHaveLength(before);
    clock.runSoon();
    expect(link.sent.slice(before).map((frame) => readFrame(frame).pieces.length)).toEqual([100, 10]);
  });

  it('sends a message that is alone right away, and many at the end of their turn', () => {
    const next: (() => void)[] = [];
    const { clock, link, channel } = talk({ next: (run) => void next.push(run) });
    const runNext = (): void => next.splice(0).forEach((run) => run());
    runNext();
    const before = link.sent.length;
    channel.send(kill(1));
    runNext();
    expect(link.sent).toHaveLength(before + 1);
    for (const counter of [2, 3]) channel.send(kill(counter));
    runNext();
    expect(link.sent).toHaveLength(before + 2);
    for (const counter of [4, 5]) channel.send(kill(counter));
    runNext();
    expect(link.sent).toHaveLength(before + 2);
    clock.runSoon();
    expect(link.sent).toHaveLength(before + 3);
  });

  it('sends at once when it is hurried, except after a burst', () => {
    const { clock, link, channel } = talk();
    const hurried = (...counters: number[]): number => {
      clock.runSoon();
      const before = link.sent.length;
      for (const counter of counters) channel.send(kill(counter));
      channel.hurry();
      return link.sent.length - before;
    };
    expect([hurried(1), hurried(2, 3), hurried(4), hurried(5)]).toEqual([1, 1, 0, 1]);
    clock.runSoon();
    const kills = link.messages.flatMap((message) => (message.type === 'kill' ? message.counters : []));
    expect(kills).toEqual([1, 2, 3, 4, 5]);
  });

  it('passes on the messages of a frame in order, and keeps acks to itself', () => {
    const { clock, link, channel, heard } = talk();
    channel.send(rows(1));
    clock.runSoon();
    link.says({ type: 'stream-init', counter: 1 }, ack(1), { type: 'killed', confirm: 2 });
    expect(heard.messages.map(({ type }) => type)).toEqual(['stream-init', 'killed']);
  });

  it('holds body traffic back until an ack, and reports when there is room again', () => {
    const { clock, link, channel, heard } = talk();
    for (let first = 0; first < 20; first++) channel.send(rows(60 * KiB, first));
    clock.runSoon();
    const held = channel.bodyWaiting;
    expect(held).toBeGreaterThan(900 * KiB);
    while (channel.bodyWaiting >= 256 * KiB) {
      expect(heard.drained).toBe(0);
      link.says(ack(link.sent.length));
      clock.runSoon();
    }
    expect(heard.drained).toBe(1);
  });

  it('also reports room if little was left when the producer stopped', () => {
    const { clock, link, channel, heard } = talk();
    for (let first = 0; first < 5; first++) channel.send(rows(56 * KiB, first));
    expect(channel.bodyWaiting).toBeGreaterThan(256 * KiB);
    clock.runSoon();
    expect([channel.bodyWaiting > 0, heard.drained]).toEqual([true, 1]);
    link.says(ack(link.sent.length));
    clock.runSoon();
    expect(heard.drained).toBe(1);
  });

  it('knows how long its peer has not read', () => {
    const { clock, link, channel } = talk();
    clock.advance(5_000);
    expect(channel.unreadFor).toBe(0);
    for (let first = 0; first < 5; first++) channel.send(rows(60 * KiB, first));
    clock.runSoon();
    clock.advance(3_000);
    expect(channel.unreadFor).toBe(3_000);
    link.says(ack(7));
    expect(channel.unreadFor).toBe(0);
    clock.advance(1_000);
    expect(channel.unreadFor).toBe(1_000);
  });

  it('sends a heartbeat at each interval, from the first turn on', () => {
    const { clock, link } = talk();
    clock.advance(3_000);
    const beats = link.sent.map((frame) => readFrame(frame).pieces[0]?.content.unread).map(hex);
    expect(beats).toEqual([10_000, 11_000, 12_000, 13_000].map((stamp) => `18${stamp.toString(16).padStart(12, '0')}`));
  });
});

/** When the heartbeats were sent, by the stamps in them. */
function beats({ link }: Talk): number[] {
  const messages = link.sent.flatMap((frame) =>
    readFrame(frame).pieces.map(({ content: { unread: bytes } }) => hex(bytes)),
  );
  const heartbeats = messages.filter((text) => /^18/.test(text));
  return heartbeats.map((text) => Number.parseInt(text.slice(2), 16));
}

describe('A channel that sends heartbeats only as answers', () => {
  it('sends one for each of the peer, with what it has to ack, and nothing else by itself', () => {
    const talking = talk({ role: 'guardian', answers: true });
    const { clock, link } = talking;
    clock.advance(2_500);
    expect(link.sent).toEqual([]);
    link.says({ type: 'heartbeat', stamp: 1 });
    clock.advance(2_500);
    expect([beats(talking), link.messages]).toMatchObject([[12_500], [ack(1)]]);
  });
});

describe('A channel that takes turns with another one', () => {
  it('sends its heartbeats half an interval after each call', () => {
    const talking = talk();
    for (let second = 0; second < 3; second += 1) {
      talking.clock.advance(200);
      talking.channel.beatBetween();
      talking.clock.advance(800);
    }
    expect(beats(talking)).toEqual([10_000, 10_700, 11_700, 12_700]);
  });

  it('leaves at most one and a half intervals between two heartbeats', () => {
    const talking = talk();
    for (let calls = 0; calls < 30; calls += 1) {
      talking.clock.advance(100);
      talking.channel.beatBetween();
    }
    expect(beats(talking)).toEqual([10_000, 11_500, 13_000]);
  });
});

describe('A peer of which a heartbeat is missing', () => {
  it('is quiet after two intervals, which is reported at each one until something arrives', () => {
    const { clock, link, channel, heard } = talk();
    clock.advance(2_000);
    expect([heard.quiet, channel.works]).toEqual([0, true]);
    clock.advance(2_000);
    expect([heard.quiet, channel.works, heard.suspect]).toEqual([2, false, [true]]);
    link.says({ type: 'heartbeat', stamp: 1 });
    expect(channel.works).toBe(true);
    clock.advance(2_000);
    expect(heard.quiet).toBe(2);
  });
});

describe('rule 10: after three missed heartbeats, the peer is suspect, not down', () => {
  it('this is reported once, and ends with the next byte', () => {
    const { clock, link, channel, heard } = talk();
    clock.advance(3_000);
    expect(heard.suspect).toEqual([]);
    clock.advance(1_000);
    expect([heard.suspect, channel.isSuspect]).toEqual([[true], true]);
    clock.advance(5_000);
    expect([heard.suspect, link.said]).toEqual([[true], []]);
    link.says({ type: 'killed', confirm: 1 });
    expect([heard.suspect, channel.isSuspect]).toEqual([[true, false], false]);
    expect(channel.heard).toBe(clock.now());
  });

  it('any received byte counts as a heartbeat', () => {
    const talking = talk();
    for (let first = 0; first < 20; first++) {
      talking.clock.advance(2_500);
      talking.link.says(rows(1, first));
    }
    expect(talking.heard.suspect).toEqual([]);
  });

  it('silence during our own pause does not count', () => {
    const { clock, link, channel, heard } = talk();
    channel.pause();
    expect(link.paused).toBe(true);
    clock.advance(60_000);
    channel.resume();
    expect(link.paused).toBe(false);
    clock.advance(3_000);
    expect(heard.suspect).toEqual([]);
    clock.advance(1_000);
    expect(heard.suspect).toEqual([true]);
  });
});

describe('A peer that is silent until the write deadline', () => {
  it('is disconnected, because it may be gone', () => {
    const { clock, link } = talk();
    clock.advance(10_000);
    expect(link.said).toEqual([]);
    clock.advance(1_000);
    expect(link.said).toMatchObject([{ code: CloseCode.stalled }, { how: 'abort' }]);
  });

  it('is kept while the guardian still renews the session', () => {
    const { clock, link } = talk({ vouched: () => true });
    clock.advance(60_000);
    expect(link.said).toEqual([]);
  });
});

describe('rule 10: after a timer that is more than an interval late, the peer is not judged', () => {
  /** The clock of a stopped process: time passes, then all timers fire. */
  function stopped(options: TalkOptions, ms: number, stuck = false): Talk {
    const talking = talk(options);
    talking.link.stuck = stuck;
    alive(talking, 2_000);
    const { clock } = talking;
    const now = clock.now.bind(clock);
    let lost = 0;
    Object.assign(clock, { now: () => now() + lost });
    lost = ms;
    return talking;
  }

  it('until the waiting data was read', () => {
    const { clock, link, heard } = stopped({}, 60_000);
    clock.advance(1_000);
    expect(heard.suspect).toEqual([]);
    link.says({ type: 'heartbeat', stamp: 1 });
    clock.advance(3_000);
    expect(heard.suspect).toEqual([]);
  });

  it('but at the next timer, if nothing was waiting', () => {
    const { clock, heard } = stopped({}, 60_000);
    clock.advance(2_000);
    expect(heard.suspect).toEqual([true]);
  });

  it('nor for unwritten data during the stop', () => {
    const { clock, link } = stopped({}, 60_000, true);
    clock.advance(10_000);
    expect(link.said).toEqual([]);
    clock.advance(2_000);
    expect(link.said).toMatchObject([{ code: CloseCode.stalled }, { how: 'abort' }]);
  });

  it('but the peer is judged normally after a delay of one interval', () => {
    const { clock, heard } = stopped({ table: { suspectAfter: 1 } }, 1_000);
    clock.advance(1_000);
    expect(heard.suspect).toEqual([true]);
  });
});

describe('The write deadline: a kernel that accepts no byte for 10 s', () => {
  it('ends the link with `stalled`', () => {
    const talking = talk();
    talking.link.stuck = true;
    alive(talking, 10_000);
    expect(talking.link.said).toEqual([]);
    alive(talking, 1_000);
    expect(talking.link.said.map(({ how, code }) => [how, code])).toEqual([
      ['close', CloseCode.stalled],
      ['abort', 1006],
    ]);
  });

  it('except while the guardian still renews the session', () => {
    const talking = talk({ vouched: () => true });
    talking.link.stuck = true;
    alive(talking, 60_000);
    expect(talking.link.said).toEqual([]);
  });

  it('except if it accepts a byte now and then', () => {
    const talking = talk();
    talking.link.stuck = true;
    for (let round = 0; round < 6; round++) {
      alive(talking, 9_000);
      talking.link.queued -= 20;
    }
    expect(talking.link.said).toEqual([]);
  });
});

describe('rule 13: a peer that violates the protocol is disconnected with the matching code', () => {
  const good = Buffer.from('18000000000001', 'hex');
  const cases: [what: string, code: number, frame: Buffer][] = [
    ['an invalid frame', CloseCode.badFrame, Buffer.from('x')],
    ['a frame out of sequence', CloseCode.badFrame, frameOf('control', 7, good)],
    ['a frame that is too large', CloseCode.tooLarge, frameOf('body', 1, Buffer.alloc(64 * KiB))],
    ['an unknown message', CloseCode.badMessage, frameOf('control', 1, Buffer.of(99))],
    ['a message that is cut off', CloseCode.badMessage, frameOf('control', 1, good.subarray(0, 5))],
    ['a message that its role may not send', CloseCode.forbidden, frameOf('control', 1, Buffer.of(12))],
    ['an ack of an unsent frame', CloseCode.badState, frameOf('control', 1, Buffer.from('19000000000009', 'hex'))],
  ];

  it.each(cases)('%s: %i', (_what, code, frame) => {
    const { clock, link, heard } = talk();
    clock.runSoon();
    link.deliver(frame);
    expect(link.said).toMatchObject([{ how: 'close', code }]);
    link.deliver(frameOf('control', 1, good));
    expect(heard.messages).toEqual([]);
  });

  it('a violation that the handler finds', () => {
    const violation = new ProtocolError(CloseCode.badValue, 'too deep');
    const { link, heard } = talk({ message: () => { throw violation; } }); // prettier-ignore
    link.says({ type: 'killed', confirm: 1 }, { type: 'killed', confirm: 2 });
    expect(link.said).toMatchObject([{ how: 'close', code: CloseCode.badValue }]);
    expect(heard.messages).toHaveLength(1);
  });

  it('but an error in this process does not blame the peer', () => {
    const mistake = new TypeError('ours');
    const { link } = talk({ message: () => { throw mistake; } }); // prettier-ignore
    expect(() => link.says({ type: 'killed', confirm: 1 })).toThrow(mistake);
    expect(link.said).toEqual([]);
  });
});

describe('rule 14: the queues for a peer that does not read are limited', () => {
  it('by the control queue, whose overflow ends the link with its code', () => {
    const { clock, link, channel } = talk({ table: { controlQueue: 10_000 } });
    clock.runSoon();
    for (let i = 0; i < 10_000 / 13; i++) channel.send({ type: 'stream-init', counter: i });
    expect(link.said).toEqual([]);
    for (let i = 0; i < 10_000; i++) channel.send({ type: 'stream-init', counter: i });
    expect(link.said.map(({ how, code }) => [how, code])).toEqual([
      ['close', CloseCode.overflow],
      ['abort', 1006],
    ]);
  });

  it('even if the data waits in the link instead', () => {
    const { clock, link, channel } = talk({ table: { controlQueue: 10_000 }, vouched: () => true });
    link.stuck = true;
    for (let i = 0; i < 10_000 && link.said.length === 0; i++) {
      channel.send({ type: 'stream-init', counter: i });
      clock.runSoon();
    }
    expect(link.said).toMatchObject([{ code: CloseCode.overflow }, { how: 'abort' }]);
    expect(link.queued).toBeLessThan(10_100);
  });

  it('without counting unacked body frames as control', () => {
    const { clock, link, channel } = talk({ table: { ...wide, controlQueue: 10_000 } });
    for (let first = 0; first < 4; first++) channel.send(rows(60 * KiB, first));
    clock.runSoon();
    link.queued = 240 * KiB;
    channel.send(kill(1));
    expect(link.said).toEqual([]);
  });

  describe('where a link counts a write until its last byte has left', () => {
    /** Sends 60 KiB at a time, which the peer acks while the link counts all of them. Returns how the link was ended. */
    function afterAcks(frames: number) {
      const table = { controlQueue: 10_000, inFlightMax: 256 * KiB };
      const { clock, link, channel } = talk({ table: { ...wide, ...table } });
      clock.runSoon();
      for (let first = 0; first < frames; first++) {
        channel.send(rows(60 * KiB, first));
        clock.runSoon();
        link.queued = (first + 1) * 60 * KiB;
        link.says(ack(link.sent.length));
      }
      channel.send(kill(1));
      return link.said;
    }

    it('without counting the acked part of that write', () => {
      expect(afterAcks(4)).toEqual([]);
    });

    it('also if the peer acks more than one write can have', () => {
      expect(afterAcks(5)).toMatchObject([{ code: CloseCode.overflow }, { how: 'abort' }]);
    });
  });

  it('and a message that is too large is rejected before it is sent', () => {
    const { link, channel } = talk({ table: { message: 1_000 } });
    expect(() => channel.send(rows(1_000))).toThrow(expect.objectContaining({ code: 'not_serializable' }));
    expect(link.said).toEqual([]);
  });
});

describe('A cast of more than 16 MiB with added fields', () => {
  const args = Buffer.alloc(17 * KiB * KiB);
  const cast: Message = { type: 'cast', job: 'box.put', timeLeft: 0, priority: 1, args, parts: [], isChild: true };

  it('is sent to a worker that reads it', () => {
    expect(() => talk().channel.send(cast)).not.toThrow();
  });
});

describe('rule 15: a timeout is sent as the remaining time when the message is handed to the socket', () => {
  it('not when it was queued', () => {
    const { clock, link, channel } = talk({ table: wide });
    const deadline = clock.now() + 30_000;
    const cast = (): Message => {
      const args = Buffer.alloc(10);
      return { type: 'cast', job: 'j', timeLeft: deadline - clock.now(), priority: 1, args, parts: [] };
    };
    channel.send(rows(320 * KiB));
    clock.runSoon();
    channel.send(cast(), cast);
    clock.advance(2_000);
    expect(link.messages.filter(({ type }) => type === 'cast')).toEqual([]);
    link.says(ack(link.sent.length));
    clock.runSoon();
    expect(link.messages.filter(({ type }) => type === 'cast')).toMatchObject([{ timeLeft: 28_000 }]);
  });
});

describe('The end of a channel', () => {
  const end = { by: 'peer', code: 1006, reason: '' } as const;

  it('is reported once, and no message, suspicion or heartbeat follows', () => {
    const { clock, link, channel, heard } = talk();
    clock.advance(4_000);
    link.end(end);
    link.end(end);
    const sent = link.sent.length;
    link.says({ type: 'killed', confirm: 1 });
    channel.send(kill(1));
    channel.resume();
    clock.advance(60_000);
    expect(heard).toEqual({ messages: [], suspect: [true], ends: [end], drained: 0, quiet: 2 });
    expect([link.sent.length, clock.waiting, channel.ended]).toEqual([sent, 0, true]);
  });

  it('by close() sends what is allowed, then the reason, and reads no more', () => {
    const { link, channel, heard, clock } = talk();
    channel.send(kill(1));
    channel.close(CloseCode.normal, 'done');
    channel.close(CloseCode.badState, 'again');
    channel.send(kill(2));
    clock.advance(60_000);
    link.says({ type: 'killed', confirm: 1 });
    expect(link.messages).toEqual([kill(1)]);
    expect(link.said).toEqual([{ how: 'close', code: 1000, reason: 'done' }]);
    expect([heard.messages, heard.suspect]).toEqual([[], []]);
  });

  it('by abort() sends nothing more', () => {
    const { link, channel, clock } = talk();
    clock.runSoon();
    channel.send(kill(1));
    channel.abort('enough');
    clock.advance(1_000);
    expect(link.messages).toEqual([]);
    expect(link.said).toMatchObject([{ how: 'abort', reason: 'enough' }]);
  });

  it('within a frame leaves the rest unread', () => {
    const talking = talk({ message: () => talking.channel.close(CloseCode.normal, 'enough') });
    talking.link.says({ type: 'killed', confirm: 1 }, { type: 'killed', confirm: 2 });
    expect(talking.heard.messages).toHaveLength(1);
  });
});
