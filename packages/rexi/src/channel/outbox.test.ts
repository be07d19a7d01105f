import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CloseCode } from '../close-code.ts';
import { constants } from '../constants.ts';
import { readFrame } from './frame.ts';
import { Outbox } from './outbox.ts';

const KiB = 1024;
/** A link begins with an eighth of `inFlight`, in frames of an eighth of that. Here, those have the full size. */
const wide = constants({ inFlight: 4_096 * KiB });
const joined = (frame: readonly Uint8Array[] | undefined): Buffer => Buffer.concat(frame ?? []);
const badState = expect.objectContaining({ code: 'protocol_error', closeCode: CloseCode.badState });

/** The frames that may be sent now. */
function all(outbox: Outbox): Buffer[] {
  const frames: Buffer[] = [];
  for (let frame = outbox.next(); frame !== undefined; frame = outbox.next()) frames.push(joined(frame));
  return frames;
}

describe('frames', () => {
  it('hold at most 64 KiB, and are filled up to that', () => {
    const outbox = new Outbox(wide);
    outbox.push('body', [Buffer.alloc(200_000)]);
    const sizes = all(outbox).map(({ length }) => length);
    expect(sizes).toEqual([64 * KiB, 64 * KiB, 64 * KiB, 200_000 - 3 * (64 * KiB - 12) + 12]);
  });

  it('stay whole if another link sends while they are filled', () => {
    const [outbox, other] = [new Outbox(constants()), new Outbox(constants())];
    const texts = Array.from({ length: 300 }, (_, i) => ''.padEnd(1 + ((i * 37) % 700), `${i},`));
    const between: Uint8Array[][] = [];
    const sent = (): void => {
      other.push('control', [Buffer.from('other')]);
      between.push(other.next() ?? []);
    };
    for (const text of texts) outbox.push('control', [Buffer.from(text)], { sent });
    const textsOf = (frames: readonly Buffer[]): string[] =>
      frames.flatMap((frame) => readFrame(frame).pieces.map(({ content }) => content.unread.toString()));
    expect(textsOf(all(outbox)).join('')).toBe(texts.join(''));
    expect(textsOf(between.map(joined))).toEqual(texts.map(() => 'other'));
  });

  it('are shared by the messages of one turn, separately for control and body', () => {
    const outbox = new Outbox(wide);
    for (const text of ['a', 'b', 'c']) outbox.push('body', [Buffer.from(text)]);
    outbox.push('control', [Buffer.from('k')]);
    const frames = all(outbox).map(readFrame);
    expect(
      frames.map(({ traffic: lane, pieces }) => [
        lane,
        pieces.map(({ content: { unread: bytes } }) => bytes.toString()),
      ]),
    ).toEqual([
      ['control', ['k']],
      ['body', ['a', 'b', 'c']],
    ]);
  });

  it('are numbered from 1 in the order in which they are sent, for both kinds of traffic', () => {
    const outbox = new Outbox(wide);
    outbox.push('body', [Buffer.alloc(100 * KiB)]);
    const first = readFrame(joined(outbox.next()));
    outbox.push('control', [Buffer.from('kill')]);
    expect([first, ...all(outbox).map(readFrame)].map(({ traffic: lane, number }) => [lane, number])).toEqual([
      ['body', 1],
      ['control', 2],
      ['body', 3],
    ]);
  });

  it('contain the parts of a message without copying', () => {
    const outbox = new Outbox(wide);
    const payload = Buffer.alloc(1_000, 7);
    outbox.push('body', [Buffer.from('head'), payload]);
    expect(outbox.next()?.at(-1)?.buffer).toBe(payload.buffer);
  });

  it('lose nothing and delay nothing', () => {
    const outbox = new Outbox(wide);
    for (let i = 0; i < 10_000; i++) outbox.push('control', [Buffer.of(i & 255)]);
    expect(outbox.waiting('control')).toBe(10_000);
    const sent = all(outbox).flatMap((frame) =>
      readFrame(frame).pieces.map(({ content: { unread: bytes } }) => bytes[0]),
    );
    expect(sent).toEqual(Array.from({ length: 10_000 }, (_, i) => i & 255));
    expect(outbox.waiting('control')).toBe(0);
  });
});

describe('A conversation with larger frames', () => {
  it('uses them for large messages, and never splits a message that fits into one', () => {
    const outbox = new Outbox({ ...wide, inFlight: 64 * 2 ** 20, frame: 2 ** 20 });
    for (const size of [100, 900_000, 30_000, 30_000, 30_000, 100]) outbox.push('body', [Buffer.alloc(size)]);
    const frames = all(outbox).map((frame) =>
      readFrame(frame).pieces.map(({ content: { unread: bytes } }) => bytes.length),
    );
    expect(frames).toEqual([[100, 900_000, 30_000, 30_000, 30_000, 100]]);
  });
});

describe('rule 12: a control message waits for at most one body frame', () => {
  it('between two frames of a large message', () => {
    const outbox = new Outbox(wide);
    outbox.push('body', [Buffer.alloc(2 ** 20)]);
    outbox.next();
    outbox.push('control', [Buffer.from('kill')]);
    expect(readFrame(joined(outbox.next())).traffic).toBe('control');
  });

  it('and never for an ack', () => {
    const outbox = new Outbox(wide);
    outbox.push('body', [Buffer.alloc(2 ** 20)]);
    all(outbox);
    outbox.push('control', [Buffer.from('kill')]);
    expect(all(outbox).map((frame) => readFrame(frame).traffic)).toEqual(['control']);
  });
});

describe('rule 12: unacked body bytes stay within the in-flight limit', () => {
  it('which starts at exactly 32 KiB', () => {
    const outbox = new Outbox(constants());
    outbox.push('body', [Buffer.alloc(2 ** 20)]);
    const bytes = all(outbox).reduce((sum, { length }) => sum + length, 0);
    expect([bytes, outbox.inFlight]).toEqual([32 * KiB, 32 * KiB]);
  });

  it('and continue after an ack in full frames', () => {
    const outbox = new Outbox(wide);
    outbox.push('body', [Buffer.alloc(2 ** 22)]);
    expect(all(outbox).map(({ length }) => length)).toEqual(Array(8).fill(64 * KiB));
    outbox.ack(1, 0);
    expect(new Set(all(outbox).map(({ length }) => length))).toEqual(new Set([64 * KiB]));
  });

  it('without counting control frames', () => {
    const outbox = new Outbox(constants({ inFlight: 1_000 }));
    for (let i = 0; i < 50; i++) outbox.push('control', [Buffer.alloc(1_000)]);
    expect(all(outbox).reduce((sum, { length }) => sum + length, 0)).toBeGreaterThan(50_000);
    expect(outbox.inFlight).toBe(0);
  });

  it('for any messages and acks', () => {
    const step = fc.oneof(
      fc.record({ push: fc.integer({ min: 1, max: 5_000 }) }),
      fc.record({ control: fc.integer({ min: 1, max: 3_000 }) }),
      fc.record({ ack: fc.nat(1_000), after: fc.nat(60) }),
    );
    fc.assert(
      fc.property(fc.array(step, { maxLength: 80 }), fc.integer({ min: 64, max: 4_000 }), (steps, frame) => {
        const table = constants({ frame, inFlight: 3_000, inFlightMax: 20_000 });
        const outbox = new Outbox(table);
        /** A simple model: the bytes of each unacked body frame. */
        const open = new Map<number, number>();
        let sent = 0;
        let acked = 0;
        let now = 0;
        for (const one of steps) {
          if ('push' in one) outbox.push('body', [Buffer.alloc(one.push)]);
          else if ('control' in one) outbox.push('control', [Buffer.alloc(one.control)]);
          else {
            now += one.after;
            acked += Math.floor(((sent - acked) * one.ack) / 1_000);
            for (const number of open.keys()) if (number <= acked) open.delete(number);
            outbox.ack(acked, now);
          }
          const frames = all(outbox);
          for (const bytes of frames) {
            sent += 1;
            expect(bytes.length).toBeLessThanOrEqual(frame);
            if (readFrame(bytes).traffic === 'body') open.set(sent, bytes.length);
          }
          const inFlight = [...open.values()].reduce((sum, bytes) => sum + bytes, 0);
          expect(inFlight).toBe(outbox.inFlight);
          // If the limit has shrunk below the bytes in flight, nothing more is sent.
          if (frames.some((bytes) => readFrame(bytes).traffic === 'body'))
            expect(inFlight).toBeLessThanOrEqual(outbox.limit);
          expect(outbox.limit).toBeLessThanOrEqual(table.inFlightMax);
        }
        outbox.ack(sent, now);
        if (outbox.waiting('body') > 0) expect(all(outbox).length).toBeGreaterThan(0);
      }),
      { numRuns: 300, interruptAfterTimeLimit: 5_000 },
    );
  });
});

describe('acks', () => {
  it('are cumulative, may be repeated, and never go back or ahead', () => {
    const outbox = new Outbox(wide);
    outbox.push('body', [Buffer.alloc(150 * KiB)]);
    all(outbox);
    outbox.ack(2, 0);
    expect(outbox.inFlight).toBe(150 * KiB + 3 * 12 - 128 * KiB);
    outbox.ack(2, 1);
    expect(() => outbox.ack(1, 2)).toThrow(badState);
    expect(() => outbox.ack(4, 3)).toThrow(badState);
    outbox.ack(3, 4);
    expect(outbox.inFlight).toBe(0);
  });
});

describe('A message that exceeds the maximum size', () => {
  it('is rejected here, where only its sender notices', () => {
    const outbox = new Outbox(constants({ message: 1_000 }));
    expect(() => outbox.push('body', [Buffer.alloc(1_001)])).toThrow(
      expect.objectContaining({ code: 'not_serializable' }),
    );
    outbox.push('body', [Buffer.alloc(1_000)]);
    expect(outbox.waiting('body')).toBe(1_000);
  });
});

describe('rule 15: a message that depends on its sending time', () => {
  it('is created when its first byte is sent, and only once', () => {
    const outbox = new Outbox(wide);
    outbox.push('body', [Buffer.alloc(600 * KiB)]);
    const made: string[] = [];
    const atHandOver = (): Uint8Array[] => {
      made.push('now');
      return [Buffer.alloc(100 * KiB, 'new')];
    };
    outbox.push('body', [Buffer.alloc(100 * KiB, 'old')], { atHandOver });
    all(outbox);
    expect(made).toEqual([]);
    outbox.ack(4, 100);
    const late = all(outbox);
    outbox.ack(8, 200);
    late.push(...all(outbox));
    expect(made).toEqual(['now']);
    const text = Buffer.concat(late).toString('latin1');
    expect([text.includes('new'), text.includes('old')]).toEqual([true, false]);
  });

  it('must keep its size', () => {
    const outbox = new Outbox(wide);
    outbox.push('body', [Buffer.alloc(10)], { atHandOver: () => [Buffer.alloc(11)] });
    expect(() => outbox.next()).toThrow(TypeError);
  });
});
