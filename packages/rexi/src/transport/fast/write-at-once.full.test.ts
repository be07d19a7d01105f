import { once } from 'node:events';
import type { AddressInfo, Socket } from 'node:net';
import { connect, createServer } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { writeAtOnce } from './write-at-once.ts';
import { rounds } from '../../testing/rounds.ts';

/** Both ends of a connection. */
async function pair(): Promise<{ near: Socket; far: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const near = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')]);
  server.close();
  onTestFinished(() => {
    near.destroy();
    far.destroy();
  });
  return { near, far };
}

describe('A write at once', () => {
  it('is done when it returns, if the kernel has room', async () => {
    const { near, far } = await pair();
    let isDone = false;
    writeAtOnce(near, Buffer.from('small'), () => (isDone = true));
    expect(isDone).toBe(true);
    expect(String(await once(far, 'data'))).toBe('small');
  });

  it('keeps the order of all sizes, and is done with each once and never too early, however slowly they are read', async () => {
    const size = fc.oneof(fc.nat(99), fc.integer({ min: 5_000, max: 70_000 }), fc.constant(9_000_000));
    const steps = fc.array(fc.record({ size, corks: fc.boolean(), reads: fc.boolean() }), { maxLength: 8 });
    const property = fc.asyncProperty(steps, async (all) => {
      const { near, far } = await pair();
      const pieces = all.map((step, i) => Buffer.alloc(step.size, `${i},`));
      const expected = Buffer.concat(pieces);
      const arrived: Buffer[] = [];
      let done = 0;
      far.on('data', (chunk: Buffer) => arrived.push(chunk));
      for (const [i, bytes] of pieces.entries()) {
        if (all[i]?.corks) near.cork();
        writeAtOnce(near, bytes, () => (bytes.fill(0xdb), (done += 1)));
        near.uncork();
        if (all[i]?.reads) await turn();
      }
      near.end();
      await once(far, 'end');
      expect([Buffer.concat(arrived).equals(expected), done]).toEqual([true, all.length]);
    });
    await fc.assert(property, { numRuns: rounds(5) });
  });

  it('reports an error if the socket is destroyed', async () => {
    const { near } = await pair();
    near.destroy();
    const error = await new Promise((done) => writeAtOnce(near, Buffer.from('late'), done));
    expect(error).toMatchObject({ code: 'ERR_STREAM_DESTROYED' });
  });
});
