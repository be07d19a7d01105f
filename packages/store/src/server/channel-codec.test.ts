import type { Message } from '@muster/rexi';
import { decodeMessage, encodeMessage, ProtocolError } from '@muster/rexi';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { pattern } from '../testing/pattern.ts';
import { accessTo } from '../../test/shared-bytes.ts';
import { Batch, ChunkReader, readMessages } from './channel-codec.ts';
import { RingReader, RingWriter, ringsOf, type SharedMemory } from './ring.ts';

const id = fc.nat(2 ** 32 - 1);
const value = fc.oneof({ weight: 4, arbitrary: fc.nat(100) }, fc.integer({ min: 4_000, max: 49_152 })).map(pattern);
const message: fc.Arbitrary<Message> = fc.oneof(
  fc.record({ type: fc.constant('request'), id, name: fc.constantFrom('get', 'put', 'hold'), value }),
  fc.record({ type: fc.constant('response'), id, ok: fc.boolean(), value }),
  fc.record({ type: fc.constant('object-ack'), id, bytes: fc.nat(2 ** 40) }),
  fc.record({ type: fc.constant('object-chunk'), id, offset: fc.nat(2 ** 40), bytes: value }),
);

/** As all links have it, each behind its size: the obvious way. */
function naive(messages: readonly Message[]): Buffer {
  return Buffer.concat(
    messages.flatMap((one) => {
      const bytes = Buffer.concat(encodeMessage(one));
      const size = Buffer.alloc(4);
      size.writeUInt32BE(bytes.length);
      return [size, bytes];
    }),
  );
}

describe('messages of an object server', () => {
  it('are encoded like those of all links, even into reused memory', () => {
    const batch = new Batch();
    fc.assert(
      fc.property(fc.array(message, { maxLength: 12 }), (messages) => {
        batch.reuse();
        for (const one of messages) batch.add(one);
        const frames = batch.take().map((parts) => Buffer.concat(parts));
        expect(Buffer.concat(frames).equals(naive(messages))).toBe(true);
        const read: Message[] = [];
        for (const frame of frames) readMessages(frame, (one) => read.push(one));
        // Bytes are views, of one kind or another.
        expect(naive(read).equals(naive(messages))).toBe(true);
      }),
    );
  });

  it('keep their values if the memory of their frame is used again', () => {
    fc.assert(
      fc.property(message, (one) => {
        const frame = naive([one]);
        const read: Message[] = [];
        readMessages(frame, (each) => read.push(each), undefined, true);
        frame.fill(0);
        expect(naive(read).equals(naive([one]))).toBe(true);
      }),
    );
  });

  it('are the same if large parts are in shared memory', () => {
    fc.assert(
      fc.property(fc.array(message, { maxLength: 12 }), (messages) => {
        const all = Buffer.alloc(400_000);
        const memory: SharedMemory = { size: all.length, ...accessTo(all), close: () => {} };
        const { client, server } = ringsOf(memory);
        const batch = new Batch();
        batch.share(new RingWriter(client.writes));
        for (const one of messages) {
          // A request may also be given in two parts.
          if (one.type !== 'request') batch.add(one);
          else batch.add({ ...one, value: one.value.subarray(0, 9) }, one.value.subarray(9));
        }
        const frame = Buffer.concat(batch.take().flat());
        const read: Message[] = [];
        const reader = new RingReader(server.reads);
        const placed = new Map<number, Uint8Array>();
        const place = (to: number, offset: number, length: number): Uint8Array | undefined => {
          if (to % 2 === 0 || placed.has(offset)) return undefined;
          placed.set(offset, new Uint8Array(length));
          return placed.get(offset);
        };
        readMessages(frame, (one) => read.push(one), { ring: () => reader, place });
        expect(naive(read).equals(naive(messages))).toBe(true);
      }),
    );
  });

  it('are decoded and rejected like those of all links', () => {
    const bytes = fc.oneof(
      message.map((one) => Buffer.concat(encodeMessage(one)).subarray(0, 40)),
      fc.uint8Array({ minLength: 1, maxLength: 12 }).map((some) => Buffer.from([27 + (some.length % 2), ...some])),
    );
    const outcome = (read: () => Message): unknown => {
      try {
        return Buffer.concat(encodeMessage(read()));
      } catch (error) {
        return error instanceof ProtocolError ? 'refused' : error;
      }
    };
    fc.assert(
      fc.property(bytes, (some) => {
        const size = Buffer.from([0, 0, 0, some.length]);
        const found: Message[] = [];
        const fast = outcome(() => {
          readMessages(Buffer.concat([size, some]), (one) => found.push(one));
          return found[0] as Message;
        });
        const isAscii = some.subarray(7, 7 + (some[6] ?? 0)).every((byte) => byte < 128);
        if (isAscii) expect(fast).toEqual(outcome(() => decodeMessage(some)));
      }),
    );
  });

  it.each([
    ['nothing in them', [0, 0, 0, 0]],
    ['less in them than they say', [0, 0, 0, 9, 25]],
    ['half a size at their end', [0, 0]],
  ])('are refused with %s', (_what, bytes) => {
    expect(() => readMessages(Buffer.from(bytes), () => {})).toThrow(ProtocolError);
  });

  it('pass on a chunk that arrives in pieces as several chunks', () => {
    const bytes = pattern(100_000);
    const frame = naive([{ type: 'object-chunk', id: 7, offset: 500, bytes }]);
    const heard: Message[] = [];
    const reader = new ChunkReader((chunk) => heard.push(chunk));
    for (const [from, to] of [
      [0, 65_000],
      [65_000, 99_999],
      [99_999, frame.length],
    ] as const)
      // prettier-ignore
      reader.read(frame.subarray(from, to), frame.length - to);
    expect(heard.map((one) => (one.type === 'object-chunk' ? [one.id, one.offset, one.bytes.length] : one))).toEqual([
      [7, 500, 64_985],
      [7, 65_485, 34_999],
      [7, 100_484, 16],
    ]);
    const request = naive([{ type: 'request', id: 1, name: 'put', value: pattern(70_000) }]);
    expect(() => reader.read(request.subarray(0, 100), request.length - 100)).toThrow(ProtocolError);
  });
});
