import { ProtocolError } from '@muster/rexi';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { pattern } from '../testing/pattern.ts';
import { accessTo } from '../../test/shared-bytes.ts';
import { RingReader, RingWriter, ringsOf, type SharedMemory } from './ring.ts';

/** Memory of one process; `room`: bytes that the machine has left for it. */
function memoryOf(size: number, room = size): SharedMemory {
  const all = new Uint8Array(size);
  return { size, ...accessTo(all, room), close: () => {} };
}

function setup(room?: number) {
  const { client, server } = ringsOf(memoryOf(200, room));
  const reader = new RingReader(server.reads);
  const writer = new RingWriter(client.writes);
  const read = (length: number): Uint8Array => {
    expect(writer.flush()).toBe(true);
    reader.check(length);
    const into = new Uint8Array(length);
    reader.read(into);
    return into;
  };
  return { writer, reader, read };
}

describe('memory that two processes share', () => {
  it('returns bytes in order, and accepts no more than fits', () => {
    const step = fc.record({ writes: fc.boolean(), size: fc.integer({ min: 1, max: 100 }) });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const { writer, reader, read } = setup();
        const due: Uint8Array[] = [];
        for (const { writes, size } of steps) {
          const next = writes ? undefined : due.shift();
          if (next) {
            expect(read(next.length)).toEqual(next);
            if (reader.isDue) {
              const taken = reader.tell();
              expect(taken).toBeLessThanOrEqual(100);
              writer.taken(taken);
            }
          }
          const bytes = pattern(size);
          const hasToWait = writer.hasToWait(size);
          if (!writes) continue;
          expect(writer.write(bytes)).toBe(!hasToWait);
          if (!hasToWait) due.push(bytes);
          expect(due.reduce((sum, { length }) => sum + length, 0)).toBeLessThanOrEqual(100);
        }
      }),
    );
  });

  it('is no longer used or awaited once the machine has no room for it', () => {
    const { writer, read } = setup(50);
    expect([writer.write(pattern(40)), writer.write(pattern(20)), writer.write(pattern(1))]).toEqual([
      true,
      false,
      false,
    ]);
    expect(writer.hasToWait(80)).toBe(false);
    expect(read(40)).toEqual(pattern(40));
  });

  it('reports a violation if the peer announces more bytes than possible', () => {
    const { writer, read } = setup();
    writer.write(pattern(60));
    read(60);
    expect(() => read(41)).toThrow(ProtocolError);
    expect(() => writer.taken(61)).toThrow(ProtocolError);
    writer.taken(60);
    expect(() => writer.taken(59)).toThrow(ProtocolError);
  });
});
