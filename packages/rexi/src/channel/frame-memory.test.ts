import { describe, expect, it } from 'vitest';
import { constants } from '../constants.ts';
import { FrameMemory } from './frame-memory.ts';
import { readFrame } from './frame.ts';
import { Outbox } from './outbox.ts';

const KiB = 1024;

/** The content of the frames that may be sent now. */
function contents(outbox: Outbox): Buffer[] {
  const all: Buffer[] = [];
  for (let frame = outbox.next(); frame !== undefined; frame = outbox.next())
    all.push(Buffer.concat(readFrame(Buffer.concat(frame)).pieces.map(({ content: { unread: bytes } }) => bytes)));
  return all;
}

describe('Borrowed messages', () => {
  it('arrive as they were when they were sent, whatever happens to their memory and in which sizes they come', () => {
    const outbox = new Outbox(constants({ inFlight: 4_096 * KiB }), { keep: true });
    const memory = Buffer.alloc(200 * KiB);
    const sizes = [1, 100, 33 * KiB, 60 * KiB, 64 * KiB, 7, 200 * KiB, 50 * KiB];
    let acked = 0;
    for (let round = 0; round < 40; round++) {
      const size = sizes[round % sizes.length] ?? 1;
      memory.fill(round, 0, size);
      outbox.push('body', [memory.subarray(0, 1), memory.subarray(1, size)], { isBorrowed: true });
      memory.fill(255);
      const sent = contents(outbox);
      expect(Buffer.concat(sent).equals(Buffer.alloc(size, round))).toBe(true);
      acked += sent.length;
      outbox.ack(acked, 0);
    }
  });

  it('are sent again as they were, also after others were acked and have left their memory', () => {
    const outbox = new Outbox(constants({ inFlight: 4_096 * KiB }), { keep: true });
    const messages = [1, 2, 3, 4, 5].map((value) => Buffer.alloc(50 * KiB, value));
    const push = (at: number): void => outbox.push('body', [messages[at] ?? Buffer.alloc(0)], { isBorrowed: true });
    for (const at of [0, 1, 2]) push(at);
    expect(contents(outbox)).toHaveLength(3);
    outbox.ack(1, 0);
    push(3);
    expect(contents(outbox)).toHaveLength(1);
    outbox.rewind(2);
    push(4);
    const again = Buffer.concat(contents(outbox));
    expect(again.length).toBeGreaterThan(100 * KiB);
    expect(Buffer.concat(messages).subarray(-again.length).equals(again)).toBe(true);
  });
});

describe('Memory for frames', () => {
  const batch = Buffer.alloc(60_000);

  /** Holds so many batches at the same time, and returns their memory. */
  function use(memory: FrameMemory, count: number): Set<ArrayBufferLike> {
    const copies = Array.from({ length: count }, () => memory.copy([batch], batch.length));
    for (const copy of copies) memory.release(copy);
    return new Set(copies.map(({ buffer }) => buffer));
  }

  const known = (some: Set<unknown>, all: Set<unknown>): number => [...some].filter((one) => all.has(one)).length;

  it('serves the widest window again without allocating', () => {
    const memory = new FrameMemory();
    const first = use(memory, 140);
    expect(known(use(memory, 140), first)).toBe(140);
  });

  it('keeps only as much as was needed since the last look', () => {
    const memory = new FrameMemory();
    const first = use(memory, 100);
    memory.trim();
    use(memory, 3);
    memory.trim();
    expect(known(use(memory, 100), first)).toBe(3);
    memory.trim();
    memory.trim();
    expect(memory.hasUnused).toBe(false);
  });
});
