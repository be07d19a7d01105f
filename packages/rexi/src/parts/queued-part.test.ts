import { describe, expect, it } from 'vitest';
import { ValueCodec } from '../index.ts';
import type { QueuedPart } from './queued-part.ts';
import { isQueuedPart, queuedOf, queuedPart, runsAlone, whenToAsk } from './queued-part.ts';

const codec = new ValueCodec();

describe('the part of a queued job', () => {
  it.each(
    [undefined, 'k', '\uFEFF', 'k'.repeat(100_000)].flatMap((key) => [true, false].map((alone) => ({ key, alone }))),
  )('is known by its first bytes (%#)', ({ key, alone }) => {
    const job = { id: 'i', key, attempt: 1, attempts: Infinity, fence: 2 ** 40, addedAt: 1.8e12 };
    const packed = codec.pack(queuedPart('q', { ...job, alone, asks: false }));
    expect([isQueuedPart(packed), runsAlone(packed)]).toEqual([true, alone]);
    expect(queuedOf(codec.unpack(packed) as QueuedPart)).toEqual({ ...job, queue: 'q' });
  });

  it('says if the job follows a failure', () => {
    const job = { id: 'i', key: 'k', attempt: 1, attempts: 1, fence: 1, addedAt: 0, followsFailure: true } as const;
    const packed = codec.pack(queuedPart('q', { ...job, alone: false, asks: false }));
    expect(whenToAsk(packed)).toBe('late');
    expect(queuedOf(codec.unpack(packed) as QueuedPart)).toEqual({ ...job, queue: 'q' });
  });

  it('is not mistaken for other parts', () => {
    const others = [{ part: Array.from({ length: 9 }, () => true) }, { id: 1, range: [0, 1] }, {}];
    expect([new Uint8Array(0), ...others.map((part) => codec.pack(part))].filter(isQueuedPart)).toEqual([]);
  });
});
