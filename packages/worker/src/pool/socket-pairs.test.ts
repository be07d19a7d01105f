import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { SocketPairs } from './socket-pairs.ts';

it('A pair of sockets delivers every byte in a process that survives an uncaught error after each read', async () => {
  const pairs = new SocketPairs();
  const pair = await pairs.open();
  let errors = 0;
  process.setUncaughtExceptionCaptureCallback(() => void (errors += 1));
  onTestFinished(() => {
    process.setUncaughtExceptionCaptureCallback(null);
    pairs.close();
  });
  const chunks: Buffer[] = [];
  pair.take = (chunk) => {
    chunks.push(Buffer.from(chunk));
    process.nextTick(() => {
      throw new Error('of an inline job');
    });
  };
  const sent = randomBytes(2_000_000);
  pair.far.end(sent);
  await once(pair.near, 'close');
  expect(errors).toBe(chunks.length);
  expect(Math.max(...chunks.map(({ length }) => length))).toBeGreaterThan(131_072);
  expect(Buffer.concat(chunks).equals(sent)).toBe(true);
});

it('A pair of sockets delivers the last words of one end, although a write to that has failed', async () => {
  const pairs = new SocketPairs();
  onTestFinished(() => pairs.close());
  const pair = await pairs.open();
  let heard = '';
  pair.take = (chunk) => void (heard += String(chunk));
  pair.far.write('last words');
  pair.far.destroy();
  pair.near.write('too late');
  await once(pair.near, 'error');
  expect([heard, pair.drain()]).toEqual(['last words', true]);
});
