import { execFileSync } from 'node:child_process';
import { constants, mkdtempSync, openSync, readSync, closeSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as tick } from 'node:timers/promises';
import fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DirectSink } from './direct-sink.ts';

/** A sink on a pipe, which is full after 64 KiB. */
function pipe(): { sink: DirectSink; socket: Socket; read(most: number): Buffer } {
  const dir = mkdtempSync(join(tmpdir(), 'muster-sink-'));
  const path = join(dir, 'pipe');
  execFileSync('mkfifo', [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const writer = openSync(path, constants.O_WRONLY);
  const socket = new Socket({ fd: writer, readable: false, writable: true });
  onTestFinished(() => {
    socket.destroy();
    closeSync(reader);
    rmSync(dir, { recursive: true });
  });
  const read = (most: number): Buffer => {
    const bytes = Buffer.alloc(most);
    try {
      return bytes.subarray(0, readSync(reader, bytes));
    } catch {
      return bytes.subarray(0, 0); // Nothing has arrived.
    }
  };
  return { sink: new DirectSink(socket, writer), socket, read };
}

describe('A direct sink', () => {
  it('has written a small message when it returns', () => {
    const { sink, read } = pipe();
    let isDone = false;
    sink.write(Buffer.from('small'), () => (isDone = true));
    expect([isDone, read(100).toString()]).toEqual([true, 'small']);
  });

  it('keeps the order of writes of all sizes, and is done with none too early, however slowly they are read', async () => {
    const { sink, read } = pipe();
    const size = fc.oneof(
      fc.integer({ min: 1, max: 99 }),
      fc.integer({ min: 5_000, max: 20_000 }),
      fc.constant(90_000),
    );
    const steps = fc.array(fc.record({ size, reads: fc.constantFrom(0, 0, 5_000, 70_000) }), { size: 'medium' });
    const property = fc.asyncProperty(steps, async (all) => {
      const expected = Buffer.concat(all.map((step, i) => Buffer.alloc(step.size, `${i},`)));
      let arrived = Buffer.alloc(0);
      for (const [i, step] of all.entries()) {
        const bytes = Buffer.alloc(step.size, `${i},`);
        sink.write(bytes, () => bytes.fill(0xdb));
        arrived = Buffer.concat([arrived, read(step.reads)]);
      }
      while (arrived.length < expected.length) arrived = Buffer.concat([arrived, read(await tick(70_000))]);
      expect(arrived.equals(expected)).toBe(true);
    });
    await fc.assert(property, { numRuns: 30 });
  });

  it('reports an error once its socket is destroyed, instead of using the descriptor', async () => {
    const { sink, socket, read } = pipe();
    socket.destroy();
    const error = await new Promise((done) => sink.write(Buffer.from('late'), done));
    expect([error, read(100).length]).toEqual([expect.objectContaining({ code: 'ERR_STREAM_DESTROYED' }), 0]);
  });
});
