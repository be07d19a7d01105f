import type { Writable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import * as ws from 'ws';
import { FrameBuffers } from './frame-buffers.ts';

/** The frame parser of `ws`, which its types do not include. */
const { Receiver } = ws as unknown as { Receiver: new (options: { isServer: boolean }) => Writable };

const memoryOf = (pieces: readonly Uint8Array[]): ArrayBufferLike | undefined => pieces[0]?.buffer;
const parts = (size: number, fill = 0): Uint8Array[] =>
  Array.from({ length: Math.ceil(size / 5_000) }, (_, i) => Buffer.alloc(Math.min(5_000, size - i * 5_000), fill));

describe('Frames for a socket', () => {
  it.each([
    ['from the dialling side', true],
    ['from the listening side', false],
  ])('can be read by ws, %s', (_, masks) => {
    const buffers = new FrameBuffers(masks);
    const heard: Buffer[] = [];
    const receiver = new Receiver({ isServer: masks });
    receiver.on('message', (data) => heard.push(data as Buffer));
    const frames = [
      [0],
      [1],
      [125],
      [126],
      [9, 16_384, 5],
      [65_535],
      [65_536],
      [100_000, 3, 70_000],
      Array.from({ length: 40 }, () => 5_000),
    ];
    for (const sizes of frames) {
      for (const piece of buffers.pack(sizes.map((size, i) => Buffer.alloc(size, i + 1)))) receiver.write(piece);
    }
    const sent = frames.map((sizes) => Buffer.concat(sizes.map((size, i) => Buffer.alloc(size, i + 1))));
    expect(heard.map((frame, i) => sent[i]?.equals(frame))).toEqual(frames.map(() => true));
  });

  it('contain large parts without copying, and small ones in one piece', () => {
    const large = Buffer.alloc(20_000);
    const pieces = new FrameBuffers(false).pack([
      Buffer.alloc(7),
      Buffer.alloc(5),
      large,
      Buffer.alloc(5),
      Buffer.alloc(9),
    ]);
    expect(pieces.map(({ length }) => length)).toEqual([4 + 12, 20_000, 14]);
    expect(pieces[1]).toBe(large);
  });
});

describe('Buffers for large frames', () => {
  it('are reused only after the kernel has accepted their content', () => {
    const buffers = new FrameBuffers(false);
    const [first, second] = [buffers.pack(parts(40_000, 1)), buffers.pack(parts(65_536, 2))];
    expect(memoryOf(second)).not.toBe(memoryOf(first));
    buffers.taken();
    const third = buffers.pack(parts(50_000, 3));
    expect(memoryOf(third)).toBe(memoryOf(first));
    expect([new Set(third[0]?.subarray(4)), new Set(second[0]?.subarray(10))]).toEqual([new Set([3]), new Set([2])]);
  });

  it('return in the order of all pieces, including small ones', () => {
    const buffers = new FrameBuffers(false);
    buffers.pack(parts(10));
    const large = buffers.pack(parts(40_000));
    buffers.taken();
    expect(memoryOf(buffers.pack(parts(40_000)))).not.toBe(memoryOf(large));
    buffers.taken();
    expect(memoryOf(buffers.pack(parts(40_000)))).toBe(memoryOf(large));
  });

  it('are few after a burst', () => {
    const buffers = new FrameBuffers(false);
    const burst = Array.from({ length: 64 }, () => memoryOf(buffers.pack(parts(40_000))));
    for (const _ of burst) buffers.taken();
    const again = Array.from({ length: 64 }, () => memoryOf(buffers.pack(parts(40_000))));
    expect(again.filter((memory) => burst.includes(memory)).length).toBe(4);
  });

  it('are not used for small frames, which would each occupy a whole one', () => {
    const frame = new FrameBuffers(false).pack(parts(32_700));
    expect(memoryOf(frame)?.byteLength).toBeLessThan(33_000);
  });
});
