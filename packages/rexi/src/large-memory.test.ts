import { describe, expect, it } from 'vitest';
import { talk } from '../test/scripted-link.ts';
import { LargeMemory, largeMemory } from './large-memory.ts';
import { ValueCodec } from './value/value-codec.ts';

const size = 100_000;
const isSpoiled = (bytes: Uint8Array): boolean => bytes.every((byte) => byte === 0xdb);

describe('Large memory', () => {
  it('is used again when its owner and all who hold it have released it', () => {
    const memory = new LargeMemory();
    const bytes = memory.take(size).fill(1);
    const part = bytes.subarray(50_000);
    memory.hold(part);
    memory.release(bytes);
    expect(memory.take(size).buffer).not.toBe(bytes.buffer);
    expect(isSpoiled(part)).toBe(false);
    memory.release(part);
    expect(isSpoiled(bytes)).toBe(true);
    expect(memory.take(size).buffer).toBe(bytes.buffer);
  });

  it('leaves other memory alone, and refuses a second release', () => {
    const memory = new LargeMemory();
    const [other, own] = [Buffer.alloc(size), memory.take(size)];
    expect([memory.hold(other), memory.release(other), isSpoiled(other)]).toEqual([false, false, false]);
    memory.release(own);
    expect(() => memory.release(own)).toThrow('after their memory was released');
  });

  it('is not allocated for a size that is only likely, and a small value keeps no large buffer', () => {
    const memory = new LargeMemory();
    expect(memory.take(size, 100 * size).length).toBeLessThan(2 * size);
    const large = memory.take(100 * size);
    memory.release(large);
    const taken = memory.take(size, 100 * size).fill(2, 0, size);
    expect(taken.buffer).toBe(large.buffer);
    const fitted = memory.fit(taken, size);
    expect(fitted.buffer.byteLength).toBeLessThan(2 * size);
    expect(fitted.equals(Buffer.alloc(size, 2))).toBe(true);
  });

  it.each([
    ['has succeeded', undefined, true],
    ['has failed, since the kernel may still read it', new Error('EPIPE'), false],
  ])('stays whole during a write, and is used again or not if that %s', (_how, error, isReleased) => {
    const memory = new LargeMemory();
    const bytes = memory.take(size).fill(1);
    const written = memory.holdUntil(bytes, () => undefined);
    memory.release(bytes);
    expect(isSpoiled(bytes)).toBe(false);
    written(error);
    expect(isSpoiled(bytes)).toBe(isReleased);
  });

  it('stays whole in a channel until the peer has acked its last frame', () => {
    const { channel, clock, link } = talk({ role: 'coordinator', table: { inFlight: 2 ** 21 } });
    const value = largeMemory.take(size).fill(1).subarray(0, size);
    channel.send({ type: 'reply', counter: 1, value });
    largeMemory.release(value);
    clock.advance(1);
    for (let frame = 1; channel.unreadFor > 0; frame += 1) {
      expect(isSpoiled(value)).toBe(false);
      link.says({ type: 'session-ack', frame });
      clock.advance(1);
    }
    expect(isSpoiled(value)).toBe(true);
  });
});

describe('A large value', () => {
  const records = Array.from({ length: 70_000 }, (_, id) => ({ id }));

  it.each([
    ['bytes', Buffer.alloc(size, 'abc')],
    ['a text', 'ä'.repeat(size)],
    ['records', records],
    ['a typed array', new Float64Array(size).fill(0.5)],
    ['more bytes than are written in one pass', Buffer.alloc(2 ** 24 + 1, 'abc')],
  ])('with %s is packed into large memory, with the bytes of any other codec', (_what, data) => {
    const [codec, plain] = [new ValueCodec().large(), new ValueCodec({ limits: { bytes: 2 ** 25 } })];
    const packed = codec.pack({ data });
    expect(packed.equals(plain.packSnapshot(plain.snapshot({ data })))).toBe(true);
    expect(largeMemory.release(packed)).toBe(true);
  });

  it('of plain data is read once, unless it has a large part twice', () => {
    const codec = new ValueCodec().large();
    expect(codec.packPlain([records, records.slice(0, 100)])).toBeDefined();
    expect(codec.packPlain([records, records])).toBeUndefined();
  });
});
