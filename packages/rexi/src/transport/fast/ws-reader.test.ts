import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { headerSize, writeHeader } from './frame-buffers.ts';
import { WsReader } from './ws-reader.ts';

const largest = 66_000;

/** The frames that a reader finds, and the bytes that it leaves to `ws`. */
function reading() {
  const said = { frames: [] as string[], others: '' };
  const reader = new WsReader({
    largest,
    frame: (bytes) => said.frames.push(bytes.toString('hex')),
    other: (bytes) => (said.others += bytes.toString('hex')),
  });
  return { reader, said };
}

function framed(bytes: Uint8Array): Buffer {
  const front = headerSize(bytes.length, false);
  const frame = Buffer.alloc(front + bytes.length);
  writeHeader(frame, bytes.length, false);
  frame.set(bytes, front);
  return frame;
}

const ping = Buffer.of(0x89, 3, 1, 2, 3);
const size = fc.oneof({ weight: 9, arbitrary: fc.nat(300) }, fc.integer({ min: 65_500, max: largest }));

describe('Frames of a listener', () => {
  it('are found however they are split, and pings between them are left to ws', () => {
    const cuts = fc.infiniteStream(
      fc.oneof(fc.integer({ min: 1, max: 70 }), fc.integer({ min: 60_000, max: 262_144 })),
    );
    fc.assert(
      fc.property(fc.array(fc.option(size), { maxLength: 8 }), cuts, (sizes, lengths) => {
        const frames = sizes.map((length, at) => (length === null ? undefined : Buffer.alloc(length, at + 1)));
        const stream = Buffer.concat(frames.map((frame) => (frame === undefined ? ping : framed(frame))));
        const { reader, said } = reading();
        for (let at = 0; at < stream.length;) {
          const length = Math.max(lengths.next().value, stream.length > 10_000 ? 997 : 1);
          reader.read(Buffer.from(stream.subarray(at, at + length)));
          at += length;
        }
        const whole = frames.filter((frame) => frame !== undefined);
        expect(said.frames).toEqual(whole.map((frame) => frame.toString('hex')));
        expect(said.others).toBe(ping.toString('hex').repeat(frames.length - whole.length));
      }),
      { numRuns: 60 },
    );
  });

  it.each([
    ['a text', Buffer.of(0x81, 1, 65)],
    ['the first fragment of a message', Buffer.of(0x02, 1, 7)],
    ['a masked frame', Buffer.of(0x82, 0x81, 0, 0, 0, 0, 7)],
    ['a ping that is too long', Buffer.of(0x89, 126, 0, 126)],
    ['a frame that is too large', Buffer.of(0x82, 127, 0, 0, 0, 0, 0, 1, 1, 209)],
  ])('are all left to ws after %s', (_what, odd) => {
    const { reader, said } = reading();
    const later = framed(Buffer.from('later'));
    for (const chunk of [framed(Buffer.of(1)), odd, later]) reader.read(chunk);
    expect(said).toEqual({ frames: ['01'], others: Buffer.concat([odd, later]).toString('hex') });
  });
});
